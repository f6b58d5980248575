#include "broker/hook/emqx_acl.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <nlohmann/json.hpp>

#include "broker/hook/placeholders.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using nlohmann::json;

struct EmqxAction {
    bool publish = false;
    bool subscribe = false;
};

Error unhonoured(std::string_view cause) {
    return {ErrorCode::Unavailable,
            "the acl of the response cannot be honoured: " + std::string(cause)};
}

std::optional<EmqxAction> emqx_action(const json& name) {
    if (name == "publish" || name == "pub") return EmqxAction{true, false};
    if (name == "subscribe" || name == "sub") return EmqxAction{false, true};
    if (name == "all") return EmqxAction{true, true};
    return std::nullopt;
}

const json& member_or_null(const json& object, const char* name) {
    static const json kAbsent;
    const auto found = object.find(name);
    return found != object.end() ? *found : kAbsent;
}

// It holds for some messages or clients only.
bool has_condition(const json& rule) {
    for (auto each = rule.begin(); each != rule.end(); ++each) {
        const std::string& name = each.key();
        if (name == "permission" || name == "action" || name == "topic" || name == "topics")
            continue;
        const bool any_qos = name == "qos" && (*each == json{0, 1, 2} || *each == "0,1,2");
        if (!any_qos && !each->is_null() && !(name == "retain" && *each == "all")) return true;
    }
    return false;
}

Status allow_topic(const json& topic, EmqxAction action, const LoginContext& context,
                   TokenAccess& out) {
    if (!topic.is_string()) return unhonoured("a topic is not a string");
    std::string_view text = topic.get_ref<const std::string&>();
    const bool literal = text.starts_with("eq ");
    if (literal) text.remove_prefix(3);
    bool unsafe = false;
    const auto value_of = [&](std::string_view name) -> std::optional<std::string> {
        if (name != "username" && name != "clientid") return std::nullopt;
        const std::string& value = name == "username" ? context.username : context.client_id;
        const bool first = text.starts_with("${") && value.starts_with('$');
        unsafe = unsafe || first || value.empty() || value.find_first_of("+#/") != value.npos;
        return value;
    };
    const auto filter = literal ? std::string(text) : fill_places(text, value_of);
    if (!filter) return unhonoured("a placeholder is neither ${username} nor ${clientid}");
    if (unsafe) return {};  // such a name would reach the topics of others
    if (!mqtt::valid_topic_filter(*filter)) return unhonoured("a topic is not a valid filter");
    if (action.subscribe) out.subscribe.push_back(*filter);
    if (action.publish && !(literal && mqtt::has_wildcard(*filter))) out.publish.push_back(*filter);
    return {};
}

Status allow_topics(const json& topics, EmqxAction action, const LoginContext& context,
                    TokenAccess& out) {
    if (!topics.is_array()) return unhonoured("a list of topics is missing");
    for (const json& topic : topics) {
        if (Status allowed = allow_topic(topic, action, context, out); !allowed.ok())
            return allowed;
    }
    return {};
}

// {"pub": [...], "sub": [...], "all": [...]}, which denies everything else.
Result<TokenAccess> read_acl_lists(const json& acl, const LoginContext& context) {
    TokenAccess out;
    out.exclusive = true;
    for (auto each = acl.begin(); each != acl.end(); ++each) {
        const auto action = emqx_action(each.key());
        if (!action) return unhonoured("expected only pub, sub and all");
        const Status allowed = allow_topics(*each, *action, context, out);
        if (!allowed.ok()) return allowed.error();
    }
    return out;
}

}  // namespace

Result<TokenAccess> read_emqx_acl(const json& acl, const LoginContext& context) {
    if (acl.is_object()) return read_acl_lists(acl, context);
    if (!acl.is_array()) return unhonoured("expected a list of rules");
    TokenAccess out;
    bool denies = false;
    EmqxAction closed;  // all else is denied
    for (const json& rule : acl) {
        if (!rule.is_object()) return unhonoured("a rule is not an object");
        const json& permission = member_or_null(rule, "permission");
        const auto action = emqx_action(member_or_null(rule, "action"));
        if (!action || (permission != "allow" && permission != "deny"))
            return unhonoured("a rule has no valid permission or action");
        const json& one = member_or_null(rule, "topic");
        const json topics = one.is_null() ? member_or_null(rule, "topics") : json::array({one});
        if (permission == "deny") {
            denies = true;
            const bool all = topics.is_array() && !has_condition(rule) &&
                             std::find(topics.begin(), topics.end(), "#") != topics.end();
            closed.publish = closed.publish || (all && action->publish);
            closed.subscribe = closed.subscribe || (all && action->subscribe);
            continue;
        }
        if (denies) return unhonoured("a rule that allows follows one that denies");
        if (has_condition(rule)) return unhonoured("a rule has a condition, such as qos or retain");
        const Status allowed = allow_topics(topics, *action, context, out);
        if (!allowed.ok()) return allowed.error();
    }
    out.exclusive = closed.publish && closed.subscribe;
    if (denies && !out.exclusive)
        return unhonoured("it denies some topics, but does not end by denying all actions on #");
    return out;
}

}  // namespace quorate::broker
