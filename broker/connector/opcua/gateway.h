// Decides what one attachment does: when it opens and ends sessions with the server, and what it
// publishes.
//
//   Waiting ──back-off──► Fencing ──► Connecting ──► Open ──a fault──► Waiting
//
// A channel that breaks, or a session that ends for a single value, is replaced at once. The points
// keep their quality unless that fails, or they stay unconfirmed for two time-outs.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/gateway/attachment.h"
#include "broker/connector/opcua/heartbeat.h"
#include "broker/connector/opcua/point_writer.h"
#include "broker/connector/opcua/read_plan.h"
#include "broker/connector/opcua/subscription.h"

namespace quorate::broker::connector::opcua {

class Gateway final : private SampleSink {
  public:
    struct Step {
        enum class Kind : uint8_t {
            Wait,
            Connect,     // answered by on_opened() or on_lost(); call step() meanwhile too
            Disconnect,  // the session is to be closed, or if keeps_session() only its channel
        };
        Kind kind = Kind::Wait;
        Milliseconds wait{0};
    };

    // `settings` outlives it.
    Gateway(const ServerSettings& settings, const gateway::BrokerParts& parts, uint64_t seed);

    void on_event(Now now, SessionEvent event) { attachment_.on_event(now, std::move(event)); }
    [[nodiscard]] Step step(Now now);
    // The next Connect should take the session up again.
    [[nodiscard]] bool keeps_session() const { return keeps_session_; }
    [[nodiscard]] bool open() const { return phase_ == Phase::Open; }
    // `services` lasts until on_lost() or Disconnect. If `resumed`, they are the same as before.
    void on_opened(Now now, Services& services, bool resumed = false);
    void on_reply(Now now, Reply& reply);
    void on_lost(Now now, const Loss& loss);

  private:
    enum class Phase : uint8_t { Waiting, Fencing, Connecting, Open };

    void offer(std::size_t point, gateway::Sample sample, bool gap) override;
    [[nodiscard]] Milliseconds step_session(Now now);
    [[nodiscard]] std::optional<Loss> fault() const;
    void leave(Now now, const Loss& loss);
    void take_findings(Now now);
    void doubt(Milliseconds now, std::size_t point);
    void await_value(Milliseconds now, std::size_t point);
    void expire_doubts(Now now);
    void report_bad_points();

    const ServerSettings& settings_;
    Reporter& reporter_;
    PointWriter point_writer_;
    gateway::Attachment attachment_;
    ReadPlan plan_;
    Backoff backoff_;
    Phase phase_ = Phase::Waiting;
    Milliseconds connect_at_{0};
    uint64_t fence_ = 0;
    uint32_t quick_reconnects_ = 0;
    uint32_t failed_channels_ = 0;  // in a row, without one heartbeat
    bool keeps_session_ = false;
    std::string quiet_loss_;  // the cause of a loss that the points do not show

    Services* services_ = nullptr;
    Milliseconds opened_at_{0};
    std::optional<Heartbeat> heartbeat_;
    std::optional<Subscription> subscription_;
    bool online_ = false;  // the session has been seen to work

    std::vector<Milliseconds> confirm_by_;  // by point; then it is bad
    Milliseconds first_confirm_by_ = kNever;
    std::vector<bool> bad_;                // by point, for a cause of its own
    std::vector<std::string> bad_points_;  // with their causes, not reported yet
};

}  // namespace quorate::broker::connector::opcua
