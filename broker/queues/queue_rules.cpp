#include "broker/queues/queue_rules.h"

#include <algorithm>

namespace quorate::broker {
namespace {

// The parts between stars are taken leftmost first, which never needs to backtrack.
bool matches_pattern(std::string_view pattern, std::string_view name) {
    std::size_t star = pattern.find('*');
    if (star == std::string_view::npos) return pattern == name;
    if (!name.starts_with(pattern.substr(0, star))) return false;
    name.remove_prefix(star);
    pattern.remove_prefix(star + 1);
    while ((star = pattern.find('*')) != std::string_view::npos) {
        const std::size_t found = name.find(pattern.substr(0, star));
        if (found == std::string_view::npos) return false;
        name.remove_prefix(found + star);
        pattern.remove_prefix(star + 1);
    }
    return name.ends_with(pattern);
}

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
