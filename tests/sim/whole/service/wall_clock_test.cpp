// Delayed messages through outages in which one node's wall clock is wrong (G8, G20).
#include <algorithm>
#include <chrono>
#include <deque>
#include <string>

#include <fmt/format.h>

#include "cluster/mutants.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

enum class WrongClock : uint8_t {
    AheadAtReturn,  // of the node that returns to one that kept running
    BehindBefore,   // of the node that led, and does not return
    AheadAfterStop  // of one node, when all three return
};

// Node 0 leads every shard. Node 1 has the longest log after it, and node 2 lags.
class WallClockScenario {
  public:
    WallClockScenario(uint64_t seed, WrongClock wrong) : nodes_(seed), wrong_(wrong) {
        using namespace std::chrono_literals;
        if (wrong == WrongClock::BehindBefore) nodes_.site(0).clock().set_wall_error(-1h);
        reader_.connect(2, UINT32_MAX);
        reader_.subscribe("late");
        for (uint32_t i = 0; i < kSenders; ++i)
            senders_.emplace_back(stage_, nodes_.lines(), fmt::format("sender-{}", i))
                .connect(0, 0);
        REQUIRE(nodes_.pass_until([this] { return all_idle(); }));
        for (const GroupId shard : nodes_.shards())
            REQUIRE(nodes_.hand_to(shard, 0));
    }

    // What is broken, or nothing.
    [[nodiscard]] std::string run() {
        const Micros due = stage_.now() + kDelay_s * kSecond_us;
        for (Guest& sender : senders_)
            sender.publish(fmt::format("$delayed/{}/late", kDelay_s), "open", 7200);
        REQUIRE(nodes_.pass_until([this] { return all_idle(); }));
        const Micros due_last = stage_.now() + kDelay_s * kSecond_us;
        for (Guest& sender : senders_)
            sender.vanish();
        break_down();
        if (!nodes_.pass_until([this] { return reader_.heard().size() >= kSenders; }))
            return "G20: not published";
        if (reader_.heard().front().at < due) return "G20: early";
        // The outage counts, unless node 2 has missed the wrong clock's SetClock too.
        const Micros leaderless = wrong_ == WrongClock::BehindBefore ? 2 * kOutage_us : 0;
        return reader_.heard().back().at > due_last + leaderless + 3 * kSecond_us ? "G20: late"
                                                                                  : "";
    }

  private:
    static constexpr uint32_t kSenders = 12;
    static constexpr uint32_t kDelay_s = 40;
    static constexpr Micros kOutage_us = 8 * kSecond_us;

    [[nodiscard]] bool all_idle() const {
        return reader_.idle() && std::ranges::all_of(senders_, &Guest::idle);
    }

    void break_down() {
        using namespace std::chrono_literals;
        const bool all = wrong_ == WrongClock::AheadAfterStop;
        nodes_.links().cut(0, 2);
        nodes_.pass(kSecond_us / 2);
        nodes_.site(0).crash(all ? kOutage_us : 3600 * kSecond_us, false);
        nodes_.site(1).crash(kOutage_us, false);
        if (all) nodes_.site(2).crash(kOutage_us, false);
        if (wrong_ != WrongClock::BehindBefore) nodes_.site(1).clock().set_wall_error(1h);
        nodes_.pass(kOutage_us / 2);
        nodes_.links().heal();
    }

    Bystander nodes_;
    const WrongClock wrong_;
    Stage& stage_ = nodes_.stage();
    Guest reader_{stage_, nodes_.lines(), "reader"};
    std::deque<Guest> senders_;
};

TEST_CASE("One wrong wall clock makes no delayed message early", "[G8][G20]") {
    using enum WrongClock;
    const WrongClock wrong = GENERATE(AheadAtReturn, BehindBefore, AheadAfterStop);
    for (uint64_t seed = 1; seed <= test::rounds(3); ++seed) {
        INFO("seed " << seed << ", clock " << static_cast<int>(wrong));
        const std::string violation = WallClockScenario(seed, wrong).run();
        INFO(violation);
        CHECK(violation.empty());
    }
}

MUTANT_CASE("A leader that believes its own wall clock is caught") {
    using enum WrongClock;
    const WrongClock wrong = GENERATE(AheadAtReturn, BehindBefore, AheadAfterStop);
    cluster::rule_mutant = cluster::RuleMutant::DowntimeJudgedAlone;
    bool caught = false;
    for (uint64_t seed = 1; seed <= 5 && !caught; ++seed)
        caught = WallClockScenario(seed, wrong).run() == "G20: early";
    cluster::rule_mutant = cluster::RuleMutant::None;
    INFO("clock " << static_cast<int>(wrong));
    CHECK(caught);
}

}  // namespace
}  // namespace quorate::sim::whole
