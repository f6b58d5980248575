#include "broker/edge/mqttsn/will_updates.h"

#include <algorithm>

#include "broker/edge/mqttsn/handshake.h"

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
    if (!will) return refuse(Type::WillMsgResp, refused::kWillWithoutTopic);
    will->payload = message.data;
    set(std::move(will), Type::WillMsgResp);
}

void WillUpdates::set(std::optional<GatewayWill> will, Type answer) {
    if (same_will(will, newest())) {
        if (open_.empty()) return context_.link.send({.type = answer});
        if (open_.back().answer == answer) return context_.link.on_event(MqttSnEvent::Duplicate);
    }
    const Settings& settings = context_.settings;
    if (will && !settings.allows_topic(will->topic)) return refuse(answer, refused::kInvalidTopic);
    if (will && !settings.allows_publish(will->qos, will->retain,
                                         will->topic.size() + will->payload.size()))
        return refuse(answer, refused::kUnsupportedMessage);
    if (open_.size() >= kUpdatesMax) return context_.refuse(refused::kTooManyRequests);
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
    if (!stored) return refuse(answer, refused::kDenied);
    context_.link.send({.type = answer});
}

void WillUpdates::refuse(Type answer, const Refusal& refusal) {
    context_.refuse(refusal, "the will");
    context_.link.send({.type = answer, .code = ReturnCode::NotSupported});
}

}  // namespace quorate::broker::mqttsn
