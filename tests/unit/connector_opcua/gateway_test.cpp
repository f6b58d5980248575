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
    // Up to the last fence of its write.
    void prepare_write() {
        gateway_->on_event(now_, broker.command(now_, "d/p0/set", "1"));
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

TEST_CASE("a holder that is cut off from the cluster gives up its session until a fence passes") {
    OpcuaRig rig(1);
    rig.run(30'000);
    CHECK(rig.broker.failure.empty());
    rig.run(21'000, false);
    CHECK(rig.broker.failure.starts_with("this node cannot reach the cluster"));
    rig.run(10'000, false);
    CHECK_FALSE(rig.broker.failure.empty());
    rig.run(1000);
    CHECK(rig.broker.failure.empty());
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
