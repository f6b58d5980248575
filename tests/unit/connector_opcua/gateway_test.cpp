#include "broker/connector/opcua/gateway.h"

#include <set>

#include "tests/unit/catch.h"
#include "tests/unit/connector_gateway/fake_broker.h"

namespace quorate::broker::connector::opcua {
namespace {

// A gateway that polls the points p0, p1, ... of a scripted server, whose variables are Int32.
class OpcuaRig final : public Services {
  public:
    explicit OpcuaRig(uint32_t points) {
        settings_.to = "d";
        settings_.polls = true;
        for (uint32_t number = 0; number < points; ++number) {
            settings_.points.push_back(
                {"p" + std::to_string(number), {"urn:a", {.number = number}}});
            settings_.points.back().write = gateway::WriteLimits{Milliseconds(3000)};
        }
        gateway_.emplace(settings_, broker.parts(), 1);
        run(100);
    }

    uint64_t send(Request request) override {
        Reply reply{++last_ticket_};
        bool answered = true;
        if (const auto* write = std::get_if<Write>(&request)) written.push_back(write->node.index);
        if (const auto* read = std::get_if<Read>(&request)) {
            for (const ReadItem& item : read->items) {
                answered = answered && (item.node.index == 0 || !silent.contains(item.node.number));
                const int64_t number = item.node.index == 0                 ? 0
                                       : item.attribute == Attribute::Value ? value
                                                                            : -1;
                reply.values.push_back(
                    {.value = PointValue(number), .node = standard_node(6), .texts = namespaces});
            }
            if (read->items.size() > reads_max) reply.status = {0x80B90000, "BadResponseTooLarge"};
            if (busy) reply.status = {0x80100000, "BadTooManyOperations"};
            refusals += reply.status.bad() ? 1 : 0;
            closing_ = closing_ || read->items.size() > closes_above;
        }
        if (answered && !closing_ && !ignores_session) replies_.push_back(std::move(reply));
        return last_ticket_;
    }
    [[nodiscard]] bool can_send() const override { return true; }
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }
    [[nodiscard]] RequestLimit& limit() override { return limit_; }

    void turn() {
        for (const uint64_t token : std::exchange(broker.unanswered, {}))
            gateway_->on_event(now_, Published{token});
        if (gateway_->step(now_).kind == Gateway::Step::Kind::Connect) {
            facts_.namespaces = namespaces;
            const bool resumed = gateway_->keeps_session();
            sessions += resumed ? 0 : 1;
            ignores_session = ignores_session && resumed;
            gateway_->on_opened(now_, *this, resumed);
        }
        for (Reply& reply : std::exchange(replies_, {}))
            gateway_->on_reply(now_, reply);
        if (std::exchange(closing_, false)) break_channel();
    }
    void break_channel() {
        ++breaks;
        gateway_->on_lost(now_, {.cause = "closed", .of_channel = true});
    }
    void pass_fences() {
        for (const uint64_t token : std::exchange(broker.fences, {}))
            gateway_->on_event(now_, Fenced{token});
    }
    void run(int milliseconds, bool fences = true) {
        for (int passed = 0; passed < milliseconds; passed += 10) {
            if (fences) pass_fences();
            turn();
            now_ = {now_.steady + Milliseconds(10), now_.wall + Milliseconds(10)};
        }
    }
    void command() { gateway_->on_event(now_, broker.command(now_, "d/p0/set", "1")); }
    // Up to the last fence of its write.
    void prepare_write() {
        command();
        run(20, false);
        pass_fences();
        run(50, false);
        REQUIRE(broker.fences.size() == 1);
    }
    [[nodiscard]] bool last_has(const std::string& name, const char* part) {
        const std::vector<std::string> payloads = broker.take("d/" + name);
        return !payloads.empty() && payloads.back().find(part) != std::string::npos;
    }

    gateway::FakeBroker broker;
    Namespaces namespaces{"ua", "urn:a"};
    int64_t value = 1;
    std::set<uint32_t> silent;
    std::size_t reads_max = kOperationsMax;
    std::size_t closes_above = kOperationsMax;  // the connection, at a larger read
    bool busy = false;
    bool ignores_session = false;
    int refusals = 0;
    int sessions = 0;
    int breaks = 0;
    std::vector<uint16_t> written;  // namespace indexes

