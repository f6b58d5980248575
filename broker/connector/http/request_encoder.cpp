#include "broker/connector/http/request_encoder.h"

#include <map>
#include <utility>

#include "broker/connector/api/dead_letter.h"
#include "proto/base/hex.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// Common servers answer longer ones with 414 or 431, which would be retried for ever.
constexpr std::size_t kUrlBytesMax = 8000;
constexpr std::size_t kHeaderValueBytesMax = 4096;
// Templates and escaping can make a body much larger than its messages.
constexpr std::size_t kBodyBytesEnough = std::size_t{16} << 20U;

Error unroutable(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

bool fits_header(char c) {
    return c > ' ' && c <= '~' && c != '%' && c != '"' && c != ',' && c != ';' && c != '\\';
}

Result<std::string> url_of(const Template& source, Fields& fields) {
    std::string url;
    bool lacks = false;
    const Status expanded = source.expand(fields, url, [&](std::string& out, const Value& value) {
        lacks = lacks || value.text.empty();
        append_percent_encoded(out, value.text);
    });
    if (!expanded) return unroutable("url: " + expanded.error().message);
    if (lacks) return unroutable("url: the message has no value for a placeholder");
    if (const Status usable = check_url_limits(url); !usable) return usable.error();
    return url;
}

Status append_body_part(const HttpSinkSettings& settings, Fields& fields, uint64_t ordinal,
                        std::string& body) {
    switch (settings.format) {
        case HttpSinkSettings::Format::Json:
            body += body.empty() ? '[' : ',';
            return settings.record.append(fields, body);
        case HttpSinkSettings::Format::Influx:
            return settings.point.append(fields, body, ordinal);
        case HttpSinkSettings::Format::Raw:
            break;
    }
    body += fields.payload();
    return {};
}

// InfluxDB merges points of one series and time, so each repeat of a series in a message is written
// a microsecond later. The nanoseconds tell messages apart.
class SeriesRepeats {
  public:
    // How often the series of this line came before.
    uint64_t count(std::string_view line) {
        std::size_t end = line.find(' ');
        while (end != std::string_view::npos && line[end - 1] == '\\')
            end = line.find(' ', end + 1);
        return seen_[std::string(line.substr(0, end))]++;
    }

  private:
    std::map<std::string, uint64_t> seen_;
};

// They share a request, so that a message is confirmed or rejected as a whole.
Status append_further_records(const HttpSinkSettings& settings, const Message& message,
                              std::string_view stream, uint64_t ordinal, std::size_t first_at,
                              EncodedRequest& request) {
    const bool points =
        settings.format == HttpSinkSettings::Format::Influx && message.records() > 1;
    SeriesRepeats repeats;
    if (points) repeats.count(std::string_view(request.body).substr(first_at));
    for (std::size_t record = 1; record < message.records(); ++record) {
        Fields fields(message, stream, record);
        if (!settings.constant_route()) {
            const Result<RequestRoute> route = route_of(settings, fields);
            if (!route) return route.error();
            if (*route != request.route)
                return unroutable("the metrics of one message need the same URL and headers");
        }
        const std::size_t at = request.body.size();
        if (Status part = append_body_part(settings, fields, ordinal, request.body); !part)
            return part;
        const uint64_t later_us =
            points ? repeats.count(std::string_view(request.body).substr(at)) : 0;
        if (later_us == 0) continue;
        request.body.resize(at);
        if (Status part = settings.point.append(fields, request.body, ordinal, later_us); !part)
            return part;
    }
    return {};
}

}  // namespace

Status check_url_limits(std::string_view url) {
    if (url.size() > kUrlBytesMax) return unroutable("url: longer than 8000 bytes");
    for (mqtt::Levels segment(url.substr(0, url.find('?'))); !segment.done(); segment.next()) {
        if (*segment == "." || *segment == "..")
            return unroutable("url: a path segment is . or ..");
    }
    return {};
}

