// SUBSCRIBE under access rules: who may, and who still may when they have changed (G9).
#include <algorithm>

#include "broker/app/client.h"
#include "broker/app/desks/subscription_desk.h"
#include "broker/app/front_end.h"
#include "proto/base/assert.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

namespace {

SubscribeEntry entry_of(const std::string& whole_filter, mqtt::QoS qos) {
    SubscribeEntry entry;
    entry.qos = qos;
    const auto parsed = mqtt::parse_filter(whole_filter);
    ASSERT(parsed.has_value(), "what was subscribed to is valid");
    entry.filter = parsed->filter;
    entry.share_name = parsed->share_name;
    return entry;
}

}  // namespace

void SubscriptionDesk::judge(Client& client, Request& request) {
    request.rules = front_end_.rules_version();
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        const AccessVerdict verdict = front_end_.access().may_subscribe(client, request.entries[i]);
        if (!verdict.allowed) request.codes[i] = mqtt::ReasonCode::NotAuthorized;
        request.partly[i] = verdict.partly;
        client.partly_ = client.partly_ || verdict.partly;
    }
    front_end_.look_at_time();
}

void SubscriptionDesk::resumed(Client& client, const std::vector<cluster::HeldSubscription>& held) {
    client.extras().held = held;
    (void)look_at_held(client);
}

bool SubscriptionDesk::look_again(Client& client) {
    if (client.durable_) return look_at_held(client);
    std::vector<UnsubscribeEntry> revoked;
    client.partly_ = false;
    for (const std::string& filter : client.filters_) {
        const LocalSubscriber* found = local_.find(filter, client.slot());
        if (found == nullptr) continue;
        SubscribeEntry entry;
        entry.filter = filter;
        entry.qos = found->qos;
        const AccessVerdict verdict = front_end_.access().may_subscribe(client, entry);
        if (!verdict.allowed) revoked.push_back({filter, {}});
        client.partly_ = client.partly_ || verdict.partly;
        if (verdict.partly == found->partly) continue;
        LocalSubscriber changed = *found;
        changed.partly = verdict.partly;
        local_.add(filter, changed);
    }
    if (client.extras_ != nullptr) {
        for (const auto& membership : client.extras_->memberships) {
            const SubscribeEntry entry = entry_of(membership.filter, membership.qos);
            const AccessVerdict verdict = front_end_.access().may_subscribe(client, entry);
            if (!verdict.allowed) revoked.push_back({entry.filter, entry.share_name});
            client.partly_ = client.partly_ || verdict.partly;
        }
    }
    Request ended;
    for (const UnsubscribeEntry& entry : revoked)
        unsubscribe_one(client, ended, entry);
    return revoked.empty();
}

// The truth is in the session's shard; what it holds was told at CONNECT and with each SUBACK.
// Until it has ended them, and if its lane has no room for that, their messages are denied one by
// one.
bool SubscriptionDesk::look_at_held(Client& client) {
    if (client.extras_ == nullptr || front_end_.access().free(client)) return true;
    auto& held = client.extras_->held;
    const auto revoked = std::ranges::stable_partition(held, [&](const auto& each) {
        return front_end_.access().may_subscribe(client, entry_of(each.filter, each.qos)).allowed;
    });
    if (revoked.empty()) return true;
    cluster::Unsubscribe body;
    body.session = client.session_;
    body.epoch = client.epoch_;
    for (const auto& each : revoked)
        body.filters.push_back(each.filter);
    front_end_.sessions().flush_acks(client);
    if (port_.command(client.shard_, next_token(), body)) {
        held.erase(revoked.begin(), revoked.end());
    }
    return false;
}

void SubscriptionDesk::note_held(Client& client, const Request& request) {
    auto& held = client.extras().held;
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        if (mqtt::is_failure(request.codes[i])) continue;
        const SubscribeEntry& entry = request.entries[i];
        const std::string filter = whole_filter(entry.share_name, entry.filter);
        const auto found = std::ranges::find(held, filter, &cluster::HeldSubscription::filter);
        if (!request.subscribe) {
            if (found != held.end()) held.erase(found);
        } else if (found == held.end()) {
            held.push_back({filter, entry.qos});
        } else {
            found->qos = entry.qos;
        }
    }
    // It was on its way to the shard when the rules changed.
    if (request.subscribe && request.rules != front_end_.rules_version()) {
        front_end_.look_again(client);
    }
}

}  // namespace quorate::broker
