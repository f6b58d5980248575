#include "broker/mqttsn/will_updates.h"

#include <algorithm>

#include "broker/mqttsn/handshake.h"

namespace quorate::broker::mqttsn {
namespace {

constexpr std::size_t kUpdatesMax = 4;

bool same_will(const std::optional<GatewayWill>& a, const std::optional<GatewayWill>& b) {
    if (!a || !b) return !a && !b;
    return a->topic == b->topic && a->payload == b->payload && a->qos == b->qos &&
           a->retain == b->retain;
}

}  // namespace

void WillUpdates::on_update(const Message& message) {
    std::optional<GatewayWill> will = newest();
    if (message.type == Type::WillTopicUpd) {
        set_will_topic(will, message);
        return set(std::move(will), Type::WillTopicResp);
    }
    // A payload without a topic cannot be stored.
    if (!will)
        return context_.link.send({.type = Type::WillMsgResp, .code = ReturnCode::NotSupported});
    will->payload = message.data;
    set(std::move(will), Type::WillMsgResp);
}

void WillUpdates::set(std::optional<GatewayWill> will, Type answer) {
    if (same_will(will, newest())) {
        if (open_.empty()) return context_.link.send({.type = answer});
        if (open_.back().answer == answer) return context_.link.on_event(MqttSnEvent::Duplicate);
    }
    const Settings& settings = context_.settings;
    if (will && (!settings.allows_topic(will->topic) ||
                 !settings.allows_publish(will->qos, will->retain,
                                          will->topic.size() + will->payload.size())))
        return context_.link.send({.type = answer, .code = ReturnCode::NotSupported});
    if (open_.size() >= kUpdatesMax) return context_.link.on_unused(DatagramDrop::Overload);
    context_.link.store_will(will);
    open_.push_back({std::move(will), answer});
}

void WillUpdates::on_stored(bool stored) {
    if (open_.empty()) return;
    const Type answer = open_.front().answer;
    if (stored) stored_ = std::move(open_.front().will);
    open_.erase(open_.begin());
    // Answers have no ID, so the client would take this one for that of a later update.
    if (std::ranges::find(open_, answer, &Update::answer) != open_.end()) return;
    context_.link.send(
        {.type = answer, .code = stored ? ReturnCode::Accepted : ReturnCode::NotSupported});
}

}  // namespace quorate::broker::mqttsn
