// A session through which a sink can publish during a write and wait for the commit. A message is
// acknowledged after its write, so no fail-over can lose its response.
//
// Thread: the connector's.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

class ResponseLink final : public SessionLink {
  public:
    explicit ResponseLink(const RunContext& context) : context_(context) {}

    // Repeats a publish that is refused for now. Errors: InvalidArgument when it is refused for
    // good, Unavailable after the interrupt.
    [[nodiscard]] Status publish_and_wait(const mqtt::Message& message);

    [[nodiscard]] const SessionInfo& info() const override { return context_.session.info(); }
    void acknowledge(uint16_t id, Ack kind) override { context_.session.acknowledge(id, kind); }
    void fence(uint64_t token) override { context_.session.fence(token); }
    void publish(Outgoing outgoing) override { context_.session.publish(std::move(outgoing)); }
    void release(uint16_t packet_id) override { context_.session.release(packet_id); }
    [[nodiscard]] std::size_t publish_backlog() const override {
        return context_.session.publish_backlog();
    }
    [[nodiscard]] std::size_t allowance() const override { return context_.session.allowance(); }
    void hold_live(std::size_t bytes) override { context_.session.hold_live(bytes); }
    // It does not show the events that publish_and_wait() has set aside: take() before waiting.
    [[nodiscard]] int fd() const override { return context_.session.fd(); }
    void take(std::vector<SessionEvent>& events) override;
    void flush() override { context_.session.flush(); }

  private:
    [[nodiscard]] std::optional<mqtt::ReasonCode> await_answer();
    void set_aside(SessionEvent event);

    const RunContext& context_;
    std::vector<SessionEvent> aside_;  // bounded by the window, and for QoS 0 by its bytes
    std::size_t live_bytes_ = 0;
};

}  // namespace quorate::broker::connector
