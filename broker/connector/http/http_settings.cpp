#include "broker/connector/http/http_settings.h"

#include <algorithm>
#include <array>
#include <set>

#include "broker/connector/http/http_sender.h"
#include "broker/connector/http/request_encoder.h"
#include "broker/http/url.h"
#include "proto/base/ascii.h"
#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

using HttpFormat = HttpSinkSettings::Format;

void read_http_url(Section& http, HttpSinkSettings& out) {
    out.url_file = http.text("url_file", "");
    if (!out.url_file.empty()) {
        if (http.has("url")) http.fail("url", "use either url or url_file");
        if (out.url_file.find("://") != std::string::npos)
            http.fail("url_file", "url_file: expected the name of a file that holds the URL");
        return;
    }
    (void)http.templated("url");  // for its messages, which may quote a placeholder
    const Status set = out.set_url(http.text("url"));
    if (!set) http.fail("url", set.error().message);
}

void read_http_format(Section& connector, Section& http, HttpSinkSettings& out) {
    const bool body = http.has("body");
    out.format = static_cast<HttpFormat>(
        http.choice("format", {"json", "raw", "influx", "object", "jsonl"}, body ? 1 : 0));
    if (body && out.format != HttpFormat::Raw)
        http.fail("body", "body takes the place of a format; remove format");
    if (!out.one_message_a_request()) return;
    out.sink.one_record = true;
    if (out.sink.decode == Decode::SparkplugMetrics)
        connector.fail("decode", "decode: sparkplug_metrics needs the format json or influx");
    // Earlier releases take no batch of 1 with raw either, and must be able to read what is stored.
    const bool plain_raw = out.format == HttpFormat::Raw && !body;
    if (connector.has("batch") && (plain_raw || out.sink.batch.messages != 1))
        connector.fail("batch", "body and the formats raw and object send no batches");
    out.sink.batch.messages = 1;
}

std::string_view default_content_type(Section& http, HttpFormat format) {
    constexpr std::string_view kJson = "application/json";
    constexpr std::string_view kText = "text/plain; charset=utf-8";
    if (format == HttpFormat::Influx) return kText;
    if (format == HttpFormat::JsonLines) return "application/x-ndjson";
    if (format != HttpFormat::Raw) return kJson;
    if (http.shape("body") != Section::Shape::Scalar) return "application/octet-stream";
    const std::string body = http.text("body");
    return body.find_first_of("{[") == body.find_first_not_of(" \t\r\n") ? kJson : kText;
}

// Requires: the headers are read.
void read_http_body(Section& http, HttpSinkSettings& out) {
    if (!http.has("body")) return;
    if (http.shape("body") == Section::Shape::Map) {
        return http.fail("body",
                         "body: expected a text; put JSON in single quotes, or use "
                         "format: object with fields");
    }
    const auto type = std::ranges::find_if(out.headers, [](const auto& header) {
        return equals_without_case(header.first, "content-type");
    });
    if (type == out.headers.end() || !type->second.constant())
        return http.fail("body", "body needs a Content-Type in headers, without placeholders");
    auto body = BodyTemplate::make(http.templated("body"), type->second.shape());
    if (!body) return http.fail("body", "body: " + body.error().message);
    out.body = std::move(body).value();
}

void check_header_name(Section& map, const std::string& name, std::set<std::string>& seen) {
    constexpr std::array<std::string_view, 5> kReserved{"connection", "content-length", "expect",
                                                        "transfer-encoding", "upgrade"};
    const std::string lower = lower_case(name);
    if (lower.empty() ||
        lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
        map.fail(name, "a header name consists of letters, digits, -, _ and .");
    } else if (std::ranges::find(kReserved, lower) != kReserved.end()) {
        map.fail(name, "the connector sets the header " + name + " itself");
    } else if (!seen.insert(lower).second) {
        map.fail(name, "the header " + name + " is set twice");
    }
}

void read_http_headers(Section& http, HttpSinkSettings& out) {
    std::set<std::string> seen;
    if (!out.token_file.empty() || !out.username.empty() || out.oauth) seen.insert("authorization");
    Section headers = http.section("headers");
    for (const std::string& name : headers.keys()) {
        if (lower_case(name) == "authorization")
            headers.refuse_secret(name, "token_file, password_file or header_files");
        check_header_name(headers, name, seen);
        Template value = headers.templated(name);
        if (mqtt::traits_of(value.shape()).control)
            headers.fail(name, "a header value must not hold control characters");
        if (lower_case(name) == "host" && !value.constant())
            headers.fail(name, "the header Host takes no placeholders");
        out.headers.emplace_back(name, std::move(value));
    }
    Section files = http.section("header_files");
    for (const std::string& name : files.keys()) {
        check_header_name(files, name, seen);
        out.header_files.emplace_back(name, files.text(name));
    }
    const auto by_default = [&](const std::string& name, std::string_view value) {
        if (!seen.contains(lower_case(name)))
            out.headers.emplace_back(name, Template::parse(value).value());
    };
    by_default("Content-Type", default_content_type(http, out.format));
    if (!out.one_message_a_request()) return;
    by_default("Quorate-Id", "${id}");
    by_default("Quorate-Topic", "${topic}");
}

