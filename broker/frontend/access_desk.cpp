#include "broker/frontend/access_desk.h"

#include <utility>

#include <fmt/format.h>

#include "broker/access/denial_text.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/session_desk.h"
#include "broker/frontend/subscription_desk.h"
#include "broker/mqtt/bridge_state.h"
#include "proto/base/hash.h"
#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/dead_letter.h"
#include "proto/mqtt/event_format.h"
#include "proto/mqtt/topic.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {
namespace {

// Subscriptions looked at in one turn after a change; with thousands of rules some milliseconds.
constexpr std::size_t kLookedATurn = 128;
constexpr std::string_view kSparkplugRoot = "$sparkplug/";

// What goes before the topic. A tenant's message stays among its topics, which need a grant.
std::string quarantine_of(const TenantTable* tenants, const ContentRule& rule,
                          std::string_view topic) {
    const Tenant* const owner = tenants != nullptr ? tenants->owner_of(topic) : nullptr;
    const std::string place = rule.quarantine + "/";
    return owner != nullptr ? owner->mount->topic("$quarantine/" + place) : place;
}

}  // namespace

const AccessRules AccessDesk::kNone{};

const AccessRules* AccessDesk::narrowed_acl(const Client& client, const AccessRules* acl) {
    // Without a connection it can neither send nor receive, and a denial would harm its session.
    const ClientTransport* const transport = client.transport();
    return transport != nullptr ? acl->of_listener(transport->listener()) : nullptr;
}

ClientUnderRules AccessDesk::under(const Client& client, const AccessRules* rules) const {
    ClientUnderRules side{acl_of(client, rules), client.principal()};
    side.who.allow_undecided = asks_hook(client);
    return side;
}

const AccessRules& AccessDesk::rules(const Client& client) const {
    const AccessRules* const acl = acl_of(client);
    return acl != nullptr ? *acl : kNone;
}

bool AccessDesk::guards_certificates(std::string_view topic) const {
    return loop_.options.sparkplug_aware && topic.starts_with('$') &&
           loop_.own_topic(topic).starts_with(kSparkplugRoot);
}

bool AccessDesk::guards_events(std::string_view topic) const {
    return loop_.options.events.reserved && topic.starts_with('$') &&
           loop_.own_topic(topic).starts_with(mqtt::kEventPrefix);
}

const char* AccessDesk::reserved(const Client& client, const mqtt::MessageView& message) const {
    std::string_view topic = message.topic;
    if (const Tenant* const owner =
            loop_.options.tenants != nullptr ? loop_.options.tenants->owner_of(topic) : nullptr) {
        if (owner->record.removed) return "the topic's tenant was removed";
        if (!owner->record.active()) return "the topic's tenant is being removed";
        topic = owner->mount->own_topic(topic);
        if (topic.empty()) return "the topic lies under a tenant's prefix, but is no topic of it";
    }
    // The broker's own statistics are not for clients to write.
    const bool of_broker =
        guards_certificates(message.topic) || guards_events(message.topic) ||
        (topic.starts_with("$SYS/") &&
         !(client.policy().trusted && is_connector_state(topic, message.payload)) &&
         !is_own_state(topic, message.payload, client.channel().own_client_id()));
    return of_broker ? kReservedTopic : nullptr;
}

bool AccessDesk::free(const Client& client) const {
    return acl_of(client) == nullptr && !asks_hook(client) &&
           (client.auth.proof == nullptr || client.auth.proof->access == nullptr);
}

bool AccessDesk::ask(const Client& client, AccessKinds kinds, std::string_view topic) {
    uint64_t name = (uint64_t{client.slot()} << 32U) | client.key().generation;
    // The client of MQTT-SN QoS -1 publishes for many addresses, which rules may tell apart.
    if (!client.policy().has_session && client.transport() != nullptr) [[unlikely]] {
        const PeerAddress peer = client.transport()->peer();
        name = hash64(as_text(std::as_bytes(std::span(peer.bytes))), name);
    }
    return cache_.ask(name, kinds, topic, [&] {
        return rules(client).decide(client.principal(), topic, kinds).allowed;
    });
}

