// Who is blamed for an ambiguous failure, and how the size of batches follows the far side.
#include <algorithm>
#include <functional>
#include <numeric>
#include <set>

#include "tests/unit/connector_sink/pump_scene.h"

namespace quorate::broker::connector {
namespace {

using namespace std::chrono_literals;

// The pump against a far side that `judge` describes. Each write takes a millisecond.
struct JudgedPump {
    PumpScene scene;
    std::function<WriteResult(const Numbers&)> judge = [](const Numbers&) { return WriteResult(); };
    const bool probes_store;
    Numbers stored;
    std::size_t writes = 0;
    std::size_t probes = 0;
    std::size_t answered_letters = 0;

    explicit JudgedPump(bool stores = true, Decode decode = Decode::None)
        : scene({}, {}, decode, stores), probes_store(stores) {}

    void fail_these(Outcome kind, std::function<bool(uint64_t)> bad) {
        judge = [kind, bad = std::move(bad)](const Numbers& batch) {
            return std::ranges::any_of(batch, bad) ? WriteResult{kind, "no"} : WriteResult();
        };
    }
    void write(const SinkPump::Step& step) {
        Numbers batch;
        for (const Message& message : step.batch)
            batch.push_back(message.number);
        const WriteResult result = judge(batch);
        ++writes;
        if (step.kind == Do::Probe) ++probes;
        if (result.kind == Outcome::Confirmed && (step.kind == Do::Write || probes_store))
            stored.insert(stored.end(), batch.begin(), batch.end());
        scene.now += 1ms;
        scene.pump.on_written(scene.now, result);
    }
    // Ends only while the pump waits.
    void run_for(Time time) {
        for (const Time end = scene.now + time;;) {
            while (answered_letters < scene.letters.size())
                scene.pump.on_event(scene.now, Published{scene.letters[answered_letters++].token});
            const SinkPump::Step step = scene.pump.next(scene.now);
            if (step.kind == Do::Connect) {
                scene.connect();
            } else if (step.kind != Do::Wait) {
                write(step);
            } else if (answered_letters == scene.letters.size()) {
                const bool last = scene.now + step.wait > end;
                scene.now = last ? std::max(scene.now, end) : scene.now + step.wait;
                if (last && step.wait > 0ms) return;
            }
        }
    }
};

Numbers numbers_from(uint64_t first, uint64_t last) {
    Numbers numbers(last - first + 1);
    std::iota(numbers.begin(), numbers.end(), first);
    return numbers;
}

Outcome any_ambiguous(std::size_t which) {
    return std::array{Outcome::Refused, Outcome::Unroutable, Outcome::TooLarge, Outcome::Failed,
                      Outcome::TimedOut}
        .at(which);
}

TEST_CASE("each bad message is found in few writes, and the others keep their order") {
    const std::set<uint64_t> bad =
        GENERATE(std::set<uint64_t>{1}, std::set<uint64_t>{255}, std::set<uint64_t>{77, 78, 200});
    JudgedPump run(GENERATE(false, true));
    run.fail_these(any_ambiguous(GENERATE(0U, 1U, 2U, 3U, 4U)),
                   [&](uint64_t each) { return bad.contains(each); });
    for (const uint64_t number : numbers_from(1, 256))
        run.scene.deliver(number, std::string(bad.contains(number) ? 1000 : 1, 'x'));
    run.run_for(1min);
    Numbers good = numbers_from(1, 256);
    std::erase_if(good, [&](uint64_t each) { return bad.contains(each); });
    CHECK(run.stored == good);
    CHECK(run.scene.done == good);
    CHECK(run.scene.discarded == Numbers(bad.begin(), bad.end()));
    CHECK(run.scene.counted(Counter::Sent) == good.size());
    CHECK(run.writes <= 30 + 60 * bad.size());
    CHECK(run.scene.working);
}

TEST_CASE("when everything fails all wait, and arrive in order after the correction") {
    JudgedPump run(GENERATE(false, true));
    run.scene.deliver(1);
    run.run_for(1s);
    run.fail_these(any_ambiguous(GENERATE(0U, 1U, 2U, 3U, 4U)), [](uint64_t) { return true; });
    for (const uint64_t number : numbers_from(2, 500))
        run.scene.deliver(number);
    run.run_for(10min);
    CHECK_FALSE(run.scene.working);
    CHECK(run.scene.error.find("connector skip") != std::string::npos);
    CHECK(run.probes <= 500 + 120);
    run.fail_these(Outcome::Refused, [](uint64_t) { return false; });
    run.run_for(1s);
    CHECK(run.scene.letters.empty());
    CHECK(run.stored == numbers_from(1, 500));
    CHECK(run.scene.working);
}

TEST_CASE("no moment of a break or of its correction makes a dead letter") {
    const Outcome kind = any_ambiguous(GENERATE(0U, 1U, 3U));
    const bool stores = GENERATE(false, true);
    for (std::size_t broken_writes = 1; broken_writes < 60; ++broken_writes) {
        JudgedPump run(stores);
        // The bad message makes it split, so the break falls between accepted requests.
        const std::size_t begin = broken_writes % 12;
        run.fail_these(kind, [&](uint64_t each) {
            return each == 5 || (run.writes >= begin && run.writes < begin + broken_writes);
        });
        run.scene.deliver_through(20);
        run.run_for(5min);
        CAPTURE(broken_writes, run.stored);
        CHECK(run.scene.discarded == Numbers{5});
        Numbers last_arrivals;
        for (const uint64_t number : run.stored) {
            std::erase(last_arrivals, number);
            last_arrivals.push_back(number);
        }
        CHECK(last_arrivals.size() == 19);
        CHECK(std::ranges::is_sorted(stores ? last_arrivals : run.stored));
    }
}

TEST_CASE("a witness that overtook only other topics is not sent again") {
    JudgedPump run;
    run.fail_these(Outcome::Refused, [&](uint64_t) { return run.writes < 2; });
    run.scene.deliver(1);
    run.scene.deliver(2, "m", "other");
    run.run_for(1s);
    CHECK(run.stored == Numbers{2, 1});
    CHECK(run.scene.done == Numbers{1, 2});
}

TEST_CASE("a lone bad message waits, and does not delay the next one") {
    JudgedPump run;
    run.fail_these(Outcome::Refused, [](uint64_t each) { return each == 1; });
    run.scene.deliver(1);
    run.run_for(1h);
    CHECK(run.scene.letters.empty());
    CHECK_FALSE(run.scene.working);
    run.scene.deliver(2);
    run.run_for(10ms);
    CHECK(run.stored == Numbers{2});
    CHECK(run.scene.discarded == Numbers{1});
    CHECK(run.scene.working);
}

TEST_CASE("one good message behind a whole window of bad ones is found") {
    JudgedPump run(GENERATE(false, true));
    run.fail_these(Outcome::Refused, [](uint64_t each) { return each < 3999; });
    run.scene.deliver_through(4000);
    run.run_for(2min);
    CHECK(run.stored == Numbers{3999, 4000});
    CHECK(run.scene.discarded == numbers_from(1, 3998));
}

TEST_CASE("a steady share of bad messages causes no pauses") {
    JudgedPump run;
    run.fail_these(any_ambiguous(GENERATE(0U, 1U)), [](uint64_t each) { return each % 10 != 0; });
    run.scene.deliver_through(10);
    run.run_for(1min);
    run.scene.error.clear();
    for (const uint64_t number : numbers_from(11, 1000))
        run.scene.deliver(number);
    run.run_for(10s);
    CHECK(run.scene.done.size() == 100);
    CHECK(run.scene.error.empty());
}

TEST_CASE("a destination that is made 10 s late costs no message, though others are accepted") {
    JudgedPump run(GENERATE(false, true));
    run.fail_these(Outcome::Unroutable,
                   [&](uint64_t each) { return each % 2 == 1 && run.scene.now < 10s; });
    run.scene.deliver_through(500);
    run.run_for(15s);
    CHECK(run.scene.letters.empty());
    CHECK(run.stored == numbers_from(1, 500));
}

TEST_CASE("a message that brings the far side down is found") {
    JudgedPump run;
    Time up_at{0};
    run.judge = [&](const Numbers& batch) {
        if (run.scene.now < up_at) return WriteResult{Outcome::Retry, "refused"};
        if (batch.front() != 1) return WriteResult();
        up_at = run.scene.now + 3s;
        return WriteResult{Outcome::Failed, "closed"};
    };
    run.scene.deliver_through(3);
    run.run_for(1min);
    CHECK(run.stored == Numbers{2, 3});
    CHECK(run.scene.discarded == Numbers{1});
}

TEST_CASE("a message whose last unanswered write was stored is no dead letter") {
    PumpScene scene({1, 1000, 0ms}, {}, Decode::None, false);
    scene.deliver_through(2);
    for (unsigned after_witness = 0; after_witness < 4;) {
        scene.connect();
        const bool probe = scene.pump.next(scene.now).kind == Do::Probe;
        scene.pump.on_written(scene.now, {probe ? Outcome::Confirmed : Outcome::Failed});
        if (probe) scene.write({Outcome::Failed});
        after_witness = probe ? 2 : after_witness + (after_witness != 0 ? 1 : 0);
    }
    const bool stored = GENERATE(false, true);
    CHECK(scene.letters.empty());
    scene.connect(stored ? 1 : 0);
    CHECK(scene.next_batch() == (stored ? Numbers{2} : Numbers{}));
    CHECK(scene.letters.size() == (stored ? 0U : 1U));
}

TEST_CASE("a message that was stored in the same batch is a witness only if no other is left") {
    const bool more = GENERATE(false, true);
    JudgedPump run;
    run.judge = [&](const Numbers&) {
        WriteResult result{Outcome::Refused, "no"};
        if (run.writes == 0) result.stored = {1};
        if (run.writes == 0) result.suspects = {0};
        return result;
    };
    run.scene.deliver_through(more ? 3 : 2);
    run.run_for(1min);
    CHECK(run.scene.done == Numbers{2});
    CHECK(run.scene.discarded == (more ? Numbers{} : Numbers{1}));
}

TEST_CASE("messages that can be no witness do not fill the window behind a refused one") {
    JudgedPump run(true, Decode::SparkplugMetrics);
    run.fail_these(Outcome::Refused, [](uint64_t) { return true; });
    run.scene.deliver(1, "\x12\x05\x0a\x01t\x58\x07");
    run.scene.deliver(2, "\x18\x01");  // no metric
    run.scene.deliver(3, "\xff");
    run.run_for(1s);
    CHECK(run.scene.done == Numbers{2});
    CHECK(run.scene.discarded == Numbers{3});
}

TEST_CASE("a slow far side catches up with few timeouts, and batches grow when it is fast again") {
    JudgedPump run;
    Time each = 35ms;
    std::size_t timeouts = 0;
    std::size_t largest = 0;
    run.judge = [&](const Numbers& batch) {
        const Time needed = each * static_cast<int64_t>(batch.size());
        run.scene.now += std::min<Time>(needed, 3s);
        largest = std::max(largest, batch.size());
        if (needed <= 3s) return WriteResult();
        ++timeouts;
        return WriteResult{Outcome::TimedOut, "slow"};
    };
    run.scene.deliver_through(3000);
    run.run_for(125s);
    CHECK(run.stored == numbers_from(1, 3000));
    CHECK(timeouts <= 5);
    each = 0ms;
    largest = 0;
    for (const uint64_t number : numbers_from(3001, 6000))
        run.scene.deliver(number);
    run.run_for(1s);
    CHECK(largest == 1000);
}

TEST_CASE("a far side with a limit on requests is seldom sent a larger one") {
    JudgedPump run;
    std::size_t refusals = 0;
    run.judge = [&](const Numbers& batch) {
        if (batch.size() <= 100) return WriteResult();
        ++refusals;
        return WriteResult{Outcome::TooLarge, "413"};
    };
    run.scene.deliver_through(10'000);
    run.run_for(1s);
    CHECK(run.stored == numbers_from(1, 10'000));
    CHECK(refusals <= 12);
}

}  // namespace
}  // namespace quorate::broker::connector
