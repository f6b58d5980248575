// Quorate's own rules, as YAML.
#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/access/rule_warnings.h"
#include "broker/access/rules_text.h"
#include "broker/access/words.h"
#include "broker/config/rule_list.h"
#include "broker/config/yaml_document.h"
#include "proto/base/ascii.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::broker {
namespace {

constexpr std::array<std::string_view, 6> kFlagWords = {"true", "false", "yes", "no", "on", "off"};

// What the keys of one rule say, before it is a rule.
struct Conditions {
    bool publish = false;
    bool subscribe = false;
    bool command = false;
    std::vector<mqtt::QoS> qos;
    std::optional<bool> retain;
    std::optional<bool> shared;
};

// Beside a name that was proved, the ID only divides what is the client's anyway.
bool rests_on_client_id(const TopicPattern& pattern) {
    using enum OwnNames::Name;
    return pattern.uses(ClientId) && !pattern.uses(Username) && !pattern.uses(CommonName);
}

class AccessReader final : public RuleReader {
  public:
    explicit AccessReader(const AccessText& from) : warnings(from.file), from_(from) {}

    std::vector<AccessRule> rules;
    RuleWarnings warnings;
    uint32_t cross_tenant_true_at = 0;

  private:
    void begin(uint32_t line) override {
        rule_ = {};
        rule_.line = line;
        rule_.file = from_.file;
        conditions_ = {};
        topics_.clear();
        shares_.clear();
    }

    void take(const std::string& key, const YAML::Node& name, const YAML::Node& value) override {
        if (key == "allow" || key == "deny") {
            rule_.allow = key == "allow";
            take_actions(key, value);
        } else if (key == "topic") {
            take_topics(value);
        } else if (key == "user") {
            rule_.users = names(key, value);
        } else if (key == "group") {
            rule_.groups = names(key, value);
        } else if (key == "client_id") {
            rule_.client_ids = names(key, value);
        } else if (key == "tenant") {
            rule_.tenants = tenants(key, value);
        } else if (key == "cross_tenant") {
            take_cross_tenants(key, value);
        } else if (key == "target") {
            rule_.targets = texts(key, value);
        } else if (key == "anonymous") {
            rule_.anonymous = flag(key, value);
        } else if (key == "address") {
            take_addresses(value);
        } else if (key == "listener") {
            take_listeners(value);
        } else if (key == "qos") {
            take_qos(value);
        } else if (key == "retain") {
            conditions_.retain = flag(key, value);
        } else if (key == "shared") {
            conditions_.shared = flag(key, value);
        } else if (key == "share_name") {
            take_share_names(value);
        } else if (key == "applies_to") {
            take_scope(value);
        } else {
            fail(name,
                 fmt::format(
                     "unknown key \"{:.40}\"; expected allow or deny, topic, user, group, "
                     "client_id, anonymous, address, listener, qos, retain, shared, share_name, "
                     "applies_to, tenant, cross_tenant, target",
                     key));
        }
    }

    std::vector<std::string> names(const std::string& key, const YAML::Node& node) {
        std::vector<std::string> all = texts(key, node);
        for (const std::string& name : all)
            warnings.check_name(rule_.line, key, name, "list the names, as in [a, b]");
        check_no_flag(key, node, "leave the key out for all clients");
        return all;
    }

    std::vector<std::string> tenants(const std::string& key, const YAML::Node& node) {
        std::vector<std::string> all = texts(key, node);
        for (const std::string& name : all) {
            const char* const fault =
                name == kEveryTenant ? nullptr : mqtt::tenant_name_fault(name);
            if (fault != nullptr) fail(node, fmt::format("{}: expected \"*\" or {}", key, fault));
        }
        check_no_flag(key, node, "write \"*\" for every tenant");
        return all;
    }

    // Only these two words are flags. `1` or `no` may well name a tenant, and the rule for one
    // tenant must not open all. Quotes make no difference, since plain_yaml() drops them.
    void take_cross_tenants(const std::string& key, const YAML::Node& node) {
        const std::string word = lower_case(node.Scalar());
        if (word == "true") {
            rule_.cross_tenants = {std::string(kEveryTenant)};
            cross_tenant_true_at = rule_.line;
        } else if (word != "false") {
            rule_.cross_tenants = tenants(key, node);
        }
    }

