// Quorate's own rules, as YAML.
#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/access/rules_text.h"
#include "broker/config/rule_list.h"

namespace quorate::broker {
namespace {

// What the keys of one rule say, before it is a rule.
struct Conditions {
    bool publish = false;
    bool subscribe = false;
    std::vector<mqtt::QoS> qos;
    std::optional<bool> retain;
    std::optional<bool> shared;
};

class AccessReader final : public RuleReader {
  public:
    explicit AccessReader(const AccessText& from) : from_(from) {}

    std::vector<AccessRule> rules;

  private:
    void begin(uint32_t line) override {
        rule_ = {};
        rule_.line = line;
        rule_.file = from_.file;
        conditions_ = {};
        topics_.clear();
    }

    void take(const std::string& key, const YAML::Node& name, const YAML::Node& value) override {
        if (key == "allow" || key == "deny") {
            rule_.allow = key == "allow";
            take_actions(key, value);
        } else if (key == "topic") {
            take_topics(value);
        } else if (key == "user") {
            rule_.users = texts(key, value);
        } else if (key == "group") {
            rule_.groups = texts(key, value);
        } else if (key == "client_id") {
            rule_.client_ids = texts(key, value);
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
        } else {
            fail(name,
                 fmt::format("unknown key \"{:.40}\"; expected allow or deny, topic, user, group, "
                             "client_id, anonymous, address, listener, qos, retain, shared",
                             key));
        }
    }

    void take_actions(const std::string& key, const YAML::Node& node) {
        for (const std::string& text : texts(key, node)) {
            if (text != "publish" && text != "subscribe" && text != "all") {
                fail(node, key + ": expected publish, subscribe or all");
            }
            conditions_.publish = conditions_.publish || text != "subscribe";
            conditions_.subscribe = conditions_.subscribe || text != "publish";
        }
    }

    void take_topics(const YAML::Node& node) {
        for (const std::string& text : texts("topic", node)) {
            if (text.starts_with("$share/")) {
                fail(node, "topic: expected a filter without $share/{name}/; use the key shared");
            }
            auto pattern = TopicPattern::parse(text, TopicPattern::Places::Braces);
            if (pattern) {
                rule_.topics.push_back(std::move(pattern).value());
            } else {
                fail(node, fmt::format("topic: expected {}", pattern.error().message));
            }
            topics_ += (topics_.empty() ? "" : ", ") + text;
        }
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
            if (from_.listeners_elsewhere ||
                std::ranges::find(listeners, text) != listeners.end()) {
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
        const char* const action =
            !conditions_.subscribe ? "publish" : (conditions_.publish ? "all" : "subscribe");
        rule_.text = fmt::format("{} {} {}", rule_.allow ? "allow" : "deny", action,
                                 topics_.empty() ? "every topic" : topics_);
        rules.push_back(std::move(rule_));
    }

    const AccessText& from_;
    AccessRule rule_;
    Conditions conditions_;
    std::string topics_;
};

}  // namespace

Result<AccessRules> parse_yaml_rules(const AccessText& from) {
    AccessReader reader(from);
    const Status read =
        reader.read({from.text, from.file, kAccessRulesMax, "{allow: publish, topic: \"a/#\"}"});
    if (!read.ok()) return read.error();
    return AccessRules(std::move(reader.rules), AccessRules::Subscribing::Whole);
}

}  // namespace quorate::broker
