#include "broker/access/access_rules.h"

#include <algorithm>

#include "broker/access/filter_sets.h"
#include "broker/tenants/tenant_table.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

template <typename List, typename Value>
bool among(const List& list, const Value& value) {
    return list.empty() || std::ranges::find(list, value) != list.end();
}

bool fits(const AccessRule& rule, const Principal& who, const OwnNames& names) {
    if (!rule.users.empty() && (who.anonymous() || !among(rule.users, who.username))) return false;
    if (rule.anonymous && *rule.anonymous != who.anonymous()) return false;
    if (!among(rule.client_ids, who.own_client_id())) return false;
    if (!among(rule.listeners, who.listener)) return false;
    if (rule.plain_names && !names.plain()) return false;
    const auto groups = rule.allow ? who.stored.allowing(who.groups) : who.groups;
    if (!rule.groups.empty() && std::ranges::none_of(groups, [&](const std::string& group) {
            return among(rule.groups, group) || (!rule.allow && group == kUnknownGroups);
        })) {
        return false;
    }
    return rule.addresses.empty() ||
           std::ranges::any_of(rule.addresses,
                               [&](const AddressRange& range) { return range.holds(who.peer); });
}

bool names_tenant(const std::vector<std::string>& list, std::string_view tenant) {
    return std::ranges::any_of(
        list, [tenant](const std::string& each) { return each == kEveryTenant || each == tenant; });
}

const Tenant* owner_beyond(const Principal& who, std::string_view topic) {
    return who.tenant == nullptr && who.tenants != nullptr ? who.tenants->owner_of(topic) : nullptr;
}

// A tenant that is not found is closed.
mqtt::TenantAccess own_tenant_mark(const Principal& who) {
    const Tenant* const tenant = who.tenant != nullptr && who.tenants != nullptr
                                     ? who.tenants->find(who.tenant->tenant())
                                     : nullptr;
    return tenant != nullptr ? tenant->record.access : mqtt::TenantAccess::Closed;
}

// `crossed`: see owner_beyond(). `marked`: the client's tenant follows the rules of level 18.
bool on_its_side(const AccessRule& rule, const Principal& who, const Tenant* crossed, bool marked) {
    if (who.tenant != nullptr)
        return names_tenant(rule.tenants, who.tenant->tenant()) ||
               (marked && rule.binds_in_every_tenant());
    if (!rule.tenants.empty()) return false;
    // What is left of a removed tenant was to be deleted, so not even "*" reaches it.
    return crossed == nullptr || !rule.allow ||
           (!crossed->record.removed && names_tenant(rule.cross_tenants, crossed->record.name));
}

bool is_exclusive(const Principal& who) {
    return who.access != nullptr && who.access->exclusive;
}

// What a token leaves open, as far as it is concerned. It can limit a grant, but never gives one.
Principal apart_from_tenants(Principal who) {
    who.tenants = nullptr;
    return who;
}

// Whether what no rule has decided counts as allowed. The auth hook cannot grant a tenant's topics.
bool allows_undecided(const Principal& who, std::string_view topic) {
    return who.allow_undecided && !is_exclusive(who) && crossed_tenant(who, topic).empty();
}

bool decides_filters_only(const AccessRule& rule) {
    return rule.scope == AccessRule::Scope::Filter || rule.scope == AccessRule::Scope::ExactFilter;
}

// How likely two URLs name the same listener, on nodes that may differ in address and port.
// 0: they do not.
int listener_likeness(std::string_view one, std::string_view other) {
    const auto scheme = [](std::string_view url) { return url.substr(0, url.find(':')); };
    const auto port = [](std::string_view url) { return url.substr(url.rfind(':') + 1); };
    const auto loopback = [](std::string_view url) {
        return url.find("//127.") != url.npos || url.find("//[::1]") != url.npos ||
               url.find("//localhost:") != url.npos;
    };
    // "tcp://10.0.0" of "tcp://10.0.0.1:1883"; a host without a dot stays whole.
    const auto network = [](std::string_view url) {
        const std::string_view host = url.substr(0, url.rfind(':'));
        return host.substr(0, host.rfind('.'));
    };
    if (one == other) return 9;
    if (scheme(one) != scheme(other)) return 0;
    // Loopback weighs most: such a listener is often the one without an ACL.
    return 1 + (loopback(one) == loopback(other) ? 4 : 0) + (port(one) == port(other) ? 2 : 0) +
           (network(one) == network(other) ? 1 : 0);
}

}  // namespace