bool AccessDesk::count(AclResult allowed, AclResult denied, bool verdict) {
    loop_.metrics.add<Metric::Acl>(verdict ? allowed : denied);
    return verdict;
}

void AccessDesk::note_denied(const Client& client, std::string_view act,
                             std::string_view topic) const {
    AuditLog* const audit = loop_.options.audit;
    if (audit == nullptr) return;
    const Principal who = client.principal();
    if (!audit->due(hash64(topic, hash64(who.client_id, hash64(act))))) return;
    AuditEntry entry;
    entry.act = act;
    entry.who = who.username;
    entry.client = shortened(who.client_id);
    entry.from = who.peer.text();
    entry.on = shortened(topic);
    entry.result = "denied by access rules";
    audit->note(std::move(entry), AuditSide::Client);
}

bool AccessDesk::may_publish(const Client& client, const mqtt::MessageView& message) {
    if (free(client, message.topic)) return true;
    const AccessKinds kind = publish_kind(message.qos, message.retain);
    const bool allowed =
        ask(client, kind, message.topic) ||
        (asks_hook(client) && by_rules(client, kind, message.topic) == Clearance::Unknown &&
         hook_.ask(client, HookAct::Publish, message.topic, HookAcl::Need::None, kind) ==
             Clearance::Allowed);
    if (!allowed) [[unlikely]]
        note_denied(client, "publish", message.topic);
    return count(AclResult::PublishAllowed, AclResult::PublishDenied, allowed);
}

bool AccessDesk::may_device_command(Client& client, const mqtt::MessageView& message,
                                    std::string_view target) {
    const AccessVerdict verdict = rules(client).decide_device_command(
        client.principal(), message.topic, publish_kind(message.qos, false), target);
    if (!verdict.allowed) {
        note_denied(client, "command", message.topic);
        count_denial(client, false, message.topic,
                     verdict.rule != nullptr ? denial(client, verdict, message.topic)
                                             : "no rule allows the action command");
    }
    return count(AclResult::PublishAllowed, AclResult::PublishDenied, verdict.allowed);
}

bool AccessDesk::may_leave_will(const Client& client, std::string_view topic, AccessKinds kind) {
    if (free(client, topic)) return true;
    // The hook was asked before the will was accepted, and need not have its answer any more.
    const bool allowed =
        ask(client, kind, topic) ||
        (asks_hook(client) && by_rules(client, kind, topic) == Clearance::Unknown &&
         hook_.ask(client, HookAct::Publish, topic, HookAcl::Need::None, kind) !=
             Clearance::Denied);
    if (!allowed) note_denied(client, "will", topic);
    return count(AclResult::WillAllowed, AclResult::WillDenied, allowed);
}

AccessVerdict AccessDesk::judge(const Client& client, const SubscribeEntry& entry) {
    const AccessRules& acl = rules(client);
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    AccessVerdict verdict =
        acl.decide_subscription(client.principal(), entry.filter, kind, entry.share_name);
    if (!verdict.allowed && asks_hook(client)) add_hook(client, entry, acl, verdict);
    return verdict;
}

AccessVerdict AccessDesk::may_subscribe(const Client& client, const SubscribeEntry& entry) {
    // Such a group would take a tenant's messages from its members, or count against its quota.
    if (loop_.options.tenants != nullptr && client.tenant() == nullptr &&
        loop_.options.tenants->of_share_name(entry.share_name) != nullptr)
        return {};
    if (free(client, entry.filter)) return {true, false, nullptr};
    AccessVerdict verdict = judge(client, entry);
    // Each certificate is checked by the topic of its birth as well.
    if (verdict.allowed && loop_.own_topic(entry.filter).starts_with(kSparkplugRoot))
        verdict.partly = true;
    if (!verdict.allowed) note_denied(client, "subscribe", entry.filter);
    count(AclResult::SubscribeAllowed, AclResult::SubscribeDenied, verdict.allowed);
    return verdict;
}

std::string_view AccessDesk::find_original_topic(const mqtt::MessageView& message) {
    return mqtt::original_topic(message.forward);
}

