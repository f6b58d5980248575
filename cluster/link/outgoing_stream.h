// The dialer's end of one stream: greets, then lends it to the writer of its queue.
//
//     Dialing --connected--> Greeting --greeted--> Up
//        \________________________|________________/
//                                 v  broken, refused, silent, ended
//                              Ending --open operations complete--> Finishing --status--> Done
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "cluster/link/completion.h"
#include "cluster/link/send_queue.h"
#include "cluster/link/stream_writer.h"
#include "cluster/link/wire/handshake.h"
#include "cluster/link/wire/peer.h"

namespace quorate::link {

class LinkCore;

// *Thread*: the link thread. *Owner*: LinkCore, until done().
class OutgoingStream final : public Completion {
  public:
    using TimePoint = CompletionLoop::TimePoint;
    struct Route {
        NodeId node;
        TrafficClass traffic = TrafficClass::Consensus;
        StreamEpoch epoch;
        std::string address;  // numeric
    };

    OutgoingStream(LinkCore& core, SendQueue& queue, StreamWriter& writer, Route route);
    ~OutgoingStream() override;

    // `connect_within`: the time for the connection, without the greeting.
    void start(TimePoint now, std::chrono::milliseconds connect_within);
    // Goes on after a wake-up: writes what waits, or ends once the last write has.
    void pump();
    // Pings and time limits; returns when to be called next.
    [[nodiscard]] TimePoint on_time(TimePoint now);
    // Ends it; done() soon after. The core is told with outgoing_ended().
    void end(LinkEnd reason);

    [[nodiscard]] bool up() const { return state_ == State::Up; }
    [[nodiscard]] bool done() const { return state_ == State::Done; }
    [[nodiscard]] bool dialing() const { return state_ == State::Dialing; }
    [[nodiscard]] TimePoint started() const { return started_; }
    // This node ended it in favour of another attempt.
    [[nodiscard]] bool abandoned() const { return abandoned_; }
    // It failed for a reason that an operator has to remove.
    [[nodiscard]] bool misconfigured() const { return misconfigured_; }
    // Has no connection yet, for longer than one takes.
    [[nodiscard]] bool hangs(TimePoint now) const;
    [[nodiscard]] const Route& route() const { return route_; }
    // Requires: it was up.
    [[nodiscard]] StreamId id() const;
    [[nodiscard]] Incarnation incarnation() const { return peer_; }
    [[nodiscard]] bool was_up() const { return was_up_; }
    // Why it ended, for people; empty when there is nothing to say.
    [[nodiscard]] const std::string& failure() const { return failure_; }

    void on_completion(uint8_t kind, bool ok) noexcept override;

  private:
    enum class State : uint8_t { Dialing, Greeting, Up, Ending, Finishing, Done };
    struct Wire;  // gRPC's objects

    void on_started(bool ok);
    void on_read(bool ok);
    void on_greeting();
    void on_receipt();
    void on_finished();
    void finish_if_quiet();

    LinkCore& core_;
    SendQueue& queue_;
    StreamWriter& writer_;
    const Route route_;
    const std::unique_ptr<Wire> wire_;
    State state_ = State::Dialing;
    bool was_up_ = false;
    bool connected_ = false;
    bool ended_by_peer_ = false;
    bool abandoned_ = false;
    bool misconfigured_ = false;
    Incarnation peer_;
    TimePoint started_{};
    TimePoint connect_by_{};
    TimePoint since_{};  // of the present state
    TimePoint heard_{};
    TimePoint next_ping_{};
    std::string failure_;
    Operation start_;
    Operation read_;
    Operation finish_;
};

}  // namespace quorate::link
