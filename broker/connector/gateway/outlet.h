// Publishes a gateway's messages at QoS 1 and follows them until the broker has answered.
//
// Pure. Bounded: its callers produce nothing while it has no room.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/connector/api/reporter.h"
#include "broker/connector/api/session.h"
#include "broker/connector/gateway/clock.h"

namespace quorate::broker::connector::gateway {

class Outlet {
  public:
    static constexpr std::size_t kUnansweredMax = 1024;
    static constexpr Milliseconds kResendDelay{1000};

    struct RefusedReading {
        std::size_t point = 0;
        bool permanent = false;
    };

    Outlet(Session& session, Reporter& reporter, std::size_t unanswered_max)
        : session_(session), reporter_(reporter), unanswered_max_(unanswered_max) {}

    // For a reading.
    [[nodiscard]] bool has_room() const;
    // For the rest, which is small, and must not wait behind a flood of readings.
    [[nodiscard]] bool can_keep() const { return kept_.size() < kUnansweredMax; }
    // Never sent again, since it could pass a newer one.
    void publish_reading(std::size_t point, std::string topic, std::string payload, bool retain);
    // Retained. After a refusal it is sent again until the next one of its topic replaces it.
    void publish_status(std::string topic, std::string payload);
    // These two are sent again until the broker takes them, or refuses them for good.
    void publish_result(std::string topic, std::string payload);
    // The token of its Published event.
    uint64_t publish_dead_letter(Outgoing letter);

    [[nodiscard]] std::optional<RefusedReading> on_published(Milliseconds now,
                                                             const Published& answer);
    // False once the broker has taken it, or refused it for good.
    [[nodiscard]] bool keeps(uint64_t token) const { return kept_.contains(token); }
    // Sends again what is due. True: more waits for its time.
    [[nodiscard]] bool resend(Milliseconds now);

  private:
    struct Kept {
        Outgoing outgoing;
        uint32_t refusals = 0;
        bool set_aside = false;                   // it takes no room from readings
        std::optional<Milliseconds> resend_at{};  // none: it awaits its answer
    };

    void send_and_keep(Outgoing outgoing);
    void set_aside(Kept& kept);
    void report_refusal(mqtt::ReasonCode reason, bool dropped);

    Session& session_;
    Reporter& reporter_;
    const std::size_t unanswered_max_;
    uint64_t last_token_ = 0;
    std::size_t set_aside_ = 0;
    std::map<std::string, uint64_t> status_tokens_;  // the last one of each topic
    std::map<uint64_t, std::size_t> readings_;       // their points, by token
    std::map<uint64_t, Kept> kept_;                  // by token
};

}  // namespace quorate::broker::connector::gateway