// Who is allowed the dead letters by name needs no right to the originals. A closing deny of
// everything only spells out that it has none.
bool AccessDesk::denies_original(const Client& client, const mqtt::MessageView& message) {
    const std::string_view topic = original_topic(message);
    // Inside a tenant, the property is a client's text and names no stored topic.
    if (topic.empty() || client.tenant() != nullptr || ask(client, kAllSubscribe, topic))
        return false;
    if (crosses(client, topic)) return true;
    Principal who = client.principal();
    const AccessRule* const grant = rules(client).decide(who, message.topic, kAllSubscribe).rule;
    const bool named = grant != nullptr && !grant->topics.front().is_catch_all();
    const auto denied_by = [&](const AccessRules& acl) {
        const AccessVerdict verdict = acl.decide(who, topic, kAllSubscribe);
        return !verdict.allowed && verdict.rule != nullptr &&
               (!named || !verdict.rule->topics.front().is_catch_all());
    };
    if (denied_by(kNone)) return true;
    who.access = nullptr;
    return denied_by(rules(client));
}

bool AccessDesk::is_foreign_letter(const Client& client, const mqtt::MessageView& message) const {
    const std::string_view original = client.rate.of_tenant ? original_topic(message) : "";
    return !original.empty() && client.tenant()->own_topic(original).empty() &&
           std::ranges::binary_search(loop_.options.dead_letter_topics, message.topic,
                                      std::less<>());
}

std::optional<std::string> AccessDesk::certified_birth(std::string_view topic) const {
    const TenantTable* const tenants = loop_.options.tenants.get();
    const Tenant* const owner = tenants != nullptr ? tenants->owner_of(topic) : nullptr;
    if (owner != nullptr) topic = owner->mount->own_topic(topic);
    if (!topic.starts_with(sparkplug::kCertificatePrefix)) return std::nullopt;
    topic.remove_prefix(sparkplug::kCertificatePrefix.size());
    return owner != nullptr && !topic.empty() ? owner->mount->topic(topic) : std::string(topic);
}

bool AccessDesk::may_receive(const Client& client, const mqtt::MessageView& message) {
    const std::string_view topic = message.topic;
    if (is_foreign_letter(client, message)) return false;
    if (asks_hook(client)) return true;  // see clear()
    const bool unruled = free(client, topic);
    if (unruled && (loop_.options.tenants == nullptr || !crosses(client, original_topic(message))))
        return true;
    bool allowed =
        (unruled || ask(client, kAllSubscribe, topic)) && !denies_original(client, message);
    if (allowed && guards_certificates(topic)) [[unlikely]] {
        const std::optional<std::string> birth = certified_birth(topic);
        allowed = !birth || (!birth->empty() && ask(client, kAllSubscribe, *birth));
    }
    if (!allowed && loop_.tracing()) loop_.outcomes().delivery_denied(client, topic);
    return count(AclResult::DeliverAllowed, AclResult::DeliverDenied, allowed);
}

void AccessDesk::count_denial(Client& client, bool subscription, std::string_view topic,
                              std::string_view rule) {
    std::unique_ptr<Denials>& own = client.extras().denials;
    if (own == nullptr) own = std::make_unique<Denials>();
    ++(subscription ? own->subscriptions : own->publishes);
    own->topic = mqtt::cut_text(topic, DeniedClients::kTextBytesMax);
    own->rule = mqtt::cut_text(rule, 2 * DeniedClients::kTextBytesMax);
    own->at = SystemClock().wall();
    const Principal who = client.principal();
    if (!loop_.status.denied_clients.add(who.client_id, who.username, who.peer, subscription, *own))
        return;
    loop_.log.info({"client_access_denied", "the access rules deny a client a topic"},
                   {{"client", who.client_id},
                    {"user", who.username},
                    {"action", subscription ? "subscribe" : "publish"},
                    {"topic", own->topic},
                    {"rule", own->rule}});
}

