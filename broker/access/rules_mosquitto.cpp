// ACL files of mosquitto, and which of the two kinds a file is.
#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "broker/access/rules_text.h"
#include "proto/base/text.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f";

std::string_view trimmed(std::string_view text) {
    const std::size_t first = text.find_first_not_of(kBlanks);
    if (first == std::string_view::npos) return {};
    return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

// Takes the first word off a line.
std::string_view take_word(std::string_view& line) {
    line = trimmed(line);
    const std::string_view word = line.substr(0, line.find(' '));
    line = trimmed(line.substr(word.size()));
    return word;
}

// "read", "write", "readwrite", "deny"; nothing for any other word.
struct Access {
    bool allow = false;
    AccessKinds kinds = 0;
};
std::optional<Access> access_of(std::string_view word) {
    constexpr AccessKinds kBoth = kAllPublish | kAllSubscribe;
    if (word == "read") return Access{true, kAllSubscribe};
    if (word == "write") return Access{true, kAllPublish};
    if (word == "readwrite") return Access{true, kBoth};
    if (word == "deny") return Access{false, kBoth};
    return std::nullopt;
}

// In the order in which mosquitto asks them.
struct Sections {
    std::vector<AccessRule> denied_topics;
    std::vector<AccessRule> topics;
    std::vector<AccessRule> denied_patterns;
    std::vector<AccessRule> patterns;

    [[nodiscard]] std::size_t size() const {
        return denied_topics.size() + topics.size() + denied_patterns.size() + patterns.size();
    }
};

// A `topic` or `pattern` line without its first word; what is wrong with it, or an empty text.
std::string_view add_rule(std::string_view rest, bool pattern, std::string_view user,
                          std::size_t line, Sections& into) {
    const std::string text = fmt::format("{} {}", pattern ? "pattern" : "topic", rest);
    std::string_view topic = rest;
    std::string_view word = take_word(topic);
    if (topic.empty()) std::swap(topic, word);  // a topic alone, whatever its name
    if (topic.empty()) return "expected a topic";
    const auto access = access_of(word.empty() ? "readwrite" : word);
    if (!access) return "expected read, write, readwrite or deny before the topic";
    auto parsed = TopicPattern::parse(
        topic, pattern ? TopicPattern::Places::Percent : TopicPattern::Places::None);
    if (!parsed) return "expected a valid topic filter";
    AccessRule rule;
    rule.allow = access->allow;
    rule.kinds = access->kinds;
    rule.topics.push_back(std::move(parsed).value());
    rule.line = static_cast<uint32_t>(line);
    rule.text = text;
    if (pattern) {
        rule.plain_names = rule.allow;
    } else if (user.empty()) {
        rule.anonymous = true;
    } else {
        rule.users.emplace_back(user);
        rule.text += fmt::format(" (user {})", user);
    }
    auto& section = pattern ? (rule.allow ? into.patterns : into.denied_patterns)
                            : (rule.allow ? into.topics : into.denied_topics);
    section.push_back(std::move(rule));
    return {};
}

bool is_mosquitto(std::string_view text) {
    while (!text.empty()) {
        std::string_view line = take_line(text);
        if (trimmed(line).empty() || trimmed(line).starts_with('#')) continue;
        const std::string_view word = take_word(line);
        return word == "user" || word == "topic" || word == "pattern";
    }
    return false;
}

}  // namespace

Error access_text_error(const AccessText& from, std::size_t line, std::string_view what) {
    return {ErrorCode::InvalidArgument, fmt::format("{}:{}: {}", from.file, line, what)};
}

Result<AccessRules> parse_access_rules(const AccessText& from) {
    if (from.text.size() > kAccessTextBytesMax) {
        return access_text_error(from, 1, "expected at most 16 MiB");
    }
    return is_mosquitto(from.text) ? parse_mosquitto_rules(from) : parse_yaml_rules(from);
}

Result<AccessRules> parse_mosquitto_rules(const AccessText& from) {
    Sections sections;
    std::string_view rest = from.text;
    std::string_view user;
    for (std::size_t line = 1; !rest.empty(); ++line) {
        std::string_view text = take_line(rest);
        if (text.starts_with('#') || trimmed(text).empty()) continue;
        const std::string_view word = take_word(text);
        std::string_view wrong;
        if (word == "user") {
            user = text;
            if (user.empty()) wrong = "expected a user name";
        } else if (word == "topic" || word == "pattern") {
            wrong = add_rule(text, word == "pattern", user, line, sections);
        } else {
            wrong = "expected user, topic or pattern";
        }
        if (sections.size() > kAccessRulesMax) wrong = "expected at most 100,000 rules";
        if (!wrong.empty()) return access_text_error(from, line, wrong);
    }
    if (sections.size() == 0) return access_text_error(from, 1, "expected at least one rule");
    std::vector<AccessRule> rules = std::move(sections.denied_topics);
    for (auto* section : {&sections.topics, &sections.denied_patterns, &sections.patterns}) {
        std::ranges::move(*section, std::back_inserter(rules));
    }
    for (AccessRule& rule : rules)
        rule.file = from.file;
    return AccessRules(std::move(rules), AccessRules::Subscribing::Any);
}

}  // namespace quorate::broker
