#include "broker/frontend/sys_topic_handler.h"

#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// Values are reused for this long, which bounds the work that subscribers can cause.
constexpr LoopTime kSysValuesFresh{1'000};

}  // namespace

void SysTopicHandler::subscribed(Client& client, const SubscribeEntry& entry,
                                 uint32_t subscription_id, bool is_new) {
    if (client.channel().state() != Channel::State::Connected) return;
    subscribers_[client.key()].emplace(entry.share_name, entry.filter);
    count();
    const bool replays = entry.retain_handling == mqtt::RetainHandling::Send ||
                         (entry.retain_handling == mqtt::RetainHandling::SendIfNew && is_new);
    if (!replays || !entry.share_name.empty() || !loop_.status.want_sys_values) return;
    waiting_[client.key()][entry.filter] = subscription_id;
    sweep();
}

void SysTopicHandler::unsubscribed(const Client& client, const SubscribeEntry& entry) {
    const auto found = subscribers_.find(client.key());
    if (found == subscribers_.end()) return;
    found->second.erase({entry.share_name, entry.filter});
    if (found->second.empty()) return drop(client);
    const auto waiting = waiting_.find(client.key());
    if (waiting != waiting_.end() && entry.share_name.empty()) waiting->second.erase(entry.filter);
}

void SysTopicHandler::resumed(const Client& client,
                              const std::vector<cluster::HeldSubscription>& held) {
    if (client.channel().state() != Channel::State::Connected) return;
    for (const cluster::HeldSubscription& each : held) {
        if (each.filter.find("$SYS/") == std::string::npos) continue;
        const auto parsed = mqtt::parse_filter(each.filter);
        if (!parsed || !matches_broker_topic(parsed->filter)) continue;
        subscribers_[client.key()].emplace(parsed->share_name, parsed->filter);
        count();
    }
}

void SysTopicHandler::drop(const Client& client) {
    if (subscribers_.erase(client.key()) == 0) return;
    waiting_.erase(client.key());
    count();
}

void SysTopicHandler::count() {
    loop_.metrics.set<Metric::SysSubscribers>(subscribers_.size());
}

void SysTopicHandler::on_values(std::shared_ptr<const SysValues> values) {
    values_ = std::move(values);
    values_at_ = loop_.now;
    sweep();
}

void SysTopicHandler::sweep() {
    // Without a lease the ACL may be outdated.
    if (waiting_.empty() || !loop_.port->may_accept()) return;
    if (values_ == nullptr || loop_.now - values_at_ >= kSysValuesFresh)
        return loop_.status.want_sys_values();
    for (const auto& [key, filters] : std::exchange(waiting_, {})) {
        if (Client* client = loop_.find(key)) send(*client, filters);
    }
}

void SysTopicHandler::send(Client& client, const Waiting& filters) {
    for (const auto& [filter, subscription_id] : filters) {
        for (const SysValue& value : *values_) {
            if (!mqtt::filter_matches(filter, value.topic)) continue;
            mqtt::MessageView message;
            message.topic = value.topic;
            message.payload = value.payload;
            if (!access_.may_deliver(client, message)) continue;
            Offer offer;
            offer.message = &message;
            offer.retain = true;
            if (subscription_id != 0) offer.subscription_ids = {&subscription_id, 1};
            client.channel().offer(loop_.now, offer);
        }
    }
}

}  // namespace quorate::broker