  private:
    ServerSettings settings_;
    ServerFacts facts_;
    RequestLimit limit_;
    std::optional<Gateway> gateway_;
    Now now_{Milliseconds(1000), Milliseconds(1'000'000)};
    uint64_t last_ticket_ = 0;
    std::vector<Reply> replies_;
    bool closing_ = false;
};

// A subscription whose one point was read as 1, and whose server samples it once a minute.
class SubscriptionRig final : public Services, public SampleSink {
  public:
    explicit SubscriptionRig(uint32_t queue = 10) {
        settings_.points.push_back({"p", {}});
        subscription_.emplace(settings_, *this, *this);
        answer({.ticket = 1, .subscribed = {1, Milliseconds(1000)}});
        read(0, {.value = PointValue(1.0)});
        answer({.ticket = 3, .items = {{{}, 1, Milliseconds(60'000), queue}}});
    }

    uint64_t send(Request request) override {
        if (const auto* create = std::get_if<CreateItems>(&request))
            handle_ = create->items[0].handle;
        ++last_ticket_;
        if (std::holds_alternative<Publish>(request)) publish_ticket_ = last_ticket_;
        if (const auto* again = std::get_if<Republish>(&request)) {
            publish_ticket_ = last_ticket_;
            offered += "asks for " + std::to_string(again->sequence) + ", ";
        }
        return last_ticket_;
    }
    [[nodiscard]] bool can_send() const override { return true; }
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }
    [[nodiscard]] RequestLimit& limit() override { return limit_; }
    void offer(std::size_t /*point*/, gateway::Sample sample, bool gap) override {
        offered += sample.value.ok() ? gateway::value_text(*sample.value) : "bad";
        offered += gap ? " after a gap, " : ", ";
    }

    void read(int seconds, DataValue data) {
        subscription_->on_read({std::chrono::seconds(seconds), {}}, 0, {}, std::move(data));
    }
    void notify(const DataValue& data) {
        subscription_->step({});
        answer(
            {.ticket = publish_ticket_, .notification = {++sequence_, false, {{handle_, data}}}});
    }

    // The notification whose value is its number; 0: the server lacks the one that was asked for.
    void bring(uint32_t sequence) {
        subscription_->step({});
        Reply reply{.ticket = publish_ticket_,
                    .notification = {
                        sequence, false, {{handle_, {.value = PointValue(double(sequence))}}}}};
        if (sequence == 0) reply.status = {0x807B0000, "BadMessageNotAvailable"};
        answer(reply);
    }
    void keep_alive() {
        subscription_->step({});
        answer({.ticket = publish_ticket_, .notification = {sequence_ + 1, true}});
    }
    Subscription* operator->() { return &*subscription_; }

    std::string offered;

  private:
    void answer(Reply reply) {
        subscription_->step({});
        subscription_->on_reply({}, reply);
    }

    ServerSettings settings_;
    ServerFacts facts_;
    RequestLimit limit_;
    std::optional<Subscription> subscription_;
    uint64_t last_ticket_ = 0;
    uint64_t publish_ticket_ = 0;
    uint32_t handle_ = 0;
    uint32_t sequence_ = 0;
};

TEST_CASE("a new monitored item is not bad before its first sample, which may follow a gap") {
    SubscriptionRig rig;
    const DataValue waiting{{0x80320000, "BadWaitingForInitialData"}};
    rig.notify(waiting);
    rig.notify({.value = PointValue(5.0)});
    rig.notify({.value = PointValue(6.0)});
    rig.notify(waiting);
    CHECK(rig.offered == "1, 5 after a gap, 6, bad, ");
}

TEST_CASE("an unreported change, also of quality, counts after the server's sampling interval") {
    SubscriptionRig rig;
    const DataValue stale{{0x40900000, "UncertainLastUsableValue"}, PointValue(1.0)};
    rig.read(10, stale);
    rig.read(70, stale);
    CHECK(rig.offered == "1, ");
    rig.read(80, stale);
    CHECK(rig.offered == "1, 1 after a gap, ");
}

TEST_CASE("notifications that are lost with a channel come once and in order") {
    SubscriptionRig rig;
    rig.bring(1);
    rig.offered.clear();
    REQUIRE(rig->suspend({}));
    for (const uint32_t sequence : {2U, 0U, 2U, 5U, 3U, 4U, 6U})
        rig.bring(sequence);
    CHECK(rig.offered == "asks for 2, 2, asks for 3, asks for 3, 3, asks for 4, 4, 5, 6, ");
    CHECK_FALSE(rig->fault());
    rig.bring(8);
    rig.bring(0);
    CHECK(rig->fault());
}

TEST_CASE("where the server queues one value, the changes after a broken channel follow a gap") {
    SubscriptionRig rig(1);
    rig.bring(1);
    rig.offered.clear();
    REQUIRE(rig->suspend({}));
    for (const uint32_t sequence : {0U, 2U, 3U, 4U})
        rig.bring(sequence);
    CHECK(rig.offered == "asks for 2, 2 after a gap, 3 after a gap, 4, ");
}

TEST_CASE("after an outage, a point does not wait for the server's next sample") {
    SubscriptionRig rig;
    REQUIRE(rig->suspend({}));
    rig->on_outage();
    rig.bring(0);
    rig.read(10, {.value = PointValue(2.0)});
    rig.keep_alive();
    rig.offered.clear();
    rig.read(20, {.value = PointValue(3.0)});
    CHECK(rig.offered == "3 after a gap, ");
}

TEST_CASE("a session that the server takes up but does not answer is replaced") {
    OpcuaRig rig(1);
    rig.ignores_session = true;
    rig.run(40'000);
    CHECK(rig.sessions == 2);
    CHECK(rig.broker.points.good == 1);
}

TEST_CASE("a server that is busy after a broken channel keeps its session and good points") {
    OpcuaRig rig(1);
    rig.run(2000);
    REQUIRE(rig.broker.take("d/p0").size() == 1);
    rig.busy = true;
    rig.break_channel();
    rig.run(2500);
    rig.busy = false;
    rig.run(20'000);
    CHECK(rig.sessions == 1);
    CHECK(rig.broker.take("d/p0").empty());
}

TEST_CASE("polls that a busy server holds up count as a late cycle, not as bad points") {
    OpcuaRig rig(2);
    rig.busy = true;
    rig.run(4000);
    rig.busy = false;
    rig.run(3000);
    CHECK(rig.broker.counts[Counter::LateCycles] == 1);
    CHECK(rig.broker.points.good == 2);
}

TEST_CASE("reads shrink for a server that closes the connection at a large one") {
    OpcuaRig rig(2000);
    rig.closes_above = 200;
    for (int second = 0; second < 15; ++second) {
        rig.run(1000);
        CHECK(rig.broker.points.bad == 0);
    }
    CHECK(rig.breaks <= 4);
    CHECK(rig.broker.points.good == 2000);
}

TEST_CASE("a notification that ends two channels ends the session") {
    SubscriptionRig rig;
    REQUIRE(rig->suspend({"", true}));
    rig->step({});
    CHECK_FALSE(rig->suspend({"", true}));
}

TEST_CASE("the limit of requests counts bytes, and rises again after a passing fault") {
    RequestLimit limit;
    const auto fitting = [&limit] {
        int count = 0;
        for (auto room = limit.room(kOperationsMax); room.take({.bytes = std::string(100, 'x')});)
            ++count;
        return count;
    };
    limit.lower(1);
    CHECK(fitting() == 1);
    for (int request = 0; request < 3000; ++request)
        limit.on_answered(static_cast<std::size_t>(fitting()));
    CHECK(fitting() == 500);
    limit.set_bytes(65'535);
    CHECK(fitting() == 435);
    limit.set_bytes(10);
    CHECK(fitting() == 1);
}

TEST_CASE("an OPC UA write waits for a fence after its preparation, and leaves once") {
    OpcuaRig rig(1);
    rig.prepare_write();
    CHECK(rig.written.empty());
    rig.run(10'000);
    CHECK(rig.written == std::vector<uint16_t>{1});
    CHECK(rig.last_has("p0/result", "written"));
}

TEST_CASE("an OPC UA write whose last fence passes too late is not sent") {
    OpcuaRig rig(1);
    rig.prepare_write();
    rig.run(3000, false);
    rig.run(1000);
    CHECK(rig.written.empty());
    CHECK(rig.last_has("p0/result", "expired"));
}

TEST_CASE("a write that was prepared in one session is prepared again in the next") {
    OpcuaRig rig(1);
    rig.prepare_write();
    rig.namespaces = {"ua", "urn:new", "urn:a"};
    rig.run(1200, false);
    CHECK(rig.broker.failure == "the server has renumbered its namespaces");
    rig.run(1000);
    CHECK(rig.written == std::vector<uint16_t>{2});
}

TEST_CASE("a write waits while the namespaces differ, also if no heartbeat sees that") {
    OpcuaRig rig(1);
    rig.namespaces = {"ua", "urn:new", "urn:a"};
    rig.command();
    rig.run(100);
    CHECK(rig.written.empty());
    rig.namespaces = {"ua", "urn:a"};
    rig.run(2000);
    CHECK(rig.written == std::vector<uint16_t>{1});
}

TEST_CASE("behind many silent points no value stays good unread, and the others recover") {
    OpcuaRig rig(100);
    for (uint32_t point = 1; point < 99; ++point)
        rig.silent.insert(point);
    rig.run(16'100);
    for (const uint32_t point : rig.silent)
        CHECK(rig.last_has("p" + std::to_string(point), "bad"));
    rig.value = 2;
    rig.run(1100);
    CHECK(rig.last_has("p0", R"("value":2)"));
    rig.run(60'000);
    CHECK(rig.last_has("p99", R"("value":2)"));
    CHECK(rig.broker.failure.empty());
}

TEST_CASE("a read that is too large is halved, and no point is blamed") {
    OpcuaRig rig(40);
    rig.reads_max = 12;
    rig.run(10'000);
    const int refusals = rig.refusals;
    rig.value = 2;
    rig.run(10'000);
    CHECK(rig.refusals == refusals);
    CHECK(rig.last_has("p39", R"("value":2)"));
    CHECK(rig.broker.warnings.empty());
}

}  // namespace
}  // namespace quorate::broker::connector::opcua
