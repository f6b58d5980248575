// libFuzzer target: any bytes as the response of an HTTP auth hook, as its templates and headers,
// and as what a client says of itself.
// Oracle: only a 2xx lets anybody in, under a name and with consistent rights; no request has
// a line break in its URL or in a header.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/access/access_rules.h"
#include "broker/hook/hook_replies.h"
#include "broker/hook/hook_requests.h"
#include "proto/base/assert.h"
#include "proto/base/text.h"

namespace quorate::broker {
namespace {

void read_reply(const HookEndpoint& endpoint, const HookReply& reply) {
    const auto proof = read_login_reply(endpoint, reply, {"bob", {}, {}});
    if (!proof.ok() || *proof == nullptr) return;
    ASSERT(reply.status == 200, "only a success lets a client in");
    ASSERT(is_printable_name((*proof)->username, SIZE_MAX), "a name that a log can bear");
    Principal who;
    who.access = (*proof)->access.get();
    const AccessRules none;
    const AccessVerdict verdict =
        none.decide_subscription(who, "a/#", subscribe_kind(mqtt::QoS::AtLeastOnce, false));
    ASSERT(!verdict.allowed || none.decide(who, "a/b", kAllSubscribe).allowed,
           "a subscription is allowed only with its topics");
}

void make_request(HookEndpoint endpoint, const std::string& text) {
    endpoint.url = "http://localhost/" + text;
    if (!is_printable_name(text, SIZE_MAX) || !check_hook_url(endpoint).ok())
        endpoint.url = "http://localhost/${username}";
    endpoint.body = text;
    if (!check_hook_body(endpoint).ok()) endpoint.body.clear();
    const auto parsed = parse_hook_headers(text, "fuzz", endpoint.format);
    HookClient client;
    client.username = client.client_id = text;
    client.password = SecretText(text);
    const auto request = login_request(
        endpoint, parsed.ok() ? *parsed : std::vector<std::string>{"Key: ${password}"}, client);
    if (!request) return;
    const auto one_line = [](const SecretText& part) {
        return part.view().find_first_of("\r\n") == std::string_view::npos;
    };
    ASSERT(one_line(request->url) && std::ranges::all_of(request->headers, one_line),
           "a client cannot add a line to the request");
}

}  // namespace
}  // namespace quorate::broker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker;
    const std::string text(std::string_view(reinterpret_cast<const char*>(data), size));
    HookEndpoint endpoint;
    endpoint.response = HookResponse::Json;
    for (const HookFormat format : {HookFormat::Quorate, HookFormat::GoAuth, HookFormat::Emqx}) {
        endpoint.format = format;
        read_reply(endpoint, {200, "application/json", text});
        read_reply(endpoint, {200, "application/x-www-form-urlencoded", text});
        read_reply(endpoint, {302, "", text});
        make_request(endpoint, text);
    }
    endpoint.method = "GET";
    make_request(endpoint, text);
    return 0;
}
