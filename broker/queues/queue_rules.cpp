#include "broker/queues/queue_rules.h"

#include <algorithm>

#include "proto/base/text.h"

namespace quorate::broker {
namespace {

bool matches_any(const std::vector<std::string>& patterns, std::string_view name) {
    return std::ranges::any_of(
        patterns, [name](const std::string& pattern) { return matches_pattern(pattern, name); });
}

bool selects(const QueueRule& rule, const Principal& who) {
    if (!rule.users.empty() && (who.anonymous() || !matches_any(rule.users, who.username))) {
        return false;
    }
    if (!rule.client_ids.empty() && !matches_any(rule.client_ids, who.client_id)) return false;
    return rule.groups.empty() ||
           std::ranges::any_of(who.groups, [&rule](const std::string& group) {
               return matches_any(rule.groups, group);
           });
}

}  // namespace

std::optional<cluster::QueueLimits> QueueRules::resolve(const Principal& who) const {
    for (const QueueRule& rule : rules_) {
        if (selects(rule, who)) return rule.limits;
    }
    return std::nullopt;
}

}  // namespace quorate::broker
