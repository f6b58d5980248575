#include "broker/access/rules_go_auth.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/access/rule_warnings.h"
#include "broker/access/words.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

// False: `word` is no permission.
bool set_permission(std::string_view word, AccessRule& rule) {
    rule.allow = word != "deny";
    rule.yields = word == "deny";
    if (word == "subscribe") rule.scope = AccessRule::Scope::Filter;
    if (word == "write" || word == "readwrite" || word == "deny") rule.kinds |= kAllPublish;
    if (word == "read" || word == "subscribe" || word == "readwrite" || word == "deny")
        rule.kinds |= kAllSubscribe;
    return rule.kinds != 0;
}

// go-auth compares a shared subscription with its prefix. Rules know no names of groups, so such a
// line is for all groups. Returns the filter.
std::string_view apply_sharing(std::string_view topic, AccessRule& rule) {
    constexpr std::string_view kPrefix = "$share/";
    if (!topic.starts_with(kPrefix)) {
        if (topic != "#" && rule.allow) rule.kinds &= static_cast<AccessKinds>(~kShared);
        return topic;
    }
    rule.kinds &= kShared;
    rule.scope = AccessRule::Scope::Filter;
    topic.remove_prefix(kPrefix.size());
    return topic.substr(topic.find('/') + 1);  // all of "#"
}

class GoAuthReader {
  public:
    GoAuthReader(const AccessText& from, const std::function<bool(std::string_view)>& is_listed)
        : warnings_(from.file), is_listed_(is_listed) {}

    Status take(const TextLine& line) {
        std::string_view rest = line.text;
        const std::string_view word = take_word(rest);
        if (word != "user" && word != "topic" && word != "pattern")
            return line.error(unknown_word("expected user, topic or pattern", word));
        if (rest.empty())
            return line.error(word == "user" ? "expected a user name" : "expected a topic");
        if (word != "user") return take_rule(line, word == "topic" && !user_.empty(), rest);
        user_ = rest;
        listed_ = is_listed_(user_);
        if (!listed_) {
            warnings_.add(line.number,
                          "the user is not in the password file, so its topic lines are skipped, "
                          "as in mosquitto-go-auth");
        }
        return {};
    }

    AccessRules finish() && {
        if (rules_.empty()) warnings_.add(1, "the file has no rules, so it allows nothing");
        std::ranges::stable_sort(rules_, {}, &AccessRule::allow);
        return {std::move(rules_), AccessRules::Subscribing::Whole, warnings_.list()};
    }

  private:
    Status take_rule(const TextLine& line, bool of_user, std::string_view rest) {
        if (rules_.size() == kAccessRulesMax) return line.error("expected at most 100,000 rules");
        std::string_view topic = rest;
        std::string_view permission = take_word(topic);
        if (topic.empty()) topic = std::exchange(permission, "readwrite");
        AccessRule rule;
        if (!set_permission(permission, rule))
            return line.error(
                "expected read, write, readwrite, subscribe or deny before the topic");
        topic = apply_sharing(topic, rule);
        auto parsed = TopicPattern::parse(
            topic, of_user ? TopicPattern::Places::None : TopicPattern::Places::Percent);
        if (!parsed) return line.error("expected " + parsed.error().message);
        if (rule.kinds == 0 || (of_user && !listed_)) return {};
        // Its # also matches topics that begin with $.
        rule.topics.push_back(topic == "#" ? TopicPattern() : std::move(parsed).value());
        rule.anonymous = false;
        rule.line = static_cast<uint32_t>(line.number);
        rule.file = line.file;
        rule.text = line.text;
        if (of_user) {
            rule.users.push_back(user_);
            rule.text += fmt::format(" (user {})", user_);
        }
        rules_.push_back(std::move(rule));
        return {};
    }

    RuleWarnings warnings_;
    const std::function<bool(std::string_view)>& is_listed_;
    std::string user_;  // empty: there was no user line yet
    bool listed_ = true;
    std::vector<AccessRule> rules_;
};

}  // namespace

Result<AccessRules> parse_go_auth_rules(const AccessText& from,
                                        const std::function<bool(std::string_view)>& is_listed) {
    GoAuthReader reader(from, is_listed);
    const Status read = for_each_line(from.text, from.file,
                                      [&](const TextLine& line) { return reader.take(line); });
    if (!read.ok()) return read.error();
    return std::move(reader).finish();
}

}  // namespace quorate::broker
