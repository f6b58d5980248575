// Tells the traces of administrators what becomes of each packet of this loop's clients.
//
// A packet whose answer takes time is noted as pending, and its answer is reported under the same
// mark; see trace_join.h.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: by the packets that clients may
// have unanswered, and that a trace has had room for.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "broker/frontend/client_event_recorder.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class AccessDesk;
struct ContentFault;

class OutcomeTracer {
  public:
    OutcomeTracer(LoopContext& loop, AccessDesk& access) : loop_(loop), access_(access) {}

    // Functions that note a packet are called only while LoopContext::tracing().
    void connected(Client& client);
    void closed(const Client& client, const ConnectionEnd& end);

    // Marks the message if a trace wants it. `now_ns`: as a stamp.
    void begin_publish(const Client& client, mqtt::MessageView& message, uint64_t now_ns);
    // Between the two, from whoever decides. Texts are static.
    void denied_by_acl(const Client& client, const mqtt::MessageView& message);
    void violates(const ContentFault& fault);
    void stopped(const char* word, mqtt::ReasonCode reason, const char* why);
    void end_publish(Client& client, const InboundPublish& publish, PublishVerdict verdict);
    // What the channel has not passed on; see ChannelHost::on_publish_skipped().
    void skipped(const Client& client, const mqtt::MessageView& message, mqtt::ReasonCode reason,
                 const char* why);
    // The first answer to a ticket counts. Without `why`, `reason` is explained.
    void published(const Client& client, uint32_t ticket, mqtt::ReasonCode reason,
                   const char* why = nullptr) {
        if (!open_.empty()) [[unlikely]]
            answer_publish(client, ticket, reason, why);
    }
    // Its session had accepted this QoS 2 message before.
    void repeated(const Client& client, uint32_t ticket);
    void delivery_denied(const Client& client, std::string_view topic);

    void subscribing(const Client& client, const SubscribeRequest& request);
    void unsubscribing(const Client& client, const UnsubscribeRequest& request);
    void filter_refused(const Client& client, const char* what, std::string_view filter,
                        mqtt::ReasonCode reason);
    void filters_answered(const Client& client, PacketId packet_id, bool subscribe,
                          std::span<const SubscribeEntry> entries,
                          std::span<const mqtt::ReasonCode> codes);

    void will_denied(const Client& client, const mqtt::MessageView& will);
    // Before content rules judge a will, and after they have stopped it.
    void begin_will() { ruling_ = {}; }
    void will_ruled(const Client& client, const mqtt::MessageView& will);
    // Of the will that the client has left, if it has.
    void will_ends(Client& client, bool denied);

    // What was not answered never will be.
    void gone(const Client& client);

  private:
    // Why the message at hand does not go on as it came.
    struct Ruling {
        const char* word = nullptr;  // null: it goes on
        mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
        std::string why{};
        std::string rule{};
    };
    // The client, whether it is about filters, and the ticket or Packet Identifier.
    using Key = std::tuple<ClientKey, bool, uint32_t>;

    [[nodiscard]] static TraceEvent event_of(const Client& client, const char* what);
    [[nodiscard]] static TraceEvent event_of(const Client& client, const char* what,
                                             const mqtt::MessageView& message);
    void note_ruled(TraceEvent event);
    void note_will(Client& client, const char* word, const char* why);
    template <typename Request>
    void note_filters(const Client& client, const char* what, const Request& request);
    [[nodiscard]] const char* refusal_text(mqtt::ReasonCode reason, bool retained) const;
    void answer_publish(const Client& client, uint32_t ticket, mqtt::ReasonCode reason,
                        const char* why);

    LoopContext& loop_;
    AccessDesk& access_;
    uint64_t next_filter_ = 0;  // names a filter; random from its first use on
    uint64_t last_stamp_ = 0;
    Ruling ruling_;
    struct Open {
        std::vector<mqtt::TraceMark> marks;  // one, or one for each filter
        bool retained = false;
    };
    std::map<Key, Open> open_;
};

}  // namespace quorate::broker
