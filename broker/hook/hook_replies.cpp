#include "broker/hook/hook_replies.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/access/client_rules.h"
#include "proto/base/ascii.h"
#include "proto/base/json_keys.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

using nlohmann::json;
using MaybeProof = std::unique_ptr<Proof>;

constexpr std::size_t kReplyNameBytesMax = 4096;
constexpr std::size_t kReplyGroupsMax = 1024;

Error invalid_reply(std::string cause) {
    return {ErrorCode::Unavailable, std::move(cause)};
}

Error wrong_member(std::string_view name, std::string_view expected) {
    return invalid_reply(fmt::format("expected {} for \"{}\" in the response", expected, name));
}

Error repeated_member(std::string_view name) {
    constexpr std::size_t kShownMax = 31;  // shorter than any token
    return invalid_reply(fmt::format("the response has the member {} twice",
                                     json_string(name.substr(0, kShownMax))));
}

// True for 2xx, false for a status that refuses.
Result<bool> read_status(long status) {
    if (status / 100 == 2) return true;
    // 408 and 429 speak of the server's load, and not of the client.
    if (status / 100 == 4 && status != 408 && status != 429) return false;
    return invalid_reply(fmt::format("HTTP status {}{}", status,
                                     status / 100 == 3 ? "; redirects are not followed" : ""));
}

// Members that are null are left out, and `nulls` gets their names.
Result<json> reply_object(const HookReply& reply, std::vector<std::string>* nulls = nullptr) {
    json object =
        check_json(reply.body, {}).ok() ? json::parse(reply.body, nullptr, false) : json();
    if (!object.is_object()) return invalid_reply("the response is not a JSON object");
    if (const auto name = repeated_json_key(reply.body)) return repeated_member(*name);
    for (auto each = object.begin(); each != object.end();) {
        if (each->is_null() && nulls != nullptr) nulls->push_back(each.key());
        each = each->is_null() ? object.erase(each) : std::next(each);
    }
    return Result<json>(std::move(object));
}

MaybeProof proof_for(const std::string& username) {
    if (username.empty()) return nullptr;
    auto proof = std::make_unique<Proof>();
    proof->username = username;
    proof->method = AuthMethod::Hook;
    return proof;
}

bool is_reply_name(std::string_view text) {
    return is_printable_name(text, kReplyNameBytesMax);
}

// False unless `list` holds only texts that fit.
template <typename Fits>
bool read_texts(const json& list, Fits fits, std::vector<std::string>& out) {
    if (!list.is_array()) return list.is_null();
    for (const json& each : list) {
        if (!each.is_string() || !fits(each.get_ref<const std::string&>())) return false;
        out.push_back(each.get<std::string>());
    }
    return true;
}

Result<MaybeProof> with_rights(MaybeProof proof, const json& answer, const char* member,
                               RightsSource source) {
    if (!answer.contains(member)) return proof;
    auto rules = read_client_rules(answer[member], source);
    if (!rules)
        return invalid_reply(fmt::format("the {} of the response cannot be honoured: {}", member,
                                         rules.error().message));
    proof->access = std::move(rules).value();
    return proof;
}

void find_unknown(const json& object, const std::string& path,
                  std::initializer_list<std::string_view> known, std::vector<std::string>& found) {
    if (!object.is_object()) return;
    for (auto each = object.begin(); each != object.end(); ++each) {
        if (std::ranges::count(known, each.key()) == 0) found.push_back(path + each.key());
    }
}

std::vector<std::string> unknown_members(const json& answer) {
    std::vector<std::string> found;
    find_unknown(answer, "",
                 {"allowed", "username", "groups", "valid_s", "validS", "access", "rules"}, found);
    for (const std::string member : {"access", "rules"}) {
        const auto rights = answer.find(member);
        if (rights == answer.end()) continue;
        find_unknown(*rights, member + ".", {"publish", "subscribe"}, found);
        if (!rights->is_array()) continue;
        for (const json& rule : *rights) {
            const char* const topic = rule.contains("topic") ? "topic" : "topics";
            find_unknown(rule, member + ".", {"permission", "action", topic, "qos", "retain"},
                         found);
        }
    }
    return found;
}

