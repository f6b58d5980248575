#include "broker/access/rights_change.h"

#include <algorithm>
#include <bit>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "broker/access/filter_sets.h"
#include "broker/access/lifted_denies.h"
#include "broker/tenants/tenant_table.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr int kComparedVerdictsMax = 4000;
constexpr std::size_t kChangesListedMax = 8;
constexpr std::string_view kUnnamedLevel = "x\uFFFD";

using FittingRules = std::span<const AccessRule* const>;

class RightsComparison {
  public:
    RightsComparison(const ClientUnderRules& before, const ClientUnderRules& after)
        : before_(before), after_(after), names_(before.who) {}

    RightsChange run() {
        const std::vector<const AccessRule*> old_rules = rules_of(before_).rules_for(before_.who);
        const std::vector<const AccessRule*> new_rules = rules_of(after_).rules_for(after_.who);
        const auto same = [](const AccessRule* one, const AccessRule* other) {
            return same_rule(*one, *other);
        };
        // The rules before the first difference decide the same as they did.
        const auto [old_from, new_from] = std::ranges::mismatch(old_rules, new_rules, same);
        const FittingRules old_rest(old_from, old_rules.end());
        const FittingRules new_rest(new_from, new_rules.end());
        const bool same_default = is_open(before_) == is_open(after_);
        if (same_default && old_rest.empty() && new_rest.empty()) return {};
        std::size_t tail = 0;
        while (same_default && tail < std::min(old_rest.size(), new_rest.size()) &&
               same(old_rest[old_rest.size() - 1 - tail], new_rest[new_rest.size() - 1 - tail]))
            ++tail;
        const FittingRules gone = old_rest.first(old_rest.size() - tail);
        const FittingRules come = new_rest.first(new_rest.size() - tail);
        survey(old_rules);
        survey(new_rules);
        for (const FittingRules changed : {gone, come}) {
            for (const AccessRule* rule : changed)
                try_rule(*rule, nullptr);
        }
        if (!same_default) try_filter("#");
        try_pairs(gone, new_rest);
        try_pairs(come, old_rest.last(tail));
        return std::move(change_);
    }

  private:
    static const AccessRules& rules_of(const ClientUnderRules& side) {
        static const AccessRules kWithoutRules;
        return side.rules != nullptr ? *side.rules : kWithoutRules;
    }
    static bool is_open(const ClientUnderRules& side) {
        return side.rules != nullptr ? side.rules->leaves_open(side.who)
                                     : side.who.access == nullptr;
    }

    // Finds out which distinctions the rules make, so that no others are tried.
    void survey(FittingRules rules) {
        for (const AccessRule* rule : rules) {
            for (const AccessKinds all : {kAllPublish, kAllSubscribe}) {
                if ((rule->kinds & all) != 0 && (rule->kinds & all) != all) kinds_ |= all;
            }
            kinds_ |= static_cast<AccessKinds>(rule->kinds & kCommand);
            for (const std::string& filter : filters_of(*rule))
                levels_ = std::max(levels_, mqtt::level_count(filter));
        }
    }

    [[nodiscard]] std::vector<std::string> filters_of(const AccessRule& rule) const {
        std::vector<std::string> filters;
        for (const TopicPattern& topic : rule.topics) {
            if (auto own = topic.filter_for(names_, !rule.allow))
                filters.push_back(std::move(*own));
        }
        return filters;
    }

    [[nodiscard]] bool spend() {
        if (++change_.verdicts > kComparedVerdictsMax) change_.complete = false;
        return change_.complete;
    }

    void try_pairs(FittingRules changed, FittingRules others) {
        for (const AccessRule* rule : changed) {
            for (const AccessRule* other : others) {
                if (!spend()) return;
                if (other->allow != rule->allow) try_rule(*rule, other);
            }
        }
    }

    // Tries its topics, or those that it shares with `other`.
    void try_rule(const AccessRule& rule, const AccessRule* other) {
        const std::vector<std::string> bounds =
            other != nullptr ? filters_of(*other) : std::vector<std::string>{""};
        for (const std::string& own : filters_of(rule)) {
            for (const std::string& bound : bounds) {
                const auto common = spend() ? common_filter(own, bound) : std::nullopt;
                if (!common) continue;
                const std::string filter = common->empty() ? "#" : *common;
                try_filter(filter);
                for (const AccessRule* each : {&rule, other}) {
                    if (each != nullptr) try_conditions(*each, filter);
                }
            }
        }
    }

