// One holder's side of a bridge: the remote's bytes, session events and time go in; bytes and
// session commands come out. It lasts for one attachment and any number of connections.
//
// A connection carries data only after a fence that follows its CONNACK. A successor attaches after
// that commit, so it connects later and the remote gives it the session.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/connector/bridge/core/crossings.h"
#include "broker/connector/bridge/core/handshake.h"
#include "broker/connector/bridge/core/inbound.h"
#include "broker/connector/bridge/core/outbound.h"
#include "broker/connector/bridge/core/retained_sync.h"
#include "broker/connector/bridge/core/subscriber.h"

namespace quorate::broker::connector::bridge {

class Protocol {
  public:
    struct Step {
        enum class Kind : uint8_t {
            Wait,   // for input, an event, room for output() or `until`
            Dial,   // then on_open() or on_closed()
            Close,  // write what fits of output(), close, then on_closed()
        };
        Kind kind = Kind::Wait;
        Time until = kNever;
    };

    // All three outlive it.
    Protocol(const Options& options, Session& session, Reporter& reporter);
    Protocol(const Protocol&) = delete;
    Protocol& operator=(const Protocol&) = delete;

    void on_event(Time now, SessionEvent event);
    void on_open(Time now, const Login& login);
    void on_input(Time now, std::string_view bytes);
    // `cause` is ignored after Kind::Close.
    void on_closed(Time now, std::string_view cause);
    // Call it after any of the others.
    [[nodiscard]] Step next(Time now);
    // Leaves the last packet in output().
    void stop();

    [[nodiscard]] std::string_view output() const;
    void on_written(Time now, std::size_t size);
    [[nodiscard]] bool wants_input() const;
    // The remote has so much to answer that it stays busy if its answers are read a little later.
    [[nodiscard]] bool remote_is_busy() const;
    // Counts attempts that got no connection running; it selects the next address.
    [[nodiscard]] uint64_t failed_attempts() const { return failed_attempts_; }

  private:
    enum class State : uint8_t { Down, Dialing, Connecting, Fencing, Up, Closing };

    void fail(std::string cause, Blame blame = Blame::None);
    void fence();
    [[nodiscard]] bool sends_bridge_flag() const;
    void parse(Time now);
    [[nodiscard]] bool skip_oversized(std::string_view rest, const mqtt::FrameScan& scan);
    void on_packet(Time now, const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult on_publish(Time now, const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult on_connack(Time now, const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult on_ack(Time now, const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult on_subscription_answer(Time now, const mqtt::Frame& frame);
    [[nodiscard]] mqtt::DecodeResult on_disconnect(const mqtt::Frame& frame);
    [[nodiscard]] Time exchange(Time now);
    [[nodiscard]] Time watch(Time now);
    void announce(Time now);
    void report_lost_session();
    void publish_local_state(char state);

    Parts parts_;
    Outbound outbound_;
    Inbound inbound_;
    Subscriber subscriber_;
    RetainedSync retained_;
    Crossings crossings_;
    Backoff backoff_;
    State state_ = State::Down;
    uint64_t fence_ = 0;  // the token that is awaited
    uint64_t fences_ = 0;
    uint64_t failed_attempts_ = 0;
    Time dial_at_{0};
    unsigned silent_closes_ = 0;  // before CONNACK, in a row
    bool flag_refused_ = false;
    bool had_session_ = false;
    std::optional<bool> local_state_;

    // What starts anew with each connection.
    struct Connection {
        std::string input;
        std::size_t written = 0;  // of the output
        std::size_t skip = 0;     // bytes of an oversized packet that are still to come
        std::optional<std::string> cause;
        Blame blame = Blame::None;
        Time opened_at{0};
        Time renew_at = kNever;
        Time keep_alive{0};
        Time sent_at{0};
        Time received_at{0};
        Time ping_at = kNever;  // of the one that is unanswered
        Time request_at{0};     // of the last SUBSCRIBE or UNSUBSCRIBE
        Time check_at{0};       // for overdue acknowledgements
        Time oldest_since{0};
        uint64_t oldest = 0;
        uint64_t confirmed_before = 0;
        bool retain = false;
        bool accepted = false;
        bool running = false;
        bool session_present = false;
        bool session_absent = false;  // and not yet reported
    };
    Connection connection_;
    std::string scratch_;
};

}  // namespace quorate::broker::connector::bridge
