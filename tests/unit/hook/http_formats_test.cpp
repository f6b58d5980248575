#include <algorithm>
#include <string>

#include "broker/hook/hook_replies.h"
#include "broker/hook/hook_requests.h"
#include "tests/unit/access/rights.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using namespace std::chrono_literals;
using Filters = std::vector<std::string>;

HookEndpoint endpoint_of(HookFormat format) {
    HookEndpoint endpoint;
    endpoint.url = "http://localhost/login";
    endpoint.format = format;
    return endpoint;
}

std::optional<HookRequest> request_for(const HookEndpoint& endpoint, const std::string& user,
                                       std::string_view password,
                                       const std::vector<std::string>& headers = {}) {
    HookClient client;
    client.client_id = "c1";
    client.username = user;
    client.password = SecretText(password);
    client.address = "192.0.2.1";
    return login_request(endpoint, headers, client);
}

Result<std::unique_ptr<Proof>> answered(HookFormat format, const std::string& body,
                                        long status = 200) {
    return read_login_reply(endpoint_of(format), {status, "application/json", body},
                            {"bob", 1s, 1000s});
}

Result<std::unique_ptr<Proof>> with_acl(const std::string& acl) {
    return answered(HookFormat::Emqx, R"({"result": "allow", "acl": )" + acl + "}");
}

TEST_CASE("what a client says is escaped for its place in the request", "[hook]") {
    HookEndpoint endpoint = endpoint_of(HookFormat::Emqx);
    endpoint.url = "http://localhost/u/${username}?ip=${peerhost}";
    endpoint.body = R"({"p": "${password}", "n": [1, "${clientid}"]})";
    const auto posted = request_for(endpoint, "a/b?", "\"${username}");
    CHECK(posted.value().url.view() == "http://localhost/u/a%2Fb%3F?ip=192.0.2.1");
    CHECK(posted.value().body.view() == R"({"p":"\"${username}","n":[1,"c1"]})");
    CHECK_FALSE(request_for(endpoint, "..", "x").has_value());
    CHECK_FALSE(request_for(endpoint, "a", "\xFF").has_value());
    CHECK_FALSE(request_for(endpoint, "a", "x\r\nAdmin: 1", {"Key: ${password}"}).has_value());
    endpoint.method = "GET";
    endpoint.body = R"({"p": "${password}"})";
    const auto got = request_for(endpoint, "a", "&x=\xFF");
    CHECK(got.value().url.view() == "http://localhost/u/a?ip=192.0.2.1&p=%26x%3D%FF");
    CHECK(got.value().body.view().empty());
}

TEST_CASE("the member rules is honoured as in hook.proto, or refuses the login", "[hook]") {
    const auto with = [](const std::string& members) {
        return answered(HookFormat::Quorate, R"({"allowed": true, "rules": )" + members + "}");
    };
    const std::string rules =
        R"([{"permission": "deny", "action": "all", "topic": "a/b", "qos": [], "retain": ""},)"
        R"( {"permission": "allow", "action": "all", "topic": "a/#"}])";
    const auto access = with(rules).value()->access;
    CHECK(rights::writes(*access, "a/a"));
    CHECK_FALSE(rights::writes(*access, "a/b"));
    CHECK_FALSE(rights::writes(*access, "b"));
    for (const char* wrong : {"[]", "{}", "1", "[1]", R"([{"permission": "deny", "topik": "a"}])"})
        CHECK_FALSE(with(wrong).ok());
    CHECK_FALSE(with(rules + R"(, "access": {})").ok());
}

