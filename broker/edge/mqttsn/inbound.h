// The exchanges that a client begins: REGISTER, PUBLISH, SUBSCRIBE and UNSUBSCRIBE.
//
// A copy of an open request is absorbed. One of a completed request is answered again, but a
// PUBLISH is never acknowledged from memory, since it may be a new message. What exceeds the bounds
// is dropped, so that the client repeats it: "congestion" would make it wait for minutes. A
// PUBLISH never gets that code, because some clients take every PUBACK for a success.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/edge/mqttsn/completed_requests.h"
#include "broker/edge/mqttsn/link.h"
#include "broker/edge/mqttsn/topic_table.h"

namespace quorate::broker::mqttsn {

class Inbound {
  public:
    static constexpr std::size_t kOpenMax = 64;
    // Of PeerContext::to_broker. The channel finds acknowledgements behind so much that waits.
    static constexpr std::size_t kWaitingBytesMax = 32U << 10U;

    Inbound(PeerContext& context, TopicTable& topics) : context_(context), topics_(topics) {}

    void set_receive_maximum(uint16_t maximum) { receive_maximum_ = maximum; }

    void on_register(const Message& message);
    void on_publish(const Message& message);
    void on_pubrel(const Message& message);
    // Also UNSUBSCRIBE.
    void on_subscribe(const Message& message);

    // PUBACK, PUBREC, PUBCOMP, SUBACK or UNSUBACK of the channel.
    void on_answer(mqtt::PacketType type, uint16_t packet_id, mqtt::ReasonCode reason);
    void on_topic_stored(uint16_t id, bool stored);

    // Leaves in completed() what the session's next connection needs: the QoS 2 messages that
    // were accepted and not released.
    void on_closed();

    // The client has sent its CONNECT again, and may have forgotten its requests.
    void on_restart(bool clean);

    // The number of the newest request.
    [[nodiscard]] uint64_t requests() const { return requests_; }
    // Whether a request up to that number is unanswered that a client may expect to be answered
    // before this message: a SUBSCRIBE, or the PUBLISH of the message itself.
    [[nodiscard]] bool precedes(uint64_t number, std::string_view topic,
                                std::string_view payload) const;
    // The client waits for no answer.
    [[nodiscard]] bool idle() const;
    [[nodiscard]] CompletedRequests& completed() { return completed_; }
    [[nodiscard]] const CompletedRequests& completed() const { return completed_; }

  private:
    enum class Awaits : uint8_t { Store, Puback, Pubrec, Pubrel, Pubcomp, Suback, Unsuback };
    struct Request {
        RequestKind kind = RequestKind::Qos1;
        Awaits awaits = Awaits::Store;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;  // of a subscription
        uint16_t message_id = 0;
        uint16_t packet_id = 0;
        uint16_t topic_id = 0;
        uint32_t fingerprint = 0;
        uint32_t content = 0;  // of a PUBLISH: a hash of topic and payload
        uint64_t number = 0;
    };

    [[nodiscard]] static Request request_of(RequestKind kind, const Message& message);
    [[nodiscard]] Request* find_open(RequestKind kind, uint16_t message_id);
    // True: the request is a copy, and is dealt with.
    [[nodiscard]] bool absorb(const Request& request, bool dup = false);
    // False: the datagram is dropped.
    [[nodiscard]] bool has_room(bool opens_request);
    [[nodiscard]] bool has_quota();
    void open(const Request& request);
    [[nodiscard]] uint16_t next_packet_id();

    void await_topic(Request request, std::string_view name);
    void finish_topic(Request request, bool stored);
    void subscribe(Request request, std::string_view filter);
    void unsubscribe(Request request, std::string_view filter);
    void complete(const Request& request, Type answer, ReturnCode code);
    void reply(const Request& request, Type answer, ReturnCode code);
    void refuse(const Request& request, Type answer, const Refusal& refusal,
                std::string_view topic);
    void refuse_topic_id(const Request& request, Type answer);

    PeerContext& context_;
    TopicTable& topics_;
    std::vector<Request> open_;
    CompletedRequests completed_;
    std::optional<uint16_t> last_qos2_id_;
    bool reuses_qos2_id_ = false;  // the last two QoS 2 messages had the same ID
    std::optional<uint16_t> last_subscription_id_;
    uint64_t requests_ = 0;
    uint64_t cleaned_ = 0;  // the client may believe that requests up to this one are void
    uint16_t last_packet_id_ = 0;
    uint16_t receive_maximum_ = 1;
};

}  // namespace quorate::broker::mqttsn
