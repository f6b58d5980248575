#include "broker/security/access_question.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "broker/access/denial_text.h"
#include "broker/mqtt/bridge_state.h"
#include "broker/security/access_file.h"
#include "broker/security/settings_auth.h"
#include "broker/tenants/tenant_table.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/event_format.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

Error expected(const std::string& what) {
    return {ErrorCode::InvalidArgument, "expected " + what};
}

// Views of the question and the identity.
Result<Principal> principal_of(std::span<const std::string> listeners,
                               const AccessQuestion& question, const Identity& identity) {
    Principal who;
    who.username = question.user;
    who.groups = identity.groups;
    who.stored = identity.stored;
    who.client_id = question.client_id;
    who.common_name = question.common_name;
    who.tenants = question.tenants;
    if (!question.tenant.empty()) {
        const Tenant* const tenant =
            question.tenants != nullptr ? question.tenants->find(question.tenant) : nullptr;
        if (tenant == nullptr || tenant->record.removed)
            return expected("a tenant that exists, got \"" + question.tenant + "\"");
        who.tenant = tenant->mount.get();
    }
    if (!question.address.empty()) {
        const auto range = AddressRange::parse(question.address);
        const bool one = question.address.find('/') == std::string::npos;
        if (!range || !one) return expected("an IP address, got \"" + question.address + "\"");
        who.peer = range->first;
    }
    if (!listeners.empty()) who.listener = listeners.front();
    if (!question.listener.empty()) {
        const auto found = std::ranges::find(listeners, question.listener);
        if (found == listeners.end()) {
            return expected("the URL of a configured listener, got \"" + question.listener + "\"");
        }
        who.listener = *found;
    }
    return who;
}

bool take(std::string_view word, AccessQuestion& into) {
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos || equals + 1 == word.size()) return false;
    const std::string_view name = word.substr(0, equals);
    const std::string_view value = word.substr(equals + 1);
    if (name == "user") {
        into.user = value;
    } else if (name == "group") {
        into.groups.emplace_back(value);
    } else if (name == "login") {
        into.login = login_named(value);
        return into.login.has_value();
    } else if (name == "client_id") {
        into.client_id = value;
    } else if (name == "tenant") {
        into.tenant = value;
    } else if (name == "cn") {
        into.common_name = value;
    } else if (name == "address") {
        into.address = value;
    } else if (name == "listener") {
        into.listener = value;
    } else if (name == "qos") {
        into.qos = static_cast<mqtt::QoS>(value.front() - '0');
        return value == "0" || value == "1" || value == "2";
    } else if (name == "retain") {
        into.retain = value == "true";
        return into.retain || value == "false";
    } else {
        return false;
    }
    return true;
}

std::string tenant_of_identity(const Identity& identity) {
    for (const std::string& group : identity.groups) {
        if (const std::string_view name = tenant_of_groups(group); !name.empty())
            return std::string(name);
    }
    return {};
}

ExitNow wrong(std::string_view message) {
    return {2, "", fmt::format("quorate: --check-acl: {}\n", message)};
}

std::string why_unruled(const AccessRules& rules, const Principal& who) {
    const auto without_acl = [&who](const AccessRules::Listener& each) {
        return each.url == who.listener && each.rules == nullptr;
    };
    if (who.tenant == nullptr || std::ranges::any_of(rules.listeners(), without_acl))
        return fmt::format("{} has no ACL", who.listener);
    const std::string_view name = who.tenant->tenant();
    return who.tenants->find(name)->record.access == mqtt::TenantAccess::Open
               ? fmt::format("the tenant {} is open, and no rule denies it", name)
               : fmt::format("no rule selects the tenant {}", name);
}

Result<AccessAnswer> judge_question(std::span<const std::string> listeners,
                                    const AccessRules* rules, const AccessQuestion& question,
                                    const Identity& identity) {
    const std::string& topic = question.topic;
    const auto filter = mqtt::parse_client_filter(topic);
    if (question.publish && !mqtt::valid_topic_name(topic))
        return expected("a topic name without wildcards");
    if (!question.publish && !filter) return expected("a valid topic filter");
    const Result<Principal> who = principal_of(listeners, question, identity);
    if (!who.ok()) return who.error();
    if (question.publish && topic.starts_with("$SYS/") &&
        !is_own_state_topic(topic, question.client_id)) {
        return AccessAnswer{false, "denied: only the broker may publish to $SYS/ topics"};
    }
    if (question.publish && question.events_reserved && topic.starts_with(mqtt::kEventPrefix)) {
        return AccessAnswer{false, "denied: $events/ is reserved while an events option is on"};
    }
    const mqtt::Mount names = who->tenant != nullptr ? *who->tenant : mqtt::Mount();
    const std::string stored = names.topic(question.publish ? topic : filter->filter);
    const bool crosses = !crossed_tenant(*who, stored).empty();
    const AccessAnswer no_grant{false, fmt::format("denied: {}", crossing_fault(*who, stored))};
    if (rules == nullptr)
        return crosses ? no_grant : AccessAnswer{true, "allowed: no ACL rules are configured"};
    const AccessVerdict verdict =
        question.publish ? rules->decide(*who, stored, publish_kind(question.qos, question.retain))
                         : rules->decide_subscription(
                               *who, stored, subscribe_kind(question.qos, filter->shared()),
                               names.share_name(filter->share_name));
    if (verdict.rule == nullptr && crosses) return no_grant;
    if (verdict.allowed && !verdict.partly && verdict.rule == nullptr) {
        return AccessAnswer{true, "allowed: " + why_unruled(*rules, *who)};
    }
    const std::string reason =
        verdict.rule == nullptr
            ? why_not_allowed(*rules, *who)
            : fmt::format("{}:{}: {}", verdict.rule->file, verdict.rule->line, verdict.rule->text);
    const char* const word = verdict.partly
                                 ? "allowed, but only messages on readable topics are delivered"
                                 : (verdict.allowed ? "allowed" : "denied");
    return AccessAnswer{verdict.allowed, fmt::format("{}: {}", word, reason)};
}

}  // namespace