    void check_no_flag(const std::string& key, const YAML::Node& node, std::string_view remedy) {
        const std::string& word = node.Scalar();  // empty for a list
        if (std::ranges::count(kFlagWords, lower_case(word)) == 0) return;
        warnings.add(rule_.line, fmt::format("{0} \"{1}\" is taken as a name; {2}, or write [{1}] "
                                             "if that is the name",
                                             key, word, remedy));
    }

    void take_actions(const std::string& key, const YAML::Node& node) {
        for (const std::string& written : texts(key, node)) {
            const std::string text = lower_case(written);
            if (text == "command") {
                conditions_.command = true;
                continue;
            }
            if (text != "publish" && text != "subscribe" && text != "all") {
                fail(node, key + ": expected publish, subscribe or all, or command");
            }
            conditions_.publish = conditions_.publish || text != "subscribe";
            conditions_.subscribe = conditions_.subscribe || text != "publish";
        }
    }

    void take_topics(const YAML::Node& node) {
        for (const std::string& text : texts("topic", node)) {
            if (text.starts_with("$share/")) {
                fail(node,
                     "topic: expected a filter without $share/{name}/; use the key shared or "
                     "share_name");
            }
            auto pattern = TopicPattern::parse(text, TopicPattern::Places::Braces);
            if (pattern) {
                warnings.check_topic(rule_.line, text, TopicPattern::Places::Braces);
                rule_.topics.push_back(std::move(pattern).value());
            } else {
                fail(node, fmt::format("topic: expected {}", pattern.error().message));
            }
            topics_ += (topics_.empty() ? "" : ", ") + text;
        }
    }

    void take_share_names(const YAML::Node& node) {
        for (const std::string& text : texts("share_name", node)) {
            auto pattern = TopicPattern::parse(text, TopicPattern::Places::Braces);
            if (!pattern || text.find_first_of("/+#*") != std::string::npos)
                return fail(node,
                            "share_name: expected the NAME of $share/NAME/..., without wildcards");
            rule_.share_names.push_back(std::move(pattern).value());
            shares_ += (shares_.empty() ? " in the shared group " : ", ") + text;
        }
    }

    void take_scope(const YAML::Node& node) {
        // By AccessRule::Scope.
        constexpr std::array<std::string_view, 3> kScopes{"filter", "exact_filter", "messages"};
        const auto* const found = std::ranges::find(kScopes, node.Scalar());
        if (found == kScopes.end())
            return fail(node, "applies_to: expected filter, exact_filter or messages");
        rule_.scope = static_cast<AccessRule::Scope>(found - kScopes.begin() + 1);
    }

    void take_addresses(const YAML::Node& node) {
        for (const std::string& text : texts("address", node)) {
            const auto range = AddressRange::parse(text);
            if (range) {
                rule_.addresses.push_back(*range);
            } else {
                fail(node,
                     "address: expected an IP address or a network such as 10.0.0.0/8, with no "
                     "host bits set");
            }
        }
    }

    void take_listeners(const YAML::Node& node) {
        const auto listeners = from_.listeners;
        for (const std::string& text : texts("listener", node)) {
            if (from_.stored || std::ranges::find(listeners, text) != listeners.end()) {
                rule_.listeners.push_back(text);
            } else {
                fail(node,
                     fmt::format("listener: expected the URL of a configured listener, such as {}",
                                 listeners.empty() ? "none" : listeners.front()));
                return;
            }
        }
    }

    void take_qos(const YAML::Node& node) {
        for (const std::string& text : texts("qos", node)) {
            if (text != "0" && text != "1" && text != "2") {
                fail(node, "qos: expected 0, 1, 2 or a list of these");
                return;
            }
            conditions_.qos.push_back(static_cast<mqtt::QoS>(text.front() - '0'));
        }
    }

    // Returns the actions as they are told to people.
    std::string finish_actions(const YAML::Node& node) {
        const bool others = conditions_.publish || conditions_.subscribe;
        if (has("target") && (others || !conditions_.command))
            fail(node, "target: applies only to rules that allow or deny command alone");
        if (conditions_.command && (has("qos") || has("retain") || has("shared") ||
                                    has("share_name") || has("applies_to")))
            fail(node,
                 "command cannot be combined with qos, retain, shared, share_name or applies_to");
        const std::string action =
            !conditions_.subscribe ? "publish" : (conditions_.publish ? "all" : "subscribe");
        if (!conditions_.command) return action;
        rule_.kinds |= kCommand;
        return others ? action + " and command" : "command";
    }

