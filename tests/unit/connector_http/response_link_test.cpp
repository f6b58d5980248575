#include "broker/connector/http/response_link.h"

#include <deque>

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

// Answers each publish with a delivery and the next of `reasons`, and then with the interrupt.
struct ScriptedSession final : SessionLink, Reporter {
    ScriptedSession() { always.set(); }

    [[nodiscard]] const SessionInfo& info() const override { return session_info; }
    void acknowledge(uint16_t, Ack) override {}
    void fence(uint64_t) override {}
    void publish(Outgoing outgoing) override {
        Message message;
        message.number = ++publishes;
        waiting.emplace_back(Delivered{message});
        if (reasons.empty()) return interrupt.request();
        waiting.emplace_back(Published{outgoing.token, reasons.front()});
        reasons.pop_front();
    }
    void release(uint16_t) override {}
    [[nodiscard]] std::size_t publish_backlog() const override { return 0; }
    [[nodiscard]] int fd() const override { return always.fd(); }
    void take(std::vector<SessionEvent>& events) override {
        for (SessionEvent& event : std::exchange(waiting, {}))
            events.push_back(std::move(event));
    }
    void flush() override {}

    void count(Counter, uint64_t) override {}
    void connected() override {}
    void failed(std::string_view) override {}
    void warn(std::string_view) override {}

    Signal always;
    SessionInfo session_info;
    std::deque<mqtt::ReasonCode> reasons;
    std::vector<SessionEvent> waiting;
    uint64_t publishes = 0;
    Interrupt interrupt;
    Settings settings;
    Secrets secrets{""};
    std::vector<std::string> retired;
    RunContext context{settings, 0, *this, interrupt, secrets, *this, retired};
};

TEST_CASE("a response is repeated until it is committed, and no delivery is lost meanwhile") {
    ScriptedSession session;
    session.reasons = {mqtt::ReasonCode::QuotaExceeded, mqtt::ReasonCode::Success};
    ResponseLink link(session.context);
    CHECK(link.publish_and_wait({}).ok());
    std::vector<SessionEvent> events;
    link.take(events);
    REQUIRE(events.size() == 2);
    CHECK(std::get<Delivered>(events[0]).message.number == 1);
    CHECK(std::get<Delivered>(events[1]).message.number == 2);
}

TEST_CASE("a response that is refused for good differs from one without an answer") {
    ScriptedSession session;
    session.reasons = {mqtt::ReasonCode::PacketTooLarge};
    ResponseLink link(session.context);
    CHECK(link.publish_and_wait({}).error().code == ErrorCode::InvalidArgument);
    CHECK(link.publish_and_wait({}).error().code == ErrorCode::Unavailable);
}

}  // namespace
}  // namespace quorate::broker::connector
