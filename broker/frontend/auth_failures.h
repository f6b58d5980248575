// Who failed to authenticate too often: a bucket of attempts for each user name of an address, and
// a larger one for the address, whatever names it gives.
//
// A device that repeats an old password is not guessing, and must not lock out the devices that
// share its user and address. So a wrong password has a bucket of its own, and is charged to user
// and address only the first time. Where repeats cannot be recognised (SCRAM), every failure is
// charged, but one client id gets half of the user's rate.
//
// The buckets that are least whole are remembered, in a table of a fixed size, so that its memory
// does not grow with the number of attackers, and nobody pays for what another did.
//
// Thread: any; lock-free. Owner: NodeStatus. Errors: none. Bounded: 128 KiB.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "broker/net/address.h"

namespace quorate::broker {

// What tells the attempts of one user and address apart.
struct AttemptMark {
    enum class Kind : uint8_t { None, Password, ClientId };
    Kind kind = Kind::None;
    uint64_t hash = 0;
};

class AuthFailures {
  public:
    using Time = std::chrono::milliseconds;  // monotonic, the same origin for all threads
    // How much more an address may do than one of its users: many may be behind it.
    static constexpr uint64_t kUsersOfAddress = 10;

    explicit AuthFailures(uint64_t seed) : seed_(seed) {}

    // So many failures in so much time are let through; 0: no limit.
    void set_rate(uint64_t count, Time period);
    // Whether the next attempt is to be refused unseen.
    [[nodiscard]] bool banned(std::string_view user, const PeerAddress& peer, Time now,
                              AttemptMark mark = {}) const;
    void failed(std::string_view user, const PeerAddress& peer, Time now, AttemptMark mark = {});
    // Hashed with the secret seed, so that nobody can choose guesses that count as one.
    [[nodiscard]] AttemptMark mark_of(AttemptMark::Kind kind, std::string_view text) const;

  private:
    static constexpr std::size_t kSets = 2'048;
    static constexpr std::size_t kWays = 8;
    // A bucket: whose it is, in the high 16 bits, and when it will be whole again.
    using Set = std::array<std::atomic<uint64_t>, kWays>;

    // Of an address, and of a user there.
    struct Keys {
        uint64_t address = 0;
        uint64_t user = 0;
    };
    [[nodiscard]] Keys keys(std::string_view user, const PeerAddress& peer) const;
    [[nodiscard]] int64_t cost_of(AttemptMark mark) const;
    // When that bucket is whole, in milliseconds; 0: it is not in the table.
    [[nodiscard]] int64_t whole_at(uint64_t key) const;
    void take(uint64_t key, int64_t cost, int64_t now);

    uint64_t seed_;
    std::atomic<int64_t> cost_ms_{0};          // of a user's failure; 0: no limit
    std::atomic<int64_t> address_cost_ms_{0};  // of the same for its address
    std::atomic<int64_t> period_ms_{0};        // what a whole bucket holds
    std::array<Set, kSets> sets_{};
};

}  // namespace quorate::broker