    // Tries what only this rule tells apart: tenants' prefixes, targets and whole subscriptions.
    void try_conditions(const AccessRule& rule, const std::string& filter) {
        if (const TenantTable* const tenants = after_.who.tenants;
            tenants != nullptr && !rule.cross_tenants.empty()) {
            const auto inside = [&](const Tenant* tenant) {
                if (tenant == nullptr) return;
                if (const auto common = common_filter(filter, tenant->record.prefix + "#"))
                    try_filter(*common);
            };
            for (const std::string& name : rule.cross_tenants)
                inside(tenants->find(name));
            const bool every = std::ranges::contains(rule.cross_tenants, kEveryTenant);
            for (const Tenant& tenant : tenants->all()) {
                if (!every || !spend()) break;
                inside(&tenant);
            }
        }
        for (const std::string& target : rule.targets)
            try_command(filter, topics_of(filter).back(), target);
        if (rule.scope == AccessRule::Scope::Topics && rule.share_names.empty()) return;
        const std::string share =
            rule.share_names.empty()
                ? ""
                : rule.share_names.front().filter_for(names_, false).value_or("");
        const auto kinds = static_cast<unsigned>(rule.kinds & kAllSubscribe);
        const auto kind = static_cast<AccessKinds>(std::bit_floor(kinds));
        note("subscribe", filter, filter, [&](const ClientUnderRules& side, std::string_view at) {
            return is_free(side, at) ||
                   rules_of(side).decide_subscription(side.who, at, kind, share).allowed;
        });
    }

    // One for each length that the rules can tell apart.
    [[nodiscard]] std::vector<std::string> topics_of(std::string_view filter) const {
        const bool any_length = filter.ends_with('#');
        if (any_length) filter.remove_suffix(std::min<std::size_t>(2, filter.size()));
        std::string topic;
        for (const char each : filter)
            topic += each == '+' ? kUnnamedLevel : std::string_view(&each, 1);
        std::vector<std::string> topics;
        if (!topic.empty()) topics.push_back(topic);
        constexpr std::size_t kLengthsMax = 16;
        while (any_length && topics.size() < kLengthsMax &&
               (topics.empty() || mqtt::level_count(topic) <= levels_))
            topics.push_back(topic.append(topic.empty() ? "" : "/").append(kUnnamedLevel));
        return topics;
    }

    void try_filter(const std::string& filter) {
        if (!spend() || !tried_.insert(filter).second) return;
        for (const std::string& topic : topics_of(filter)) {
            for (unsigned bit = 1; bit < kCommand; bit <<= 1U) {
                const auto kind = static_cast<AccessKinds>(bit & kinds_);
                if (kind == 0) continue;
                note((kind & kAllPublish) != 0 ? "publish" : "subscribe", filter, topic,
                     [kind](const ClientUnderRules& side, std::string_view at) {
                         return is_free(side, at) ||
                                rules_of(side).decide(side.who, at, kind).allowed;
                     });
            }
            if ((kinds_ & kCommand) != 0) try_command(filter, topic, kUnnamedLevel);
        }
    }

    void try_command(const std::string& filter, const std::string& topic, std::string_view target) {
        note("command", filter, topic, [target](const ClientUnderRules& side, std::string_view at) {
            const AccessKinds kind = publish_kind(mqtt::QoS::AtLeastOnce, false);
            return rules_of(side).decide_device_command(side.who, at, kind, target).allowed;
        });
    }

    static bool is_free(const ClientUnderRules& side, std::string_view stored) {
        return side.rules == nullptr && is_open(side) && crossed_tenant(side.who, stored).empty();
    }

    template <typename Allows>
    void note(const char* action, const std::string& filter, const std::string& own,
              const Allows& allows) {
        if (!spend()) return;
        const mqtt::Mount* const tenant = before_.who.tenant;
        const std::string stored = tenant != nullptr ? tenant->topic(own) : own;
        const bool may = allows(after_, stored);
        if (may == allows(before_, stored)) return;
        std::vector<std::string>& list = may ? change_.gains : change_.loses;
        std::string entry = fmt::format("{} {}", action, filter);
        if (list.size() < kChangesListedMax && !std::ranges::contains(list, entry))
            list.push_back(std::move(entry));
    }

    const ClientUnderRules& before_;
    const ClientUnderRules& after_;
    const OwnNames names_;
    AccessKinds kinds_ =
        publish_kind(mqtt::QoS::AtMostOnce, false) | subscribe_kind(mqtt::QoS::AtMostOnce, false);
    uint32_t levels_ = 0;  // of the longest filter
    std::set<std::string> tried_;
    RightsChange change_;
};

}  // namespace

RightsChange compare_rights(const ClientUnderRules& before, const ClientUnderRules& after) {
    return RightsComparison(before, after).run();
}

}  // namespace quorate::broker
