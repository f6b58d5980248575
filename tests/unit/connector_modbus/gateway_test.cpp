#include "broker/connector/modbus/gateway.h"

#include <utility>

#include <climits>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

using gateway::kCommandBytesMax;
using gateway::Outlet;
using Texts = std::vector<std::string>;

// A gateway between a scripted session and a device with one register, which is the point "p".
class Rig final : public Session, public Reporter {
  public:
    Rig() {
        device.to = "d";
        device.every = Milliseconds(100);
        device.points.push_back({"p"});
        device.points[0].deadband = 2;
        device.points[0].write = WriteRule{{Milliseconds(5000)}};
        settings.dead_letter = "dead";
        settings.retry = {Milliseconds(50), Milliseconds(50)};
        gateway.emplace(GatewayParts{device, settings, *this, *this}, 1);
    }

    const SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t /*packet_id*/, Ack /*kind*/) override { calls.emplace_back("ack"); }
    void fence(uint64_t token) override {
        calls.emplace_back("fence");
        fences_.push_back(token);
    }
    void publish(Outgoing outgoing) override {
        tokens_.push_back(outgoing.token);
        published_.push_back(std::move(outgoing.message));
    }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void count(Counter counter, uint64_t amount) override { counts[counter] += amount; }
    void connected() override {}
    void failed(std::string_view /*cause*/) override { ++counts[Counter::Retries]; }
    void warn(std::string_view /*cause*/) override {}

    [[nodiscard]] Message command(const std::string& payload, const std::string& point = "p") {
        Message message;
        message.number = message.packet_id = ++last_id_;
        message.content.topic = "d/" + point + "/set";
        message.content.payload = payload;
        message.client_id = "operator";
        message.received_us = 1000 * static_cast<uint64_t>(now.wall.count());
        return message;
    }
    void deliver(Message message) { gateway->on_event(now, Delivered{std::move(message)}); }

    // Starts anew with one more point, at the same address.
    void add(const std::string& name, void (*change)(Point&)) {
        device.points.push_back(device.points[0]);
        device.points.back().name = name;
        change(device.points.back());
        gateway.emplace(GatewayParts{device, settings, *this, *this}, 1);
        run(500);
        calls.clear();
    }

    // In steps of 10 ms.
    void run(int milliseconds) {
        for (int passed = 0; passed < milliseconds; passed += 10) {
            while (turn()) {
            }
            now.steady += Milliseconds(10);
            now.wall += Milliseconds(10);
        }
    }

    // Removes what was published to a topic. Of JSON, it returns the first value and the gap flag.
    Texts take(const std::string& topic) {
        Texts out;
        for (const mqtt::Message& message : published_) {
            if (message.topic != topic) continue;
            const std::string& text = message.payload;
            std::string first = text.substr(0, text.find(',')).substr(text.find(':') + 1);
            std::erase(first, '"');
            out.push_back(first + (text.find("gap") == std::string::npos ? "" : " gap"));
        }
        std::erase_if(published_, [&](const mqtt::Message& each) { return each.topic == topic; });
        return out;
    }

    DeviceSettings device;
    Settings settings;
    std::optional<Gateway> gateway;
    Now now{Milliseconds(10'000), Milliseconds(1'000'000)};
    Texts calls;
    std::map<Counter, uint64_t> counts;
    uint16_t value = 10;
    int reads = 0;
    bool counts_up = false;
    bool reachable = true;
    bool silent = false;  // it takes connections and answers nothing
    int dead_unit = -1;
    int answers_per_connection = INT_MAX;
    int ignored_per_connection = 0;
    bool commits = true;
    std::optional<mqtt::ReasonCode> puback = mqtt::ReasonCode::Success;  // none: no answer
    std::optional<Reply> write_reply;                                    // of the next write

  private:
    // False: the gateway waits.
    bool turn() {
        for (const uint64_t token : commits ? std::exchange(fences_, {}) : Tokens())
            gateway->on_event(now, Fenced{token});
        for (const uint64_t token : puback ? std::exchange(tokens_, {}) : Tokens())
            gateway->on_event(now, Published{token, *puback});
        const Gateway::Step step = gateway->next(now);
        if (step.kind == Gateway::Step::Kind::Wait) return step.wait == Milliseconds(0);
        if (step.kind == Gateway::Step::Kind::Connect) {
            calls.emplace_back("connect");
            requests_ = 0;
            gateway->on_connected(now, reachable ? Status() : Error{ErrorCode::Io, "down"});
        } else {
            gateway->on_reply(now, answer(step.request));
        }
        return true;
    }

    Reply answer(const Request& request) {
        if (++requests_ > answers_per_connection) return {Reply::Kind::NotSent, {}, "closed"};
        if (!reachable || silent || request.unit == dead_unit ||
            requests_ <= ignored_per_connection)
            return {Reply::Kind::Lost, {}, "down"};
        if (request.words.empty()) {
            ++reads;
            if (counts_up) value += 3;
            return {Reply::Kind::Ok, {value}};
        }
        calls.push_back("write " + std::to_string(request.words[0]));
        return std::exchange(write_reply, std::nullopt).value_or(Reply{});
    }

    using Tokens = std::vector<uint64_t>;
    SessionInfo info_;
    Tokens fences_;
    Tokens tokens_;
    std::vector<mqtt::Message> published_;
    uint16_t last_id_ = 0;
    int requests_ = 0;  // on this connection
};

// One that has published its first reading.
struct Running {
    Running() {
        rig.run(50);
        REQUIRE(rig.take("d/p") == Texts{"10 gap"});
        REQUIRE(rig.take("d/status") == Texts{"online"});
        REQUIRE(std::exchange(rig.calls, {}) == Texts{"connect", "fence"});
    }
    Rig rig;
};

TEST_CASE("nothing is read before the fence that follows a connect") {
    Rig rig;
    rig.commits = false;
    rig.run(500);
    CHECK(rig.reads == 0);
    rig.commits = true;
    rig.run(1000);
    CHECK(rig.reads == 10);
}

TEST_CASE("a silent device's bad quality is published once, however long the back-off") {
    Rig rig;
    rig.settings.retry = {Milliseconds(4000), Milliseconds(4000)};
    rig.gateway.emplace(GatewayParts{rig.device, rig.settings, rig, rig}, 1);
    rig.silent = true;
    rig.run(10'000);
    REQUIRE(rig.counts[Counter::Retries] > 1);
    CHECK(rig.take("d/p") == Texts{"null gap"});
    rig.silent = false;
    rig.run(10'000);
    CHECK(rig.take("d/p") == Texts{"10 gap"});
}

TEST_CASE_METHOD(Running, "the deadband counts from the last published value") {
    for (rig.value = 11; rig.value <= 16; ++rig.value)
        rig.run(100);
    CHECK(rig.take("d/p") == Texts{"13", "16"});
}

TEST_CASE_METHOD(Running, "an outage is published once, and the next reading has the gap flag") {
    rig.reachable = false;
    rig.run(1000);
    CHECK(rig.counts[Counter::Retries] > 10);
    CHECK(rig.counts[Counter::Retries] < 30);
    rig.reachable = true;
    rig.run(200);
    CHECK(rig.take("d/status") == Texts{"offline", "online"});
    CHECK(rig.take("d/p") == Texts{"null", "10 gap"});
}

TEST_CASE_METHOD(Running, "polling stops while the broker does not answer, and reports the gap") {
    rig.puback.reset();
    rig.counts_up = true;
    rig.run(100 * (Outlet::kUnansweredMax + 50));
    CHECK(rig.take("d/p").size() == Outlet::kUnansweredMax);
    rig.counts_up = false;
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(300);
    CHECK(rig.take("d/p") == Texts{std::to_string(rig.value) + " gap"});
}

TEST_CASE_METHOD(Running, "a refused reading is made up for unless the refusal is permanent") {
    const bool permanent = GENERATE(false, true);
    rig.puback = permanent ? mqtt::ReasonCode::NotAuthorized : mqtt::ReasonCode::QuotaExceeded;
    rig.value = 20;
    rig.run(100);
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(300);
    CHECK(rig.take("d/p") == (permanent ? Texts{"20"} : Texts{"20", "20 gap"}));
}

TEST_CASE("a refused status is sent again, but never after a newer one") {
    Rig rig;
    rig.puback = mqtt::ReasonCode::QuotaExceeded;
    rig.run(1500);
    rig.reachable = false;
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(3000);
    CHECK(rig.take("d/status") == Texts{"online", "online", "offline"});
}

TEST_CASE_METHOD(Running, "a refused result is sent again, later seldom, until it is taken") {
    rig.puback = mqtt::ReasonCode::QuotaExceeded;
    rig.deliver(rig.command("1"));
    rig.run(20'000);
    CHECK(rig.take("d/p/result") == Texts(10, "written"));
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(60'000);
    CHECK(rig.take("d/p/result") == Texts{"written"});
    CHECK(rig.calls == Texts{"ack", "fence", "write 1"});
}

TEST_CASE_METHOD(Running, "a rejected command stays queued while its dead letter is refused") {
    rig.puback = mqtt::ReasonCode::QuotaExceeded;
    rig.deliver(rig.command("no value"));
    rig.run(20'000);
    CHECK(rig.calls.empty());
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(60'000);
    CHECK(rig.take("d/p/result") == Texts{"rejected"});
}

TEST_CASE_METHOD(Running, "each command is acknowledged and fenced before its write") {
    rig.commits = false;
    rig.deliver(rig.command("1"));
    rig.deliver(rig.command("2"));
    rig.run(500);
    CHECK(rig.calls == Texts{"ack", "fence"});
    rig.commits = true;
    rig.run(10);
    CHECK(rig.calls == Texts{"ack", "fence", "write 1", "ack", "fence", "write 2"});
    CHECK(rig.take("d/p/result") == Texts{"written", "written"});
}

TEST_CASE_METHOD(Running, "invalid commands share a fence, and their results wait for it") {
    std::vector<Message> commands(5, rig.command("1"));
    commands[0].content.payload = "70000";
    commands[1].content.retain = true;
    commands[2].client_id.clear();
    commands[3].content.topic = "d/other/set";
    commands[4].received_us += 60'000'000;
    rig.commits = false;
    for (Message& each : commands)
        rig.deliver(std::move(each));
    rig.run(10);
    CHECK(rig.take("d/p/result").empty());
    rig.commits = true;
    rig.run(20);
    CHECK(rig.calls == Texts{"ack", "ack", "ack", "ack", "ack", "fence"});
    CHECK(rig.take("d/p/result") == Texts{"rejected", "rejected", "rejected", "expired"});
    CHECK(rig.counts[Counter::DeadLettered] == 5);
}

TEST_CASE_METHOD(Running, "the dead letter of an oversized command is cut, but stays too large") {
    rig.deliver(rig.command(std::string(100'000, '1')));
    rig.run(20);
    CHECK(rig.take("d/p/result") == Texts{"rejected"});
    CHECK(rig.take("dead") == Texts{std::string(kCommandBytesMax + 1, '1')});
}

TEST_CASE_METHOD(Running, "a command expires while it waits for the device or for its fence") {
    bool& works = GENERATE(false, true) ? rig.reachable : rig.commits;
    works = false;
    rig.run(100);
    rig.deliver(rig.command("1"));
    rig.run(5100);
    works = true;
    rig.run(200);
    CHECK(rig.take("d/p/result") == Texts{"expired"});
    CHECK(std::ranges::count(rig.calls, "write 1") == 0);
}

TEST_CASE_METHOD(Running, "a write that fails is not repeated") {
    for (const Reply& reply : {Reply{Reply::Kind::Refused, {}, "x", Exception::IllegalValue},
                               Reply{Reply::Kind::Refused, {}, "x", Exception::GatewayTarget},
                               Reply{Reply::Kind::Lost, {}, "x"}}) {
        rig.write_reply = reply;
        rig.deliver(rig.command("1"));
        rig.run(200);
    }
    CHECK(rig.take("d/p/result") == Texts{"failed", "unknown", "unknown"});
    CHECK(std::ranges::count(rig.calls, "write 1") == 3);
    CHECK(rig.take("dead") == Texts{"1"});
}

TEST_CASE_METHOD(Running, "a connection that was closed while idle is no outage") {
    rig.write_reply = Reply{Reply::Kind::NotSent, {}, "closed"};
    rig.deliver(rig.command("1"));
    rig.run(10);
    CHECK(rig.calls == Texts{"ack", "fence", "write 1", "connect", "fence", "fence", "write 1"});
    CHECK(rig.take("d/p/result") == Texts{"written"});
    CHECK(rig.take("d/status").empty());
}

TEST_CASE_METHOD(Running, "a flood of QoS 0 commands is bounded") {
    for (std::size_t i = 0; i < Writer::kWaitingMax + 7; ++i) {
        Message message = rig.command("1");
        message.number = message.packet_id = 0;
        rig.deliver(std::move(message));
    }
    rig.run(10);
    CHECK(rig.counts[Counter::Dropped] == 7);
    CHECK(rig.counts[Counter::Sent] == Writer::kWaitingMax);
    CHECK(std::ranges::count(rig.calls, "ack") == 0);
}

TEST_CASE_METHOD(Running, "where selects commands") {
    rig.settings.where = Condition::parse("${payload} != \"1\"").value();
    rig.deliver(rig.command("1"));
    rig.deliver(rig.command("2"));
    rig.run(10);
    CHECK(rig.calls == Texts{"ack", "ack", "fence", "write 2"});
    CHECK(rig.counts[Counter::Filtered] == 1);
}

TEST_CASE_METHOD(Running, "an invalid command leaves the queue only after its dead letter") {
    rig.puback.reset();
    rig.deliver(rig.command("70000"));
    rig.run(100);
    CHECK(rig.take("dead") == Texts{"70000"});
    CHECK(rig.calls.empty());
    rig.puback = mqtt::ReasonCode::Success;
    rig.run(100);
    CHECK(rig.calls == Texts{"ack", "fence"});
    CHECK(rig.take("dead").empty());
}

TEST_CASE_METHOD(Running, "a device that ignores its first request is read and written") {
    rig.ignored_per_connection = 1;
    rig.write_reply = Reply{Reply::Kind::NotSent, {}, "closed"};
    rig.deliver(rig.command("1"));
    rig.run(300);
    CHECK(rig.take("d/p/result") == Texts{"written"});
    CHECK(rig.take("d/p").empty());
    CHECK(rig.take("d/status").empty());
}

TEST_CASE_METHOD(Running, "a device that closes after each answer is read and written") {
    rig.answers_per_connection = 1;
    rig.value = 20;
    rig.deliver(rig.command("1"));
    rig.run(300);
    CHECK(rig.take("d/p/result") == Texts{"written"});
    CHECK(rig.take("d/p") == Texts{"20"});
    CHECK(rig.take("d/status").empty());
}

TEST_CASE("commands for a dead unit wait for it, and neither block others nor fill the window") {
    Rig rig;
    rig.dead_unit = 2;
    rig.add("q", [](Point& point) { point.unit = 2; });
    for (std::size_t i = 0; i < Writer::kHeldMax + 2; ++i)
        rig.deliver(rig.command(std::to_string(100 + i), "q"));
    rig.deliver(rig.command("1"));
    rig.run(100);
    CHECK(rig.take("d/p/result") == Texts{"written"});
    CHECK(rig.take("d/q/result") == Texts{"failed", "failed"});
    CHECK(rig.take("dead") == Texts{"100", "101"});
    CHECK(rig.counts[Counter::Retries] == 0);
    rig.dead_unit = -1;
    rig.calls.clear();
    rig.run(200);
    CHECK(rig.take("d/q/result") == Texts(Writer::kHeldMax, "written"));
    CHECK(rig.calls.at(2) == "write 102");
    CHECK(rig.take("d/status") == Texts{"online"});
}

TEST_CASE_METHOD(Running, "when a unit dies, only one command has an unknown outcome") {
    rig.silent = true;
    for (std::size_t i = 0; i < Writer::kWindow; ++i)
        rig.deliver(rig.command("1"));
    rig.run(1000);
    CHECK(rig.take("d/p/result") == Texts{"unknown"});
    rig.silent = false;
    rig.run(200);
    CHECK(rig.take("d/p/result") == Texts(Writer::kWindow - 1, "written"));
}

TEST_CASE("without function 22, a bit is written with the others as they were just read") {
    Rig rig;
    rig.add("q", [](Point& point) {
        point.type = Type::Bit;
        point.bits = 1;
    });
    rig.value = 20;
    rig.deliver(rig.command("on", "q"));
    rig.run(10);
    CHECK(rig.calls == Texts{"ack", "fence", "write 21"});
    CHECK(rig.take("d/q/result") == Texts{"written"});
}

}  // namespace
}  // namespace quorate::broker::connector::modbus
