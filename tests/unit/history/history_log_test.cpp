// What the simulation of histories (tests/sim/history) does not come across.
#include "cluster/history/histories.h"
#include "tests/unit/history/connector_shard.h"
#include "tests/unit/storage/failing_store.h"

namespace quorate::cluster::testing {
namespace {

struct HistoryShard : ConnectorShard {
    static QueueLimits limits(uint32_t age_s, uint64_t bytes_max, bool qos0 = true) {
        return {1, bytes_max, QueuePolicy::Reject, 0, 1, qos0, age_s};
    }
    explicit HistoryShard(const QueueLimits& first = limits(3200, 1U << 20U)) {
        wall_ms = 5000;
        session = attach("h", first, "t/#");
        query.client_id = "h";
    }
    HistoryPage read() { return state().plan_history_read(query, now).read(store(), {}); }
    HistoryStatus status() { return state().history("h", now).value(); }

    SessionId session;
    HistoryQuery query;
};

// Counts what its cursors are asked.
class CountingStore final : public storage::StateStore {
  public:
    explicit CountingStore(storage::StateStore& inner) : inner_(inner) {}
    Status write(const storage::StateBatch& batch) override { return inner_.write(batch); }
    Result<bool> get(std::string_view key, std::string& value) const override {
        ++steps;
        return inner_.get(key, value);
    }
    std::unique_ptr<storage::StateCursor> cursor(std::string_view from,
                                                 std::string_view to) const override {
        return std::make_unique<Cursor>(inner_.cursor(from, to), steps);
    }
    Status flush() override { return {}; }
    uint64_t approximate_bytes() const override { return 0; }

    mutable uint64_t steps = 0;

  private:
    struct Cursor final : storage::StateCursor {
        Cursor(std::unique_ptr<StateCursor> of, uint64_t& count)
            : inner(std::move(of)), moves(count) {}
        bool valid() const override { return inner->valid(); }
        std::string_view key() const override { return inner->key(); }
        std::string_view value() const override { return inner->value(); }
        void next() override { ++moves, inner->next(); }
        void seek(std::string_view key) override { ++moves, inner->seek(key); }
        Status status() const override { return inner->status(); }