PublishVerdict AccessDesk::deny(Client& client, const InboundPublish& publish) {
    const mqtt::MessageView& message = publish.message;
    // The verdict came from the cache, and a flood shall not search the rules for each message.
    const Denials* const last = client.denials();
    const bool again = last != nullptr && last->topic == message.topic &&
                       SystemClock().wall() - last->at < std::chrono::seconds(1) &&
                       loop_.now - loop_.channels.rights_changed > std::chrono::seconds(2);
    count_denial(client, false, message.topic,
                 again ? last->rule
                       : denial(client, message.topic, publish_kind(message.qos, message.retain)));
    loop_.log.debug({"publish_denied", "publish denied by the ACL"},
                    {{"client", client.channel().client_id()}, {"topic", publish.message.topic}});
    if (loop_.tracing()) loop_.outcomes().denied_by_acl(client, publish.message);
    if (!loop_.options.denied_ends || !client.policy().has_session)
        return refuse(client, publish, mqtt::ReasonCode::NotAuthorized);
    loop_.note_refused(RefusalReason::Denied);
    loop_.ending.push_back(
        {client.key(), mqtt::ReasonCode::NotAuthorized, "the ACL denies a PUBLISH"});
    return {PublishVerdict::Kind::Done, mqtt::ReasonCode::NotAuthorized};
}

// MQTT 3 has no reason codes, so the channel closes the connection for a failure. A bridge's report
// of its own state is dropped instead: it comes first on each connection, and would keep every
// other message of that bridge out.
PublishVerdict AccessDesk::refuse(Client& client, const InboundPublish& publish,
                                  mqtt::ReasonCode reason) {
    ++refusals_;
    const mqtt::MessageView& message = publish.message;
    const bool reports_state = client.has_extras() &&
                               message.topic == client.extras().state_topic &&
                               (message.payload == "0" || message.payload == "1");
    if (client.channel().version() != mqtt::ProtocolVersion::V5 &&
        (loop_.options.acknowledges_denied || reports_state))
        return {PublishVerdict::Kind::Done, mqtt::ReasonCode::Success};
    if (mqtt::is_failure(reason)) {
        loop_.note_refused(reason == mqtt::ReasonCode::NotAuthorized ? RefusalReason::Denied
                                                                     : RefusalReason::Content);
    }
    // For the publish API and for connectors, 0x83 means that the outcome is unknown.
    if (client.policy().relays && reason == mqtt::ReasonCode::ImplementationSpecificError)
        reason = mqtt::ReasonCode::PayloadFormatInvalid;
    if (mqtt::is_failure(reason)) free_identifier(client, publish);
    return {PublishVerdict::Kind::Done, reason};
}

std::string AccessDesk::denial(const Client& client, const AccessVerdict& verdict,
                               std::string_view topic) const {
    const AccessRule* const rule = verdict.allowed ? nullptr : verdict.rule;
    if (rule == nullptr && crosses(client, topic)) return crossing_fault(client.principal(), topic);
    const bool by_hook = asks_hook(client) && (rule == nullptr || rule->yields);
    if (by_hook) return "the auth hook does not allow it";
    if (rule == nullptr) return why_not_allowed(rules(client), client.principal());
    return fmt::format("{}:{}: {}", rule->file, rule->line, rule->text);
}

std::string AccessDesk::denial(const Client& client, std::string_view topic,
                               AccessKinds kinds) const {
    return denial(client, rules(client).decide(client.principal(), topic, kinds), topic);
}

std::string AccessDesk::denial(const Client& client, const SubscribeEntry& entry) const {
    const AccessKinds kind = subscribe_kind(entry.qos, !entry.share_name.empty());
    const AccessVerdict verdict =
        rules(client).decide_subscription(client.principal(), entry.filter, kind, entry.share_name);
    return denial(client, verdict, entry.filter);
}

// The client uses it for another message then, also if an earlier connection had this one accepted.
// An MQTT 3 client never learns of the refusal and sends the same message again, so its ID stays.
void AccessDesk::free_identifier(Client& client, const InboundPublish& publish) {
    if (client.channel().version() != mqtt::ProtocolVersion::V5) return;
    const bool outbox = client.session.durable && publish.message.qos == mqtt::QoS::ExactlyOnce;
    if (outbox && publish.dup) sessions_.forget(client, publish.packet_id);
}

std::optional<ContentFault> AccessDesk::content_fault(const mqtt::MessageView& message) const {
    const std::size_t own = loop_.own_topic(message.topic).size();
    return loop_.options.content->fault(message, own != 0 ? message.topic.size() - own : 0);
}

