// The crash schedules of sinks, each with the mutants that it catches, and random ones.
#include <cstdlib>
#include <initializer_list>

#include "broker/connector/sink/mutants.h"
#include "tests/sim/sinks/random_run.h"
#include "tests/sim/sinks/world.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::sinks {
namespace {

using connector::SinkMutant;
using Phase = Holder::Phase;

constexpr const char* kLost = "acknowledged but lost";
constexpr const char* kTwice = "stored twice";
constexpr const char* kStuck = "not in time: the queue drains";

struct MutantScope {
    explicit MutantScope(SinkMutant mutant) { connector::sink_mutant = mutant; }
    ~MutantScope() { connector::sink_mutant = SinkMutant::None; }
    MutantScope(const MutantScope&) = delete;
    MutantScope& operator=(const MutantScope&) = delete;
};

struct Caught {
    SinkMutant mutant;
    const char* violation;
};

struct Totals {
    uint64_t stored = 0;
    uint64_t repeats = 0;
    uint64_t dead_letters = 0;
};

// The schedule ends with these totals, and each mutant makes it fail in its own way.
void check_schedule(const Setup& setup, const std::function<void(World&)>& schedule,
                    const Totals& totals, std::initializer_list<Caught> mutants) {
    World sound(setup);
    schedule(sound);
    INFO(sound.checker().violation());
    CHECK(sound.checker().violation().empty());
    CHECK(sound.checker().stored() == totals.stored);
    CHECK(sound.checker().repeats() == totals.repeats);
    CHECK(sound.checker().dead_letters() == totals.dead_letters);
    if (!kWithMutants) return;
    for (const Caught& each : mutants) {
        const MutantScope scope(each.mutant);
        World world(setup);
        schedule(world);
        INFO("mutant " << static_cast<int>(each.mutant) << ": " << world.checker().violation());
        CHECK(world.checker().violation().find(each.violation) != std::string::npos);
    }
}

Setup without_cursor() {
    Setup setup;
    setup.has_cursor = false;
    return setup;
}

Holder& attach_and_connect(World& world) {
    Holder& holder = world.attach();
    world.run_for(Time(100));
    return holder;
}

// The rows of one batch are on their way to the far side.
Holder& send_a_batch(World& world) {
    Holder& holder = attach_and_connect(world);
    world.publish(kGood, 3);
    world.await_phase(holder, Phase::Storing);
    return holder;
}

void publish_more_and_drain(World& world) {
    world.publish(kGood, 2);
    world.await_drained();
    world.run_for(Time(5000));
}

TEST_CASE("a holder dies after the far side's commit and before its acknowledgement") {
    const auto schedule = [](World& world) {
        Holder& first = send_a_batch(world);
        world.await([&] { return first.has_acks(); }, "the batch is confirmed");
        first.kill();
        world.attach();
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::CursorIgnored, kTwice}});
    check_schedule(without_cursor(), schedule, {5, 3, 0}, {});
}

TEST_CASE("a holder dies before the far side's commit") {
    const auto schedule = [](World& world) {
        Holder& first = send_a_batch(world);
        first.commit_acks();
        world.far_side().cut(first.link());
        first.kill();
        world.attach();
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::AckBeforeWrite, kLost}});
    check_schedule(without_cursor(), schedule, {5, 0, 0}, {{SinkMutant::AckBeforeWrite, kLost}});
}

TEST_CASE("the connection breaks just before the commit") {
    const auto schedule = [](World& world) {
        world.far_side().cut(send_a_batch(world).link());
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::UncertainConfirmed, kLost}});
}

TEST_CASE("the confirmation of a commit is lost") {
    const auto schedule = [](World& world) {
        Holder& holder = attach_and_connect(world);
        world.publish_qos0(holder, kGood);
        world.publish(kGood, 3);
        world.await_phase(holder, Phase::Storing);
        holder.paused = true;
        world.tick();
        world.far_side().cut(holder.link());
        holder.paused = false;
        publish_more_and_drain(world);
    };
    check_schedule(
        {}, schedule, {6, 0, 0},
        {{SinkMutant::CursorIgnored, kTwice}, {SinkMutant::UncertainQos0Resent, kTwice}});
}

