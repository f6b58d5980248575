// What this loop's clients may do, by the access rules that all loops share (G9) and by the content
// rules, and what follows when the access rules change.
//
// Asked where a PUBLISH is accepted, where a filter is subscribed to, where a will is left, and for
// each message that is about to be sent to a client, unless a memory session has only
// subscriptions that are allowed as a whole: then nothing they match can be denied.
//
// Thread: the loop's. Owner: the front-end. Errors: none; verdicts are counted. Bounded: see
// VerdictCache.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/access/rights_change.h"
#include "broker/access/verdict_cache.h"
#include "broker/content/content_rules.h"
#include "broker/frontend/hook_acl.h"
#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class SessionDesk;
class SubscriptionDesk;

// What content rules make of a message.
struct ContentOutcome {
    bool goes_on = true;
    mqtt::ReasonCode reason = mqtt::ReasonCode::Success;  // for who sent one that does not
};

class AccessDesk {
  public:
    AccessDesk(LoopContext& loop, SessionDesk& sessions, SubscriptionDesk& subscriptions)
        : loop_(loop), sessions_(sessions), subscriptions_(subscriptions) {}

    // Null: no rules, and whoever has no token that says otherwise may do everything.
    // Only the wills and subscriptions of `affected` are judged again.
    void set_rules(std::shared_ptr<const AccessRules> rules, uint64_t version,
                   const AffectedClients& affected);
    // The version that is in force. Thread: any.
    [[nodiscard]] uint64_t rules_version() const {
        return rules_version_.load(std::memory_order_acquire);
    }

    // Whether some clients have yet to be judged by the rules in force.
    [[nodiscard]] bool reviewing() const { return looks_again_; }

    // Whether the topic is below $sparkplug/, and that is reserved for the broker.
    [[nodiscard]] bool guards_certificates(std::string_view topic) const;
    // The same for $events/.
    [[nodiscard]] bool guards_events(std::string_view topic) const;
    // Requires: there are content rules.
    [[nodiscard]] std::optional<ContentFault> content_fault(const mqtt::MessageView& message) const;
    // A tenant has come or gone, so other topics need a grant.
    void on_tenants_changed();
    // Rules may name addresses, so its rights are looked at again.
    void on_address_changed(Client& client);

    // Of all listeners. Null: there are none.
    [[nodiscard]] const AccessRules* rules_in_force() const { return rules_.get(); }
    // The client under other rules, which may be null, for a dry run.
    [[nodiscard]] ClientUnderRules under(const Client& client, const AccessRules* rules) const;
    // Null: its listener has no ACL.
    [[nodiscard]] const AccessRules* acl_of(const Client& client) const {
        return acl_of(client, rules_.get());
    }
    // Nothing limits this client, apart from the topics of tenants.
    [[nodiscard]] bool free(const Client& client) const;
    // Nothing limits it on this topic or filter.
    [[nodiscard]] bool free(const Client& client, std::string_view topic) const {
        return free(client) && !crosses(client, topic);
    }
    // The topic or filter belongs to a tenant, and the client to none, so it needs a grant.
    [[nodiscard]] bool crosses(const Client& client, std::string_view topic) const {
        return checks_each(client) && !client.policy().trusted &&
               loop_.options.tenants->owner_of(topic) != nullptr;
    }
    // Whether may_deliver() can refuse this message to a client whose subscription is allowed.
    [[nodiscard]] bool checks_each(const mqtt::MessageView& message) const {
        return looks_again_ || !original_topic(message).empty();
    }
    // The same for any message to this client, because a wildcard can match a tenant's topics.
    [[nodiscard]] bool checks_each(const Client& client) const {
        return loop_.options.tenants != nullptr && !client.rate.of_tenant;
    }
    // Why no client may publish there, whatever the rules say. Null: one may.
    [[nodiscard]] const char* reserved(const Client& client,
                                       const mqtt::MessageView& message) const;
    [[nodiscard]] bool may_publish(const Client& client, const mqtt::MessageView& message);
    [[nodiscard]] bool may_device_command(Client& client, const mqtt::MessageView& message,
                                          std::string_view target);
    // Asked at CONNECT, and again for as long as the connection lasts.
    [[nodiscard]] bool may_leave_will(Client& client, const mqtt::MessageView& will);
    static void revoke_will(Client& client) { client.acl.will_denied = true; }
    // A new subscription, or one that is looked at again.
    [[nodiscard]] AccessVerdict may_subscribe(const Client& client, const SubscribeEntry& entry);
    // For HookedFilters. `judged`: what was just asked about; null for a resumed subscription.
    void on_subscribed(Client& client, const SubscribeEntry& entry, const SubscribeEntry* judged);
    static void on_unsubscribed(Client& client, const SubscribeEntry& entry);
    [[nodiscard]] bool may_receive(const Client& client, const mqtt::MessageView& message);
    // The topic of the message that a dead letter stands for; empty for any other.
    [[nodiscard]] static std::string_view original_topic(const mqtt::MessageView& message) {
        return message.forward.empty() ? std::string_view() : find_original_topic(message);
    }
    // Whether a message is for this client: always, when all it subscribed to is allowed.
    [[nodiscard]] bool may_deliver(const Client& client, const mqtt::MessageView& message) {
        const bool whole = !client.session.durable && !client.subscriptions.partly && !looks_again_;
        return (whole && original_topic(message).empty() && !crosses(client, message.topic)) ||
               may_receive(client, message);
    }