Status check_response_topic(std::string_view topic, std::span<const std::string> from) {
    if (!mqtt::valid_topic_name(topic) || topic.starts_with('$'))
        return unroutable("the response topic must be a topic name that does not begin with $");
    for (const std::string& filter : from) {
        if (mqtt::filter_matches(filter, topic))
            return unroutable("the response topic matches `from`, which would make a loop");
    }
    return {};
}

Result<RequestRoute> route_of(const HttpSinkSettings& settings, Fields& fields) {
    RequestRoute route;
    Result<std::string> url = url_of(settings.url, fields);
    if (!url) return url.error();
    route.url = std::move(*url);
    for (const auto& [name, source] : settings.headers) {
        std::string text;
        const Status expanded =
            source.expand(fields, text, [](std::string& out, const Value& value) {
                append_percent_encoded(out, value.text, fits_header);
            });
        if (!expanded) return unroutable("header " + name + ": " + expanded.error().message);
        if (text.size() > kHeaderValueBytesMax && !source.constant())
            return unroutable("header " + name + ": longer than 4096 bytes");
        route.headers.emplace_back(name, std::move(text));
    }
    if (settings.response_topic.empty()) return route;
    Result<Value> topic = settings.response_topic.evaluate(fields);
    if (!topic) return unroutable("response topic: " + topic.error().message);
    if (const Status usable = check_response_topic(topic->text, settings.sink.from); !usable)
        return usable.error();
    route.response_topic = std::move(topic->text);
    return route;
}

EncodedRequest encode_request(const HttpSinkSettings& settings, std::span<const Message> batch,
                              std::string_view stream, BatchProgress& progress) {
    EncodedRequest request;
    const bool constant = settings.constant_route();
    const std::size_t limit =
        settings.format == HttpSinkSettings::Format::Raw ? 1 : progress.limit();
    for (std::size_t i = progress.next_open(0); i < batch.size(); i = progress.next_open(i + 1)) {
        if (request.members.size() == limit || request.body.size() >= kBodyBytesEnough) break;
        Fields fields(batch[i], stream);
        if (request.members.empty() || !constant) {
            Result<RequestRoute> route = route_of(settings, fields);
            if (!route) {
                progress.reject(i, route.error().message);
                continue;
            }
            if (!request.members.empty() && *route != request.route) break;
            request.route = std::move(*route);
        }
        const std::size_t before = request.body.size();
        const uint64_t ordinal = progress.ordinal(i);
        Status appended = append_body_part(settings, fields, ordinal, request.body);
        if (appended)
            appended = append_further_records(settings, batch[i], stream, ordinal, before, request);
        if (appended) {
            request.members.push_back(i);
        } else {
            request.body.resize(before);
            progress.reject(i, appended.error().message);
        }
    }
    if (settings.format == HttpSinkSettings::Format::Json) request.body += ']';
    return request;
}

mqtt::Message response_message(const EncodedRequest& request, std::span<const Message> batch,
                               std::string_view stream, std::string_view content_type) {
    constexpr std::size_t kContentTypeBytesMax = 256;
    mqtt::Message out;
    out.topic = request.route.response_topic;
    out.qos = mqtt::QoS::AtLeastOnce;
    mqtt::PropertyWriter properties(out.forward);
    if (!content_type.empty())
        properties.text(mqtt::PropertyId::ContentType,
                        printable(content_type, kContentTypeBytesMax));
    const Message& first = batch[request.members.front()];
    const Message& last = batch[request.members.back()];
    if (first.number != 0) properties.user("quorate-id", message_id(stream, first));
    if (request.members.size() > 1) {
        if (last.number != 0) properties.user("quorate-last-id", message_id(stream, last));
        return out;
    }
    properties.user("quorate-topic", first.content.topic);
    const mqtt::PropertyView asked(first.content.forward);
    if (const auto correlation = asked.text(mqtt::PropertyId::CorrelationData))
        properties.text(mqtt::PropertyId::CorrelationData, *correlation);
    return out;
}

}  // namespace quorate::broker::connector
