// What the access rules leave to the auth hook (G9).
#include "broker/frontend/access_desk.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/mqtt/pending_queue.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {
namespace {

// Sets a question in the VerdictCache apart from that for the same kinds.
constexpr AccessKinds kLeftToHook = 0x8000;

// The hook stands where a token does. So what the rules leave to it is what they would allow to a
// client whose token allows everything.
Principal with_full_token(const Client& client) {
    static const TokenAccess kFull{{}, {}, true, false};
    Principal who = client.principal();
    who.access = &kFull;
    return who;
}

std::string filter_as_sent(const SubscribeEntry& entry) {
    return entry.share_name.empty() ? entry.filter
                                    : "$share/" + entry.share_name + "/" + entry.filter;
}

}  // namespace

bool AccessDesk::on_hook_listener(const Client& client) const {
    const std::vector<bool>& at = loop_.options.hook_acl_at;
    const ClientTransport* const transport = client.transport();
    return transport != nullptr && !client.policy().trusted && transport->listener() < at.size() &&
           at[transport->listener()];
}

void AccessDesk::reconfigure() {
    if (loop_.options.hook_acl_at.empty()) return;
    for (const auto& client : loop_.clients) {
        if (client != nullptr && asks_hook(*client)) client->channel().check_deliveries();
    }
}

Clearance AccessDesk::by_rules(const Client& client, AccessKinds kinds, std::string_view topic) {
    if (ask(client, kinds, topic)) return Clearance::Allowed;
    const auto left_open = [&] {
        return rules(client).decide(with_full_token(client), topic, kinds).allowed;
    };
    // Without a session it may speak for many addresses, which rules may tell apart.
    const uint64_t name = (uint64_t{client.slot()} << 32U) | client.key().generation;
    const bool open = client.policy().has_session
                          ? cache_.ask(name, kinds | kLeftToHook, topic, left_open)
                          : left_open();
    return open ? Clearance::Unknown : Clearance::Denied;
}

bool AccessDesk::awaits_publish(const Client& client, const mqtt::MessageView& message) {
    const AccessKinds kind = publish_kind(message.qos, message.retain);
    return by_rules(client, kind, message.topic) == Clearance::Unknown &&
           hook_.ask(client, HookAct::Publish, message.topic, HookAcl::Need::Now) ==
               Clearance::Unknown;
}

bool AccessDesk::awaits_subscription(const Client& client, const SubscribeEntry& entry) {
    const auto allows = [&](const Principal& who) {
        const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
        return rules(client).decide_subscription(who, entry.filter, kind, entry.share_name).allowed;
    };
    return !allows(client.principal()) && allows(with_full_token(client)) &&
           hook_.ask(client, HookAct::Subscribe, filter_as_sent(entry), HookAcl::Need::Now) ==
               Clearance::Unknown;
}

// Without an answer it is a subscription that is looked at again. That stays, since each of its
// messages is checked.
void AccessDesk::add_hook(const Client& client, const SubscribeEntry& entry,
                          AccessVerdict& verdict) {
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    if (!rules(client)
             .decide_subscription(with_full_token(client), entry.filter, kind, entry.share_name)
             .allowed)
        return;
    if (hook_.ask(client, HookAct::Subscribe, filter_as_sent(entry), HookAcl::Need::None) !=
        Clearance::Denied) {
        verdict = {true, true, nullptr};
    }
}

Clearance AccessDesk::clear_topic(const Client& client, std::string_view topic, bool next) {
    const Clearance ruled = by_rules(client, kAllSubscribe, topic);
    if (ruled != Clearance::Unknown) return ruled;
    return hook_.ask(client, HookAct::Receive, topic,
                     next ? HookAcl::Need::Now : HookAcl::Need::Soon);
}

Clearance AccessDesk::clear(const Client& client, std::string_view topic, bool next) {
    // A reload has taken the hook from its listener, and this message may not have been checked.
    if (!asks_hook(client))
        return may_receive(client, topic) ? Clearance::Allowed : Clearance::Denied;
    Clearance clearance = clear_topic(client, topic, next);
    if (clearance == Clearance::Allowed && guards_certificates(topic) &&
        topic.starts_with(sparkplug::kCertificatePrefix)) [[unlikely]] {
        const std::string_view birth = topic.substr(sparkplug::kCertificatePrefix.size());
        clearance = birth.empty() ? Clearance::Denied : clear_topic(client, birth, next);
    }
    if (clearance == Clearance::Denied || (clearance == Clearance::Allowed && next))
        count(AclResult::DeliverAllowed, AclResult::DeliverDenied, clearance == Clearance::Allowed);
    if (clearance == Clearance::Denied && next && loop_.tracing())
        loop_.outcomes().delivery_denied(client, topic);
    return clearance;
}

void AccessDesk::resume(Client& client) {
    client.channel().on_cleared(loop_.now);
    // The next queued messages are checked in parallel, or each would wait for a round trip.
    if (const PendingQueue* const queue = client.channel().pending(); queue && asks_hook(client)) {
        queue->read(0, HookAcl::kUnderWayMax, [&](uint64_t, PendingQueue::Entry& entry) {
            (void)clear_topic(client, entry.message.topic, false);
            return true;
        });
    }
    subscriptions_.on_cleared(client);
    sessions_.on_cleared(client);
    loop_.after_event(client);
}

}  // namespace quorate::broker