    // The auth hook decides what the rules leave open for this client. The functions above then
    // know its cached answers only, so those below come first. Its channel checks each delivery.
    [[nodiscard]] bool asks_hook(const Client& client) const {
        return !loop_.options.hook_acl_at.empty() && on_hook_listener(client);
    }
    // True: the hook is being asked, and the client is resumed by its answer.
    [[nodiscard]] bool awaits_publish(const Client& client, const mqtt::MessageView& message);
    [[nodiscard]] bool awaits_subscription(const Client& client, const SubscribeEntry& entry);
    // See ChannelHost::clear().
    [[nodiscard]] Clearance clear(const Client& client, const mqtt::MessageView& message,
                                  bool next);
    // See ChannelHost::check_fails().
    [[nodiscard]] bool check_fails(const Client& client, std::string_view topic) {
        return asks_hook(client) && hook_.fails(client, topic);
    }
    // After the listeners that ask the hook have changed.
    void reconfigure();
    void tick();

    // These four are for SuspensionDesk, and count nothing. Unknown: the hook has not answered.
    // Denied: the subscription is refused, or none of its messages may be read. `asks`: the hook is
    // asked if it has room, and does not resume the client.
    [[nodiscard]] Clearance right_to(const Client& client, const SubscribeEntry& entry, bool asks);
    [[nodiscard]] Clearance right_to_topic(const Client& client, std::string_view topic);
    // As right_to(), after a message of the subscription was denied. An answer resumes the client.
    [[nodiscard]] Clearance right_despite_denial(const Client& client, const SubscribeEntry& entry,
                                                 std::string_view topic);
    // Whether rules or the hook allowed this session the topic within auth.suspend_for.
    [[nodiscard]] bool was_allowed(const Client& client, std::string_view topic);

    // Its topic may be another one afterwards, whose text is in `place`.
    [[nodiscard]] ContentOutcome judge_content(Client& client, mqtt::MessageView& message,
                                               std::string& place);

