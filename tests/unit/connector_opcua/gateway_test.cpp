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
            refusals += reply.status.bad() ? 1 : 0;
        }
        if (answered) replies_.push_back(std::move(reply));
        return last_ticket_;
    }
    [[nodiscard]] bool can_send() const override { return true; }
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }

    void turn() {
        for (const uint64_t token : std::exchange(broker.unanswered, {}))
            gateway_->on_event(now_, Published{token});
        if (gateway_->step(now_).kind == Gateway::Step::Kind::Connect) {
            facts_.namespaces = namespaces;
            gateway_->on_opened(now_, *this);
        }
        for (Reply& reply : std::exchange(replies_, {}))
            gateway_->on_reply(now_, reply);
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
    int refusals = 0;
    std::vector<uint16_t> written;  // namespace indexes

  private:
    ServerSettings settings_;
    ServerFacts facts_;
    std::optional<Gateway> gateway_;
    Now now_{Milliseconds(1000), Milliseconds(1'000'000)};
    uint64_t last_ticket_ = 0;
    std::vector<Reply> replies_;
};

// A subscription whose one point was read as 1, and whose server samples it once a minute.
class SubscriptionRig final : public Services, public SampleSink {
  public:
    SubscriptionRig() {
        settings_.points.push_back({"p", {}});
        subscription_.emplace(settings_, *this, *this);
        answer({.ticket = 1, .subscribed = {1, Milliseconds(1000)}});
        read(0, {.value = PointValue(1.0)});
        answer({.ticket = 3, .items = {{{}, 1, Milliseconds(60'000)}}});
    }

    uint64_t send(Request request) override {
        if (const auto* create = std::get_if<CreateItems>(&request))
            handle_ = create->items[0].handle;
        ++last_ticket_;
        if (std::holds_alternative<Publish>(request)) publish_ticket_ = last_ticket_;
        return last_ticket_;
    }
    [[nodiscard]] bool can_send() const override { return true; }
    [[nodiscard]] const ServerFacts& facts() const override { return facts_; }
    void offer(std::size_t /*point*/, gateway::Sample sample, bool gap) override {
        offered += sample.value.ok() ? gateway::value_text(*sample.value) : "bad";
        offered += gap ? " after a gap, " : ", ";
    }

    void read(int seconds, DataValue data) {
        subscription_->on_read({std::chrono::seconds(seconds), {}}, 0, {}, std::move(data));
    }
    void notify(const DataValue& data) {
        (void)subscription_->step({});
        answer(
            {.ticket = publish_ticket_, .notification = {++sequence_, false, {{handle_, data}}}});
    }

    std::string offered;

  private:
    void answer(Reply reply) {
        (void)subscription_->step({});
        subscription_->on_reply({}, reply);
    }

    ServerSettings settings_;
    ServerFacts facts_;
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
    CHECK(rig.offered == "1, bad, ");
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