TEST_CASE("a member that would limit nothing refuses the login until it is listed", "[hook]") {
    const auto with = [](const std::string& members, std::vector<std::string> ignored = {}) {
        HookEndpoint endpoint = endpoint_of(HookFormat::Quorate);
        endpoint.ignored_members = std::move(ignored);
        return read_login_reply(endpoint, {200, "application/json", "{" + members + "}"}, {"bob"});
    };
    for (const std::string member : {R"("acess": {"publish": []})", R"("acess": null)",
                                     R"("access": null)", R"("rules": null)", R"("rules": [])"}) {
        INFO(member);
        const std::string name = member.substr(1, member.find('"', 1) - 1);
        const auto refused = with(R"("allowed": true, )" + member, {"other"});
        REQUIRE_FALSE(refused.ok());
        CHECK(refused.error().message.contains('"' + name + '"'));
        CHECK(with(R"("allowed": true, )" + member, {name}).value()->access == nullptr);
        CHECK(with(R"("allowed": false, )" + member).value() == nullptr);
    }
    CHECK_FALSE(with(R"("allowed": true, "access": [], "expires": 1)").ok());
    CHECK(with(R"("allowed": true, "access": [], "rules": null)").value()->access != nullptr);
    CHECK(with(R"("allowed": true, "groups": null, "username": null)").value() != nullptr);
}

TEST_CASE("a password that is no text is sent in Base64", "[hook]") {
    const auto request = request_for(endpoint_of(HookFormat::Quorate), "a", "\xFF");
    CHECK(request.value().body.view() ==
          R"({"client_id":"c1","username":"a","password_base64":"/w==",)"
          R"("address":"192.0.2.1","listener":""})");
}

TEST_CASE("templates and headers that cannot work are refused", "[hook]") {
    HookEndpoint endpoint = endpoint_of(HookFormat::Emqx);
    for (const char* url : {"http://${username}/", "http://h:${peerport}", "http://h/${zone}"}) {
        endpoint.url = url;
        CHECK_FALSE(check_hook_url(endpoint).ok());
    }
    endpoint.form = true;
    for (const char* body : {"[]", "{", R"({"a": "${user}"})", R"({"a": {}})"}) {
        endpoint.body = body;
        CHECK_FALSE(check_hook_body(endpoint).ok());
    }
    for (const char* line : {"hush", "A B: hush", "A:", "Content-Length: 1", "A: hush${x}"}) {
        const auto headers = parse_hook_headers(line, "f", HookFormat::Emqx);
        REQUIRE_FALSE(headers.ok());
        CHECK(headers.error().message.find("hush") == std::string::npos);
    }
}

TEST_CASE("an answer in Quorate's format is taken whole or not at all", "[hook]") {
    const auto full = answered(HookFormat::Quorate, R"({"allowed": true, "username": "b",
        "groups": ["g"], "valid_s": 2, "access": {"publish": ["a/#"]}})");
    REQUIRE((full.ok() && *full != nullptr));
    CHECK(((*full)->username == "b" && (*full)->groups == Filters{"g"} && (*full)->ends_at == 3s));
    CHECK(rights::writes(*(*full)->access, "a/b"));
    CHECK(answered(HookFormat::Quorate, R"({"allowed": false})").value() == nullptr);
    CHECK(answered(HookFormat::Quorate, R"({"allowed": true})", 403).value() == nullptr);
    for (const char* body :
         {"", "true", R"({"allowed": "true"})", R"({"result": "allow"})", R"({"allowed": true} x)",
          R"({"allowed": true, "groups": "g"})", R"({"allowed": true, "valid_s": -1})",
          R"({"allowed": true, "username": "a\nb"})", R"({"allowed": true, "acl": []})",
          R"({"allowed": false, "allowed": true})",
          R"({"allowed": true, "valid_s": 1, "validS": 2})",
          R"({"allowed": true, "access": {"publish": [], "publish": ["#"]}})",
          R"({"allowed": true, "access": {"deny": ["a"]}})",
          R"({"allowed": true, "access": {"publish": ["a#"]}})"}) {
        INFO(body);
        CHECK_FALSE(answered(HookFormat::Quorate, body).ok());
    }
}

