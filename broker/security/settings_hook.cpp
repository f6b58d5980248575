#include "broker/security/settings_hook.h"

#include <utility>

#include "broker/auth/jwks_download.h"
#include "broker/hook/hook_requests.h"
#include "broker/http/url.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

HookEndpoint hook_endpoint(const HookConfig& hook) {
    HookEndpoint out;
    out.url = hook.url;
    out.acl_url = hook.acl_url;
    out.superuser_url = hook.superuser_url;
    if (hook.format == HookFormatOption::Emqx) out.format = HookFormat::Emqx;
    if (hook.format == HookFormatOption::GoAuth) out.format = HookFormat::GoAuth;
    if (hook.method == HookMethodOption::Put) out.method = "PUT";
    if (hook.method == HookMethodOption::Get) out.method = "GET";
    out.form = hook.encoding == HookEncodingOption::Form;
    if (hook.response == HookResponseOption::Json) out.response = HookResponse::Json;
    if (hook.response == HookResponseOption::Text) out.response = HookResponse::Text;
    out.body = hook.body;
    out.acl_body = hook.acl_body;
    out.deny_special_chars = hook.deny_special_chars;
    out.user_agent = hook.user_agent;
    out.verify = hook.verify;
    out.tenant_member = hook.tenant_member;
    out.ignored_members = hook.ignored_members;
    return out;
}

void check_hook_address(const HookConfig& hook, const std::string& option, const std::string& url,
                        std::vector<ConfigProblem>& problems) {
    if (url.empty()) return;
    const std::optional<HttpTarget> target = http_target(url);
    if (!target || url.find('#') != std::string::npos) {
        problems.push_back({option,
                            "expected an http:// or https:// URL without a fragment, a user name "
                            "or a password; credentials belong into auth.hook.headers_file"});
    } else if (!target->secure && !target->loopback && !hook.allow_plain_http) {
        problems.push_back({option,
                            "expected https://, because plain HTTP to another machine exposes "
                            "passwords and lets others forge answers; on a trusted network, set "
                            "auth.hook.allow_plain_http: true"});
    } else if (!target->secure && !hook.ca.empty()) {
        problems.push_back({option, "expected https://, because auth.hook.ca is set"});
    }
}

// An option that would have no effect is an error: it may be meant to restrict access.
void check_hook_format(const HookConfig& hook, std::vector<ConfigProblem>& problems) {
    const auto needs = [&](bool is_set, const char* name, bool met, const char* what) {
        if (is_set && !met)
            problems.push_back({std::string("auth.hook.") + name, std::string("needs ") + what});
    };
    const bool go_auth = hook.format == HookFormatOption::GoAuth;
    const bool own = hook.format == HookFormatOption::Quorate;
    const bool form = hook.encoding == HookEncodingOption::Form;
    constexpr const char* kGoAuth = "auth.hook.format: go_auth";
    constexpr const char* kForeign = "auth.hook.format: emqx or go_auth";
    needs(!own, "format", hook.over_http(), "auth.hook.url");
    needs(!hook.headers_file.empty(), "headers_file", hook.over_http(), "auth.hook.url");
    needs(!hook.verify, "verify", hook.over_http(), "auth.hook.url");
    needs(!hook.acl_url.empty(), "acl_url", !own, kForeign);
    needs(!hook.acl_body.empty(), "acl_body", !own && !go_auth && !hook.acl_url.empty(),
          "auth.hook.format: emqx and auth.hook.acl_url");
    needs(!hook.superuser_url.empty(), "superuser_url", go_auth, kGoAuth);
    needs(hook.response != HookResponseOption::Status, "response", go_auth, kGoAuth);
    needs(!hook.body.empty(), "body", !own && !go_auth, "auth.hook.format: emqx");
    needs(hook.method != HookMethodOption::Post, "method", !own, kForeign);
    needs(!hook.tenant_member.empty(), "tenant_member", !go_auth,
          "auth.hook.format: quorate or emqx");
    needs(!hook.ignored_members.empty(), "ignored_members", own, "auth.hook.format: quorate");
    needs(form, "encoding", !own, kForeign);
    needs(form && go_auth, "encoding", hook.method != HookMethodOption::Get,
          "auth.hook.method: post or put");
}

}  // namespace

HookOptions hook_options(const HookConfig& hook) {
    // An HTTP endpoint is not probed, and with cached answers no request may follow its recovery.
    // The timeout is added because a repeated request can take that long to fail.
    const auto failure_expiry =
        hook.over_http() ? hook.timeout + std::chrono::seconds(30) : Milliseconds(0);
    return {{hook.target, hook.ca, hook.cert, hook.key},
            hook.timeout,
            hook.remember,
            hook_endpoint(hook),
            hook.acl_remember,
            hook.acl_cache_bytes.value,
            failure_expiry};
}

std::string check_http_hook(const HookConfig& hook, std::vector<ConfigProblem>& problems) {
    check_hook_format(hook, problems);
    if (!hook.over_http()) return {};
    if (!hook.target.empty())
        problems.push_back({"auth.hook.target", "expected a gRPC target or HTTP URLs, not both"});
    const HookEndpoint endpoint = hook_endpoint(hook);
    if (const Status places = check_hook_url(endpoint); !places.ok()) {
        problems.push_back({"auth.hook.url", places.error().message});
    } else {
        check_hook_address(hook, "auth.hook.url", hook.url, problems);
    }
    if (const Status places = check_hook_url(endpoint, HookCall::Acl);
        !places.ok() && endpoint.format == HookFormat::Emqx) {
        problems.push_back({"auth.hook.acl_url", places.error().message});
    } else {
        check_hook_address(hook, "auth.hook.acl_url", hook.acl_url, problems);
    }
    if (const Status body = check_hook_body(endpoint, HookCall::Acl); !body.ok())
        problems.push_back({"auth.hook.acl_body", body.error().message});
    check_hook_address(hook, "auth.hook.superuser_url", hook.superuser_url, problems);
    if (const Status body = check_hook_body(endpoint); !body.ok())
        problems.push_back({"auth.hook.body", body.error().message});
    if (!hook.user_agent.empty() && !is_printable_name(hook.user_agent, kHookHeadersBytesMax))
        problems.push_back({"auth.hook.user_agent", "expected text without control characters"});
    if (!hook.verify) {
        problems.push_back({"auth.hook.verify",
                            "the endpoint's certificate is not checked, so an attacker on the "
                            "network path can read passwords and log in as any user",
                            "", true});
    }
    if (hook.headers_file.empty()) return {};
    Result<std::string> text = read_file_bytes(hook.headers_file, kHookHeadersBytesMax);
    const auto headers =
        text.ok() ? parse_hook_headers(*text, hook.headers_file, endpoint.format) : text.error();
    if (headers.ok()) return std::move(text).value();
    problems.push_back({"auth.hook.headers_file", headers.error().message});
    return {};
}

}  // namespace quorate::broker