    void finish(const YAML::Node& node) override {
        if (has("allow") == has("deny")) {
            fail(node, "expected either allow or deny");
        }
        if (conditions_.retain && !conditions_.publish) {
            fail(node, "retain: applies only to rules that allow or deny publish");
        }
        if (conditions_.shared && !conditions_.subscribe) {
            fail(node, "shared: applies only to rules that allow or deny subscribe");
        }
        if (has("cross_tenant") && (has("tenant") || !rule_.allow))
            fail(node, "cross_tenant: applies only to rules that allow, and not with tenant");
        if (has("applies_to") && conditions_.publish)
            fail(node, "applies_to: applies only to rules that allow or deny subscribe");
        if (rule_.scope == AccessRule::Scope::Messages &&
            (has("qos") || has("shared") || has("share_name")))
            fail(node, "applies_to: messages cannot be combined with qos, shared or share_name");
        if (has("share_name")) {
            if (conditions_.publish || conditions_.shared == false)
                fail(node,
                     "share_name: applies only to rules that allow or deny subscribe, and not with "
                     "shared: false");
            if (rule_.allow && !has("topic"))
                fail(node,
                     "share_name: a rule that allows it needs a topic, since it also grants the "
                     "right to read");
            conditions_.shared = true;
        }
        if (rule_.topics.empty()) rule_.topics.emplace_back();
        if (conditions_.qos.empty()) {
            conditions_.qos = {mqtt::QoS::AtMostOnce, mqtt::QoS::AtLeastOnce,
                               mqtt::QoS::ExactlyOnce};
        }
        for (const mqtt::QoS qos : conditions_.qos) {
            for (const bool set : {false, true}) {
                if (conditions_.publish && conditions_.retain.value_or(set) == set) {
                    rule_.kinds |= publish_kind(qos, set);
                }
                if (conditions_.subscribe && conditions_.shared.value_or(set) == set) {
                    rule_.kinds |= subscribe_kind(qos, set);
                }
            }
        }
        rule_.text = fmt::format("{} {} {}", rule_.allow ? "allow" : "deny", finish_actions(node),
                                 topics_.empty() ? "every topic" : topics_) +
                     shares_;
        rule_.trusts_client_id = rule_.allow && !converted_ &&
                                 (std::ranges::any_of(rule_.topics, rests_on_client_id) ||
                                  std::ranges::any_of(rule_.share_names, rests_on_client_id));
        warnings.check_conditions(rule_, from_.used_by);
        rules.push_back(std::move(rule_));
    }

    const AccessText& from_;
    const bool converted_ = from_.text.starts_with(kConvertedRulesHead);
    AccessRule rule_;
    Conditions conditions_;
    std::string topics_;
    std::string shares_;
};

Result<AccessRules> read_access_rules(const AccessText& from, AccessReader& reader) {
    const Status read = reader.read(
        {from.text, from.file, kAccessRulesMax, "{allow: publish, topic: \"a/#\"}", from.stored});
    if (!read.ok()) return read.error();
    if (!from.stored) reader.warnings.check_order(reader.rules);
    return AccessRules(std::move(reader.rules), AccessRules::Subscribing::Whole,
                       reader.warnings.list());
}

}  // namespace

Result<StorableRules> storable_rules(const AccessText& from) {
    const Result<std::string> text = decode_text(from.text, from.file);
    if (!text) return text.error();
    if (is_mosquitto_acl(*text)) {
        return access_text_error(
            from, 1,
            "this looks like a mosquitto ACL file, and the cluster stores only "
            "YAML rules; name the file in auth.acl on each node, or rewrite "
            "it as a list under the key rules");
    }
    const AccessText decoded{*text, from.file, from.listeners};
    AccessReader reader(decoded);
    Result<AccessRules> rules = read_access_rules(decoded, reader);
    if (!rules) return rules.error();
    const auto read_as_stored = [&from](const std::string& list) {
        return parse_yaml_rules({list, from.file, {}, true});
    };
    // Stored lists have no merge keys and one document. Other texts keep their comments and lines.
    Result<std::string> plain = read_as_stored(*text).ok() ? text : plain_yaml({*text, from.file});
    if (!plain) return plain.error();
    // A stored list that cannot be read would stop every node's start.
    if (const Result<AccessRules> again = read_as_stored(*plain); !again) return again.error();
    return StorableRules{.text = std::move(plain).value(),
                         .rules = std::move(rules).value(),
                         .cross_tenant_true_at = reader.cross_tenant_true_at};
}

Result<AccessRules> parse_yaml_rules(const AccessText& from) {
    AccessReader reader(from);
    return read_access_rules(from, reader);
}

}  // namespace quorate::broker
