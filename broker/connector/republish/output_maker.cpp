#include "broker/connector/republish/output_maker.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/api/session.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/properties.h"

namespace quorate::broker::connector {
namespace {

std::string without_payload_description(std::string_view forward) {
    std::string out;
    std::string_view rest = forward;
    for (mqtt::Property each; mqtt::next_property(rest, each); forward = rest) {
        if (each.id != mqtt::PropertyId::ContentType &&
            each.id != mqtt::PropertyId::PayloadFormatIndicator)
            out += forward.substr(0, forward.size() - rest.size());
    }
    return out;
}

bool lacks_value(const Template& source, Fields& fields) {
    bool lacks = false;
    std::string text;
    const auto note = [&lacks](std::string& /*out*/, const Value& value) {
        lacks = lacks || value.kind == Value::Kind::Null;
    };
    return !source.expand(fields, text, note).ok() || lacks;
}

// Only digits pass, so a value cannot add a level to the topic.
Status check_delay(std::string_view text) {
    uint64_t seconds = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), seconds);
    if (error == std::errc() && end == text.data() + text.size()) return {};
    return Error{ErrorCode::InvalidArgument,
                 "expected $delayed/SECONDS/TOPIC, with a whole number of seconds"};
}

Error in_key(std::string_view key, const Error& error) {
    return {error.code, fmt::format("republish.{}: {}", key, error.message)};
}

}  // namespace

OutputMaker::OutputMaker(Section& republish)
    : topic_text_(republish.text("topic")),
      topic_(republish.templated("topic")),
      target_(topic_),
      delay_(target_.take_level_behind(mqtt::kDelayedPrefix)),
      payload_(republish.templated("payload", "${payload}")),
      qos_(static_cast<mqtt::QoS>(republish.number("qos", {0, 2}, 1))),
      retain_(static_cast<Retain>(republish.choice("retain", {"false", "true", "keep"}, 0))) {
    if (republish.failed()) return;
    if (delay_ && delay_->constant()) {
        if (const Status valid = check_delay(delay_->shape()); !valid.ok()) {
            republish.fail("topic", in_key("topic", valid.error()).message);
            return;
        }
    }
    Result<std::string> filter = target_.topic_filter();
    if (filter.ok()) {
        topic_filter_ = std::move(filter).value();
    } else {
        republish.fail("topic", in_key("topic", filter.error()).message);
    }
}

Result<std::string> OutputMaker::make_topic(Fields& fields) const {
    Result<std::string> topic = target_.expand_topic(fields);
    if (!topic.ok() || !delay_) return topic;
    std::string seconds;
    Status valid = delay_->append(fields, seconds);
    if (valid.ok()) valid = check_delay(seconds);
    if (!valid.ok()) return valid.error();
    return fmt::format("{}{}/{}", mqtt::kDelayedPrefix, seconds, *topic);
}

Result<mqtt::Message> OutputMaker::make_one(Fields& fields, const Template& payload,
                                            std::size_t bytes_max) const {
    const Message& message = fields.message();
    const mqtt::Message& input = message.content;
    Result<std::string> topic = make_topic(fields);
    if (!topic.ok()) return in_key("topic", topic.error());
    mqtt::Message out;
    out.topic = std::move(topic).value();
    const Status expanded = payload.append(fields, out.payload, bytes_max);
    if (!expanded.ok()) return in_key("payload", expanded.error());
    const bool unchanged = out.payload == input.payload;
    out.forward = unchanged ? input.forward : without_payload_description(input.forward);
    out.message_expiry_s = input.message_expiry_s;
    out.qos = message.number == 0 ? mqtt::QoS::AtMostOnce : qos_;
    out.retain = retain_ == Retain::Yes || (retain_ == Retain::Keep && input.retain);
    if (out.retain && out.payload.empty() && lacks_value(payload, fields)) {
        return Error{ErrorCode::InvalidArgument,
                     "republish.payload: the value is missing, and an empty payload would delete "
                     "the retained message"};
    }
    mqtt::Origin origin{message.received_us, message.client_id, message.user};
    // The names of its Sparkplug metrics describe the payload too.
    if (const auto stored = unchanged ? mqtt::decode_origin(input.origin) : std::nullopt)
        origin.birth = stored->birth;
    mqtt::encode_origin(out.origin, origin);
    return out;
}

Result<mqtt::Message> OutputMaker::make_deletion(Fields& fields) const {
    return make_one(fields, Template(), 0);
}

Rendering OutputMaker::make(const Message& message, std::string_view stream,
                            std::size_t max_packet_size) const {
    constexpr Rendering::Kind kRejected = Rendering::Kind::Rejected;
    const std::size_t records = message.records();
    if (records > Session::kForwardOutputsMax) {
        return {kRejected, fmt::format("it has {} outputs; the limit is {}", records,
                                       Session::kForwardOutputsMax)};
    }
    const std::size_t bytes_max = records == 1 ? std::max(kBytesMax, max_packet_size) : kBytesMax;
    Rendering out;
    out.outputs.reserve(records);
    std::size_t bytes = 0;
    for (std::size_t record = 0; record < records; ++record) {
        Fields fields(message, stream, record);
        Result<mqtt::Message> output = make_one(fields, payload_, bytes_max);
        if (!output.ok() && message.is_deletion() &&
            (topic_.reads_payload() || payload_.reads_payload()))
            return {Rendering::Kind::Filtered};
        if (!output.ok()) return {kRejected, output.error().message};
        bytes += records == 1 ? output->payload.size() : rule_bytes(*output);
        if (bytes > bytes_max)
            return {kRejected, fmt::format("its outputs have more than {} bytes", bytes_max)};
        out.outputs.push_back(std::move(output).value());
    }
    return out;
}

}  // namespace quorate::broker::connector