// It has messages in hand, which its successor stores while it is paused.
Holder& pause_and_replace(World& world) {
    Holder& first = attach_and_connect(world);
    world.publish(kGood, 3);
    first.pull();
    first.paused = true;
    world.attach();
    world.await_drained();
    return first;
}

TEST_CASE("a paused holder wakes and uses its old connection") {
    const auto schedule = [](World& world) {
        pause_and_replace(world).paused = false;
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::RowCountIgnored, kTwice}});
    check_schedule(without_cursor(), schedule, {5, 3, 0}, {});
}

TEST_CASE("a paused holder wakes and connects again") {
    const auto schedule = [](World& world) {
        Holder& first = pause_and_replace(world);
        world.far_side().cut(first.link());
        first.paused = false;
        world.await([&] { return first.connects() == 2; }, "it connects again");
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::ClaimAnyEpoch, "an older epoch"}});
    check_schedule(without_cursor(), schedule, {5, 0, 0}, {{SinkMutant::NoFence, "superseded"}});
}

TEST_CASE("a restore reuses numbers") {
    const auto schedule = [](World& world) {
        Holder& first = attach_and_connect(world);
        world.shard().back_up();
        world.publish(kGood, 3);
        world.await_drained();
        first.kill();
        world.shard().restore();
        world.attach();
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::CursorByShard, kLost}});
}

TEST_CASE("a connector that is removed and created again reuses numbers") {
    const auto schedule = [](World& world) {
        Holder& first = send_a_batch(world);
        world.await_drained();
        first.kill();
        world.shard().remove();
        world.attach();
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::CursorByCluster, kLost}});
}

TEST_CASE("the old holder's transaction is still open, and commits late") {
    Setup setup;
    setup.may_terminate = false;
    const auto schedule = [](World& world) {
        Holder& first = send_a_batch(world);
        first.link().delayed = true;
        first.kill();
        world.attach();
        world.run_for(Time(500));
        first.link().delayed = false;
        publish_more_and_drain(world);
    };
    check_schedule(setup, schedule, {5, 0, 0}, {{SinkMutant::ClaimBySelect, kTwice}});
    check_schedule({}, schedule, {5, 0, 0}, {});
}

TEST_CASE("a holder that is paused inside its transaction does not delay its successor") {
    const auto schedule = [](World& world) {
        Holder& first = attach_and_connect(world);
        world.publish(kGood, 3);
        world.await_phase(first, Phase::Advancing);
        first.paused = true;
        world.run_for(Time(3300));
        world.attach();
        world.await_drained(Time(200));
        first.paused = false;
        publish_more_and_drain(world);
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::NoTermination, kStuck}});
}

void publish_around(World& world, std::string_view bad_topic) {
    world.publish(kGood, 2);
    world.publish(bad_topic);
    world.publish(kGood, 4);
}

TEST_CASE("one message is always rejected") {
    const std::string_view topic = GENERATE(kRefused, kFatal, kUnrenderable);
    const auto schedule = [topic](World& world) {
        attach_and_connect(world);
        publish_around(world, topic);
        world.await_drained();
    };
    check_schedule({}, schedule, {6, 0, 1}, {{SinkMutant::RejectionRetried, kStuck}});
    check_schedule(without_cursor(), schedule, {6, 0, 1}, {{SinkMutant::RejectionRetried, kStuck}});
}

constexpr const char* kInnocent = "a dead letter without cause";

