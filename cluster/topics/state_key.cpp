#include "cluster/topics/state_key.h"

#include <array>

#include "proto/base/hex.h"

namespace quorate::cluster {

void StateKey::byte(uint8_t value) {
    if (long_.empty() && size_ < kShort) {
        short_[size_++] = static_cast<char>(value);
        return;
    }
    if (long_.empty()) long_.assign(short_, size_);
    long_.push_back(static_cast<char>(value));
}

StateKey& StateKey::number(uint64_t value, unsigned bytes) {
    std::array<char, sizeof(value)> digits{};
    for (std::size_t i = 0; i < digits.size(); ++i)
        digits[i] = static_cast<char>(value >> (8U * (digits.size() - 1 - i)));
    return last_text({digits.data() + digits.size() - bytes, bytes});
}

StateKey& StateKey::last_text(std::string_view text) {
    if (long_.empty() && text.size() <= kShort - size_) {
        size_ += text.copy(&short_[0] + size_, text.size());
        return *this;
    }
    if (long_.empty()) long_.assign(short_, size_);
    long_.append(text);
    return *this;
}

std::string family_end(Family family) {
    return {static_cast<char>(static_cast<uint8_t>(family) + 1)};
}

std::string key_of_corrupt_record(const Error& error) {
    constexpr std::string_view kBefore = " record, key ";
    const std::size_t at = error.message.rfind(kBefore);
    if (at == std::string::npos) return {};
    return decode_hex(std::string_view(error.message).substr(at + kBefore.size())).value_or("");
}

Error corrupt_record(const char* what, std::string_view key) {
    std::string message = std::string("corrupt ") + what + " record, key ";
    append_hex(message, key);
    return Error{ErrorCode::Corrupt, message};
}

}  // namespace quorate::cluster
