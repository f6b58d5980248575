#include "broker/config/mosquitto/bridge_topic.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "broker/config/mosquitto/yaml_writer.h"
#include "proto/base/ascii.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

Error bad_topic(const char* cause) {
    return {ErrorCode::InvalidArgument, cause};
}

// A # is a wildcard in the first word, and begins a comment after it.
std::vector<std::string> topic_words(std::string_view text) {
    std::vector<std::string> words;
    while (!text.empty() && (words.empty() || !text.starts_with('#'))) {
        const bool quoted = text.starts_with('"') && text.find('"', 1) != std::string_view::npos;
        const std::string_view word =
            quoted ? text.substr(1, text.find('"', 1) - 1) : text.substr(0, text.find(' '));
        words.emplace_back(word);
        text = trim_blanks(text.substr(word.size() + (quoted ? 2 : 0)));
    }
    return words;
}

bool wildcards_are_levels(std::string_view filter) {
    for (std::size_t i = 0; i < filter.size(); ++i) {
        if (filter[i] != '+' && filter[i] != '#') continue;
        const bool ends = i + 1 == filter.size() || (filter[i] == '+' && filter[i + 1] == '/');
        if (!ends || (i > 0 && filter[i - 1] != '/')) return false;
    }
    return true;
}

// Received topics lack the $share/GROUP/ of their filter.
std::string_view without_share(std::string_view prefix) {
    if (!prefix.starts_with("$share/")) return prefix;
    return prefix.substr(std::min(prefix.find('/', 7), prefix.size() - 1) + 1);
}

std::string rule_text(const std::string& pattern, const std::string& qos, const std::string& from,
                      const std::string& to) {
    std::string out = fmt::format("{{topic: {}, qos: {}", yaml_string(from + pattern), qos);
    if (const std::string_view strip = without_share(from); !strip.empty())
        out += fmt::format(", strip_prefix: {}", yaml_string(strip));
    if (!to.empty()) out += fmt::format(", add_prefix: {}", yaml_string(to));
    return out + "}";
}

}  // namespace

Result<TopicRules> topic_rules(std::string_view text) {
    std::vector<std::string> words = topic_words(text);
    if (words.size() > 5) return bad_topic("expected at most five words");
    words.resize(5);
    const std::string& pattern = words[0];
    const std::string direction = words[1].empty() ? "out" : lower_case(words[1]);
    const std::string qos = words[2].empty() ? "0" : words[2];
    const std::string& local = words[3];
    const std::string& remote = words[4];
    if (direction != "out" && direction != "in" && direction != "both")
        return bad_topic("expected out, in or both as the direction");
    if (qos != "0" && qos != "1" && qos != "2") return bad_topic("expected 0, 1 or 2 as the QoS");
    if (pattern.empty() && (local.empty() || remote.empty()))
        return bad_topic("an empty pattern needs both prefixes");
    if ((local + remote).find_first_of("+#") != std::string::npos)
        return bad_topic("a prefix cannot have wildcards");
    const bool leaves = direction != "in";
    const bool enters = direction != "out";
    const std::string here = local + pattern;
    if ((leaves && !wildcards_are_levels(here)) ||
        (enters && !wildcards_are_levels(remote + pattern)))
        return bad_topic("the prefix and the pattern do not make a topic filter");
    if ((leaves && (here.starts_with("$share/") || here.starts_with("$queue/"))) ||
        (enters && (remote + pattern).starts_with("$queue/")))
        return bad_topic("a shared subscription must begin with $share/, and works only for in");
    return TopicRules{leaves ? rule_text(pattern, qos, local, remote) : "",
                      enters ? rule_text(pattern, qos, remote, local) : ""};
}

}  // namespace quorate::broker::mosquitto_conf
