#include "broker/hook/hook_replies.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/hook/emqx_acl.h"
#include "proto/base/ascii.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/topic.h"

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

// True for 2xx, false for a status that refuses.
Result<bool> read_status(long status) {
    if (status / 100 == 2) return true;
    // 408 and 429 speak of the server's load, and not of the client.
    if (status / 100 == 4 && status != 408 && status != 429) return false;
    return invalid_reply(fmt::format("HTTP status {}{}", status,
                                     status / 100 == 3 ? "; redirects are not followed" : ""));
}

// Members that are null are left out.
Result<json> reply_object(const HookReply& reply) {
    json object =
        check_json(reply.body, {}).ok() ? json::parse(reply.body, nullptr, false) : json();
    if (!object.is_object()) return invalid_reply("the response is not a JSON object");
    for (auto each = object.begin(); each != object.end();)
        each = each->is_null() ? object.erase(each) : std::next(each);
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

std::optional<TokenAccess> read_own_access(const json& lists) {
    if (!lists.is_object()) return std::nullopt;
    TokenAccess access;
    for (auto each = lists.begin(); each != lists.end(); ++each) {
        const bool publish = each.key() == "publish";
        if ((!publish && each.key() != "subscribe") ||
            !read_texts(*each, mqtt::valid_topic_filter,
                        publish ? access.publish : access.subscribe)) {
            return std::nullopt;
        }
    }
    return access;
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
    if (!answer.contains("access")) return proof;
    std::optional<TokenAccess> access = read_own_access(answer["access"]);
    if (!access) return wrong_member("access", "only the lists of filters publish and subscribe");
    proof->access = std::make_shared<const TokenAccess>(std::move(*access));
    return proof;
}

// Of a form, EMQX reads these two fields, whose values need no decoding.
json emqx_form(std::string_view body) {
    json out = json::object();
    for (const std::string_view field : split_fields(body, '&')) {
        const std::string_view name = field.substr(0, field.find('='));
        if (name != field && (name == "result" || name == "is_superuser"))
            out[std::string(name)] = field.substr(name.size() + 1);
    }
    return out;
}

Result<MaybeProof> read_emqx_answer(const json& answer, const LoginContext& context) {
    const json result = answer.value("result", json());
    // The hook is the last method of a chain, so `ignore` refuses the client.
    if (result == "deny" || result == "ignore") return MaybeProof();
    if (result != "allow") return wrong_member("result", "allow, deny or ignore");
    MaybeProof proof = proof_for(context.username);
    if (proof == nullptr) return proof;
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
    TokenAccess access;
    if (superuser == true || superuser == "true" || superuser == 1 || superuser == "1") {
        access.everything = true;
    } else if (answer.contains("acl") && answer["acl"] != json::array()) {
        Result<TokenAccess> listed = read_emqx_acl(answer["acl"], context);
        if (!listed.ok()) return listed.error();
        access = std::move(listed).value();
    } else {
        return proof;
    }
    proof->access = std::make_shared<const TokenAccess>(std::move(access));
    return proof;
}

}  // namespace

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
    const bool emqx = endpoint.format == HookFormat::Emqx;
    const Result<bool> yes =
        go_auth ? read_go_auth_reply(endpoint.response, reply) : read_status(reply.status);
    if (!yes.ok()) return yes.error();
    // In our own format, a 404 or 400 is a mistake of the operator's, which the log should show.
    if (!*yes && !go_auth && !emqx && reply.status != 401 && reply.status != 403)
        return invalid_reply(fmt::format("HTTP status {}", reply.status));
    if (!*yes) return MaybeProof();
    if (go_auth || (emqx && reply.status == 204)) return proof_for(context.username);
    if (emqx && reply.status != 200)
        return invalid_reply(fmt::format("HTTP status {}", reply.status));
    if (emqx && lower_case(reply.content_type).starts_with("application/x-www-form-urlencoded"))
        return read_emqx_answer(emqx_form(reply.body), context);
    const Result<json> object = reply_object(reply);
    if (!object.ok()) return object.error();
    return emqx ? read_emqx_answer(*object, context) : read_own_answer(*object, context);
}

}  // namespace quorate::broker
