#include "broker/access/lifted_denies.h"

#include <algorithm>
#include <map>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "proto/base/text_file.h"
#include "proto/mqtt/cut_text.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kLiftedLinesMax = 100;
constexpr std::size_t kLiftedPartBytesMax = 512;

// The text of a rule stands for its topics and share names.
auto meaning_of(const AccessRule& rule) {
    return std::tie(rule.text, rule.allow, rule.kinds, rule.scope, rule.users, rule.groups,
                    rule.client_ids, rule.anonymous, rule.listeners, rule.tenants,
                    rule.cross_tenants, rule.targets);
}

struct RuleOrder {
    bool operator()(const AccessRule* one, const AccessRule* other) const {
        if (const auto order = meaning_of(*one) <=> meaning_of(*other); order != 0)
            return order < 0;
        const auto key = [](const AddressRange& each) {
            return std::pair(each.first.bytes, each.bits);
        };
        return std::ranges::lexicographical_compare(one->addresses, other->addresses, {}, key, key);
    }
};

std::string clients_of(const AccessRule& rule) {
    std::vector<std::string> parts;
    const auto name = [&parts](const char* key, const std::vector<std::string>& names) {
        if (!names.empty()) parts.push_back(fmt::format("{} {}", key, fmt::join(names, ", ")));
    };
    name("user", rule.users);
    name("group", rule.groups);
    name("client ID", rule.client_ids);
    if (rule.anonymous) parts.emplace_back(*rule.anonymous ? "anonymous clients" : "all users");
    name("tenant", rule.tenants);
    name("listener", rule.listeners);
    for (const AddressRange& range : rule.addresses)
        parts.push_back("the network of " + range.first.text());
    return parts.empty() ? "all clients" : fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace

bool same_rule(const AccessRule& one, const AccessRule& other) {
    return !RuleOrder()(&one, &other) && !RuleOrder()(&other, &one);
}

void LiftedDenies::compare(std::span<const AccessRule* const> before,
                           std::span<const AccessRule* const> after, bool others_allow) {
    // Positions count from 1. Of rules that say the same, only the first decides.
    std::map<const AccessRule*, std::size_t, RuleOrder> position;
    for (std::size_t at = 0; at < before.size(); ++at)
        position.emplace(before[at], at + 1);
    // A deny is kept if it is still there, and no allow that stood behind it has overtaken it.
    std::vector<bool> kept(before.size() + 1);
    std::size_t last_allow = 0;
    bool new_allow = false;
    for (const AccessRule* rule : after) {
        const auto found = position.find(rule);
        if (found == position.end()) {
            new_allow = new_allow || rule->allow;
        } else if (rule->allow) {
            last_allow = std::max(last_allow, found->second);
        } else if (last_allow < found->second) {
            kept[found->second] = true;
        }
    }
    for (std::size_t at = 1; at <= before.size(); ++at) {
        const AccessRule& rule = *before[at - 1];
        if (rule.allow || kept[at] || position.at(&rule) != at) continue;
        // A closing deny of everything only spells out what holds without it.
        const bool closing = last_allow < at && !new_allow && !others_allow &&
                             rule.tenants.empty() && !rule.binds_in_every_tenant() &&
                             rule.topics.front().is_catch_all();
        if (!closing) add(rule, clients_of(rule));
    }
}

void LiftedDenies::compare_groups(std::span<const AccessRule* const> denies, std::string_view user,
                                  std::string_view before, std::string_view after) {
    const std::vector<std::string_view> had = split_fields(before, ',');
    const std::vector<std::string_view> has = split_fields(after, ',');
    for (const AccessRule* rule : denies) {
        const auto left = std::ranges::find_first_of(rule->groups, had);
        if (left == rule->groups.end() ||
            std::ranges::find_first_of(rule->groups, has) != rule->groups.end() ||
            (!rule->users.empty() && !std::ranges::contains(rule->users, user)))
            continue;
        add(*rule, fmt::format("user {}, who leaves the group {}", user, *left));
    }
}

void LiftedDenies::add(const AccessRule& rule, std::string_view whom) {
    std::string what =
        rule.text.starts_with("deny ") ? rule.text.substr(rule.text.find(' ') + 1) : rule.text;
    if (what.starts_with("all ")) what.replace(0, what.find(' '), "publish and subscribe");
    std::string line =
        fmt::format("{} for {} (was denied by {}:{})", mqtt::cut_text(what, kLiftedPartBytesMax),
                    mqtt::cut_text(whom, kLiftedPartBytesMax), rule.file, rule.line);
    // Listeners with files of their own still share the cluster's lists.
    if (std::ranges::contains(lines_, line)) return;
    if (lines_.size() == kLiftedLinesMax) {
        ++left_out_;
        return;
    }
    lines_.push_back(std::move(line));
}

std::vector<std::string> LiftedDenies::lines() const {
    std::vector<std::string> all = lines_;
    if (left_out_ > 0) all.push_back(fmt::format("and {} more", left_out_));
    return all;
}

}  // namespace quorate::broker
