#include <array>

#include "broker/connector/http/http.h"
#include "broker/connector/http/request_encoder.h"
#include "broker/connector/http/status_rules.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using namespace std::string_literals;

Result<HttpSinkSettings> http_settings(const std::string& keys, const std::string& common = "") {
    static HttpSinkSettings last;
    const std::array kinds{Kind{"http", Queues::Data,
                                [](Section& connector, const Settings& settings) {
                                    last = read_http_settings(connector);
                                    return read_http(connector, settings);
                                },
                                ""}};
    const std::string text =
        "connectors:\n  c:\n    from: in/#\n    queue: {bytes: 1MiB}\n    http: {" + keys +
        "}\n    " + common;
    const auto read = read_definitions({text, "f"}, kinds);
    if (!read) return read.error();
    return last;
}

Message http_message(const std::string& payload, const std::string& topic = "in/a") {
    Message message;
    message.number = 1007;
    message.received_us = 1'700'000'000'000'001;
    message.client_id = "c\"1";
    message.content.topic = topic;
    message.content.payload = payload;
    return message;
}

// The first request for one message, or no route and the body "rejected".
EncodedRequest request_for(const std::string& keys, const Message& message) {
    const Result<HttpSinkSettings> settings = http_settings(keys);
    INFO((settings ? "" : settings.error().message));
    REQUIRE(settings.ok());
    BatchProgress progress(1);
    const EncodedRequest request = encode_request(*settings, {&message, 1}, "s", progress);
    return progress.done() ? EncodedRequest{{}, "rejected", {}} : request;
}

std::string body_for(const std::string& keys, const std::string& payload) {
    return request_for("url: 'http://127.0.0.1/', " + keys, http_message(payload)).body;
}

std::string influx_value(const std::string& type, const std::string& payload) {
    const std::string line = body_for(
        "format: influx, measurement: m, fields: {v: '${payload}'}, types: {v: " + type + "}",
        payload);
    return line == "rejected" ? line : line.substr(4, line.rfind(' ') - 4);
}

TEST_CASE("a JSON record says how its payload is encoded") {
    const std::string head = R"([{"id":"s-1007","topic":"in/a",)"
                             R"("received_at":"2023-11-14T22:13:20.000001Z","client_id":"c\"1",)"
                             R"("payload_encoding":)";
    const auto tail = [&](const std::string& payload) {
        const std::string body = body_for("format: json", payload);
        CHECK(body.substr(0, head.size()) == head);
        return body.substr(head.size());
    };
    CHECK(tail("[1.50, {}]") == R"("json","payload":[1.50, {}]}])");
    CHECK(tail("1},{\\\n") == R"("text","payload":"1},{\\\u000A"}])");
    CHECK(tail("1\0}"s) == R"("text","payload":"1\u0000}"}])");
    CHECK(tail("\xEF\xBB\xBF{}") == "\"text\",\"payload\":\"\xEF\xBB\xBF{}\"}]");
    CHECK(tail(std::string(65, '[') + std::string(65, ']')).starts_with("\"text\""));
    CHECK(tail("\xFF") == R"("base64","payload":"/w=="}])");
}

TEST_CASE("JSON fields keep the types of their values") {
    const std::string keys = "fields: {'a\"': '${json:/a}', b: '${json:/b}', c: 'x${json:/a}'}";
    CHECK(body_for(keys, R"({"a":[true]})") == R"([{"a\"":[true],"b":null,"c":"x[true]"}])");
    CHECK(body_for(keys, "not JSON") == "rejected");
    CHECK(body_for(R"(fields: {"\t": '${payload}'})", "\b\x1f\x7f") ==
          "[{\"\\u0009\":\"\\u0008\\u001F\x7f\"}]");
}

TEST_CASE("a rejected message leaves no trace in its request") {
    const auto settings = http_settings("url: 'http://127.0.0.1/', fields: {a: x, n: '${json:}'}");
    const std::array batch{http_message("x"), http_message("1"), http_message("y"),
                           http_message("2")};
    BatchProgress progress(batch.size());
    const EncodedRequest request = encode_request(*settings, batch, "s", progress);
    CHECK(request.body == R"([{"a":"x","n":1},{"a":"x","n":2}])");
    CHECK(request.members == std::vector<std::size_t>{1, 3});
}