TEST_CASE("the far side refuses everything for ten minutes, and then all arrives in order") {
    const auto schedule = [](World& world) {
        const Holder& holder = attach_and_connect(world);
        world.publish(kGood, 2);
        world.await_drained();
        world.far_side().set_broken_setup(true);
        world.publish(kGood, 50);
        world.run_for(Time(600'000));
        if (!holder.is_retrying()) world.checker().fail("the failure does not show");
        world.await_phase(holder, Phase::Connecting);
        world.far_side().set_broken_setup(false);
        world.await_drained();
        if (holder.is_retrying()) world.checker().fail("the recovery does not show");
    };
    for (const Setup& setup : {Setup(), without_cursor()})
        check_schedule(setup, schedule, {52, 0, 0}, {{SinkMutant::BlameWithoutWitness, kInnocent}});
}

// The witness is on its way.
Holder& correct_before_the_witness(World& world) {
    Holder& holder = attach_and_connect(world);
    world.far_side().set_broken_setup(true);
    world.publish(kGood, 5);
    world.await([&] { return holder.is_probing(); }, "it tries a witness");
    world.far_side().set_broken_setup(false);
    return holder;
}

TEST_CASE("the set-up is corrected between a refusal and its witness") {
    const auto schedule = [](World& world) {
        correct_before_the_witness(world);
        world.await_drained();
    };
    check_schedule({}, schedule, {5, 0, 0}, {{SinkMutant::BlameAtWitness, kInnocent}});
    check_schedule(without_cursor(), schedule, {5, 1, 0},
                   {{SinkMutant::BlameAtWitness, kInnocent},
                    {SinkMutant::OvertakerNotResent, "ahead of its turn"}});
}

TEST_CASE("a holder dies after its witness was accepted") {
    const auto schedule = [](World& world) {
        Holder& first = correct_before_the_witness(world);
        world.await_phase(first, Phase::Idle);
        first.commit_acks();
        first.kill();
        world.attach();
        world.await_drained();
    };
    check_schedule({}, schedule, {5, 0, 0}, {});
    check_schedule(without_cursor(), schedule, {5, 1, 0}, {});
}

TEST_CASE("a lone bad message waits, and a run of them ends with the next good one") {
    const std::string_view topic = GENERATE(kRefused, kFatal);
    const auto schedule = [topic](World& world) {
        attach_and_connect(world);
        world.publish(topic);
        world.run_for(Time(60'000));
        if (world.checker().dead_letters() != 0) world.checker().fail("it has no witness");
        world.publish(topic, 14);
        world.publish(kGood, 3);
        world.await_drained();
    };
    check_schedule({}, schedule, {3, 0, 15}, {{SinkMutant::ProbeCountsAsStored, kLost}});
    check_schedule(without_cursor(), schedule, {3, 0, 15}, {});
}

TEST_CASE("a run of bad messages that fills the window waits for the operator") {
    const auto schedule = [](World& world) {
        attach_and_connect(world);
        world.publish(kRefused, 16);
        world.publish(kGood);
        world.run_for(Time(60'000));
        if (world.shard().queued() != 17) world.checker().fail("they do not wait");
        world.skip_if_no_witness();
        world.await_drained();
    };
    check_schedule({}, schedule, {1, 0, 15}, {});
}

TEST_CASE("a holder dies before its dead letter is committed") {
    const std::string_view topic = GENERATE(kRefused, kUnrenderable);
    const auto schedule = [topic](World& world) {
        Holder& first = attach_and_connect(world);
        first.dead_letters_delayed = true;
        publish_around(world, topic);
        world.await([&] { return first.has_dead_letters(); }, "the message is rejected");
        world.run_for(Time(500));
        first.kill();
        world.attach();
        world.await_drained();
    };
    check_schedule(
        {}, schedule, {6, 0, 1},
        {{SinkMutant::AckBeforeDeadLetter, kLost}, {SinkMutant::WritePastDeadLetter, kLost}});
}

TEST_CASE("a holder dies after its dead letter is committed and before it acknowledges") {
    const std::string_view topic = GENERATE(kRefused, kUnrenderable);
    const auto schedule = [topic](World& world) {
        Holder& first = attach_and_connect(world);
        publish_around(world, topic);
        world.await([&] { return world.checker().dead_letters() == 1; }, "the dead letter");
        first.cut_off = true;
        world.run_for(Time(500));
        first.kill();
        world.attach();
        world.await_drained();
    };
    check_schedule({}, schedule, {6, 0, 1}, {{SinkMutant::CursorIgnored, kTwice}});
}

TEST_CASE("the far side is down for ten minutes, and the queue stays within its limit") {
    using enum cluster::QueuePolicy;
    Setup setup;
    setup.queue.messages_max = 50;
    setup.queue.policy = GENERATE(DropOldest, DropNewest, Reject);
    const auto schedule = [](World& world) {
        const Holder& holder = attach_and_connect(world);
        world.far_side().set_down(true);
        for (int round = 0; round < 60 && world.checker().violation().empty(); ++round) {
            world.publish(kGood, 10);
            world.run_for(Time(10'000));
        }
        // The back-off reaches 1.5 to 2 s.
        if (holder.connects() > 410) world.checker().fail("it does not back off");
        if (world.overflows() != 550) world.checker().fail("drops are not counted");
        world.far_side().set_down(false);
        world.await_drained();
    };
    check_schedule(
        setup, schedule, {50, 0, 0},
        {{SinkMutant::QueueUnlimited, "exceeds its limit"}, {SinkMutant::AckOnReceipt, kLost}});
}

TEST_CASE("random faults break no promise") {
    const char* chosen = std::getenv("QUORATE_SEED");
    const uint64_t first = chosen != nullptr ? std::strtoull(chosen, nullptr, 10) : 1;
    const uint64_t seeds = chosen != nullptr ? 1 : test::rounds(400);
    Outcome sum;
    for (uint64_t seed = first; seed < first + seeds; ++seed) {
        const Outcome outcome = run_seed(seed);
        INFO("seed " << seed << ": " << outcome.violation);
        REQUIRE(outcome.violation.empty());
        if (seed % 100 == 1) REQUIRE(run_seed(seed).trace == outcome.trace);
        sum.stored += outcome.stored;
        sum.repeats += outcome.repeats;
        sum.dead_letters += outcome.dead_letters;
        sum.overflows += outcome.overflows;
        sum.far_side.lock_waits += outcome.far_side.lock_waits;
        sum.far_side.terminations += outcome.far_side.terminations;
        sum.far_side.lost_confirmations += outcome.far_side.lost_confirmations;
        sum.far_side.late_stores += outcome.far_side.late_stores;
        sum.far_side.refused_for_setup += outcome.far_side.refused_for_setup;
        sum.far_side.accepted_probes += outcome.far_side.accepted_probes;
    }
    if (chosen != nullptr || !test::kWhole) return;
    CHECK(sum.stored > 50 * seeds);
    for (const uint64_t count :
         {sum.repeats, sum.dead_letters, sum.overflows, sum.far_side.lock_waits,
          sum.far_side.terminations, sum.far_side.lost_confirmations, sum.far_side.late_stores,
          sum.far_side.refused_for_setup, sum.far_side.accepted_probes})
        CHECK(count >= 20);
}

MUTANT_CASE("random faults find the mutants that lose or repeat messages", "[mutants]") {
    using enum SinkMutant;
    for (const SinkMutant mutant :
         {AckBeforeWrite, CursorIgnored, NoFence, AckBeforeDeadLetter, WritePastDeadLetter,
          UncertainQos0Resent, ClaimAnyEpoch, ClaimBySelect, CursorByShard, CursorByCluster,
          RowCountIgnored, UncertainConfirmed, BlameWithoutWitness, ProbeCountsAsStored}) {
        const MutantScope scope(mutant);
        uint64_t seed = 1;
        while (seed <= 400 && run_seed(seed).violation.empty())
            ++seed;
        INFO("mutant " << static_cast<int>(mutant));
        CHECK(seed <= 400);
    }
}

}  // namespace
}  // namespace quorate::sim::sinks
