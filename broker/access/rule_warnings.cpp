#include "broker/access/rule_warnings.h"

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <utility>

#include <fmt/format.h>

#include "broker/access/filter_sets.h"
#include "broker/access/words.h"
#include "proto/base/hash.h"
#include "proto/mqtt/filter_tree.h"

namespace quorate::broker {
namespace {

constexpr int64_t kStepsMin = 1'000'000;
constexpr int64_t kStepsPerRule = 100;

bool has_any(std::string_view text, std::initializer_list<std::string_view> parts) {
    return std::ranges::any_of(parts,
                               [&](std::string_view part) { return text.find(part) != text.npos; });
}

std::string_view topic_flaw(std::string_view topic, TopicPattern::Places places) {
    using Places = TopicPattern::Places;
    if (topic.starts_with("$share/") || topic.starts_with("$queue/"))
        return "matches no shared subscription; write the topic without that prefix";
    const bool percent = has_any(topic, {"%c", "%u"});
    if (places == Places::Braces) {
        if (percent) return "is taken literally; write ${clientid} for %c and ${username} for %u";
        if (has_any(topic, {"/{", "$clientid", "$username"}) || topic.starts_with('{'))
            return "is taken literally; the placeholders are ${clientid}, ${username} and ${cn}";
    } else if (has_any(topic, {"${"})) {
        return "is taken literally; write a pattern line with %c or %u";
    } else if (places == Places::None && percent) {
        return "is taken literally; %c and %u are replaced only in pattern lines";
    }
    if (has_any(topic, {"*"})) return "is taken literally: * is no wildcard; use + or #";
    if (has_any(topic, {", "})) return "is one topic; write each topic by itself";
    return hidden_flaw(topic);
}

// Whether a condition holds for all that another holds for. An empty one always holds.
template <typename Value, typename Covers>
bool includes_all(const std::vector<Value>& wide, const std::vector<Value>& narrow, Covers covers) {
    if (wide.empty() || narrow.empty()) return wide.empty();
    return std::ranges::all_of(narrow, [&](const Value& value) {
        return std::ranges::any_of(wide, [&](const Value& each) { return covers(each, value); });
    });
}

bool includes_clients(const AccessRule& wide, const AccessRule& narrow) {
    const auto within = [](const AddressRange& outer, const AddressRange& inner) {
        return outer.bits <= inner.bits && outer.holds(inner.first);
    };
    const bool named = !narrow.users.empty() || !narrow.groups.empty();
    // A rule without `tenant` is compared only by what it does outside of tenants.
    const auto same_or_every = [](const std::string& outer, const std::string& inner) {
        return outer == inner || outer == kEveryTenant;
    };
    const bool same_side = wide.tenants.empty()
                               ? narrow.tenants.empty() || wide.binds_in_every_tenant()
                               : includes_all(wide.tenants, narrow.tenants, same_or_every);
    return same_side &&
           (!wide.anonymous || wide.anonymous == narrow.anonymous || (!*wide.anonymous && named)) &&
           includes_all(wide.users, narrow.users, std::equal_to()) &&
           includes_all(wide.groups, narrow.groups, std::equal_to()) &&
           includes_all(wide.client_ids, narrow.client_ids, std::equal_to()) &&
           includes_all(wide.listeners, narrow.listeners, std::equal_to()) &&
           wide.share_names.empty() && includes_all(wide.addresses, narrow.addresses, within);
}

// For a client whose names no rule mentions.
std::vector<std::string> sample_filters(const AccessRule& rule) {
    Principal who;
    who.client_id = "c\uFFFD";
    who.username = "u\uFFFD";
    who.common_name = "n\uFFFD";
    const OwnNames names(who);
    std::vector<std::string> filters;
    for (const TopicPattern& topic : rule.topics) {
        if (auto filter = topic.filter_for(names, false)) filters.push_back(std::move(*filter));
    }
    return filters;
}

int64_t value_count(const AccessRule& rule) {
    return std::ssize(rule.topics) + std::ssize(rule.users) + std::ssize(rule.groups) +
           std::ssize(rule.client_ids) + std::ssize(rule.listeners) + std::ssize(rule.addresses);
}

// Rules under each of their filters, behind a level for each user, client ID or group they name.
using RuleIndex = mqtt::FilterTree<std::vector<const AccessRule*>>;

std::string index_key(std::string_view name, std::string_view filter) {
    return fmt::format("{:x}/{}", hash64(name), filter.empty() ? "#" : filter);
}

void add_to_index(const AccessRule& rule, RuleIndex& index, int64_t& steps) {
    const auto& clients = rule.client_ids.empty() ? rule.groups : rule.client_ids;
    const auto& names = rule.users.empty() ? clients : rule.users;
    for (const std::string& filter : sample_filters(rule)) {
        if (filter.size() > UINT16_MAX - 32) continue;  // its key would be no valid filter
        if (names.empty()) index.get_or_insert(index_key("", filter)).push_back(&rule);
        for (std::size_t i = 0; i < names.size() && --steps > 0; ++i)
            index.get_or_insert(index_key(names[i], filter)).push_back(&rule);
    }
}

// One of the rules that leave nothing to `rule`, or null. Each of them names its first client or
// none, and matches any topic of its first filter.
const AccessRule* covering_rule(const AccessRule& rule, const RuleIndex& index, int64_t& steps) {
    const std::vector<std::string> filters = sample_filters(rule);
    if (filters.empty() || filters.front().size() > UINT16_MAX - 32) return nullptr;
    std::string topic = filters.front().empty() ? "#" : filters.front();
    std::ranges::replace_if(
        topic, [](char c) { return c == '+' || c == '#'; }, '?');
    const AccessRule* cause = nullptr;
    AccessKinds open = rule.kinds;
    const auto compare = [&](const std::vector<const AccessRule*>& candidates) {
        for (const AccessRule* earlier : candidates) {
            if (open == 0) return;
            steps -= value_count(*earlier) * value_count(rule);
            if (steps <= 0) return;
            if ((open & earlier->kinds) == 0 || !includes_clients(*earlier, rule)) continue;
            if (!earlier->targets.empty() && earlier->targets != rule.targets) continue;
            const std::vector<std::string> wide = sample_filters(*earlier);
            const auto within = [&](const std::string& each) { return covered(each, wide); };
            if (!std::ranges::all_of(filters, within)) continue;
            open = static_cast<AccessKinds>(open & ~earlier->kinds);
            cause = earlier;
        }
    };
    index.match(index_key("", topic), compare);
    for (const auto* names : {&rule.users, &rule.client_ids, &rule.groups}) {
        if (!names->empty()) index.match(index_key(names->front(), topic), compare);
    }
    return open == 0 ? cause : nullptr;
}

}  // namespace

std::string DeadRule::warning() const {
    const std::string place = fmt::format("{}:{}", rule->file, rule->line);
    if (cause == nullptr)
        return place + ": too many rules overlap; from here on, dead rules are not looked for";
    const bool apart = cause->file != rule->file;
    return fmt::format(
        "{}: the rule never {} anything: {}{} {} all of it, and the first match decides; {}", place,
        rule->allow ? "allows" : "denies", apart ? cause->file + ":" : "line ", cause->line,
        cause->allow ? "allows" : "denies",
        apart ? "the ACL file comes first, then the lists in the byte order of their names"
              : "move it above that line");
}

std::vector<DeadRule> find_dead_rules(std::span<const AccessRule* const> rules) {
    int64_t steps = kStepsMin + kStepsPerRule * std::ssize(rules);
    RuleIndex allows;
    RuleIndex denies;
    std::vector<DeadRule> dead;
    for (const AccessRule* rule : rules) {
        const bool of_topics = rule->scope == AccessRule::Scope::Topics;
        if (!of_topics && !rule->allow) continue;
        const AccessRule* const cause = covering_rule(*rule, rule->allow ? denies : allows, steps);
        if (cause != nullptr || steps <= 0) dead.push_back({rule, cause});
        if (steps <= 0) break;
        if (cause == nullptr && of_topics)
            add_to_index(*rule, rule->allow ? allows : denies, steps);
    }
    return dead;
}

void RuleWarnings::add(std::size_t line, std::string_view text) {
    texts_.add(fmt::format("{}:{}: {}", file_, line, text));
}

void RuleWarnings::check_name(std::size_t line, std::string_view key, std::string_view name,
                              std::string_view several) {
    std::string flaw(hidden_flaw(name));
    if (has_any(name, {"*"}) || name == "#" || name == "+") {
        flaw = fmt::format("is taken literally: {} is no wildcard; {}",
                           name.size() == 1 ? name : "*", several);
    } else if (has_any(name, {"${", "%c", "%u"})) {
        flaw = "is taken literally; placeholders are replaced only in topics";
    } else if (has_any(name, {","}) && !has_any(name, {"="})) {  // CN=a,O=b is a subject
        flaw = fmt::format("is one name; {}", several);
    }
    if (!flaw.empty()) add(line, fmt::format("{} {} {}", key, quoted_text(name), flaw));
}

void RuleWarnings::check_topic(std::size_t line, std::string_view topic,
                               TopicPattern::Places places) {
    const std::string_view flaw = topic_flaw(topic, places);
    if (!flaw.empty()) add(line, fmt::format("topic {} {}", quoted_text(topic), flaw));
}

void RuleWarnings::check_conditions(const AccessRule& rule, std::span<const std::string> used_by) {
    if (rule.anonymous.value_or(false)) {
        Principal who;
        who.client_id = "c";
        who.common_name = "n";
        const OwnNames names(who);
        const bool needs_user = std::ranges::none_of(rule.topics, [&](const TopicPattern& topic) {
            return topic.filter_for(names, false).has_value();
        });
        if (needs_user || !rule.users.empty() || !rule.groups.empty()) {
            add(rule.line,
                "the rule never matches: an anonymous client has no user, group or ${username}; "
                "write two rules, or remove anonymous");
        }
    }
    if (!rule.listeners.empty() && !used_by.empty() &&
        std::ranges::find_first_of(rule.listeners, used_by) == rule.listeners.end()) {
        add(rule.line,
            "the rule never matches: its listener does not use this file; move it to that "
            "listener's ACL");
    }
}

void RuleWarnings::check_order(std::span<const AccessRule> rules) {
    std::vector<const AccessRule*> all;
    for (const AccessRule& rule : rules)
        all.push_back(&rule);
    for (const DeadRule& dead : find_dead_rules(all))
        texts_.add(dead.warning());
}

}  // namespace quorate::broker
