#include "broker/admin/clients/near_miss.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/ascii.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using TopicLevels = std::vector<std::string>;

TopicLevels split_levels(std::string_view text) {
    TopicLevels out;
    for (mqtt::Levels level(text); !level.done(); level.next())
        out.emplace_back(*level);
    return out;
}

// Without the rule for topics that begin with $.
bool levels_match(const TopicLevels& filter, const TopicLevels& topic) {
    for (std::size_t at = 0; at < filter.size(); ++at) {
        if (filter[at] == "#") return true;
        if (at == topic.size() || (filter[at] != "+" && filter[at] != topic[at])) return false;
    }
    return filter.size() == topic.size();
}

void lower_levels(TopicLevels& levels) {
    for (std::string& level : levels)
        level = lower_case(level);
}

void strip_spaces(TopicLevels& levels) {
    for (std::string& level : levels)
        std::erase_if(level, [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); });
}

void strip_leading_slash(TopicLevels& levels) {
    if (levels.size() > 1 && levels.front().empty()) levels.erase(levels.begin());
}

void strip_trailing_slash(TopicLevels& levels) {
    if (levels.size() > 1 && levels.back().empty()) levels.pop_back();
}

void star_as_wildcard(TopicLevels& levels) {
    if (levels.back() == "*") levels.back() = "#";
    std::ranges::replace(levels, std::string("*"), std::string("+"));
}

// Whether they match without the first level that differs, taken from the filter or the topic.
bool has_extra_level(TopicLevels filter, TopicLevels topic, bool in_filter) {
    std::size_t at = 0;
    while (at < filter.size() && at < topic.size() &&
           (filter[at] == "+" || filter[at] == topic[at]))
        ++at;
    TopicLevels& longer = in_filter ? filter : topic;
    if (at >= longer.size() || longer.size() == 1) return false;
    longer.erase(longer.begin() + static_cast<std::ptrdiff_t>(at));
    // "a/#" without its "a" would match everything.
    return filter.front() != "#" && (at == filter.size() || filter[at] != "#") &&
           levels_match(filter, topic);
}

}  // namespace

std::string_view near_miss(std::string_view filter, std::string_view topic) {
    // Nobody mistypes a longer one, and the comparisons copy both.
    constexpr std::size_t kComparedBytesMax = 1024;
    if (std::max(filter.size(), topic.size()) > kComparedBytesMax) return {};
    const TopicLevels of_filter = split_levels(filter);
    const TopicLevels of_topic = split_levels(topic);
    if (levels_match(of_filter, of_topic))
        return "a wildcard in the first level does not match topics that begin with $";
    const auto matches_after = [&](void (*change)(TopicLevels&)) {
        TopicLevels changed_filter = of_filter;
        TopicLevels changed_topic = of_topic;
        change(changed_filter);
        change(changed_topic);
        return levels_match(changed_filter, changed_topic);
    };
    if (matches_after(lower_levels)) return "it differs in letter case";
    if (matches_after(strip_spaces)) return "it differs in white space";
    if (matches_after(strip_leading_slash)) return "it differs in a leading slash";
    if (matches_after(strip_trailing_slash)) return "it differs in a trailing slash";
    if (matches_after(star_as_wildcard)) return "* is not a wildcard; use + or #";
    if (has_extra_level(of_filter, of_topic, false)) return "the topic has one level more";
    if (has_extra_level(of_filter, of_topic, true)) return "the topic has one level fewer";
    return {};
}

}  // namespace quorate::broker