TEST_CASE("a line has sorted tags, escapes and a time that depends on the message alone") {
    CHECK(body_for("format: influx, measurement: '${json:/s}', "
                   "tags: {z: '${json:/s}', a: x, none: '${json:/no}'}, "
                   "fields: {s: '${json:/s}', no: '${json:/no}', 'n n': '1'}, types: {s: string}",
                   R"({"s":"a ,=\"b"})") ==
          R"(a\ \,="b,a=x,z=a\ \,\="b s="a ,=\"b",n\ n=1 1700000000000001007)"
          "\n");
}

TEST_CASE("QoS 0 messages of one microsecond get different times, which a repeat keeps") {
    const auto settings =
        http_settings("url: 'http://127.0.0.1/', format: influx, measurement: m, fields: {v: '1'}");
    Message live = http_message("");
    live.number = 0;
    std::array batch{live, live};
    batch[1].ordinal = 1;
    BatchProgress progress(batch.size());
    CHECK(encode_request(*settings, batch, "s", progress).body ==
          "m v=1 1700000000000001000\nm v=1 1700000000000001001\n");
    progress.confirm(std::array<std::size_t, 1>{0});
    CHECK(encode_request(*settings, batch, "s", progress).body == "m v=1 1700000000000001001\n");
}

TEST_CASE("a field has its declared type or is rejected") {
    CHECK(influx_value("float", "20") == "20");
    CHECK(influx_value("float", "-2.5e-1") == "-0.25");
    CHECK(influx_value("integer", "20.0") == "20i");
    CHECK(influx_value("integer", "-9223372036854775808") == "-9223372036854775808i");
    CHECK(influx_value("boolean", "true") == "true");
    CHECK(influx_value("string", "\\\"") == R"("\\\"")");
    for (const char* text : {"", "nan", "inf", "1e999", "1i", "1,x=2", "open", "9007199254740993"})
        CHECK(influx_value("float", text) == "rejected");
    for (const char* text : {"1.5", "nan", "inf", "9223372036854775808", "1 2"})
        CHECK(influx_value("integer", text) == "rejected");
    CHECK(influx_value("boolean", "1") == "true");
    CHECK(influx_value("boolean", "OFF") == "false");
    CHECK(influx_value("boolean", "2") == "rejected");
    CHECK(influx_value("float", "true") == "1");
    CHECK(influx_value("integer", "false") == "0i");
    CHECK(influx_value("float", "ON") == "1");
    CHECK(influx_value("integer", "TRUE") == "1i");
    CHECK(influx_value("integer", "No") == "0i");
    for (const std::string& text : {"a\nb"s, "\xFF"s, "\0"s, std::string(65'536, 'x')})
        CHECK(influx_value("string", text) == "rejected");
}

TEST_CASE("what the line protocol cannot express is rejected") {
    for (const char* name : {"", "#comment", "a\nb", "a\\", "a\\ b", "\xFF"})
        CHECK(body_for("format: influx, measurement: '${payload}', fields: {v: '1'}", name) ==
              "rejected");
    CHECK(body_for("format: influx, measurement: m, fields: {v: '${json:/v}'}", "{}") ==
          "rejected");
    const std::string timed =
        "format: influx, measurement: m, fields: {v: '1'}, time: '${payload}', time_unit: ms";
    CHECK(body_for(timed, "1.0000019") == "m v=1 1000001\n");
    for (const char* text : {"", "-1", "2263-01-01", "1.x", "9223372036854"})
        CHECK(body_for(timed, text) == "rejected");
}

TEST_CASE("values cannot leave their place in a URL, a header or the response topic") {
    const std::string keys =
        "url: 'http://127.0.0.1/${payload}/x', format: raw, "
        "headers: {X-A: '${payload}'}, response: {topic: '${topic[2]}/r'}";
    const RequestRoute route = request_for(keys, http_message("../?#%\r\n;\xFF")).route;
    CHECK(route.url == "http://127.0.0.1/..%2F%3F%23%25%0D%0A%3B%FF/x");
    CHECK(route.headers.front().second == "../?#%25%0D%0A%3B%FF");
    CHECK(route.response_topic == "a/r");
    for (const std::string& text :
         {""s, "."s, ".."s, std::string(4097, 'x'), std::string(2700, '/')})
        CHECK(request_for(keys, http_message(text)).body == "rejected");
    for (const char* topic : {"in/in", "in/$SYS"})
        CHECK(request_for(keys, http_message("x", topic)).body == "rejected");
}

TEST_CASE("a wrong http section is refused with its line and cause") {
    const std::string url = "url: 'http://127.0.0.1/', ";
    const std::string influx = "format: influx, measurement: m, fields: {v: '1'}, ";
    const std::string oauth =
        "oauth: {token_url: 'https://127.0.0.1/', client_id: a, client_secret_file: f";
    const std::vector<std::pair<std::string, std::string>> cases{
        {url + oauth + ", client_secret: x}", "client_secret_file"},
        {url + oauth + ", parameters: {client_secret: x}}", "client_secret_file"},
        {url + oauth + "}, token_file: t", "takes the place"},
        {url + oauth + "}, header_files: {Authorization: f}", "twice"},
        {url + "oauth: {token_url: 'https://a:b@127.0.0.1/'}", "without credentials"},
        {url + "proxy: 'http://127.0.0.1:1'", "expected a mapping"},
        {url + "proxy: {url: 'http://a:b@127.0.0.1:1'}", "password_file"},
        {url + "proxy: {url: 'http://127.0.0.1'}", "HOST:PORT"},
        {url + "proxy: {url: 'socks5://127.0.0.1:1'}", "HOST:PORT"},
        {url + "proxy: {url: 'http://127.0.0.1:1', username: a}", "together"},
        {"url: 'ftp://127.0.0.1/'", "http:// or https://"},
        {"url: 'http://127.0.0.1${topic}'", "only in its path and query"},
        {"url: 'http://a:b@127.0.0.1/'", "credentials"},
        {"url: 'http:///x'", "malformed"},
        {"url: 'http://127.0.0.1/a b'", "malformed"},
        {"url: 'http://127.0.0.1:99999'", "malformed"},
        {url + "token: x", "token_file"},
        {url + "headers: {authorization: x}", "token_file"},
        {url + "headers: {'a b': x}", "header name"},
        {url + R"(headers: {a: "x\ny"})", "control characters"},
        {url + "headers: {Host: '${topic}'}", "no placeholders"},
        {url + "headers: {Content-Length: '1'}", "itself"},
        {url + "token_file: t, header_files: {Authorization: f}", "twice"},
        {url + "username: a", "together"},
        {url + "tls: {ca: f}", "https://"},
        {url + "reject_statuses: [200]", "400 to 599"},
        {url + "response: {topic: 'in/${id}'}", "loop"},
        {url + "measurement: m", "measurement"},
        {url + influx + "types: {other: string}", "other"},
        {url + influx + "tags: {time: x}", "does not take this name"},
        {url + "url_file: f", "either url or url_file"},
        {"url_file: 'http://127.0.0.1/'", "name of a file"},
        {url + "format: json, body: x", "remove format"},
        {url + "body: {a: b}", "format: object"},
        {url + "body: '{a: ${topic}}'", "expected JSON"},
        {url + "body: '[-${qos}]'", "expected JSON"},
        {url + R"(body: '["\${topic}"]')", "expected JSON"},
        {url + "body: '${topic}', headers: {content-type: application/sql}", "cannot be escaped"},
        {url + "body: x, headers: {Content-Type: '${topic}'}", "without placeholders"},
        {influx + "url: 'http://127.0.0.1/write?db=a&precision=s'", "nanoseconds"}};
    for (const auto& [keys, cause] : cases) {
        const Result<HttpSinkSettings> settings = http_settings(keys);
        const std::string message = settings ? "accepted" : settings.error().message;
        CAPTURE(keys, message);
        CHECK(message.starts_with("f:5: "));
        CHECK(message.find(cause) != std::string::npos);
    }
}

TEST_CASE("the format object sends one message, whose fields may nest") {
    CHECK(body_for("format: object, fields: {a: {b: ['${qos}', [x], {c: '${json:/c}'}], d: {}}}",
                   R"({"c":"\""})") == R"({"a":{"b":[0,["x"],{"c":"\""}],"d":{}}})");
    const auto settings = http_settings("url: 'http://127.0.0.1/', format: object");
    const std::array batch{http_message("1"), http_message("2")};
    BatchProgress progress(batch.size());
    const EncodedRequest request = encode_request(*settings, batch, "s", progress);
    CHECK(request.members == std::vector<std::size_t>{0});
    CHECK(request.body.starts_with(R"({"id":"s-1007",)"));
}

TEST_CASE("values cannot leave their place in a body") {
    const auto body = [](const std::string& type, const std::string& text,
                         const std::string& payload) {
        return body_for("headers: {Content-Type: '" + type + "'}, body: '" + text + "'", payload);
    };
    const std::string json = R"({"\"": "<${payload}>${user}", "v": ${payload}, "u": ${user}})";
    CHECK(body("application/json", json, "\",\\\n") ==
          R"({"\"": "<\",\\\n>", "v": "\",\\\u000A", "u": null})");
    CHECK(body("application/cloudevents+JSON; charset=utf-8", json, "\xFF") ==
          R"({"\"": "</w==>", "v": "/w==", "u": null})");
    CHECK(body_for(R"(body: ' [${json:}, "${json:}", ${json:/0}]')", R"(["a\\"])") ==
          R"( [["a\\"], "[\"a\\\\\"]", "a\\"])");
    CHECK(body("application/x-www-form-urlencoded", "a=${payload}&b=1", "x&c=+ ") ==
          "a=x%26c%3D%2B%20&b=1");
    CHECK(body("text/xml", "<a>${payload}</a>", "</a>&\"") == "<a>&#60;/a&#62;&#38;&#34;</a>");
    CHECK(body("text/xml", "<a>${payload}</a>", "\x01") == "rejected");
    CHECK(body("text/csv", R"(${payload},"${payload}",${qos})", "a\",b") == R"("a"",b","a"",b",0)");
    CHECK(body_for("body: '${topic} is ${payload}'", "\"hot\"") == "in/a is \"hot\"");
    CHECK(body_for("body: '[${json:/t}]'", "not JSON") == "rejected");
}