std::string_view crossed_tenant(const Principal& who, std::string_view topic) {
    const Tenant* const owner = owner_beyond(who, topic);
    return owner != nullptr ? std::string_view(owner->record.name) : std::string_view();
}

const char* crossing_fault(const Principal& who, std::string_view topic) {
    const Tenant* const owner = owner_beyond(who, topic);
    return owner != nullptr && owner->record.removed
               ? "the topic belongs to a tenant that was removed"
               : "the topic belongs to a tenant, and no rule with cross_tenant allows it";
}

AccessRules::AccessRules(std::vector<AccessRule> rules, Subscribing subscribing,
                         std::vector<std::string> warnings)
    : rules_(std::move(rules)),
      subscribing_(subscribing),
      is_list_(true),
      warnings_(std::move(warnings)) {
    gates_.reserve(rules_.size());
    for (uint32_t i = 0; i < rules_.size(); ++i) {
        const AccessRule& rule = rules_[i];
        gates_.push_back(gate_of(rule));
        selected_.insert(rule.tenants.begin(), rule.tenants.end());
        const bool by_user = !rule.users.empty();
        if (!by_user && among(rule.tenants, kEveryTenant)) {
            of_all_.push_back(i);
            continue;
        }
        for (const std::string& name : by_user ? rule.users : rule.tenants) {
            std::vector<uint32_t>& list = (by_user ? of_user_ : of_tenant_)[name];
            if (list.empty() || list.back() != i) list.push_back(i);
        }
    }
}

AccessRules::AccessRules(std::vector<Listener> listeners, std::shared_ptr<const AccessRules> common,
                         std::vector<std::string> warnings)
    : listeners_(std::move(listeners)),
      common_(std::move(common)),
      warnings_(std::move(warnings)) {}

bool AccessRules::names_addresses() const {
    return std::ranges::any_of(rules_,
                               [](const AccessRule& rule) { return !rule.addresses.empty(); });
}

// A login with rights of its own has only those, as it has without any ACL.
bool AccessRules::leaves_open(const Principal& who) const {
    if (who.tenant == nullptr || !is_list_ || who.access != nullptr) return false;
    const mqtt::TenantAccess mark = own_tenant_mark(who);
    return mark == mqtt::TenantAccess::Open ||
           (mark == mqtt::TenantAccess::Unmarked && !selects(who.tenant->tenant()));
}

AccessRules AccessRules::joined(std::span<const AccessRules* const> lists) {
    std::vector<AccessRule> rules;
    Subscribing subscribing = Subscribing::Whole;
    for (const AccessRules* list : lists) {
        rules.insert(rules.end(), list->rules_.begin(), list->rules_.end());
        if (list->subscribing_ == Subscribing::Any) subscribing = Subscribing::Any;
    }
    return {std::move(rules), subscribing};
}

AccessRules::Gate AccessRules::gate_of(const AccessRule& rule) {
    const std::string_view first = rule.topics.front().first_level();
    const bool same = !first.empty() && std::ranges::all_of(rule.topics, [&](const auto& topic) {
        return topic.first_level() == first;
    });
    return {same ? hash64(first) : 0, rule.kinds};
}

