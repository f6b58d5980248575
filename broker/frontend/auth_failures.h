// Who failed to authenticate too often. A user name of an address has a bucket of attempts, and is
// refused beyond it. An address has two larger ones, and waits beyond them:
//
//   guesses    failures that could have succeeded. Right passwords wait for it too, or the silence
//              would tell a guesser that the others are wrong.
//   refusals   all failures. Only the answer waits, so a name without a user delays no other
//   client,
//              and looks like one with a user.
//
// A device that repeats an old password is not guessing, and must not lock out the devices that
// share its user and address. So a wrong password has a bucket of its own, and is charged to user
// and address only the first time. Where repeats cannot be recognised (SCRAM), every failure is
// charged, but one client id gets half of the user's rate.
//
// The buckets that are least whole are remembered, in a table of a fixed size, so that its memory
// does not grow with the number of attackers, and nobody pays for what another did.
//
// Thread: any; lock-free. Owner: NodeStatus. Errors: none. Bounded: 896 KiB.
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
    struct Keys {
        uint64_t address = 0;
        uint64_t user = 0;  // of that address
        uint64_t own = 0;   // of its mark there
        AttemptMark::Kind kind = AttemptMark::Kind::None;
    };
    [[nodiscard]] Keys keys(std::string_view user, const PeerAddress& peer,
                            AttemptMark mark = {}) const;

    // Whether the next attempt is to be refused unseen.
    [[nodiscard]] bool banned(const Keys& of, Time now) const;
    // The same password has failed before.
    [[nodiscard]] bool repeats(const Keys& of) const { return failed_.has(of.own); }
    // Whether it may be checked, and its result used, now. A tenth of the bucket is kept for users
    // that have logged in from the address.
    [[nodiscard]] bool may_guess(const Keys& of, Time now) const;
    // Whether it may be told now that it has failed. A yes is charged, once for each password.
    [[nodiscard]] bool take_refusal(const Keys& of, Time now);
    [[nodiscard]] bool may_refuse(const Keys& of, Time now) const;  // the same, without the charge
    // `guess`: another password could have succeeded.
    void failed(const Keys& of, Time now, bool guess = true);
    void succeeded(const Keys& of) {
        known_.add(of.user);
        failed_.remove(of.own);
    }
    // Hashed with the secret seed, so that nobody can choose guesses that count as one.
    [[nodiscard]] AttemptMark mark_of(AttemptMark::Kind kind, std::string_view text) const;

  private:
    static constexpr std::size_t kSets = 2'048;
    static constexpr std::size_t kWays = 8;
    // A bucket: whose it is, in the high 16 bits, and when it will be whole again.
    using Set = std::array<std::atomic<uint64_t>, kWays>;

    // A set of hashes that forgets some when it is full.
    class Memory {
      public:
        [[nodiscard]] bool has(uint64_t key) const;
        void add(uint64_t key);
        void remove(uint64_t key);

      private:
        std::array<std::array<std::atomic<uint32_t>, kWays>, 4 * kSets> tags_{};
    };

    [[nodiscard]] int64_t cost_of(AttemptMark::Kind kind) const;
    [[nodiscard]] bool has_room(uint64_t key, int64_t cost, Time now) const;
    // When that bucket is whole, in milliseconds; 0: it is not in the table.
    [[nodiscard]] int64_t whole_at(uint64_t key) const;
    void take(uint64_t key, int64_t cost, int64_t now);

    uint64_t seed_;
    std::atomic<int64_t> cost_ms_{0};          // of a user's failure; 0: no limit
    std::atomic<int64_t> address_cost_ms_{0};  // of the same for its address
    std::atomic<int64_t> period_ms_{0};        // what a whole bucket holds
    std::array<Set, kSets> sets_{};
    Memory failed_;
    Memory refused_;
    Memory known_;
};

}  // namespace quorate::broker