ContentOutcome AccessDesk::judge_content(Client& client, mqtt::MessageView& message,
                                         std::string& place) {
    if (loop_.options.content == nullptr) return {};
    const auto fault = content_fault(message);
    loop_.look_at_time();
    if (!fault) return {};
    loop_.metrics.add<Metric::ContentRefused>(fault->check);
    loop_.log.info({"content_rule_violated", "message violates a content rule"},
                   {{"client", client.channel().client_id()},
                    {"topic", message.topic},
                    {"why", fault->why},
                    {"rule_line", fault->rule->line}});
    if (loop_.tracing()) loop_.outcomes().violates(*fault);
    switch (fault->rule->action) {
        case ContentAction::Reject:
            return {false, fault->check == ContentCheck::Text
                               ? mqtt::ReasonCode::PayloadFormatInvalid
                               : mqtt::ReasonCode::ImplementationSpecificError};
        case ContentAction::Drop:
            return {false, mqtt::ReasonCode::Success};
        case ContentAction::Quarantine:
            place = quarantine_of(loop_.options.tenants.get(), *fault->rule, message.topic);
            if (place.size() + message.topic.size() > UINT16_MAX) {
                place.clear();
                return {false, mqtt::ReasonCode::ImplementationSpecificError};
            }
            place += message.topic;
            message.topic = place;
            message.retain = false;
            break;
    }
    return {};
}

bool AccessDesk::may_leave_will(Client& client, const mqtt::MessageView& will) {
    if (loop_.own_topic(will.topic).starts_with("$SYS/") || reserved(client, will) != nullptr)
        return false;
    const AccessKinds kind = publish_kind(will.qos, will.retain);
    if (!may_leave_will(client, will.topic, kind)) return false;
    client.extras().will_topic = will.topic;
    client.extras().will_kind = kind;
    return true;
}

void AccessDesk::set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version,
                           const AffectedClients& affected) {
    constexpr std::size_t kReplacedMax = 4;
    if (replaced_.size() == kReplacedMax) replaced_.erase(replaced_.begin());
    if (rules_ != nullptr) replaced_.push_back({rules_, loop_.now});
    rules_ = std::move(rules);
    cache_.forget();
    loop_.channels.rights_changed = loop_.now;
    walk_.add(affected, loop_.index, loop_.clients.size());
    if (!std::exchange(looks_again_, true)) look_again();
    rules_version_.store(version, std::memory_order_release);
}

void AccessDesk::tick() {
    hook_.tick();
    std::erase_if(replaced_, [this](const ReplacedRules& each) {
        return loop_.now - each.at >= loop_.options.suspend_for;
    });
}

void AccessDesk::on_tenants_changed() {
    cache_.forget();
    loop_.channels.rights_changed = loop_.now;
}

void AccessDesk::on_address_changed(Client& client) {
    if (!rules(client).names_addresses()) return;
    cache_.forget();
    loop_.channels.rights_changed = loop_.now;
    client.subscriptions.partly = true;  // until all its subscriptions have been reviewed
    look_again(client);
}

void AccessDesk::look_again(Client& client) {
    client.acl.will_denied = false;
    if (client.has_extras()) {
        const Client::Extras& extras = client.extras();
        client.acl.will_denied = !extras.will_topic.empty() &&
                                 !may_leave_will(client, extras.will_topic, extras.will_kind);
    }
    subscriptions_.look_again(client);
}

// Until it has seen all clients, each message is asked for before it is sent.
void AccessDesk::look_again() {
    for (std::size_t looked = 0; !walk_.done();) {
        if (looked >= kLookedATurn) {
            loop_.post([this] { look_again(); });
            return;
        }
        Client* client = loop_.client(walk_.next());
        if (client == nullptr || client->lifecycle.closed) continue;
        looked += 1 + subscriptions_.count_of(*client);
        look_again(*client);
    }
    if (subscriptions_.reviewing()) {
        loop_.post([this] { look_again(); });
        return;
    }
    looks_again_ = false;
}

}  // namespace quorate::broker
