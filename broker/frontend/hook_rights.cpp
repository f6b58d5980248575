// The part of AccessDesk that asks the auth hook about what the access rules leave open (G9).
#include "broker/frontend/access_desk.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/hook/auth_hook.h"
#include "broker/mqtt/pending_queue.h"

namespace quorate::broker {
namespace {

// Marks the VerdictCache entries for "is this left to the hook?", apart from those for "allowed?".
constexpr AccessKinds kLeftToHook = 0x8000;

Principal as_if_hook_allows(const Client& client) {
    Principal who = client.principal();
    who.allow_undecided = true;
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
        return rules(client).decide(as_if_hook_allows(client), topic, kinds).allowed;
    };
    // A client without a session may speak for many addresses, which rules may tell apart, so its
    // verdicts are not cached.
    const uint64_t name = (uint64_t{client.slot()} << 32U) | client.key().generation;
    const bool open = client.policy().has_session
                          ? cache_.ask(name, kinds | kLeftToHook, topic, left_open)
                          : left_open();
    return open ? Clearance::Unknown : Clearance::Denied;
}

bool AccessDesk::awaits_publish(const Client& client, const mqtt::MessageView& message) {
    const AccessKinds kind = publish_kind(message.qos, message.retain);
    return by_rules(client, kind, message.topic) == Clearance::Unknown &&
           hook_.ask(client, HookAct::Publish, message.topic, HookAcl::Need::Now, kind) ==
               Clearance::Unknown;
}

Clearance AccessDesk::ask_hook(const Client& client, const SubscribeEntry& entry,
                               HookAcl::Need need) {
    return hook_.ask(client, HookAct::Subscribe,
                     hook_.judges_filters() ? entry.filter : filter_as_sent(entry), need,
                     subscribe_kind(entry.qos, false));
}

void AccessDesk::on_subscribed(Client& client, const SubscribeEntry& entry,
                               const SubscribeEntry* judged) {
    if (!asks_hook(client) || !hook_.judges_filters()) return;
    std::unique_ptr<HookedFilters>& all = client.extras().hooked_filters;
    if (all == nullptr) all = std::make_unique<HookedFilters>();
    const SubscriptionLimits& limits = loop_.options.subscriptions;
    if (all->size() >= std::size_t{limits.subscriptions_max} + limits.shared_max) return;
    HookedFilter& filter = (*all)[filter_as_sent(entry)];
    const SubscribeEntry& asked = judged != nullptr ? *judged : entry;
    filter = {asked.filter, subscribe_kind(asked.qos, false)};
    if (judged != nullptr && ask_hook(client, asked, HookAcl::Need::None) == Clearance::Allowed)
        filter.allowed_in = loop_.options.hook->generation();
}

void AccessDesk::on_unsubscribed(Client& client, const SubscribeEntry& entry) {
    if (HookedFilters* const all = client.hooked_filters()) all->erase(filter_as_sent(entry));
}

// The hook is asked about a resumed subscription at its first message. A message that matches no
// subscription, such as one that is left in a queue, counts as a subscription to its topic.
Clearance AccessDesk::clear_by_filters(const Client& client, std::string_view topic,
                                       HookAcl::Need need) {
    HookedFilters none;
    HookedFilters& all = client.hooked_filters() != nullptr ? *client.hooked_filters() : none;
    const uint64_t generation = loop_.options.hook->generation();
    if (const auto same = all.find(topic);
        same != all.end() && same->second.topics == topic && same->second.allowed_in == generation)
        return Clearance::Allowed;
    std::optional<Clearance> best;
    for (auto& [name, filter] : all) {
        if (!mqtt::filter_matches(filter.topics, topic)) continue;
        const Clearance answer =
            filter.allowed_in == generation
                ? Clearance::Allowed
                : hook_.ask(client, HookAct::Receive, filter.topics, need, filter.kind);
        if (answer == Clearance::Allowed) {
            filter.allowed_in = generation;
            return answer;
        }
        if (best != Clearance::Unknown) best = answer;
    }
    return best ? *best : hook_.ask(client, HookAct::Receive, topic, need);
}

bool AccessDesk::awaits_subscription(const Client& client, const SubscribeEntry& entry) {
    const auto allows = [&](const Principal& who) {
        const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
        return rules(client).decide_subscription(who, entry.filter, kind, entry.share_name).allowed;
    };
    return !allows(client.principal()) && allows(as_if_hook_allows(client)) &&
           ask_hook(client, entry, HookAcl::Need::Now) == Clearance::Unknown;
}

// An answer is missing only when an existing subscription is re-authorized. That subscription
// stays, since each of its messages is checked.
void AccessDesk::add_hook(const Client& client, const SubscribeEntry& entry, const AccessRules& acl,
                          AccessVerdict& verdict) {
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    if (!acl.decide_subscription(as_if_hook_allows(client), entry.filter, kind, entry.share_name)
             .allowed)
        return;
    if (ask_hook(client, entry, HookAcl::Need::None) != Clearance::Denied) {
        verdict = {true, true, nullptr};
    }
}

Clearance AccessDesk::clear_topic(const Client& client, std::string_view topic, bool next) {
    const Clearance ruled = by_rules(client, kAllSubscribe, topic);
    if (ruled != Clearance::Unknown) return ruled;
    const HookAcl::Need need = next ? HookAcl::Need::Now : HookAcl::Need::Soon;
    return hook_.judges_filters() ? clear_by_filters(client, topic, need)
                                  : hook_.ask(client, HookAct::Receive, topic, need);
}

Clearance AccessDesk::clear(const Client& client, const mqtt::MessageView& message, bool next) {
    const std::string_view topic = message.topic;
    // A reload may have removed the hook from the listener while this message waited unchecked.
    if (!asks_hook(client) || is_foreign_letter(client, message))
        return may_receive(client, message) ? Clearance::Allowed : Clearance::Denied;
    Clearance clearance = clear_topic(client, topic, next);
    if (clearance == Clearance::Allowed && guards_certificates(topic)) [[unlikely]] {
        if (const std::optional<std::string> birth = certified_birth(topic))
            clearance = birth->empty() ? Clearance::Denied : clear_topic(client, *birth, next);
    }
    if (const std::string_view original = original_topic(message);
        clearance == Clearance::Allowed && !original.empty() && client.tenant() == nullptr)
        [[unlikely]] {
        // If only the hook allows the dead letter, its original topic must be allowed too. If a
        // rule allows it, only a rule that denies the original stops it.
        if (!ask(client, kAllSubscribe, topic)) {
            clearance = clear_topic(client, original, next);
        } else if (denies_original(client, message)) {
            clearance = Clearance::Denied;
        }
    }
    if (clearance == Clearance::Denied || (clearance == Clearance::Allowed && next))
        count(AclResult::DeliverAllowed, AclResult::DeliverDenied, clearance == Clearance::Allowed);
    if (clearance == Clearance::Denied && next && loop_.tracing())
        loop_.outcomes().delivery_denied(client, topic);
    return clearance;
}

Clearance AccessDesk::right_to(const Client& client, const SubscribeEntry& entry, bool asks) {
    if (loop_.options.tenants != nullptr && client.tenant() == nullptr &&
        loop_.options.tenants->of_share_name(entry.share_name) != nullptr)
        return Clearance::Denied;
    if (free(client, entry.filter)) return Clearance::Allowed;
    const AccessRules& acl = rules(client);
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    const auto allows = [&](const Principal& who, const Principal& reader) {
        const AccessVerdict verdict =
            acl.decide_subscription(who, entry.filter, kind, entry.share_name);
        return verdict.allowed && (!verdict.partly || acl.reads_any(reader, entry.filter));
    };
    const Principal who = client.principal();
    if (!asks_hook(client)) return allows(who, who) ? Clearance::Allowed : Clearance::Denied;
    // go-auth's format is not asked about a subscription that the rules accept.
    const Principal open = as_if_hook_allows(client);
    if (allows(who, hook_.judges_filters() ? who : open)) return Clearance::Allowed;
    if (!allows(open, open)) return Clearance::Denied;
    const HookAcl::Need need = asks ? HookAcl::Need::Soon : HookAcl::Need::None;
    return hook_.judges_filters() ? hook_.ask(client, HookAct::Receive, entry.filter, need,
                                              subscribe_kind(entry.qos, false))
                                  : ask_hook(client, entry, need);
}

Clearance AccessDesk::right_to_topic(const Client& client, std::string_view topic) {
    if (asks_hook(client)) return clear_topic(client, topic, false);
    return free(client, topic) || ask(client, kAllSubscribe, topic) ? Clearance::Allowed
                                                                    : Clearance::Denied;
}

Clearance AccessDesk::right_despite_denial(const Client& client, const SubscribeEntry& entry,
                                           std::string_view topic) {
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    const auto allows = [&](const Principal& who) {
        return rules(client).decide_subscription(who, entry.filter, kind, entry.share_name).allowed;
    };
    if (asks_hook(client) && !hook_.judges_filters() &&
        by_rules(client, kAllSubscribe, topic) == Clearance::Unknown &&
        allows(as_if_hook_allows(client))) {
        if (allows(client.principal())) return Clearance::Allowed;
        return hook_.ask_despite_denial(client, topic, filter_as_sent(entry),
                                        subscribe_kind(entry.qos, false));
    }
    return right_to(client, entry, false) == Clearance::Denied ? Clearance::Denied
                                                               : Clearance::Allowed;
}

bool AccessDesk::was_allowed(const Client& client, std::string_view topic) {
    if (asks_hook(client) && hook_.was_allowed(client, topic)) return true;
    return std::ranges::any_of(replaced_, [&](const ReplacedRules& each) {
        const AccessRules* const acl = acl_of(client, each.rules.get());
        return acl != nullptr && (client.session.resumed || client.opened_at() < each.at) &&
               acl->decide(client.principal(), topic, kAllSubscribe).allowed;
    });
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