// Of an answer that lets its client in. `nulls` are the members that were null.
Status check_members(const HookEndpoint& endpoint, const json& answer,
                     std::vector<std::string> nulls) {
    if (answer.contains("valid_s") && answer.contains("validS")) return repeated_member("valid_s");
    const std::string& tenant = endpoint.tenant_member;
    const auto is_meant = [&](const std::string& name) {
        return std::ranges::count(endpoint.ignored_members, name) > 0 ||
               (!tenant.empty() && name == tenant.substr(0, tenant.find('.')));
    };
    for (const std::string& name : unknown_members(answer)) {
        if (!is_meant(name)) return unused_member_error(name, false);
    }
    const bool has_rules = answer.contains("rules") && answer["rules"] != json::array();
    if (answer.contains("access") || has_rules) return {};
    // Many languages write a list without entries as null, and protobuf takes an empty list for
    // none. Its author may mean no rights.
    if (answer.contains("rules")) nulls.emplace_back("rules");
    for (const std::string& name : nulls) {
        const bool harmless =
            name == "username" || name == "groups" || name == "valid_s" || name == "validS";
        if (!harmless && !is_meant(name))
            return unused_member_error(name, name == "access" || name == "rules");
    }
    return {};
}

// As in hook.proto, where an empty condition holds for everything.
Result<MaybeProof> with_rules(MaybeProof proof, json answer) {
    if (!answer["rules"].is_array()) return wrong_member("rules", "a list of rules");
    if (answer.contains("access"))
        return invalid_reply("expected either \"access\" or \"rules\" in the response");
    for (json& rule : answer["rules"]) {
        if (rule.contains("qos") && rule["qos"] == json::array()) rule.erase("qos");
        if (rule.contains("retain") && rule["retain"] == json("")) rule.erase("retain");
    }
    return with_rights(std::move(proof), answer, "rules", RightsSource::Hook);
}

Result<MaybeProof> read_own_answer(const json& answer, const LoginContext& context) {
    const json allowed = answer.value("allowed", json());
    // protobuf's JSON leaves out what is false, so a no may be empty.
    if (answer.empty() || allowed == false) return MaybeProof();
    if (allowed != true) return wrong_member("allowed", "true or false");
    const json name = answer.value("username", json(""));
    const bool named = name != json("");
    if (!name.is_string() || (named && !is_reply_name(name.get_ref<const std::string&>())))
        return wrong_member("username", "a name");
    MaybeProof proof = proof_for(named ? name.get<std::string>() : context.username);
    if (proof == nullptr) return proof;
    if (!read_texts(answer.value("groups", json()), is_reply_name, proof->groups) ||
        proof->groups.size() > kReplyGroupsMax) {
        return wrong_member("groups", "a list of at most 1024 names");
    }
    const json valid = answer.value("valid_s", answer.value("validS", json(0U)));
    if (!valid.is_number_unsigned() || valid.get<uint64_t>() > UINT32_MAX)
        return wrong_member("valid_s", "a whole number of seconds");
    if (valid != 0) proof->ends_at = context.now + std::chrono::seconds(valid.get<uint32_t>());
    if (answer.contains("acl")) return wrong_member("acl", "the name \"access\"");
    if (answer.contains("rules") && answer["rules"] != json::array())
        return with_rules(std::move(proof), answer);
    return with_rights(std::move(proof), answer, "access", RightsSource::Hook);
}

// Dots in `member` lead into nested objects.
void read_tenant(const json& answer, std::string_view member, Proof& proof) {
    if (member.empty()) return;
    const json* at = &answer;
    for (const std::string_view name : split_fields(member, '.')) {
        const auto found = at->find(std::string(name));
        proof.lacks_tenant = found == at->end();
        if (proof.lacks_tenant) return;
        at = &*found;
    }
    if (at->is_string()) proof.tenant = at->get<std::string>();
    proof.lacks_tenant = proof.tenant.empty();
}

// Of a form, EMQX reads these two fields, whose values need no decoding.
Result<json> emqx_form(std::string_view body) {
    json out = json::object();
    for (const std::string_view field : split_fields(body, '&')) {
        const std::string_view name = field.substr(0, field.find('='));
        if (name == field || (name != "result" && name != "is_superuser")) continue;
        if (!out.emplace(std::string(name), field.substr(name.size() + 1)).second)
            return repeated_member(name);
    }
    return Result<json>(std::move(out));
}

// Null: it refuses. The hook is the last to be asked, so `ignore` refuses too.
Result<json> emqx_allowance(const HookReply& reply) {
    const Result<bool> yes = read_status(reply.status);
    if (!yes.ok()) return yes.error();
    if (!*yes || reply.status == 204) return Result<json>(*yes ? json::object() : json());
    if (reply.status != 200) return invalid_reply(fmt::format("HTTP status {}", reply.status));
    const bool form =
        lower_case(reply.content_type).starts_with("application/x-www-form-urlencoded");
    Result<json> answer = form ? emqx_form(reply.body) : reply_object(reply);
    if (!answer.ok()) return answer;
    const json result = answer->value("result", json());
    if (result == "deny" || result == "ignore") return Result<json>(json());
    if (result != "allow") return wrong_member("result", "allow, deny or ignore");
    return answer;
}

