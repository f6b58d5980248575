// `AccessRules`: who may publish and subscribe where. An ordered list; the first rule that fits a
// request decides it, and what no rule fits is denied.
//
// The rules that a client has from its token or from the auth hook follow the list.
//
// Where listeners have ACLs of their own, one `AccessRules` holds them all, and a request is
// decided by the ACL of the client's listener.
//
// Questions name stored topics. A tenant's client is judged in its own names, by the rules whose
// `tenants` name its tenant and by those that deny something to its user or group. In an open
// tenant, what none of them denies is allowed. A client without a tenant is allowed a tenant's
// topic only by a rule whose `cross_tenants` names that tenant, and a removed tenant's by none.
//
// Thread: any; immutable. Owner: whoever shares it, as a whole. Spec: G9.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/topic_pattern.h"
#include "broker/auth/principal.h"
#include "broker/net/address.h"
#include "broker/net/address_range.h"
#include "proto/mqtt/tenant_grant.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

// What is asked for, a bit for each combination of what rules distinguish: to publish by QoS and
// RETAIN, to subscribe by QoS and whether shared. A question may leave some of it open.
using AccessKinds = uint16_t;
inline constexpr AccessKinds kAllPublish = 0x003F;
inline constexpr AccessKinds kAllSubscribe = 0x0FC0;
inline constexpr AccessKinds kShared = 0x0A80;  // of these, to share
// To send a command to one device. Only a rule that names this action allows it (G19).
inline constexpr AccessKinds kCommand = 0x1000;

[[nodiscard]] constexpr AccessKinds publish_kind(mqtt::QoS qos, bool retain) {
    return static_cast<AccessKinds>(1U << (2 * static_cast<unsigned>(qos) + (retain ? 1 : 0)));
}
[[nodiscard]] constexpr AccessKinds subscribe_kind(mqtt::QoS qos, bool shared) {
    return static_cast<AccessKinds>(publish_kind(qos, shared) << 6U);
}

// Of one kind; QoS 0 for none.
[[nodiscard]] constexpr mqtt::QoS qos_of(AccessKinds kind) {
    return static_cast<mqtt::QoS>(kind == 0 ? 0 : std::countr_zero(kind) % 6 / 2);
}

// Every condition that is set has to hold; of a list, one of its values.
struct AccessRule {
    // What a rule about subscribing decides.
    enum class Scope : uint8_t {
        Topics,       // subscriptions and their messages, by the topics that they match
        Filter,       // a subscription that lies within `topics`, but none of its messages
        ExactFilter,  // the same, for a subscription that is one of `topics`
        Messages,     // deliveries alone
    };

    bool allow = false;
    AccessKinds kinds = 0;
    std::vector<TopicPattern> topics;  // one of them; never empty
    std::vector<std::string> users;    // as authentication proved them
    std::vector<std::string> groups;
    std::vector<std::string> client_ids;
    std::optional<bool> anonymous;
    std::vector<AddressRange> addresses;
    std::vector<std::string> listeners;  // their URLs
    bool plain_names = false;            // see OwnNames::plain()
    // Of mosquitto-go-auth's files, where what one back end denies another may allow.
    // A deny that a token or the auth hook overrules. It refuses only subscriptions that it covers.
    bool yields = false;
    Scope scope = Scope::Topics;
    bool of_client = false;  // see ClientRules
    uint32_t line = 0;       // in its file or list
    std::string file{};
    std::string text{};                       // as it is told to people
    std::vector<TopicPattern> share_names{};  // of shared subscriptions
    std::vector<std::string> tenants{};       // these two may hold kEveryTenant
    std::vector<std::string> cross_tenants{};
    std::vector<std::string> targets{};  // of commands: client IDs, or their beginnings and `*`
    bool trusts_client_id = false;       // It allows topics by ${clientid} alone.

    [[nodiscard]] bool binds_in_every_tenant() const {
        return !allow && tenants.empty() && (!users.empty() || !groups.empty());
    }
};

inline constexpr std::string_view kEveryTenant = "*";
inline constexpr const char* kTenantIsClosed = "no rule allows it, and the tenant is not open";

// The tenant that owns this stored topic or filter, if the client has no tenant; otherwise empty.
[[nodiscard]] std::string_view crossed_tenant(const Principal& who, std::string_view topic);

// Why no rule has allowed it. Requires: it has such a tenant.
[[nodiscard]] const char* crossing_fault(const Principal& who, std::string_view topic);

// The rights that came with a login.
struct ClientRules {
    std::vector<AccessRule> rules;
    bool exclusive = false;  // nothing allows more than these rules do
};

struct AccessVerdict {
    bool allowed = false;
    // Of a subscription that is allowed: it also matches topics that are not, so each message is to
    // be asked for.
    bool partly = false;
    const AccessRule* rule = nullptr;  // that decided; null: no rule fits, or none was needed
};

class AccessRules {
  public:
    // How a subscription is judged that matches more than is allowed.
    enum class Subscribing : uint8_t {
        Whole,  // refused
        Any,    // made, and only what is allowed is delivered, as mosquitto does
    };

    // What it takes when a client's listener may be any of several of this node.
    enum class Tie : uint8_t { AllAllow, AnyAllows };

    struct Listener {
        std::string url;
        std::shared_ptr<const AccessRules> rules;  // null: it has no ACL
    };