TEST_CASE("a point takes its time in any form, and its names from the message") {
    const std::string timed =
        "format: influx, measurement: m, fields: {v: '1'}, time: '${payload}'";
    for (const char* text : {"1700000000", "1700000000000", "2023-11-14T23:13:20+01:00"})
        CHECK(body_for(timed, text) == "m v=1 1700000000000000000\n");
    CHECK(body_for(timed + ", time_unit: s", "2023-11-14T22:13:20Z") ==
          "m v=1 1700000000000000000\n");
    const std::string named =
        "format: influx, measurement: m, tags: {'${topic[1]}': x}, "
        "fields: {'${payload}': '1', '${no}': '2'}, types: {'${payload}': integer}";
    CHECK(body_for(named, "a=b").starts_with("m,in=x a\\=b=1i,${no}=2 "));
    for (const char* name : {"", "time", "a\nb"})
        CHECK(body_for(named, name) == "rejected");
}

TEST_CASE("an odd metric is rejected without its neighbours") {
    const auto settings = http_settings(
        "url: 'http://127.0.0.1/', format: influx, measurement: '${json:/name}', "
        "fields: {v: '${json:/number}'}, time: '${qos}', time_unit: s",
        "decode: sparkplug_metrics");
    std::array batch{http_message(""), http_message("")};
    batch[0].documents = {R"({"name":"#a","number":1})", R"({"name":"text"})",
                          R"({"name":"large","number":9007199254740993})"};
    batch[1].documents = {R"({"name":"#a","number":1})", R"({"name":"text"})"};
    BatchProgress progress(batch.size());
    const EncodedRequest request = encode_request(*settings, batch, "s", progress);
    CHECK(request.body == "large v=9007199254740992 0\n");
    REQUIRE(request.odd_records.size() == 1);
    CHECK(request.odd_records[0].record == std::optional<std::size_t>(0));
    CHECK(request.odd_records[0].cause.starts_with("metric #a: measurement: "));
    CHECK(progress.next_open(1) == batch.size());
}

TEST_CASE("a status is ambiguous only if a message can have caused it") {
    using enum WriteResult::Kind;
    const auto kinds = [](const std::string& keys, std::initializer_list<long> statuses) {
        const HttpSinkSettings settings = http_settings(keys).value();
        std::vector<WriteResult::Kind> out;
        for (const long status : statuses)
            out.push_back(kind_of_status(settings, status));
        return out;
    };
    const std::string url = "url: 'http://127.0.0.1/'";
    CHECK(kinds(url + ", format: raw", {301, 401, 405, 407, 503}) == std::vector(5, Retry));
    CHECK(kinds(url, {423, 429, 507}) == std::vector(3, Deferred));
    CHECK(kinds("url: 'http://127.0.0.1/${topic}', reject_statuses: [401], oauth: {token_url: "
                "'https://127.0.0.1/', client_id: a, client_secret_file: f}",
                {401}) == std::vector{Retry});
    CHECK(kinds(url, {400, 409, 415, 422}) == std::vector(4, Refused));
    CHECK(kinds(url, {404, 413, 500, 504}) == std::vector{Unroutable, TooLarge, Failed, TimedOut});
    CHECK(kinds(url + ", reject_statuses: [404, 503]", {404, 503}) == std::vector(2, Refused));
    CHECK(kinds("url: 'http://127.0.0.1/${topic}'", {301, 401}) == std::vector(2, Unroutable));
    CHECK(kinds(url + ", format: influx, measurement: m, fields: {v: '1'}", {403, 404}) ==
          std::vector(2, Retry));
}

TEST_CASE("a response that tells of a passing state blames no message") {
    const HttpSinkSettings settings =
        http_settings("url: 'http://127.0.0.1/', format: influx, measurement: m, fields: {v: '1'}")
            .value();
    HttpResponse response;
    response.status = 500;
    response.body = R"json({"error":"engine: cache-max-memory-size exceeded: (9/8)"})json";
    CHECK(kind_of_response(settings, response) == WriteResult::Kind::Deferred);
    response.status = 409;
    CHECK(kind_of_response(settings, response) == WriteResult::Kind::Refused);
    response.retry_after = std::chrono::seconds(1);
    CHECK(kind_of_response(settings, response) == WriteResult::Kind::Deferred);
}

TEST_CASE("the formats for one message take no batch") {
    const std::string url = "url: 'http://127.0.0.1/', ";
    CHECK(http_settings(url + "format: object", "batch: {messages: 1}").ok());
    CHECK_FALSE(http_settings(url + "format: object", "batch: {messages: 2}").ok());
    CHECK_FALSE(http_settings(url + "format: raw", "batch: {messages: 1}").ok());
}

TEST_CASE("the target has neither the path nor the query of the URL") {
    CHECK(http_settings("url: 'http://127.0.0.1:1/'")->target() == "http://127.0.0.1:1/");
    CHECK(http_settings("url: 'http://127.0.0.1/secret'")->target() == "http://127.0.0.1/...");
    CHECK(http_settings("url: 'http://127.0.0.1?secret'")->target() == "http://127.0.0.1/...");
    CHECK(http_settings("url_file: hook.url")->target() == "the URL in hook.url");
}

}  // namespace
}  // namespace quorate::broker::connector