void read_http_credentials(Section& http, HttpSinkSettings& out) {
    http.refuse_secret("token", "token_file");
    http.refuse_secret("password", "password_file");
    out.token_file = http.text("token_file", "");
    out.username = http.text("username", "");
    out.password_file = http.text("password_file", "");
    if (out.username.empty() != out.password_file.empty()) {
        http.fail(out.username.empty() ? "password_file" : "username",
                  "username and password_file are needed together");
    }
    if (out.username.find(':') != std::string::npos)
        http.fail("username", "username must not hold a colon");
    if (!out.username.empty() && !out.token_file.empty())
        http.fail("token_file", "use either token_file or username");
    out.proxy = read_proxy_settings(http);
    out.oauth = read_oauth_settings(http);
    if (out.oauth && out.oauth->proxy.url.empty()) out.oauth->proxy = out.proxy;
    if (out.oauth && (!out.username.empty() || !out.token_file.empty()))
        http.fail("oauth", "oauth takes the place of token_file and username");
    if (http.has("tls") && out.url_file.empty() && !out.origin.starts_with("https:"))
        http.fail("tls", "tls needs a url that begins with https://");
    Section tls = http.section("tls");
    out.tls = read_tls_files(tls);
}

// The reader of YAML bounds the recursion.
JsonRecord::Members read_json_members(Section map) {
    using Kind = JsonRecord::Member::Kind;
    JsonRecord::Members members;
    for (const std::string& name : map.keys()) {
        const Section::Shape shape = map.shape(name);
        if (shape == Section::Shape::Map) {
            members.push_back({name, {}, Kind::Object, read_json_members(map.section(name))});
        } else if (shape == Section::Shape::List) {
            members.push_back({name, {}, Kind::Array, read_json_members(map.items(name))});
        } else {
            members.push_back({name, map.templated(name)});
        }
    }
    return members;
}

JsonRecord read_json_record(Section& http) {
    if (!http.has("fields")) return JsonRecord::standard();
    JsonRecord::Members members = read_json_members(http.section("fields"));
    if (members.empty()) http.fail("fields", "fields needs at least one field");
    return JsonRecord(std::move(members));
}

std::vector<InfluxPoint::Column> read_influx_columns(Section map) {
    std::vector<InfluxPoint::Column> columns;
    for (const std::string& key : map.keys()) {
        if (!is_influx_name(key) || key == "time")
            map.fail(key, "InfluxDB does not take this name for a tag or field");
        columns.push_back(
            {key, map.templated(key), InfluxPoint::Type::Float, map.templated_key(key)});
    }
    return columns;
}

bool asks_for_coarse_precision(const std::string& url) {
    constexpr std::string_view kKey = "precision=";
    std::size_t at = url.find("?precision=");
    if (at == std::string::npos) at = url.find("&precision=");
    if (at == std::string::npos) return false;
    at += 1 + kKey.size();
    const std::string value = url.substr(at, url.find('&', at) - at);
    return value != "n" && value != "ns" && value != "nanosecond";
}

InfluxPoint read_influx_point(Section& http) {
    InfluxPoint point;
    point.measurement = http.templated("measurement");
    const std::string shape = point.measurement.shape();
    if (!is_influx_name(shape) || shape.starts_with('#'))
        http.fail("measurement", "InfluxDB does not take this name for a measurement");
    point.tags = read_influx_columns(http.section("tags"));
    std::ranges::sort(point.tags, {}, &InfluxPoint::Column::key);
    point.values = read_influx_columns(http.section("fields"));
    if (point.values.empty()) http.fail("fields", "fields needs at least one field");
    Section types = http.section("types");
    for (InfluxPoint::Column& field : point.values) {
        field.type = static_cast<InfluxPoint::Type>(
            types.choice(field.key, {"float", "integer", "string", "boolean"}, 0));
        (void)types.templated_key(field.key);  // it names the field, so it needs no warning
    }
    if (http.has("time")) {
        point.timestamp = http.templated("time");
        if (http.has("time_unit")) {
            constexpr std::array kUnits{TimeUnit::Seconds, TimeUnit::Milliseconds,
                                        TimeUnit::Microseconds, TimeUnit::Nanoseconds};
            point.unit = kUnits.at(http.choice("time_unit", {"s", "ms", "us", "ns"}));
        }
        if (point.timestamp.constant()) http.fail("time", "time needs a placeholder");
    }
    return point;
}