// The lists are merged, so that ten thousand users or tenants with rules of their own cost nobody
// anything.
template <typename Visit>
void AccessRules::each(const Principal& who, std::string_view topic, AccessKinds kinds,
                       Visit visit) const {
    const std::string_view level = topic.substr(0, topic.find('/'));
    const uint64_t first = level == "+" || level == "#" ? 0 : hash64(level);
    const Tenant* const crossed = owner_beyond(who, topic);
    const bool marked = own_tenant_mark(who) != mqtt::TenantAccess::Unmarked;
    using Positions = std::span<const uint32_t>;
    const auto listed = [](const auto& index, std::string_view name) {
        const auto found = name.empty() ? index.end() : index.find(name);
        return found != index.end() ? Positions(found->second) : Positions();
    };
    Positions common = of_all_;
    Positions by_user = listed(of_user_, who.username);
    Positions by_tenant = listed(of_tenant_, who.tenant != nullptr ? who.tenant->tenant() : "");
    const auto earlier = [](Positions& one, Positions& other) -> Positions& {
        return other.empty() || (!one.empty() && one.front() < other.front()) ? one : other;
    };
    while (true) {
        Positions& next = earlier(common, earlier(by_user, by_tenant));
        if (next.empty()) break;
        const uint32_t at = next.front();
        next = next.subspan(1);
        const Gate& gate = gates_[at];
        const bool apart = gate.first_level != 0 && first != 0 && gate.first_level != first;
        if (apart || (gate.kinds & kinds) == 0) continue;
        if (on_its_side(rules_[at], who, crossed, marked) && !visit(rules_[at])) return;
    }
    if (who.access == nullptr) return;
    for (const AccessRule& rule : who.access->rules) {
        const bool applies = who.tenant != nullptr || on_its_side(rule, who, crossed, marked);
        if ((rule.kinds & kinds) != 0 && applies && !visit(rule)) return;
    }
}

std::vector<const AccessRule*> AccessRules::rules_for(const Principal& who) const {
    const OwnNames names(who);
    std::vector<const AccessRule*> found;
    each(who, "#", kAllPublish | kAllSubscribe | kCommand, [&](const AccessRule& rule) {
        if (fits(rule, who, names)) found.push_back(&rule);
        return true;
    });
    return found;
}

// The author of a will may have used another node, or a listener that has changed since.
template <typename Ask>
AccessVerdict AccessRules::ask_listener(const Principal& who, std::string_view topic, Tie tie,
                                        Ask ask) const {
    const auto verdict_of = [&](const AccessRules* rules) {
        if (rules != nullptr) return ask(*rules);
        const bool free = who.access == nullptr && crossed_tenant(who, topic).empty();
        return free ? AccessVerdict{true, false, nullptr} : ask(AccessRules());
    };
    int best = 0;
    for (const Listener& listener : listeners_)
        best = std::max(best, listener_likeness(listener.url, who.listener));
    if (best == 0 && (common_ != nullptr || tie == Tie::AnyAllows))
        return verdict_of(common_.get());
    AccessVerdict verdict;
    for (const Listener& listener : listeners_) {
        if (listener_likeness(listener.url, who.listener) != best) continue;
        verdict = verdict_of(listener.rules.get());
        if (verdict.allowed == (tie == Tie::AnyAllows)) break;
    }
    return verdict;
}

AccessVerdict AccessRules::decide(const Principal& who, std::string_view topic, AccessKinds kinds,
                                  Tie tie) const {
    if (!listeners_.empty()) {
        return ask_listener(who, topic, tie,
                            [&](const AccessRules& own) { return own.decide(who, topic, kinds); });
    }
    if (who.tenant == nullptr) return judge(who, topic, kinds);
    const std::string_view own = who.tenant->own_topic(topic);
    return own.empty() ? AccessVerdict() : judge(who, own, kinds);
}