    AccessRules() = default;  // no rule: only tokens allow anything
    AccessRules(std::vector<AccessRule> rules, Subscribing subscribing,
                std::vector<std::string> warnings = {});
    // `listeners`: all of the node's, in order. `common`, which may be null, is for clients of
    // other nodes whose listener resembles none of these.
    AccessRules(std::vector<Listener> listeners, std::shared_ptr<const AccessRules> common,
                std::vector<std::string> warnings = {});
    AccessRules(const AccessRules&) = delete;  // verdicts point into it
    AccessRules& operator=(const AccessRules&) = delete;
    AccessRules(AccessRules&&) = default;
    AccessRules& operator=(AccessRules&&) = default;

    // One list after the other, as if they were one. Any, if one of them is judged so.
    // Requires: none of them has listeners().
    [[nodiscard]] static AccessRules joined(std::span<const AccessRules* const> lists);

    // To publish to a topic, or to be sent what was published there. With several bits of one kind
    // it is allowed when any of them would be.
    [[nodiscard]] AccessVerdict decide(const Principal& who, std::string_view topic,
                                       AccessKinds kinds, Tie tie = Tie::AllAllow) const;
    // To subscribe: allowed when each topic that the filter can match is. `filter` without
    // "$share/{name}/"; one bit of `kind`.
    [[nodiscard]] AccessVerdict decide_subscription(const Principal& who, std::string_view filter,
                                                    AccessKinds kind,
                                                    std::string_view share_name = {}) const;

    // Whether some rule lets the client read a topic that the filter matches. If several rules deny
    // all of those together, it is true as well. Requires: no listeners().
    [[nodiscard]] bool reads_any(const Principal& who, std::string_view filter) const;

    // The tenants of which some rule lets this client without a tenant read something, whether or
    // not they exist. Requires: no listeners().
    [[nodiscard]] mqtt::TenantGrant grant_of(const Principal& who) const;

    // To send a command to the client ID `target`, as the caller knows it. A rule that denies the
    // `publish` also denies the command. Requires: no listeners().
    [[nodiscard]] AccessVerdict decide_device_command(const Principal& who, std::string_view topic,
                                                      AccessKinds publish,
                                                      std::string_view target) const;

    // Whether the client may do what no rule decides, since its tenant is open. These four are
    // without listeners().
    [[nodiscard]] bool leaves_open(const Principal& who) const;
    // The rules that fit the client on some topic, in order, with those of its login.
    [[nodiscard]] std::vector<const AccessRule*> rules_for(const Principal& who) const;
    [[nodiscard]] bool selects(std::string_view tenant) const {
        return selected_.contains(kEveryTenant) || selected_.contains(tenant);
    }
    [[nodiscard]] const std::set<std::string, std::less<>>& selected() const { return selected_; }

    // Empty: these rules are the same for all listeners.
    [[nodiscard]] const std::vector<Listener>& listeners() const { return listeners_; }
    [[nodiscard]] const std::shared_ptr<const AccessRules>& common() const { return common_; }
    // The rules of the listener at this position. Null: it has no ACL.
    [[nodiscard]] const AccessRules* of_listener(std::size_t index) const {
        if (listeners_.empty()) return this;
        return (index < listeners_.size() ? listeners_[index].rules : common_).get();
    }

    // Without those of listeners().
    [[nodiscard]] std::size_t size() const { return rules_.size(); }
    [[nodiscard]] std::span<const AccessRule> in_order() const { return rules_; }
    // Whether a mosquitto ACL file is among them. Without those of listeners().
    [[nodiscard]] bool of_mosquitto() const { return subscribing_ == Subscribing::Any; }
    // Whether a verdict may depend on the client's address. Without those of listeners().
    [[nodiscard]] bool names_addresses() const;
    // Rules that never match or are likely misread, each as "FILE:LINE: cause; remedy".
    [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
    // Before it is shared.
    void set_warnings(std::vector<std::string> warnings) { warnings_ = std::move(warnings); }

  private:
    // What a rule has to do with a request, seen without looking at the rule: a thousand of these
    // fit into the nearest cache.
    struct Gate {
        uint64_t first_level = 0;  // hash64 of the one that all its topics have; 0: several
        AccessKinds kinds = 0;
    };
    [[nodiscard]] static Gate gate_of(const AccessRule& rule);
    // These two take a tenant's own names.
    [[nodiscard]] AccessVerdict judge(const Principal& who, std::string_view topic,
                                      AccessKinds kinds) const;
    [[nodiscard]] AccessVerdict judge_subscription(const Principal& who, std::string_view filter,
                                                   AccessKinds kind,
                                                   std::string_view share_name) const;
    // Calls visit(rule) for each rule that may concern the client and the topic or filter, in
    // order, until it says stop.
    template <typename Visit>
    void each(const Principal& who, std::string_view topic, AccessKinds kinds, Visit visit) const;
    [[nodiscard]] bool allows_messages_alone(const Principal& who, std::string_view filter) const;
    // ask(rules) with the rules of the listener that `who` names.
    template <typename Ask>
    [[nodiscard]] AccessVerdict ask_listener(const Principal& who, std::string_view topic, Tie tie,
                                             Ask ask) const;

    std::vector<AccessRule> rules_;
    std::vector<Gate> gates_;  // of the rules, by position
    Subscribing subscribing_ = Subscribing::Whole;
    // By position: those that name users, under each of them; those that name single tenants and
    // no users, likewise; and all others.
    std::map<std::string, std::vector<uint32_t>, std::less<>> of_user_;
    std::map<std::string, std::vector<uint32_t>, std::less<>> of_tenant_;
    std::vector<uint32_t> of_all_;
    std::set<std::string, std::less<>> selected_;  // what the rules' `tenants` hold
    bool is_list_ = false;                         // it stands for an ACL, even one without rules
    std::vector<Listener> listeners_;
    std::shared_ptr<const AccessRules> common_;
    std::vector<std::string> warnings_;
};

}  // namespace quorate::broker
