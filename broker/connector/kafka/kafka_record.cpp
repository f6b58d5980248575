#include "broker/connector/kafka/kafka_record.h"

#include <algorithm>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/template/time_reader.h"
#include "proto/mqtt/properties.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kKafkaTopicBytesMax = 249;

bool is_kafka_topic_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

Error not_a_record(const std::string& part, const std::string& cause) {
    return {ErrorCode::InvalidArgument, part + ": " + cause};
}

Result<std::string> kafka_topic_of(const Template& source, Fields& fields) {
    std::string name;
    bool lacks = false;
    const Status expanded = source.expand(fields, name, [&](std::string& out, const Value& value) {
        lacks = lacks || value.text.empty();
        for (const char each : value.text)
            out += is_kafka_topic_character(each) ? each : (each == '/' ? '.' : '_');
    });
    if (!expanded) return not_a_record("topic", expanded.error().message);
    if (lacks) return not_a_record("topic", "the message has no value for a placeholder");
    if (!is_kafka_topic(name)) return not_a_record("topic", "not a valid name in Kafka");
    if (name.starts_with("__") && !source.constant())
        return not_a_record("topic", "names that begin with __ are Kafka's own");
    return name;
}

Result<int64_t> kafka_timestamp_of(const Template& source, Fields& fields) {
    const Result<Value> value = source.evaluate(fields);
    if (!value) return not_a_record("timestamp", value.error().message);
    const std::optional<Instant> time = read_time(value->text);
    if (!time) return not_a_record("timestamp", kNotATime);
    const int64_t ms = time->milliseconds();
    if (ms <= 0)
        return not_a_record("timestamp", "the value is not a time after the start of 1970");
    return ms;
}

// A publisher must not be able to forge a header that the connector sets.
void append_user_properties(const KafkaRecordFormat& format, const Message& message,
                            KafkaRecord& record) {
    for (const mqtt::Property& property : mqtt::PropertyView(message.content.forward)) {
        if (property.id == mqtt::PropertyId::ContentType)
            record.headers.emplace_back("mqtt-content-type", property.text);
        if (property.id != mqtt::PropertyId::UserProperty) continue;
        const bool taken = property.text == "quorate-id" || property.text.starts_with("mqtt-") ||
                           std::ranges::any_of(format.headers, [&](const auto& header) {
                               return header.first == property.text;
                           });
        record.headers.emplace_back(std::string(taken ? "user-" : "").append(property.text),
                                    property.value);
    }
}

}  // namespace

std::size_t KafkaRecord::bytes() const {
    constexpr std::size_t kRecordOverhead = 40;
    constexpr std::size_t kHeaderOverhead = 10;
    std::size_t total = kRecordOverhead + (key ? key->size() : 0) + value.size();
    for (const auto& [name, text] : headers)
        total += kHeaderOverhead + name.size() + text.size();
    return total;
}

bool is_kafka_topic(std::string_view name) {
    return !name.empty() && name.size() <= kKafkaTopicBytesMax && name != "." && name != ".." &&
           std::ranges::all_of(name, is_kafka_topic_character);
}

Result<KafkaRecord> KafkaRecordFormat::encode(Fields& fields) const {
    const Message& message = fields.message();
    KafkaRecord record;
    Result<std::string> name = kafka_topic_of(topic, fields);
    if (!name) return name.error();
    record.topic = std::move(*name);
    if (!key.empty()) {
        Result<Value> found = key.evaluate(fields);
        if (!found) return not_a_record("key", found.error().message);
        if (found->kind != Value::Kind::Null) record.key = std::move(found->text);
    }
    Result<Value> content = value.evaluate(fields);
    if (!content) return not_a_record("value", content.error().message);
    // A null value would delete its key from a compacted topic.
    if (content->kind == Value::Kind::Null) return not_a_record("value", "the message has none");
    record.value = std::move(content->text);
    record.headers.reserve(2 + headers.size());
    if (message.number != 0)
        record.headers.emplace_back("quorate-id", message_id(fields.stream(), message));
    record.headers.emplace_back("mqtt-topic", message.content.topic);
    for (const auto& [header, source] : headers) {
        Result<Value> found = source.evaluate(fields);
        if (!found) return not_a_record("header " + header, found.error().message);
        if (found->kind != Value::Kind::Null)
            record.headers.emplace_back(header, std::move(found->text));
    }
    append_user_properties(*this, message, record);
    if (receive_time) record.timestamp_ms = static_cast<int64_t>(message.received_us / 1000);
    if (!time.empty()) {
        const Result<int64_t> ms = kafka_timestamp_of(time, fields);
        if (!ms) return ms.error();
        record.timestamp_ms = *ms;
    }
    if (record.bytes() + kKafkaRequestOverhead > request_bytes_max)
        return not_a_record("record", "larger than max_request_size allows");
    return record;
}

bool KafkaRecordFormat::needs_origin() const {
    return receive_time || time.needs_origin() || topic.needs_origin() || key.needs_origin() ||
           value.needs_origin() || std::ranges::any_of(headers, [](const auto& each) {
               return each.second.needs_origin();
           });
}

}  // namespace quorate::broker::connector