AccessVerdict AccessRules::decide_device_command(const Principal& who, std::string_view topic,
                                                 AccessKinds publish,
                                                 std::string_view target) const {
    if (who.tenant != nullptr) topic = who.tenant->own_topic(topic);
    // A token can narrow this right to its own topics, but never gives it.
    if (topic.empty() || (is_exclusive(who) &&
                          !AccessRules().judge(apart_from_tenants(who), topic, publish).allowed))
        return {};
    const OwnNames names(who);
    const auto is_target = [target](std::string_view each) {
        return each.ends_with('*') ? target.starts_with(each.substr(0, each.size() - 1))
                                   : each == target;
    };
    AccessVerdict verdict;
    each(who, topic, kCommand | publish, [&](const AccessRule& rule) {
        if (rule.allow && (rule.of_client || (rule.kinds & kCommand) == 0)) return true;
        const bool there = std::ranges::any_of(rule.topics, [&](const TopicPattern& pattern) {
            return pattern.matches(topic, names, !rule.allow);
        });
        if (!there || !fits(rule, who, names) ||
            !(rule.targets.empty() || std::ranges::any_of(rule.targets, is_target)))
            return true;
        verdict = {rule.allow, false, &rule};
        return false;
    });
    return verdict;
}

AccessVerdict AccessRules::judge(const Principal& who, std::string_view topic,
                                 AccessKinds kinds) const {
    if (is_exclusive(who) && size() > 0 &&
        !AccessRules().judge(apart_from_tenants(who), topic, kinds).allowed)
        return {};
    const OwnNames names(who);
    AccessVerdict verdict;
    AccessKinds open = kinds;  // not denied yet
    bool yielded = false;      // no rule may allow it any more, but a token may
    each(who, topic, kinds, [&](const AccessRule& rule) {
        if ((rule.kinds & open) == 0 || decides_filters_only(rule)) return true;
        if (rule.allow && yielded && !rule.of_client) return true;
        // The message may have come through another group.
        if (!rule.allow && !rule.share_names.empty()) return true;
        const bool there = std::ranges::any_of(rule.topics, [&](const TopicPattern& pattern) {
            return pattern.matches(topic, names, !rule.allow);
        });
        if (!there || !fits(rule, who, names)) return true;
        verdict.allowed = rule.allow;
        verdict.rule = &rule;
        yielded = yielded || rule.yields;
        if (rule.yields) return true;
        open = static_cast<AccessKinds>(open & ~rule.kinds);
        return !rule.allow && open != 0;
    });
    if (verdict.allowed || open == 0) return verdict;
    const bool undecided_allowed = allows_undecided(who, topic) || (!yielded && leaves_open(who));
    return undecided_allowed ? AccessVerdict{true, false, nullptr} : verdict;
}

AccessVerdict AccessRules::decide_subscription(const Principal& who, std::string_view filter,
                                               AccessKinds kind,
                                               std::string_view share_name) const {
    if (!listeners_.empty()) {
        return ask_listener(who, filter, Tie::AllAllow, [&](const AccessRules& own) {
            return own.decide_subscription(who, filter, kind, share_name);
        });
    }
    if (who.tenant != nullptr) {
        filter = who.tenant->own_topic(filter);
        share_name = who.tenant->own_share_name(share_name);
        if (filter.empty()) return {};
    }
    const AccessVerdict verdict = judge_subscription(who, filter, kind, share_name);
    // Of a shared subscription a message that its member may not read would reach nobody.
    const bool shared = (kind & kShared) != 0;
    if (verdict.allowed || shared || subscribing_ == Subscribing::Whole) return verdict;
    // Where only the filter is refused, nothing would stop its messages.
    if ((verdict.rule != nullptr && decides_filters_only(*verdict.rule)) ||
        allows_messages_alone(who, filter))
        return verdict;
    return {true, true, verdict.rule};
}

