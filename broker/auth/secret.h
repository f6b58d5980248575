// Secrets in memory: text that is overwritten when it is no longer needed, files that hold some.
//
// Thread: values with one owner; functions for any.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace quorate::broker {

class SecretText {
  public:
    SecretText() = default;
    explicit SecretText(std::string_view text) : bytes_(text.begin(), text.end()) {}
    // A vector moves by its pointer alone, where a short std::string would leave a copy behind.
    SecretText(SecretText&& other) noexcept = default;
    SecretText& operator=(SecretText&& other) noexcept {
        bytes_.swap(other.bytes_);
        return *this;
    }
    SecretText(const SecretText&) = delete;
    SecretText& operator=(const SecretText&) = delete;
    ~SecretText();

    [[nodiscard]] std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

  private:
    std::vector<char> bytes_;
};

// Whether two texts are equal, in a time that depends on their lengths alone.
[[nodiscard]] bool same_secret(std::string_view one, std::string_view other);

// For salts and nonces.
[[nodiscard]] std::string random_bytes(std::size_t count);

}  // namespace quorate::broker
