// Reports to administrators' traces what becomes of each packet of this event loop's clients.
//
// A packet whose answer takes time is noted as pending, and its answer is reported under the same
// mark; see trace_join.h.
//
// Thread: the event loop's. Owner: the front-end. Errors: none.
// Bounded: there is one entry for each unanswered packet that a trace had room for.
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

    // Call the functions that note a packet only while LoopContext::tracing() is true.
    void connected(Client& client);
    void closed(const Client& client, const ConnectionEnd& end);

    // Marks the message if a trace wants it. Its stamp is derived from the wall time `now_ns`.
    void begin_publish(const Client& client, mqtt::MessageView& message, uint64_t now_ns);
    // The next three record why a message is stopped or diverted. Call them between begin_publish()
    // and end_publish(). `word` must be a static string.
    void denied_by_acl(const Client& client, const mqtt::MessageView& message);
    void violates(const ContentFault& fault);
    void stopped(const char* word, mqtt::ReasonCode reason, const char* why);
    void end_publish(Client& client, const InboundPublish& publish, PublishVerdict verdict);
    // Notes a PUBLISH that the channel did not pass on; see ChannelHost::on_publish_skipped().
    void skipped(const Client& client, const mqtt::MessageView& message, mqtt::ReasonCode reason,
                 const char* why);
    // Reports the answer to a pending PUBLISH; later answers to the same ticket are ignored. If
    // `why` is null, the explanation is derived from `reason`.
    void published(const Client& client, uint32_t ticket, mqtt::ReasonCode reason,
                   const char* why = nullptr) {
        if (!open_.empty()) [[unlikely]]
            answer_publish(client, ticket, reason, why);
    }
    // Reports a pending QoS 2 PUBLISH as a duplicate: its session had accepted it before.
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
    // Call begin_will() before content rules judge a will, and will_ruled() if they stop it.
    void begin_will() { ruling_ = {}; }
    void will_ruled(const Client& client, const mqtt::MessageView& will);
    // Notes that the client's will, if it has one, ends without being published.
    void will_ends(Client& client, bool denied);

    // Closes the pending entries of a client that is gone, since no answer will come.
    void gone(const Client& client);

  private:
    // The reason why the current message is stopped or diverted.
    struct Ruling {
        const char* word = nullptr;  // the outcome; null if the message is passed on
        mqtt::ReasonCode reason = mqtt::ReasonCode::Success;
        std::string why{};
        std::string rule{};
    };
    // A key holds the client, true for (UN)SUBSCRIBE or false for PUBLISH, and the Packet
    // Identifier or the ticket, respectively.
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
    uint64_t next_filter_ = 0;  // the last ID given to a filter's mark; starts at a random value
    uint64_t last_stamp_ = 0;
    Ruling ruling_;
    struct Open {
        std::vector<mqtt::TraceMark> marks;  // one for a PUBLISH, otherwise one for each filter
        bool retained = false;
    };
    std::map<Key, Open> open_;
};

}  // namespace quorate::broker