        std::unique_ptr<StateCursor> inner;
        uint64_t& moves;
    };
    storage::StateStore& inner_;
};

TEST_CASE("A history records with or without its holder, which is sent nothing", "[G13]") {
    HistoryShard shard;
    shard.send(Enqueue{flat("t", "a", mqtt::QoS::ExactlyOnce, true, 10), {}, {}});
    CHECK(shard.actions.new_messages.empty());
    shard.detach(shard.session);
    shard.send(Enqueue{flat("t", "b", mqtt::QoS::AtMostOnce), {}, {}, true});
    shard.send(PurgeQueue{shard.session, MessageNumber(100)});
    shard.now = ClusterTime(shard.now.value() + 4500);
    const HistoryPage page = shard.read();
    REQUIRE(page.messages.size() == 2);
    CHECK(page.messages[0].flat == flat("t", "a", mqtt::QoS::ExactlyOnce, true, 6));
    CHECK(page.messages[1].flat == flat("t", "b", mqtt::QoS::AtMostOnce));
    CHECK(shard.queued(shard.session).empty());
    shard.now = ClusterTime(shard.now.value() + 5500);
    CHECK(shard.read().messages.at(0).expired);
}

TEST_CASE("A history that leaves QoS 0 out takes no live copy of it", "[G13]") {
    HistoryShard shard(HistoryShard::limits(60, 1U << 20U, false));
    shard.state().match("t", 0, [](const MatchedSession&) { FAIL("its holder would get it"); });
    shard.send(Enqueue{flat("t", "m", mqtt::QoS::AtMostOnce), {}, {}});
    CHECK(shard.actions.live.empty());
    CHECK(shard.status().messages == 0);
}

TEST_CASE("An Attach without an age does not end a history", "[G13]") {
    HistoryShard shard;
    shard.publish("t", "a");
    shard.detach(shard.session);
    shard.attach("h", {10, 1000}, "t/#");
    shard.publish("t", "b");
    CHECK(shard.read().messages.size() == 2);
}

TEST_CASE("A message above the limit is kept alone, until the next one", "[G13]") {
    HistoryShard shard(HistoryShard::limits(60, 1000));
    shard.publish("t", "a");
    shard.publish("t", std::string(2000, 'x'));
    CHECK(shard.read().messages.at(0).number == 2);
    shard.publish("t", "b");
    CHECK(shard.status().first == 3);
    CHECK(shard.status().dropped_bytes == 2);
}

TEST_CASE("A purge inside a segment hides its messages and their time", "[G13]") {
    HistoryShard shard;
    for (uint64_t i = 1; i <= 3; ++i) {
        shard.wall_ms = i * 1000;
        shard.publish("t", "m");
    }
    shard.send(TrimHistory{shard.session, 3, HistoryTrim::Purge});
    CHECK(shard.status().oldest_ms == 3000);
    shard.query.messages = 0;
    shard.query.after = 1;
    CHECK(shard.read().code == HistoryCode::Gone);
    shard.query.after = 2;
    CHECK(shard.read().code == HistoryCode::Ok);
    shard.send(TrimHistory{shard.session, 9, HistoryTrim::Budget});
    CHECK(shard.status().messages == 1);
    shard.send(TrimHistory{shard.session, 9, HistoryTrim::Purge});
    CHECK(shard.state().usage().disk == 0);
    CHECK(shard.status().next == 4);
}

TEST_CASE("A lower limit deletes as much as was foretold", "[G13]") {
    HistoryShard shard;
    for (int i = 0; i < 100; ++i)
        shard.publish("t", std::string(10'000, 'x'));
    const QueueLimits lower = HistoryShard::limits(3200, 300'000);
    const uint64_t excess = shard.state().history_excess("h", lower, shard.now);
    shard.detach(shard.session);
    shard.attach("h", lower, "t/#");
    CHECK(excess > 60);
    CHECK(shard.state().history_excess("h", HistoryShard::limits(3200, 5000), shard.now) ==
          shard.status().messages);
    CHECK(shard.status().dropped_bytes == excess);
}

TEST_CASE("Neither a load nor a read of one topic passes over the other messages", "[G13]") {
    HistoryShard shard;
    for (int i = 0; i < 3000; ++i)
        shard.publish("t/" + std::to_string(i % 500), "m");
    CountingStore store(shard.store());
    ShardState loaded({ShardId(0), {1, 0}}, shard.options());
    REQUIRE(loaded.load(store).ok());
    CHECK(store.steps < 50);
    for (const char* filter : {"t/7", "t/7/#"}) {
        store.steps = 0;
        shard.query.filter = filter;
        CHECK(loaded.plan_history_read(shard.query, shard.now).read(store, {}).messages.size() ==
              6);
        CHECK(store.steps < 60);
    }
}

TEST_CASE("A read goes through more segments than one plan holds", "[G13]") {
    HistoryLog log(SessionId(1), HistoryHead());
    storage::MemoryStateStore store;
    storage::StateBatch batch;
    const std::string message = flat("t", "m");
    for (uint64_t i = 1; i <= 600; ++i) {
        const HistorySegment segment{i, 1, 100, i, i, ClusterTime(1), ClusterTime(1)};
        REQUIRE(log.restore(segment));
        batch.put_with(history_message_key(SessionId(1), i).view(), [&](RecordWriter& out) {
            HistoryRecord{i, ClusterTime(1), {}, message}.write(out);
        });
    }
    log.set_limits({60, 1U << 20U}, ClusterTime(1), batch);
    log.end_entry(batch);
    REQUIRE(store.write(batch).ok());
    for (const bool newest_first : {false, true}) {
        HistoryQuery query;
        query.newest_first = newest_first;
        std::vector<uint64_t> numbers;
        for (bool complete = false; !complete;) {
            const HistoryPage page = HistoryScan(log, query, ClusterTime(2), {}).read(store, {});
            REQUIRE_FALSE(page.messages.empty());
            for (const HistoryMessage& each : page.messages)
                numbers.push_back(each.number);
            (newest_first ? query.through : query.after.emplace()) = page.next;
            complete = page.complete;
        }
        CHECK(numbers.size() == 600);
        CHECK(numbers.back() == (newest_first ? 1U : 600U));
    }
}

TEST_CASE("A page whose read fails is unavailable, and neither damaged nor partial", "[G13]") {
    HistoryShard shard;
    const std::size_t count = GENERATE(3U, 70U);  // read singly, and by cursors
    for (std::size_t i = 0; i < count; ++i)
        shard.publish("t/a", "m");
    shard.query.filter = GENERATE("", "t/a");
    HistoryScan scan = shard.state().plan_history_read(shard.query, shard.now);
    bool reported = false;
    scan.on_failed_read([&reported](const Error&) { reported = true; });
    for (uint64_t good = 0;; ++good) {
        test::FailingStore store(shard.store());
        store.fail_after(good);
        const HistoryPage page = scan.read(store, {});
        if (store.failures() == 0) {
            CHECK(page.messages.size() == count);
            break;
        }
        CHECK(page.code == HistoryCode::Unavailable);
        CHECK(page.messages.empty());
        CHECK(std::exchange(reported, false));
    }
}

TEST_CASE("A read says why it has no answer", "[G13]") {
    HistoryShard shard;
    shard.publish("t", "m");
    const HistoryScan planned = shard.state().plan_history_read(shard.query, shard.now);
    storage::StateBatch damage;
    damage.remove(history_message_key(shard.session, 1).view());
    REQUIRE(shard.store().write(damage).ok());
    CHECK(shard.read().code == HistoryCode::Failed);
    shard.query.session = SessionId(7);
    CHECK(shard.read().code == HistoryCode::OtherSession);
    shard.detach(shard.session);
    shard.send(EndSession{"h"});
    CHECK(planned.read(shard.store(), {}).code == HistoryCode::Unavailable);
    CHECK(shard.read().code == HistoryCode::NotFound);
}

}  // namespace
}  // namespace quorate::cluster::testing
