// The late third copy and lingering, on three GroupRunners in virtual time.
#include "cluster/group/append_scheduler.h"

#include <array>
#include <chrono>
#include <map>
#include <memory>
#include <utility>
#include <variant>

#include "cluster/group/group_runner.h"
#include "storage/memory_stores.h"
#include "tests/sim/toy_machine.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

class TimedNodes final : Clock {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::microseconds kStep{100};
    static constexpr GroupId kShardGroup{16};

    // Its replica has its number. Node 1 leads.
    struct Member final : MessageSink, storage::LogSink {
        Member(TimedNodes& all, uint32_t own, Time linger, uint64_t seed)
            : nodes(all), number(own) {
            GroupRunnerOptions options;
            options.post_log_done = [this] { runner->log_done(); };
            options.linger = linger;
            options.cadence = &nodes.cadence;
            runner = std::make_unique<GroupRunner>(GroupContext{log, state, nodes, nullptr, this},
                                                   *this, options);
            GroupOptions made;
            made.set_group(kShardGroup);
            made.self = ReplicaId(number);
            made.configuration = {{ReplicaId(1), ReplicaId(2), ReplicaId(3)}};
            made.seed = 3 * seed + number;
            group = *runner->add(made, machine);
        }
        void send(GroupId /*group*/, raft::Message message) override {
            nodes.wire_.emplace(nodes.time_ + kStep, std::move(message));
        }
        [[nodiscard]] NodeId node_of(ReplicaId replica) const override {
            return NodeId(static_cast<uint32_t>(replica.value()));
        }
        void send_beats(NodeId /*to*/, const Beats& beats) override {
            for (const GroupBeat& beat : beats.of_groups)
                send(beat.group, beat.message);
        }
        void submit(storage::LogRequest request) override {
            ++syncs;
            writes.emplace_back(nodes.time_, std::move(request));
        }
        void step() {
            while (!writes.empty() && writes.front().first + disk <= nodes.time_) {
                REQUIRE(
                    log.write({&writes.front().second.batch, 1}, storage::Durability::Synced).ok());
                writes.front().second.done();
                writes.pop_front();
            }
            while (runner->turn()) {
            }
        }

        TimedNodes& nodes;
        const uint32_t number;
        Time disk = 2 * kStep;
        bool dead = false;
        int syncs = 0;
        storage::MemoryLogStore log;
        storage::MemoryStateStore state;
        sim::ToyMachine machine;
        std::deque<std::pair<Time, storage::LogRequest>> writes;
        std::unique_ptr<GroupRunner> runner;
        Group* group = nullptr;
    };

    explicit TimedNodes(Time linger = {}, uint64_t seed = 0) {
        for (uint32_t number = 1; number <= 3; ++number)
            members_.at(number - 1) = std::make_unique<Member>(*this, number, linger, seed);
        at(1).group->campaign();
        until([this] { return at(1).group->leading(); });
    }
    Member& at(uint32_t number) { return *members_.at(number - 1); }

    template <typename Reached>
    Time until(const Reached& reached) {
        const Time began = time_;
        while (!reached()) {
            if (time_ - began > std::chrono::seconds(5)) FAIL("the condition was not reached");
            for (const auto& member : members_) {
                if (!member->dead) member->step();
            }
            time_ += kStep;
            while (!wire_.empty() && wire_.begin()->first <= time_) {
                const raft::Message message = std::move(wire_.extract(wire_.begin()).mapped());
                Member& to = at(static_cast<uint32_t>(message.to.value()));
                if (!to.dead) to.group->step(message);
            }
        }
        return time_ - began;
    }
    void pass(Time time) {
        until([this, end = time_ + time] { return time_ >= end; });
    }
    void propose() {
        REQUIRE(at(1).group->propose(sim::ToyMachine::command(1, ++proposed_, "payload")).ok());
    }
    Time commit() {
        propose();
        return until([this] { return holds_all(1); });
    }
    void commit_many(int count) {
        for (int i = 0; i < count; ++i) {
            commit();
            pass(std::chrono::milliseconds(2));
        }
    }
    bool holds_all(uint32_t number) { return at(number).machine.number(1) == proposed_; }
    // The follower that is written to less.
    uint32_t standby() { return at(2).syncs < at(3).syncs ? 2 : 3; }

    Cadence cadence;

  private:
    [[nodiscard]] Time now() const override { return time_; }
    [[nodiscard]] std::chrono::milliseconds wall() const override { return {}; }

    Time time_{std::chrono::seconds(1)};
    std::multimap<Time, raft::Message> wire_;
    std::array<std::unique_ptr<Member>, 3> members_;
    uint64_t proposed_ = 0;
};