void read_http_responses(Section& http, HttpSinkSettings& out) {
    for (const std::string& text : http.texts("reject_statuses")) {
        long status = 0;
        if (!read_number(text, status) || status < 400 || status > 599)
            http.fail("reject_statuses", "reject_statuses takes statuses from 400 to 599");
        out.reject_statuses.push_back(status);
    }
    if (!http.has("response")) {
        // InfluxDB 3 quotes each line that it refuses.
        out.response_bytes_max = std::size_t{out.format == HttpFormat::Influx ? 4096U : 64U} << 10U;
        return;
    }
    Section response = http.section("response");
    out.response_topic = response.templated("topic");
    out.response_bytes_max =
        response.size("max_size", {1024, uint64_t{16} << 20U}, out.response_bytes_max);
    const Status usable = check_response_topic(out.response_topic.shape(), out.sink.from);
    if (!usable) response.fail("topic", usable.error().message);
}

}  // namespace

Status HttpSinkSettings::set_url(const std::string& text) {
    const auto wrong = [](const char* cause) { return Error{ErrorCode::InvalidArgument, cause}; };
    if (!text.starts_with("http://") && !text.starts_with("https://"))
        return wrong("url must begin with http:// or https://");
    Result<Template> parsed = Template::parse(text);
    if (!parsed) return wrong("url has a wrong placeholder; write $$ for a literal $");
    const std::string server = text.substr(0, text.find_first_of("/?#", text.find("//") + 2));
    const std::string shape = parsed->shape();
    if (server.find('$') != std::string::npos)
        return wrong("url takes placeholders only in its path and query");
    if (server.find('@') != std::string::npos)
        return wrong("url must not hold credentials; use username and password_file");
    if (server.ends_with('/') || !is_request_url(shape) || !check_url_limits(shape))
        return wrong("url is malformed, or has a space, a fragment or a dot segment");
    if (format == Format::Influx && asks_for_coarse_precision(shape))
        return wrong("timestamps are sent in nanoseconds; remove precision from url");
    if ((!tls.ca.empty() || !tls.cert.empty()) && !server.starts_with("https:"))
        return wrong("tls needs a url that begins with https://");
    url = std::move(parsed).value();
    origin = server;
    path = shape.substr(server.size());
    return {};
}

std::string HttpSinkSettings::target() const {
    if (!url_file.empty()) return "the URL in " + url_file;
    return origin + (path.empty() || path == "/" ? path : "/...");
}

bool HttpSinkSettings::needs_origin() const {
    // The file is read too late to know.
    return !url_file.empty() || (body && body->needs_origin()) || url.needs_origin() ||
           response_topic.needs_origin() || record.needs_origin() ||
           (format == Format::Influx && point.needs_origin()) ||
           std::ranges::any_of(headers,
                               [](const auto& each) { return each.second.needs_origin(); });
}

bool HttpSinkSettings::constant_route() const {
    return url.constant() && (response_topic.empty() || response_topic.constant()) &&
           std::ranges::all_of(headers, [](const auto& each) { return each.second.constant(); });
}

HttpSinkSettings read_http_settings(Section& connector) {
    using namespace std::chrono_literals;
    HttpSinkSettings out;
    out.sink = read_sink_settings(connector);
    Section http = connector.section("http");
    read_http_format(connector, http, out);
    read_http_url(http, out);
    out.put = http.choice("method", {"POST", "PUT"}, 0) == 1;
    if (out.format != HttpFormat::Raw && out.format != HttpFormat::Influx)
        out.record = read_json_record(http);
    if (out.format == HttpFormat::Influx) out.point = read_influx_point(http);
    out.point.rounds = out.sink.decode == Decode::SparkplugMetrics;
    read_http_credentials(http, out);
    read_http_headers(http, out);
    read_http_body(http, out);
    read_http_responses(http, out);
    out.connect_timeout = http.duration("connect_timeout", {100ms, 600'000ms}, out.connect_timeout);
    out.timeout = http.duration("timeout", {100ms, 600'000ms}, out.timeout);
    return out;
}

}  // namespace quorate::broker::connector
