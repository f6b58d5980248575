#include "broker/auth/verified_passwords.h"

#include <array>

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

namespace quorate::broker {

VerifiedPasswords::VerifiedPasswords() {
    std::array<unsigned char, 32> random{};
    if (RAND_bytes(random.data(), static_cast<int>(random.size())) == 1) {
        key_.assign(random.begin(), random.end());
    }
}

std::string VerifiedPasswords::digest(const PasswordHash& hash, std::string_view password) const {
    if (key_.empty()) return {};
    // A renewed hash keeps its mark, and may refuse what the outdated one accepted.
    const std::string keyed = key_ + (hash.outdated() ? "o" : "n") + std::to_string(hash.mark());
    std::array<unsigned char, EVP_MAX_MD_SIZE> out{};
    unsigned length = 0;
    const auto* const done = HMAC(EVP_sha256(), keyed.data(), static_cast<int>(keyed.size()),
                                  reinterpret_cast<const unsigned char*>(password.data()),
                                  password.size(), out.data(), &length);
    return done == nullptr ? std::string() : std::string(out.begin(), out.begin() + length);
}

bool VerifiedPasswords::matches(const PasswordHash& hash, std::string_view password, Time now) {
    const std::string shown = digest(hash, password);
    {
        const std::lock_guard lock(mutex_);
        expire(now);
        if (known_.contains(shown)) return true;
    }
    if (!hash.matches(password)) return false;
    const std::lock_guard lock(mutex_);
    if (!shown.empty() && known_.insert(shown).second) oldest_first_.emplace_back(now, shown);
    expire(now);
    return true;
}

std::size_t VerifiedPasswords::size() const {
    const std::lock_guard lock(mutex_);
    return known_.size();
}

void VerifiedPasswords::expire(Time now) {
    while (!oldest_first_.empty() &&
           (oldest_first_.size() > kEntriesMax || now - oldest_first_.front().first >= kKeptFor)) {
        known_.erase(oldest_first_.front().second);
        oldest_first_.pop_front();
    }
}

}  // namespace quorate::broker
