#include "broker/access/rule_warnings.h"

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <utility>

#include <fmt/format.h>

#include "broker/access/filter_sets.h"
#include "broker/access/words.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kComparisonsMax = 1'000'000;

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
    return (!wide.anonymous || wide.anonymous == narrow.anonymous || (!*wide.anonymous && named)) &&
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

bool includes_topics(const AccessRule& wide, const AccessRule& narrow) {
    const std::vector<std::string> allowed = sample_filters(wide);
    return std::ranges::all_of(sample_filters(narrow),
                               [&](const std::string& filter) { return covered(filter, allowed); });
}

std::size_t value_count(const AccessRule& rule) {
    return rule.topics.size() + rule.users.size() + rule.groups.size() + rule.client_ids.size() +
           rule.listeners.size() + rule.addresses.size();
}

}  // namespace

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
    std::vector<const AccessRule*> allows;
    std::size_t comparisons = 0;
    for (const AccessRule& rule : rules) {
        if (rule.scope != AccessRule::Scope::Topics) continue;
        if (rule.allow) {
            allows.push_back(&rule);
            continue;
        }
        for (const AccessRule* allow : allows) {
            comparisons += value_count(*allow) * value_count(rule);
            if (comparisons > kComparisonsMax) return;
            if ((rule.kinds & ~allow->kinds) != 0 || !includes_clients(*allow, rule)) continue;
            comparisons += 10;  // topics cost more
            if (!includes_topics(*allow, rule)) continue;
            add(rule.line, fmt::format("the rule never denies anything: line {} allows all of it, "
                                       "and the first match decides; move it above that line",
                                       allow->line));
            break;
        }
    }
}

}  // namespace quorate::broker