Result<MaybeProof> read_emqx_answer(const HookEndpoint& endpoint, const HookReply& reply,
                                    const LoginContext& context) {
    const Result<json> allowance = emqx_allowance(reply);
    if (!allowance.ok()) return allowance.error();
    const json& answer = *allowance;
    if (answer.is_null()) return MaybeProof();
    MaybeProof proof = proof_for(context.username);
    if (proof == nullptr) return proof;
    read_tenant(answer, endpoint.tenant_member, *proof);
    if (answer.value("clientid_override", json("")) != json(""))
        return invalid_reply("the clientid_override of the response cannot be honoured");
    if (answer.contains("expire_at")) {
        const json& end = answer["expire_at"];
        constexpr uint64_t kYear5000 = 95'617'584'000;  // later ones are milliseconds
        if (!end.is_number_unsigned() || end.get<uint64_t>() > kYear5000)
            return wrong_member("expire_at", "a Unix time in seconds");
        const auto left = std::chrono::seconds(end.get<int64_t>()) - context.wall;
        if (left.count() <= 0) return MaybeProof();
        proof->ends_at = context.now + left;
    }
    const json superuser = answer.value("is_superuser", json());
    if (superuser != true && superuser != "true" && superuser != 1 && superuser != "1")
        return with_rights(std::move(proof), answer, "acl", RightsSource::EmqxHook);
    proof->access = superuser_rules();
    return proof;
}

}  // namespace

Error unused_member_error(std::string_view member, bool is_empty) {
    constexpr std::size_t kMemberBytesMax = 64;
    std::string_view shown = member.substr(0, kMemberBytesMax);
    while (!mqtt::valid_utf8(shown))
        shown.remove_suffix(1);
    return invalid_reply(fmt::format(
        fmt::runtime(
            is_empty
                ? "\"{0}\" is empty in the response, and would limit nothing; send \"access\": [] "
                  "to grant nothing, or add {0} to auth.hook.ignored_members"
                : "the response has the unknown member \"{0}\", which may be meant as a limit; "
                  "correct it, or add it to auth.hook.ignored_members"),
        shown));
}

Result<bool> read_go_auth_reply(HookResponse mode, const HookReply& reply) {
    Result<bool> status = read_status(reply.status);
    if (!status.ok() || !*status || mode == HookResponse::Status) return status;
    if (mode == HookResponse::Text) return reply.body == "ok";
    const Result<json> object = reply_object(reply);
    if (!object.ok()) return object.error();
    std::optional<bool> ok;
    // Go matches the names of members without their case, and endpoints do send "Ok".
    for (auto each = object->begin(); each != object->end(); ++each) {
        if (!equals_without_case(each.key(), "ok")) continue;
        if (!each->is_boolean()) return wrong_member("ok", "true or false");
        ok = ok.value_or(true) && each->get<bool>();
    }
    return ok.value_or(false);
}

Result<std::unique_ptr<Proof>> read_login_reply(const HookEndpoint& endpoint,
                                                const HookReply& reply,
                                                const LoginContext& context) {
    const bool go_auth = endpoint.format == HookFormat::GoAuth;
    if (endpoint.format == HookFormat::Emqx) return read_emqx_answer(endpoint, reply, context);
    const Result<bool> yes =
        go_auth ? read_go_auth_reply(endpoint.response, reply) : read_status(reply.status);
    if (!yes.ok()) return yes.error();
    // In our own format, a 404 or 400 is a mistake of the operator's, which the log should show.
    if (!*yes && !go_auth && reply.status != 401 && reply.status != 403)
        return invalid_reply(fmt::format("HTTP status {}", reply.status));
    if (!*yes) return MaybeProof();
    if (go_auth) return proof_for(context.username);
    std::vector<std::string> nulls;
    const Result<json> object = reply_object(reply, &nulls);
    if (!object.ok()) return object.error();
    Result<MaybeProof> proof = read_own_answer(*object, context);
    if (!proof.ok() || *proof == nullptr) return proof;
    if (const Status meant = check_members(endpoint, *object, std::move(nulls)); !meant.ok())
        return meant.error();
    read_tenant(*object, endpoint.tenant_member, **proof);
    return proof;
}

Result<bool> read_acl_reply(const HookEndpoint& endpoint, const HookReply& reply) {
    if (endpoint.format != HookFormat::Emqx) return read_go_auth_reply(endpoint.response, reply);
    const Result<json> allowance = emqx_allowance(reply);
    if (!allowance.ok()) return allowance.error();
    return !allowance->is_null();
}

}  // namespace quorate::broker
