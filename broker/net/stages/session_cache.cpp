#include "broker/net/stages/session_cache.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include <openssl/crypto.h>
#include <openssl/ssl.h>

namespace quorate::broker {
namespace {

constexpr std::size_t kSessionOverheadBytes = 200;  // its ID, and its places in the containers

int slot_of_cache() {
    static const int index = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return index;
}

SessionCache& cache_of(SSL* ssl) {
    return *static_cast<SessionCache*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), slot_of_cache()));
}

}  // namespace

SessionCache::~SessionCache() {
    while (!oldest_first_.empty())
        forget_oldest();
}

bool SessionCache::install(SSL_CTX* context) {
    SSL_CTX_set_session_cache_mode(
        context, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL | SSL_SESS_CACHE_NO_AUTO_CLEAR);
    SSL_CTX_sess_set_new_cb(context, store);
    SSL_CTX_sess_set_get_cb(context, find);
    return SSL_CTX_set_ex_data(context, slot_of_cache(), this) == 1;
}

// Returns 0: it keeps no reference.
int SessionCache::store(SSL* ssl, SSL_SESSION* session) noexcept {
    SessionCache& self = cache_of(ssl);
    SSL_SESSION_set_timeout(session, kLifetime.count());
    const int size = i2d_SSL_SESSION(session, nullptr);
    if (size <= 0) return 0;
    const int64_t now = std::time(nullptr);
    Entry entry{std::string(static_cast<std::size_t>(size), '\0'),
                std::min(now + kLifetime.count(), self.expiry_.end_of(ssl))};
    auto* into = reinterpret_cast<unsigned char*>(entry.encoded.data());
    if (i2d_SSL_SESSION(session, &into) != size) return 0;
    unsigned id_size = 0;
    const auto* const id = reinterpret_cast<const char*>(SSL_SESSION_get_id(session, &id_size));

    const std::lock_guard lock(self.mutex_);
    const auto [place, added] = self.entries_.emplace(std::string(id, id_size), std::move(entry));
    if (!added) return 0;
    self.oldest_first_.push_back(place);
    self.bytes_ += place->second.encoded.size() + kSessionOverheadBytes;
    while (!self.oldest_first_.empty() &&
           (self.bytes_ > self.bytes_max_ || self.oldest_first_.front()->second.end <= now)) {
        self.forget_oldest();
    }
    return 0;
}

SSL_SESSION* SessionCache::find(SSL* ssl, const unsigned char* id, int size, int* copy) noexcept {
    *copy = 0;  // OpenSSL owns the result
    SessionCache& self = cache_of(ssl);
    const std::string key(reinterpret_cast<const char*>(id), static_cast<std::size_t>(size));
    const std::lock_guard lock(self.mutex_);
    const auto found = self.entries_.find(key);
    if (found == self.entries_.end() || found->second.end <= std::time(nullptr)) return nullptr;
    const std::string& encoded = found->second.encoded;
    const auto* from = reinterpret_cast<const unsigned char*>(encoded.data());
    return d2i_SSL_SESSION(nullptr, &from, std::ssize(encoded));
}

void SessionCache::forget_oldest() {
    std::string& encoded = oldest_first_.front()->second.encoded;
    bytes_ -= encoded.size() + kSessionOverheadBytes;
    OPENSSL_cleanse(encoded.data(), encoded.size());
    entries_.erase(oldest_first_.front());
    oldest_first_.pop_front();
}

}  // namespace quorate::broker