Result<AccessAnswer> explain_access(std::span<const std::string> listeners,
                                    const AccessRules* rules, const AuthChain* users,
                                    const AccessQuestion& question) {
    Identity identity{question.groups};
    if (users != nullptr)
        identity =
            users->preview(question.user, question.login, question.groups, question.listener);
    AccessQuestion placed = question;
    if (placed.tenant.empty()) placed.tenant = tenant_of_identity(identity);
    Result<AccessAnswer> answer = judge_question(listeners, rules, placed, identity);
    if (!answer.ok()) return answer;
    const char* const refused = users != nullptr && identity.login && !question.user.empty()
                                    ? users->refusal(question.user, *identity.login)
                                    : nullptr;
    if (refused != nullptr && users->was_removed(question.user))
        return AccessAnswer{false, fmt::format("denied: {}", refused)};
    if (users != nullptr && placed.tenant.empty()) {
        if (const char* const why =
                users->refusal_outside_tenants(question.user, question.listener))
            return AccessAnswer{false, fmt::format("denied: {}", why)};
    }
    if (rules != nullptr && identity.login && identity.stored.count > 0) {
        answer->text +=
            fmt::format(" (with login={}, the stored groups count {})", login_name(*identity.login),
                        identity.stored.allow ? "for all rules" : "only for deny rules");
    }
    if (refused != nullptr && question.login) answer->text += fmt::format("; but {}", refused);
    answer->groups = std::move(identity.groups);
    return answer;
}

Result<AccessQuestion> read_access_question(const std::vector<std::string>& words) {
    AccessQuestion question;
    question.publish = !words.empty() && words.front() == "publish";
    if (words.size() < 2 || (!question.publish && words.front() != "subscribe")) {
        return expected("publish TOPIC or subscribe FILTER");
    }
    question.topic = words[1];
    for (std::size_t i = 2; i < words.size(); ++i) {
        if (take(words[i], question)) continue;
        if (words[i].starts_with("login="))
            return expected("login=cluster_users, password_file, certificate, psk, jwt or hook");
        return expected(fmt::format(
            "NAME=VALUE with user, group, login, client_id, cn, address, listener, tenant, qos or "
            "retain, got \"{}\"",
            words[i]));
    }
    return question;
}

ExitNow answer_access(const Config& config, const std::vector<std::string>& words) {
    auto question = read_access_question(words);
    if (!question.ok()) return wrong(question.error().message);
    question->events_reserved = config.events.any();
    const auto rules = load_access_rules(config);
    if (!rules.ok()) return wrong(rules.error().message);
    std::vector<ConfigProblem> problems;
    const auto users =
        question->user.empty() ? nullptr : read_auth_files(config, {}, problems).chain;
    // The cluster is not asked, so the client's tenant counts as existing and closed.
    if (users != nullptr && question->tenant.empty())
        question->tenant = tenant_of_identity(
            users->preview(question->user, question->login, question->groups, question->listener));
    std::optional<TenantTable> named;
    if (!question->tenant.empty()) {
        std::vector<mqtt::TenantRecord> one{
            {question->tenant, mqtt::tenant_prefix(question->tenant)}};
        one.front().access = mqtt::TenantAccess::Closed;
        question->tenants = &named.emplace(one);
    }
    const auto answer = explain_access(listener_urls(config), rules->get(), users.get(), *question);
    if (!answer.ok()) return wrong(answer.error().message);
    const char* const note =
        config.auth.hook.checks_access()
            ? "The auth hook was not asked. It decides on what no rule allows or denies.\n"
            : "";
    const char* const mark =
        named && !answer->allowed
            ? "The cluster was not asked. An open tenant allows what no rule denies.\n"
            : "";
    return {answer->allowed ? 0 : 1, answer->text + "\n" + note + mark, ""};
}

}  // namespace quorate::broker
