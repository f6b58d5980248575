#include "broker/connector/bridge/core/subscriber.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/connector/bridge/core/mutants.h"

namespace quorate::broker::connector::bridge {

void Subscriber::on_connected(bool session_present) {
    const Options& options = parts_.options;
    subscribe_again();
    if (session_present && mutated(Mutant::SubscribeOnce)) todo_.clear();
    retired_.clear();
    if (session_present)
        retired_.assign(options.retired_filters.begin(), options.retired_filters.end());
    asked_.clear();
    request_id_ = 0;
}

void Subscriber::subscribe_again() {
    const std::vector<Rule> wanted = remote_subscriptions(parts_.options);
    todo_.assign(wanted.begin(), wanted.end());
    refused_.clear();
}

Time Subscriber::due() const {
    if (awaits_answer()) return kNever;
    if (!done()) return next_at_;
    return refused_.empty() ? kNever : std::max(next_at_, retry_at_);
}

void Subscriber::send(Time now, uint16_t packet_id) {
    const Options& options = parts_.options;
    const std::size_t most = options.limits.filters_per_subscribe;
    if (done()) todo_.swap(refused_);
    request_id_ = packet_id;
    next_at_ = now + options.limits.subscribe_interval;
    if (!retired_.empty()) {
        const auto end =
            retired_.begin() + static_cast<std::ptrdiff_t>(std::min(most, retired_.size()));
        mqtt::Unsubscribe unsubscribe;
        unsubscribe.packet_id = PacketId(packet_id);
        unsubscribe.filters.assign(retired_.begin(), end);
        mqtt::append_unsubscribe(parts_.output, options.version, unsubscribe);
        retired_.erase(retired_.begin(), end);
        return;
    }
    for (; !todo_.empty() && asked_.size() < most; todo_.pop_front())
        asked_.push_back(std::move(todo_.front()));
    mqtt::Subscribe subscribe;
    subscribe.packet_id = PacketId(packet_id);
    for (const Rule& rule : asked_) {
        mqtt::SubscriptionRequest& request = subscribe.requests.emplace_back();
        request.filter = rule.filter;
        request.qos = rule.qos;
        if (options.version != mqtt::ProtocolVersion::V5) continue;
        request.no_local = !rule.filter.starts_with("$share/");  // [MQTT-3.8.3-4]
        request.retain_as_published = true;
        using enum mqtt::RetainHandling;
        request.retain_handling = !rule.retained ? DoNotSend : retained_again_ ? Send : SendIfNew;
    }
    mqtt::append_subscribe(parts_.output, options.version, subscribe);
}

bool Subscriber::on_suback(Time now, const mqtt::Suback& suback) {
    constexpr Time kRetryPause{30'000};
    if (suback.packet_id.value() != request_id_ || asked_.empty() ||
        suback.reasons.size() != asked_.size())
        return false;
    for (std::size_t i = 0; i < asked_.size(); ++i) {
        if (!mqtt::is_failure(suback.reasons[i])) continue;
        parts_.reporter.count(Counter::Retries, 1);
        parts_.reporter.warn("the remote broker refused the subscription to " + asked_[i].filter +
                             ": " + mqtt::describe(suback.reasons[i]));
        refused_.push_back(std::move(asked_[i]));
        retry_at_ = now + kRetryPause;
    }
    asked_.clear();
    request_id_ = 0;
    return true;
}

// A refusal is harmless: what the filter still brings matches no rule.
bool Subscriber::on_unsuback(const mqtt::Unsuback& unsuback) {
    if (unsuback.packet_id.value() != request_id_ || !asked_.empty()) return false;
    request_id_ = 0;
    return true;
}

}  // namespace quorate::broker::connector::bridge
