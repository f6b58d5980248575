// ACL files of mosquitto, and which of the two kinds a file is.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/access/rule_warnings.h"
#include "broker/access/rules_text.h"
#include "broker/access/words.h"
#include "proto/base/ascii.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

// A line without its comment, which begins with a blank and `mark`.
std::string_view before_comment(std::string_view text, std::string_view mark) {
    for (std::size_t at = 1; at < text.size(); ++at) {
        const bool blank = text[at - 1] == ' ' || text[at - 1] == '\t';
        if (blank && text.substr(at).starts_with(mark)) return trim_blanks(text.substr(0, at));
    }
    return text;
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

class MosquittoReader {
  public:
    explicit MosquittoReader(const AccessText& from) : warnings_(from.file) {}

    Status take(const TextLine& line) {
        std::string_view rest = line.text;
        const std::string word = lower_case(take_word(rest));
        if (word == "user") return take_user(line, rest);
        if (word == "topic" || word == "pattern") return take_rule(line, word, rest);
        return line.error(unknown_word("expected user, topic or pattern", word));
    }

    AccessRules finish() && {
        if (rules_.empty())
            warnings_.add(1, "the file has no rules, so it allows nothing; add rules to it");
        // The order in which mosquitto asks them.
        std::vector<AccessRule> ordered;
        ordered.reserve(rules_.size());
        for (const bool pattern : {false, true}) {
            for (const bool allow : {false, true}) {
                for (Entry& entry : rules_) {
                    if (entry.pattern == pattern && entry.allow == allow)
                        ordered.push_back(std::move(entry.rule));
                }
            }
        }
        return {std::move(ordered), AccessRules::Subscribing::Any, warnings_.list()};
    }

  private:
    struct Entry {
        bool pattern = false;
        bool allow = false;
        AccessRule rule;
    };

    // What stands between quotes, if they enclose all but a comment.
    static std::optional<std::string> in_quotes(const TextLine& line, std::string_view text) {
        const auto words = split_words({line.file, line.number, text});
        if (!words || words->size() != 1 || !words->front().quoted) return std::nullopt;
        return words->front().text;
    }

    // The same, with a warning.
    std::optional<std::string> unquoted(const TextLine& line, std::string_view text) {
        std::optional<std::string> inner = in_quotes(line, text);
        if (inner) {
            warnings_.add(line.number,
                          fmt::format("read as {}; remove the quotes, which mosquitto would keep",
                                      quoted_text(*inner)));
        }
        return inner;
    }

    Status take_user(const TextLine& line, std::string_view rest) {
        if (auto name = unquoted(line, rest)) {
            user_ = std::move(*name);
        } else {
            user_ = before_comment(rest, "# ");
            if (user_.size() != rest.size() || before_comment(user_, "#") != user_) {
                warnings_.add(line.number,
                              fmt::format("the user name is read as {}; put comments on lines of "
                                          "their own, or quote the name",
                                          quoted_text(user_)));
            }
            warnings_.check_name(line.number, "user", user_, "write a user line for each");
        }
        return user_.empty() ? line.error("expected a user name") : Status();
    }

    Status take_rule(const TextLine& line, const std::string& kind, std::string_view rest) {
        if (rest.empty()) return line.error("expected a topic");
        if (rules_.size() == kAccessRulesMax) return line.error("expected at most 100,000 rules");
        std::string_view after = rest;
        const std::string_view word = take_word(after);
        auto access = access_of(lower_case(word));
        if (access && after.empty()) {
            warnings_.add(line.number, fmt::format("this allows the topic named {}; write the "
                                                   "topic after that word",
                                                   quoted_text(word)));
        }
        // In `topic raed #` the first word is no topic.
        const bool commented = after.starts_with('#') && word.find('/') != std::string_view::npos;
        if (after.empty() || commented || (word.starts_with('"') && in_quotes(line, rest))) {
            access = access_of("readwrite");
            after = rest;
        }
        if (!access) return line.error("expected read, write, readwrite or deny before the topic");
        // No valid filter has a blank before a #.
        const std::string topic =
            unquoted(line, after).value_or(std::string(before_comment(after, "#")));
        // As a comment, the # of `topic deny a/ #` would leave everything below a/ allowed.
        if (after.starts_with(topic) && trim_blanks(after.substr(topic.size())) == "#") {
            return line.error(
                "expected /# or a comment after the topic; join the # to the topic or remove it");
        }
        const bool pattern = kind == "pattern";
        const auto places = pattern ? TopicPattern::Places::Percent : TopicPattern::Places::None;
        auto parsed = TopicPattern::parse(topic, places);
        if (!parsed) return line.error("expected " + parsed.error().message);
        warnings_.check_topic(line.number, topic, places);
        AccessRule rule;
        rule.allow = access->allow;
        rule.kinds = access->kinds;
        rule.topics.push_back(std::move(parsed).value());
        rule.line = static_cast<uint32_t>(line.number);
        rule.file = line.file;
        rule.text = fmt::format("{} {}", kind, rest);
        if (pattern) {
            rule.plain_names = rule.allow;
        } else if (user_.empty()) {
            rule.anonymous = true;
        } else {
            rule.users.push_back(user_);
            rule.text += fmt::format(" (user {})", user_);
        }
        rules_.push_back({pattern, access->allow, std::move(rule)});
        return {};
    }

    RuleWarnings warnings_;
    std::string user_;  // empty: anonymous clients
    std::vector<Entry> rules_;
};

// The first line that is neither blank, a comment nor a YAML document marker; empty: there is none.
std::string_view first_content(std::string_view text) {
    while (!text.empty()) {
        const std::string_view line = before_comment(trim_blanks(take_line(text)), "#");
        if (!line.empty() && !line.starts_with('#') && line != "---" && line != "...") return line;
    }
    return {};
}

}  // namespace

bool is_mosquitto_acl(std::string_view text) {
    std::string_view line = first_content(text);
    const std::string word = lower_case(take_word(line));
    const bool letters = std::ranges::all_of(word, [](char c) { return c >= 'a' && c <= 'z'; });
    return !word.empty() && letters && !word.starts_with("rule");
}

Error access_text_error(const AccessText& from, std::size_t line, std::string_view what) {
    return {ErrorCode::InvalidArgument, fmt::format("{}:{}: {}", from.file, line, what)};
}

Result<AccessRules> parse_access_rules(const AccessText& from) {
    if (from.text.size() > kAccessTextBytesMax) {
        return access_text_error(from, 1, "expected at most 16 MiB");
    }
    const Result<std::string> text = decode_text(from.text, from.file);
    if (!text) return text.error();
    if (first_content(*text).empty()) return MosquittoReader(from).finish();
    AccessText decoded = from;
    decoded.text = *text;
    return is_mosquitto_acl(*text) ? parse_mosquitto_rules(decoded) : parse_yaml_rules(decoded);
}

Result<AccessRules> parse_mosquitto_rules(const AccessText& from) {
    MosquittoReader reader(from);
    const Status read = for_each_line(from.text, from.file,
                                      [&](const TextLine& line) { return reader.take(line); });
    if (!read.ok()) return read.error();
    return std::move(reader).finish();
}

}  // namespace quorate::broker