TEST_CASE("the third replica syncs once per tick and lacks nothing afterwards") {
    TimedNodes nodes;
    nodes.commit_many(200);
    CHECK(nodes.at(5 - nodes.standby()).syncs >= 190);
    CHECK(nodes.at(nodes.standby()).syncs <= 20);
    const auto caught_up = nodes.until([&] {
        return nodes.at(nodes.standby()).group->last_index() == nodes.at(1).group->last_index();
    });
    CHECK(caught_up <= std::chrono::milliseconds(101));
}

TEST_CASE("commits go to the follower with the faster disk") {
    for (const uint32_t slow : {2U, 3U}) {
        TimedNodes nodes;
        nodes.commit_many(20);
        nodes.at(slow).disk = std::chrono::microseconds(1500);
        nodes.commit_many(50);
        CHECK(nodes.commit() < std::chrono::milliseconds(1));
    }
}

TEST_CASE("a follower whose disk stalls delays one commit, by the patience") {
    TimedNodes nodes;
    nodes.commit_many(50);
    const auto usual = nodes.commit();
    nodes.at(5 - nodes.standby()).disk = std::chrono::seconds(3);
    CHECK(nodes.commit() <= AppendScheduler::kPatienceMin + 2 * usual);
    for (int i = 0; i < 100; ++i) {
        CHECK(nodes.commit() <= usual);
        nodes.pass(std::chrono::milliseconds(20));
    }
}

TEST_CASE("a transfer to the third replica does not wait for the tick") {
    TimedNodes nodes;
    nodes.commit_many(20);
    const uint32_t standby = nodes.standby();
    REQUIRE(nodes.at(standby).group->last_index() < nodes.at(1).group->last_index());
    REQUIRE(nodes.at(1).group->transfer(ReplicaId(standby)).ok());
    const auto took = nodes.until([&] { return nodes.at(standby).group->leading(); });
    CHECK(took < std::chrono::milliseconds(5));
    CHECK(nodes.holds_all(standby));
}

TEST_CASE("the third replica's timeout elects the follower that holds every entry") {
    int judged = 0;
    for (uint64_t seed = 0; seed < 5; ++seed) {
        TimedNodes nodes({}, seed);
        nodes.commit_many(20);
        const uint32_t standby = nodes.standby();
        const uint32_t current = 5 - standby;
        REQUIRE(nodes.at(standby).group->last_index() < nodes.at(current).group->last_index());
        nodes.at(1).dead = true;
        nodes.pass(std::chrono::milliseconds(1001));
        if (nodes.at(current).group->leading()) continue;  // one drew the shortest timeout
        ++judged;
        nodes.at(standby).group->campaign();
        const auto took = nodes.until([&] { return nodes.at(current).group->leading(); });
        CHECK(took < std::chrono::milliseconds(5));
        CHECK(nodes.holds_all(current));
    }
    CHECK(judged > 0);
}

TEST_CASE("with lingering, commands wait for the commit before them, and no longer than that") {
    constexpr std::chrono::milliseconds kLinger{2};
    TimedNodes nodes(kLinger);
    TimedNodes eager;
    CHECK(nodes.commit() == eager.commit());
    const auto entries_of_burst = [](TimedNodes& these) {
        const LogIndex before = these.at(1).group->last_index();
        for (int i = 0; i < 40; ++i) {
            these.propose();
            these.pass(TimedNodes::kStep);
        }
        these.until([&] { return these.holds_all(1); });
        return these.at(1).group->last_index().value() - before.value();
    };
    const auto eager_entries = entries_of_burst(eager);
    CHECK(2 * entries_of_burst(nodes) <= eager_entries);
    TimedNodes spare(kLinger);
    spare.cadence.set_lingers(false);
    spare.commit();
    CHECK(entries_of_burst(spare) == eager_entries);

    nodes.at(2).dead = nodes.at(3).dead = true;
    nodes.propose();
    nodes.pass(TimedNodes::kStep);
    const LogIndex last = nodes.at(1).group->last_index();
    nodes.propose();
    CHECK(nodes.until([&] { return nodes.at(1).group->last_index() > last; }) == kLinger);
}

TEST_CASE("with a cadence, a worker proposes once per period") {
    static constexpr std::chrono::milliseconds kPeriod{5};
    // A standalone node has a cadence, but does not linger otherwise.
    TimedNodes nodes(GENERATE(as<TimedNodes::Time>{}, kPeriod, TimedNodes::Time{}));
    nodes.cadence.set(kPeriod, {});
    const int before = nodes.at(1).syncs;
    for (int i = 0; i < 500; ++i) {
        nodes.propose();
        nodes.pass(TimedNodes::kStep);
    }
    CHECK(nodes.until([&] { return nodes.holds_all(1); }) <=
          kPeriod + std::chrono::milliseconds(1));
    CHECK(nodes.at(1).syncs - before >= 10);
    CHECK(nodes.at(1).syncs - before <= 12);
    CHECK(nodes.cadence.requests() >= 10);
}

}  // namespace
}  // namespace quorate::cluster