    [[nodiscard]] PublishVerdict deny(Client& client, const InboundPublish& publish);
    [[nodiscard]] PublishVerdict refuse(Client& client, const InboundPublish& publish,
                                        mqtt::ReasonCode reason);
    // How many it has refused so, which the verdict for a version 3 client does not show.
    [[nodiscard]] uint64_t refusals() const { return refusals_; }
    // What has denied it, in words.
    [[nodiscard]] std::string denial(const Client& client, std::string_view topic,
                                     AccessKinds kinds) const;
    [[nodiscard]] std::string denial(const Client& client, const SubscribeEntry& entry) const;
    [[nodiscard]] std::string denial(const Client& client, const AccessVerdict& verdict,
                                     std::string_view topic) const;
    // For the client and for the node's DeniedClients.
    void count_denial(Client& client, bool subscription, std::string_view topic,
                      std::string_view rule);
    // Of a PUBLISH that is refused.
    void free_identifier(Client& client, const InboundPublish& publish);

  private:
    [[nodiscard]] AccessVerdict judge(const Client& client, const SubscribeEntry& entry);
    [[nodiscard]] bool may_leave_will(const Client& client, std::string_view topic,
                                      AccessKinds kind);
    [[nodiscard]] static const AccessRules* acl_of(const Client& client,
                                                   const AccessRules* in_force) {
        if (in_force == nullptr || client.policy().trusted) return nullptr;
        return in_force->listeners().empty() ? in_force : narrowed_acl(client, in_force);
    }
    // The part that applies to the client's listener.
    [[nodiscard]] static const AccessRules* narrowed_acl(const Client& client,
                                                         const AccessRules* acl);
    [[nodiscard]] static std::string_view find_original_topic(const mqtt::MessageView& message);
    // The stored topic of the birth, if this is the topic of a Sparkplug certificate.
    [[nodiscard]] std::optional<std::string> certified_birth(std::string_view topic) const;
    // Whether the client is a tenant's, and this is the dead letter of somebody else's message.
    [[nodiscard]] bool is_foreign_letter(const Client& client,
                                         const mqtt::MessageView& message) const;
    // Whether it is a dead letter, and a rule denies reading its original.
    [[nodiscard]] bool denies_original(const Client& client, const mqtt::MessageView& message);
    [[nodiscard]] Clearance clear_by_filters(const Client& client, std::string_view topic,
                                             HookAcl::Need need);
    [[nodiscard]] Clearance ask_hook(const Client& client, const SubscribeEntry& entry,
                                     HookAcl::Need need);
    void look_again();
    void look_again(Client& client);
    [[nodiscard]] const AccessRules& rules(const Client& client) const;
    [[nodiscard]] bool ask(const Client& client, AccessKinds kinds, std::string_view topic);
    [[nodiscard]] bool on_hook_listener(const Client& client) const;
    // By the rules alone; Unknown: they leave it to the hook.
    [[nodiscard]] Clearance by_rules(const Client& client, AccessKinds kinds,
                                     std::string_view topic);
    [[nodiscard]] Clearance clear_topic(const Client& client, std::string_view topic, bool next);
    // Completes a verdict of the rules.
    void add_hook(const Client& client, const SubscribeEntry& entry, const AccessRules& acl,
                  AccessVerdict& verdict);
    void resume(Client& client);
    bool count(AclResult allowed, AclResult denied, bool verdict);
    void note_denied(const Client& client, std::string_view act, std::string_view topic) const;

    static const AccessRules kNone;

    LoopContext& loop_;
    SessionDesk& sessions_;
    SubscriptionDesk& subscriptions_;
    std::shared_ptr<const AccessRules> rules_;
    struct ReplacedRules {
        std::shared_ptr<const AccessRules> rules;
        LoopTime at{0};
    };
    std::vector<ReplacedRules> replaced_;  // the last few, oldest first; see was_allowed()
    VerdictCache cache_;
    HookAcl hook_{loop_, [this](Client& client) { resume(client); }};
    std::atomic<uint64_t> rules_version_{0};
    ClientWalk walk_;  // of look_again()
    bool looks_again_ = false;
    uint64_t refusals_ = 0;
};

}  // namespace quorate::broker
