#include "broker/frontend/access_desk.h"

#include <utility>

#include "broker/frontend/client.h"
#include "proto/base/hash.h"

namespace quorate::broker {

const AccessRules AccessDesk::kNone{};

void AccessDesk::set_rules(std::shared_ptr<const AccessRules> rules) {
    rules_ = std::move(rules);
    cache_.forget();
}

bool AccessDesk::free(const Client& client) const {
    return rules_ == nullptr && (client.proof_ == nullptr || client.proof_->access == nullptr);
}

bool AccessDesk::ask(const Client& client, AccessKinds kinds, std::string_view topic) {
    const uint64_t name = (uint64_t{client.slot()} << 32U) | client.generation();
    return cache_.ask(name, kinds, topic,
                      [&] { return rules().decide(client.principal(), topic, kinds).allowed; });
}

bool AccessDesk::count(AclResult allowed, AclResult denied, bool verdict) {
    metrics_.add<Metric::Acl>(verdict ? allowed : denied);
    return verdict;
}

void AccessDesk::note_denied(const Client& client, std::string_view act,
                             std::string_view topic) const {
    if (audit_ == nullptr) return;
    const Principal who = client.principal();
    if (!audit_->due(hash64(topic, hash64(who.client_id, hash64(act))))) return;
    AuditEntry entry;
    entry.act = act;
    entry.who = who.username;
    entry.client = shortened(who.client_id);
    entry.from = who.peer.text();
    entry.on = shortened(topic);
    entry.result = "denied by access rules";
    audit_->note(std::move(entry), AuditSide::Client);
}

bool AccessDesk::may_publish(const Client& client, const mqtt::MessageView& message) {
    if (free(client)) return true;
    const bool allowed = ask(client, publish_kind(message.qos, message.retain), message.topic);
    if (!allowed) [[unlikely]]
        note_denied(client, "publish", message.topic);
    return count(AclResult::PublishAllowed, AclResult::PublishDenied, allowed);
}

bool AccessDesk::may_leave_will(const Client& client, std::string_view topic, AccessKinds kind) {
    if (free(client)) return true;
    const bool allowed = ask(client, kind, topic);
    if (!allowed) note_denied(client, "will", topic);
    return count(AclResult::WillAllowed, AclResult::WillDenied, allowed);
}

AccessVerdict AccessDesk::may_subscribe(const Client& client, const SubscribeEntry& entry) {
    if (free(client)) return {true, false, nullptr};
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    const AccessVerdict verdict =
        rules().decide_subscription(client.principal(), entry.filter, kind);
    if (!verdict.allowed) note_denied(client, "subscribe", entry.filter);
    count(AclResult::SubscribeAllowed, AclResult::SubscribeDenied, verdict.allowed);
    return verdict;
}

bool AccessDesk::may_receive(const Client& client, std::string_view topic) {
    return free(client) || count(AclResult::DeliverAllowed, AclResult::DeliverDenied,
                                 ask(client, kAllSubscribe, topic));
}

}  // namespace quorate::broker
