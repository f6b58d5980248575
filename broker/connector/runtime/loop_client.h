// The event loop's end of a connector's session: an MQTT 5 client inside the process.
//
// Thread: the loop's. Owner: the front-end. Errors: end the attachment, with a cause in the pipe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/runtime/dead_letter_writer.h"
#include "broker/connector/runtime/flight_limit.h"
#include "broker/connector/runtime/forwarder.h"
#include "broker/connector/runtime/inbound_redrive.h"
#include "broker/connector/runtime/partition_memory.h"
#include "broker/connector/runtime/session_pipe.h"
#include "broker/connector/runtime/status_reporter.h"
#include "broker/frontend/front_end.h"

namespace quorate::broker::connector {

struct AttachPlan {
    std::string client_id;
    std::string user;
    std::string cluster;
    cluster::QueueLimits queue;
    SessionPlan session;
    std::string dead_letter;  // the topic
    DeadLetterLimits dead_letter_queue;
    bool remove = false;  // ends the session instead of resuming it
    std::shared_ptr<MemoryPool> memory;
    std::shared_ptr<StatusReporter> reporter;
    FlightLimit flight;
};

class LoopClient final : public InternalClient {
  public:
    LoopClient(FrontEnd& front_end, AttachPlan plan, std::shared_ptr<SessionPipe> pipe);
    ~LoopClient() override;
    LoopClient(const LoopClient&) = delete;
    LoopClient& operator=(const LoopClient&) = delete;

    // Of ClientTransport:
    std::byte* prepare(std::size_t size) override;
    void commit(std::size_t size) override;
    std::size_t output_bytes() const override;
    ByteView unread() const override { return as_bytes(input_); }
    void await_drain() override { awaits_drain_ = true; }
    void pause_reading() override { reads_ = false; }
    void resume_reading(bool again) override;
    void close_after_flush() override { end("the broker closed the session"); }
    void abort() override { close_after_flush(); }
    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return UINT16_MAX; }

    // Of InternalClient:
    const std::string& user() const override { return plan_.user; }
    cluster::QueueLimits queue_limits() const override { return plan_.queue; }
    bool obeys_content_rules() const override { return !dead_letter_; }
    void on_attached(ShardId shard, const cluster::AttachResult& result) override;
    void on_message(const DirectMessage& direct) override;
    [[nodiscard]] uint64_t grant(uint64_t bytes) override;
    void on_fenced(uint64_t token, FenceResult result) override;
    void on_stored(uint64_t token, const cluster::Answer& stored) override;
    bool work(Client& client) override;

  private:
    struct Unanswered {
        uint64_t token = 0;
        std::unique_ptr<Outgoing> dead_letter;  // null: it is another publish
    };

    void wake();
    void end(std::string cause);
    void emit(SessionEvent event);
    void on_published(Unanswered publish, std::optional<mqtt::ReasonCode> reason);
    void answer(const Published& published);
    void on_packet(const mqtt::Frame& frame);
    void on_ack(const mqtt::Ack& ack);
    void on_suback(const mqtt::Frame& frame);
    void apply_acks(Client& client);
    void run_forwarder(Client& client);
    void send_fences(Client& client);
    void watch_lease();
    void count_memory();
    [[nodiscard]] FlightLimit::Held in_flight() const;
    [[nodiscard]] uint64_t room() const;
    void fit_window();
    void report_letters(const std::string& obstacle);
    // Puts the next change of the note into input_. False: none is due.
    [[nodiscard]] bool encode_note();
    [[nodiscard]] bool has_live_room(bool retained) const;
    void feed(Client& client);
    // Puts the next packet into input_. False: there is none, or it has to wait.
    [[nodiscard]] bool next_packet(Client& client);
    [[nodiscard]] PacketId next_request_id();
    void encode_resubscribe(const Resubscription& request);
    void publish(Outgoing outgoing);
    // Into input_, which stays empty after a failure.
    [[nodiscard]] mqtt::ReasonCode encode_publish(const Outgoing& outgoing);

    FrontEnd& front_end_;
    const AttachPlan plan_;
    const std::shared_ptr<SessionPipe> pipe_;
    Timelines timelines_;
    uint64_t timeline_ = 0;  // of the last queued message
    std::string output_;
    std::string input_;                // one packet, until the channel has taken it
    std::deque<std::string> opening_;  // SUBSCRIBE and UNSUBSCRIBE
    std::size_t subscription_answers_ = 0;
    bool has_subscriptions_ = false;  // those of the plan, from an earlier attachment
    uint8_t later_requests_ = 0;      // wraps
    SessionCommands commands_;
    std::deque<SessionCommands::Input> inputs_;
    std::array<std::deque<Unanswered>, 2> unanswered_;  // publishes of QoS 1 and 2
    DeadLetterWriter letters_{front_end_, plan_.dead_letter_queue, plan_.session.forwards};
    Forwarder forwarder_{front_end_};
    InboundRedrive redrive_{plan_.dead_letter};
    std::vector<SessionEvent> events_;
    PartitionMemory memory_{plan_.memory};
    std::size_t live_bytes_ = 0;          // in events_
    std::string note_;                    // the filter of the newest one
    std::vector<std::string> old_notes_;  // still to be unsubscribed
    LoopTime note_at_{0};
    const LoopTime began_ = front_end_.now();
    LoopTime fence_at_{0};
    std::optional<LoopTime> unleased_since_;
    bool dead_letter_ = false;  // of input_
    bool input_due_ = true;
    bool reads_ = true;
    bool awaits_drain_ = false;
    bool awaits_room_ = false;
    bool connected_ = false;
    bool ending_ = false;
    bool woken_ = false;
};

}  // namespace quorate::broker::connector
