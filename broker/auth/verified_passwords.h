// Passwords that were verified within the last minute, so that a fleet that shares a user costs one
// slow hash and not one per device. Only right passwords are kept: a guess is never cheaper.
//
// What is kept is an HMAC under a random key of this object, of the password and its stored hash.
//
// Thread: any. Owner: shared by the chains that come from one load. Errors: none; when the library
// fails, the slow hash is computed. Bounded: kEntriesMax.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/auth/password_hash.h"

namespace quorate::broker {

class VerifiedPasswords {
  public:
    using Time = std::chrono::milliseconds;  // monotonic
    static constexpr Time kKeptFor{60'000};
    static constexpr std::size_t kEntriesMax = 4096;

    VerifiedPasswords();

    // As hash.matches(password).
    [[nodiscard]] bool matches(const PasswordHash& hash, std::string_view password, Time now);
    [[nodiscard]] std::size_t size() const;

  private:
    [[nodiscard]] std::string digest(const PasswordHash& hash, std::string_view password) const;
    // Requires: mutex_ is held.
    void expire(Time now);

    std::string key_;  // empty: no randomness was available, and nothing is kept
    mutable std::mutex mutex_;
    std::set<std::string> known_;
    std::deque<std::pair<Time, std::string>> oldest_first_;
};

}  // namespace quorate::broker