bool AccessRules::reads_any(const Principal& who, std::string_view filter) const {
    if (who.tenant != nullptr) {
        filter = who.tenant->own_topic(filter);
        if (filter.empty()) return false;
    }
    const OwnNames names(who);
    std::optional<bool> found;
    each(who, filter, kAllSubscribe, [&](const AccessRule& rule) {
        if (decides_filters_only(rule) || !fits(rule, who, names)) return true;
        const bool denies_all = !rule.yields && rule.share_names.empty() &&
                                (rule.kinds & kAllSubscribe) == kAllSubscribe;
        for (const TopicPattern& pattern : rule.topics) {
            const auto own = pattern.filter_for(names, !rule.allow);
            const auto common = own ? common_filter(filter, *own) : std::nullopt;
            if (common && (rule.allow || (denies_all && *common == filter))) found = rule.allow;
        }
        return !found;
    });
    return found ? *found : allows_undecided(who, filter) || leaves_open(who);
}

mqtt::TenantGrant AccessRules::grant_of(const Principal& who) const {
    const OwnNames names(who);
    std::vector<mqtt::TenantKey> tenants;
    bool all = false;
    each(who, "#", kAllSubscribe, [&](const AccessRule& rule) {
        if (!rule.allow || rule.cross_tenants.empty() || !fits(rule, who, names)) return true;
        for (const std::string& name : rule.cross_tenants) {
            all = all || name == kEveryTenant;
            tenants.push_back(mqtt::key_of_tenant(name));
        }
        return !all;
    });
    return all ? mqtt::TenantGrant::for_all() : mqtt::TenantGrant(std::move(tenants));
}

bool AccessRules::allows_messages_alone(const Principal& who, std::string_view filter) const {
    const OwnNames names(who);
    bool found = false;
    each(who, filter, kAllSubscribe, [&](const AccessRule& rule) {
        found = rule.allow && rule.scope == AccessRule::Scope::Messages && fits(rule, who, names);
        return !found;
    });
    return found;
}

// A topic is denied when a rule that denies is the first to match it. So what such a rule has in
// common with the filter must be allowed by earlier ones, and the whole filter by all of them.
AccessVerdict AccessRules::judge_subscription(const Principal& who, std::string_view filter,
                                              AccessKinds kind, std::string_view share_name) const {
    using Scope = AccessRule::Scope;
    if (is_exclusive(who) && size() > 0) {
        const AccessVerdict own =
            AccessRules().judge_subscription(apart_from_tenants(who), filter, kind, share_name);
        if (!own.allowed) return own;
    }
    const OwnNames names(who);
    std::vector<std::string> allowed;
    std::optional<AccessVerdict> verdict;
    const AccessRule* last = nullptr;     // that allowed some of it
    const AccessRule* yielded = nullptr;  // that denied all of it, unless a token allows it
    // Some rules allow a subscription, and leave each of its messages to others.
    bool partly = false;
    each(who, filter, kind, [&](const AccessRule& rule) {
        if (!fits(rule, who, names) || (rule.allow && yielded != nullptr && !rule.of_client))
            return true;
        const auto is_named = [&](const TopicPattern& name) {
            return name.matches(share_name, names, !rule.allow);
        };
        if (!rule.share_names.empty() && std::ranges::none_of(rule.share_names, is_named))
            return true;
        for (const TopicPattern& pattern : rule.topics) {
            const auto own = pattern.filter_for(names, !rule.allow);
            if (!own) continue;
            auto common = common_filter(filter, *own);
            if (!common || (rule.scope == Scope::ExactFilter && *own != filter)) continue;
            if (rule.scope == Scope::Filter && !rule.allow && *common != filter) continue;
            partly = partly || rule.yields || rule.scope != Scope::Topics;
            if (rule.scope == Scope::Messages) continue;
            if (rule.yields) {
                if (*common == filter) yielded = &rule;
            } else if (rule.allow) {
                last = &rule;
                if (*common == filter) verdict = {true, partly, &rule};
                allowed.push_back(std::move(*common));
            } else if (!covered(*common, allowed)) {
                verdict = {false, false, &rule};
            }
            if (verdict) return false;
        }
        return true;
    });
    if (verdict) return *verdict;
    if (allows_undecided(who, filter) || (yielded == nullptr && leaves_open(who)) ||
        covered(filter, allowed))
        return {true, partly, last};
    return {false, false, yielded};
}

}  // namespace quorate::broker