TEST_CASE("only allow or 204 lets a client in by EMQX's format", "[hook]") {
    CHECK(answered(HookFormat::Emqx, "", 204).value() != nullptr);
    for (const char* body : {R"({"result": "deny"})", R"({"result": "ignore"})",
                             R"({"result": "allow", "expire_at": 999})"})
        CHECK(answered(HookFormat::Emqx, body).value() == nullptr);
    for (const char* body : {"", "{}", R"({"result": "allow", "expire_at": 1700000000000})"})
        CHECK_FALSE(answered(HookFormat::Emqx, body).ok());
    const auto root =
        answered(HookFormat::Emqx, R"({"result":"allow","is_superuser":true,"expire_at":1005})");
    CHECK((rights::writes(*root.value()->access, "$any") && root.value()->ends_at == 6s));
}

TEST_CASE("an acl of EMQX is honoured, or the client is not let in", "[hook]") {
    const std::string own = R"({"permission":"allow","action":"all","topic":"d/${clientid}/#"})";
    const std::string rest = R"({"permission":"deny","action":"all","topic":"#"})";
    const auto of = [](const std::string& rules) {
        return *with_acl("[" + rules + "]").value()->access;
    };
    CHECK(rights::writes(of(own), "d/c1/x"));
    CHECK_FALSE(rights::writes(of(""), "d/c1/x"));
    CHECK_FALSE(rights::writes(of(rest + "," + own), "d/c1/x"));
    CHECK_FALSE(of(own).exclusive);
    CHECK(of(own + "," + rest).exclusive);
    CHECK_FALSE(rights::subscribes(of(own), "d/+/#", "+"));
    CHECK_FALSE(rights::writes(*with_acl(R"({"all": ["eq b/#"]})").value()->access, "b/c"));
    const ClientRules exact =
        of(R"({"permission":"deny","action":"all","topic":"eq d/c1/#"},)" + own);
    CHECK((rights::subscribes(exact, "d/c1/+") && !rights::subscribes(exact, "d/c1/#")));
    const ClientRules narrow =
        of(R"({"permission":"allow","action":"all","topic":"a","qos":"0,1","retain":false})");
    CHECK(rights::writes(narrow, "a", publish_kind(mqtt::QoS::AtLeastOnce, false)));
    CHECK_FALSE(rights::writes(narrow, "a", publish_kind(mqtt::QoS::AtLeastOnce, true)));
    CHECK_FALSE(rights::writes(narrow, "a", publish_kind(mqtt::QoS::ExactlyOnce, false)));
    for (const std::string& acl :
         Filters{R"([{"permission":"deny","action":"all","topic":"a","zone":"x"}])",
                 R"([{"permission":"allow","action":"publish","topic":"a","qos":[3]}])",
                 R"([{"permission":"allow","action":"publish","topic":"${client_attrs.a}"}])",
                 R"([{"permission":"allow","action":"publish"}])", R"({"deny": []})", "1"}) {
        INFO(acl);
        CHECK_FALSE(with_acl(acl).ok());
    }
}

TEST_CASE("a failure of a go-auth endpoint is never taken for a no", "[hook]") {
    const auto read = [](HookResponse mode, long status, const char* body) {
        const Result<bool> yes = read_go_auth_reply(mode, {status, "", body});
        return std::string(!yes.ok() ? "error" : (*yes ? "yes" : "no"));
    };
    CHECK(read(HookResponse::Status, 201, "anything") == "yes");
    CHECK(read(HookResponse::Text, 200, "ok") == "yes");
    CHECK(read(HookResponse::Text, 200, "ok\n") == "no");
    CHECK(read(HookResponse::Text, 404, "ok") == "no");
    CHECK(read(HookResponse::Json, 200, R"({"Ok": true, "Error": ""})") == "yes");
    CHECK(read(HookResponse::Json, 200, R"({"ok": false, "error": "no"})") == "no");
    CHECK(read(HookResponse::Json, 200, R"({"ok": "true"})") == "error");
    CHECK(read(HookResponse::Json, 200, "<html>") == "error");
    for (const long status : {302, 408, 429, 500, 503})
        CHECK(read(HookResponse::Status, status, "") == "error");
}

}  // namespace
}  // namespace quorate::broker
