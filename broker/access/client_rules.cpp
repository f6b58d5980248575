#include "broker/access/client_rules.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "proto/base/text_file.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using nlohmann::json;

constexpr AccessKinds kEveryKind = kAllPublish | kAllSubscribe;
constexpr std::size_t kTokenTopicsMax = 256;

Error unhonoured(const char* cause) {
    return {ErrorCode::InvalidArgument, cause};
}

// 0: it is no action.
AccessKinds kinds_of_action(const json& name) {
    if (name == "publish" || name == "pub") return kAllPublish;
    if (name == "subscribe" || name == "sub") return kAllSubscribe;
    return name == "all" ? kEveryKind : AccessKinds{0};
}

// Of 1, "0,1" or [0, 1].
std::optional<AccessKinds> kinds_of_qos(const json& levels) {
    AccessKinds kinds = 0;
    for (const json& each : levels) {
        const std::string text = each.is_string() ? each.get<std::string>() : each.dump();
        for (const std::string_view field : split_fields(text, ',')) {
            const std::string_view digit = trim_blanks(field);
            if (digit != "0" && digit != "1" && digit != "2") return std::nullopt;
            const auto qos = static_cast<mqtt::QoS>(digit.front() - '0');
            for (const bool flag : {false, true}) {
                kinds |= publish_kind(qos, flag);
                kinds |= subscribe_kind(qos, flag);
            }
        }
    }
    return kinds;
}

std::optional<AccessKinds> kinds_of_retain(const json& flag) {
    if (flag == "all") return kEveryKind;
    const bool retain = flag == true || flag == "true" || flag == 1 || flag == "1";
    if (!retain && flag != false && flag != "false" && flag != 0 && flag != "0")
        return std::nullopt;
    AccessKinds kinds = kAllSubscribe;
    for (uint8_t qos = 0; qos <= 2; ++qos)
        kinds |= publish_kind(static_cast<mqtt::QoS>(qos), retain);
    return kinds;
}

AccessRule client_rule(bool allow, AccessKinds kinds, std::size_t number) {
    AccessRule rule;
    rule.allow = allow;
    rule.kinds = kinds;
    rule.of_client = true;
    rule.file = "login";
    rule.line = static_cast<uint32_t>(number);
    rule.text = allow ? "allow" : "deny";
    return rule;
}

class RightsReader {
  public:
    explicit RightsReader(RightsSource source) : source_(source) {}

    Status read_lists(const json& lists) {
        out.exclusive = source_ == RightsSource::EmqxHook;
        for (auto each = lists.begin(); each != lists.end(); ++each) {
            const bool ours = each.key() == "publish" || each.key() == "subscribe";
            const AccessKinds kinds = kinds_of_action(each.key());
            if (source_ == RightsSource::Hook && !ours)
                return unhonoured("expected only the lists publish and subscribe");
            if (source_ == RightsSource::Hook ? each->is_null()
                                              : source_ == RightsSource::Token && kinds == 0)
                continue;
            if (kinds == 0) return unhonoured("expected only pub, sub and all");
            topics_ = 0;
            const bool plain = ours && !out.exclusive;
            if (Status added = add(client_rule(true, kinds, 1), *each, plain); !added.ok())
                return added;
        }
        return {};
    }

    Status read_rules(const json& rules) {
        // A deny need not be understood if only denies follow it, up to one of everything.
        Status doubt;
        std::size_t number = 0;
        for (const json& rule : rules) {
            const json permission = rule.is_object() ? rule.value("permission", json()) : json();
            if (permission != "allow" && permission != "deny")
                return unhonoured("a rule has no valid permission");
            const Status read = read_rule(rule, permission == "allow", ++number);
            if (doubt.ok()) doubt = read;
            if (!doubt.ok() && permission == "allow") return doubt;
        }
        out.exclusive = source_ == RightsSource::EmqxHook && closed_ == kEveryKind;
        return out.exclusive ? Status() : doubt;
    }

    ClientRules out;

  private:
    Status read_rule(const json& rule, bool allow, std::size_t number) {
        AccessKinds kinds = kinds_of_action(rule.value("action", json()));
        if (kinds == 0) return unhonoured("a rule has no valid action");
        json topics;
        for (auto each = rule.begin(); each != rule.end(); ++each) {
            const std::string& key = each.key();
            if (each->is_null() || key == "permission" || key == "action") continue;
            if (key == "topic" || key == "topics") {
                if (topics.is_null()) topics = key == "topic" ? json::array({*each}) : *each;
                continue;
            }
            if (key != "qos" && key != "retain")
                return unhonoured("a rule has a condition other than qos and retain");
            const auto only = key == "qos" ? kinds_of_qos(*each) : kinds_of_retain(*each);
            if (!only) return unhonoured("a rule has an invalid qos or retain");
            kinds &= *only;
        }
        if (!allow && std::find(topics.begin(), topics.end(), "#") != topics.end())
            closed_ |= kinds;
        return add(client_rule(allow, kinds, number), topics, false);
    }

    // `plain`: the topics have neither placeholders nor the prefix "eq ".
    Status add(AccessRule rule, const json& topics, bool plain) {
        if (!topics.is_array()) return unhonoured("a list of topics is missing");
        topics_ += topics.size();
        if (source_ == RightsSource::Token && topics_ > kTokenTopicsMax)
            return Error{ErrorCode::LimitExceeded, "it has too many topics"};
        // For "eq" with a wildcard, which names one subscription.
        AccessRule exact = rule;
        exact.kinds &= kAllSubscribe;
        if (!rule.allow) exact.scope = AccessRule::Scope::ExactFilter;
        for (const json& topic : topics) {
            if (!topic.is_string()) return unhonoured("a topic is not a string");
            std::string text = topic.get<std::string>();
            const bool equal = !plain && text.starts_with("eq ");
            if (equal) text.erase(0, 3);
            const bool literal = plain || equal;
            constexpr std::string_view kCommonName = "${cert_common_name}";
            for (std::size_t at = 0; !literal && (at = text.find(kCommonName, at)) != text.npos;)
                text.replace(at, kCommonName.size(), "${cn}");
            auto pattern = TopicPattern::parse(
                text, literal ? TopicPattern::Places::None : TopicPattern::Places::Braces);
            if (!pattern)
                return unhonoured("a topic is not a valid filter, or has an unknown placeholder");
            (equal && mqtt::has_wildcard(text) ? exact : rule)
                .topics.push_back(std::move(*pattern));
        }
        if (!exact.topics.empty()) out.rules.push_back(std::move(exact));
        if (!rule.topics.empty()) out.rules.push_back(std::move(rule));
        return {};
    }

    const RightsSource source_;
    AccessKinds closed_ = 0;  // denied on #
    std::size_t topics_ = 0;
};

}  // namespace

Result<std::shared_ptr<const ClientRules>> read_client_rules(const json& rights,
                                                             RightsSource source) {
    if (!rights.is_structured()) return unhonoured("expected a list of rules, or lists of filters");
    RightsReader reader(source);
    const Status read = rights.is_object() ? reader.read_lists(rights) : reader.read_rules(rights);
    if (!read.ok()) return read.error();
    return std::make_shared<const ClientRules>(std::move(reader.out));
}

std::shared_ptr<const ClientRules> superuser_rules() {
    AccessRule all = client_rule(true, kEveryKind, 1);
    all.topics.emplace_back();
    return std::make_shared<const ClientRules>(ClientRules{{std::move(all)}});
}

}  // namespace quorate::broker
