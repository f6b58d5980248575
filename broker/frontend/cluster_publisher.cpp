#include "broker/frontend/cluster_publisher.h"

#include "proto/base/hash.h"

namespace quorate::broker {

bool ClusterPublisher::may_follow(const Client& from, const mqtt::MessageView& message) const {
    const bool by_outbox = from.session.durable && message.qos == mqtt::QoS::ExactlyOnce;
    if (by_outbox || !parts_.order.ordered(message.topic)) return true;
    // Messages of one topic keep their order without waiting (G5).
    return from.order.topic == hash64(message.topic) &&
           from.order.in_turn < OrderBarrier::kInTurnMax;
}

PublishVerdict ClusterPublisher::in_stream(Client* from, const InboundPublish& publish) {
    const bool answered = publish.message.qos != mqtt::QoS::AtMostOnce;
    const std::string_view topic = publish.message.topic;
    OrderMarks marks;
    if (from != nullptr) marks = {parts_.order.ordered(topic), publish.message.retain};
    // Retained QoS 0 gets a ticket too, because the connection's next SUBSCRIBE waits for it.
    const bool awaited = answered || marks.retained;
    const cluster::Ticket ticket = awaited ? open(answered ? from : nullptr, publish) : 0;
    if (!loop_.port->publish_to_owner(ticket, publish.message, false)) {
        if (awaited) close(ticket);
        if (from != nullptr && loop_.port->transferring(topic)) OrderBarrier::note_wait(*from);
        return {PublishVerdict::Kind::Busy, {}};
    }
    loop_.note_passed_on(publish.message.qos);
    if (awaited) find(ticket)->awaited = 1;
    if (marks.in_turn || marks.retained) [[unlikely]] {
        if (awaited) count_in_order(*find(ticket), *from, marks, topic);
        if (!answered) parts_.order.await_receipt(*from, marks, topic);
    }
    return {answered ? PublishVerdict::Kind::Pending : PublishVerdict::Kind::Done, {}};
}

}  // namespace quorate::broker
