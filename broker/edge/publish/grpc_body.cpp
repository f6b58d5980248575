#include "broker/edge/publish/grpc_body.h"

#include <utility>

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>
#include <quorate/v1/publish.pb.h>

#include <fmt/format.h>

namespace quorate::broker::publish {
namespace {

using google::protobuf::internal::WireFormatLite;

// Two bytes on the wire can become a hundred in memory, so fields are counted before parsing.
constexpr std::size_t kProtobufFieldsMax = 100'000;

// Calls visit(number, bytes) for each field; `bytes` is absent unless it is length-delimited. False
// if the message is malformed or `visit` says so.
template <typename Visit>
bool each_field(std::string_view bytes, const Visit& visit) {
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                              static_cast<int>(bytes.size()));
    while (!in.ExpectAtEnd()) {
        const uint32_t tag = in.ReadTag();
        const auto type = WireFormatLite::GetTagWireType(tag);
        std::optional<std::string_view> value;
        if (type == WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
            int size = 0;
            if (!in.ReadVarintSizeAsInt(&size)) return false;
            const auto start = static_cast<std::size_t>(in.CurrentPosition());
            if (!in.Skip(size)) return false;
            value = bytes.substr(start, static_cast<std::size_t>(size));
        } else if (type == WireFormatLite::WIRETYPE_START_GROUP ||
                   !WireFormatLite::SkipField(&in, tag)) {
            return false;
        }
        if (!visit(WireFormatLite::GetTagFieldNumber(tag), value)) return false;
    }
    return true;
}

// Null, or what is wrong.
const char* take_fields(v1::PublishMessage& from, Message& out) {
    using mqtt::PropertyId;
    if (from.qos() > 2) return "qos: expected 0, 1 or 2";
    if (from.has_qos()) out.qos = static_cast<mqtt::QoS>(from.qos());
    out.topic = std::move(*from.mutable_topic());
    out.payload = std::move(*from.mutable_payload());
    out.retain = from.retain();
    if (from.has_message_expiry()) out.expiry_s = from.message_expiry();
    if (from.has_delay()) out.delay_s = from.delay();
    if (from.has_target()) out.target = from.target();
    if (from.has_receipt_topic()) out.receipt_topic = from.receipt_topic();
    if (from.has_command_id()) out.command_id = from.command_id();
    if (from.has_wait()) out.wait_s = from.wait();
    if (from.payload_is_utf8()) out.mark_utf8();
    const auto add = [&out](bool present, PropertyId id, const std::string& text) {
        return !present || out.add_property(id, text);
    };
    bool fits =
        add(from.has_content_type(), PropertyId::ContentType, from.content_type()) &&
        add(from.has_response_topic(), PropertyId::ResponseTopic, from.response_topic()) &&
        add(from.has_correlation_data(), PropertyId::CorrelationData, from.correlation_data());
    for (const auto& property : from.user_properties())
        fits = fits && out.add_user_property(property.name(), property.value());
    return fits ? nullptr : "a property exceeds 65535 bytes";
}

class ProtobufReader {
  public:
    Decoded read(std::string_view bytes, bool batch) {
        const auto entry = [this](int number, std::optional<std::string_view> value) {
            const bool message = number == v1::PublishBatchRequest::kMessagesFieldNumber && value;
            return count() && (!message || add(*value));
        };
        if (!(batch ? each_field(bytes, entry) : add(bytes))) return std::move(failure_);
        if (messages_.empty()) return Outcome{StatusCode::BadRequest, "the list is empty"};
        return std::move(messages_);
    }

  private:
    bool fail(Outcome why) {
        failure_ = std::move(why);
        return false;
    }

    bool count() {
        return ++fields_ <= kProtobufFieldsMax ||
               fail({StatusCode::TooLarge, "the request has too many fields"});
    }

    bool add(std::string_view bytes) {
        if (messages_.size() == kMessagesMax) return fail(too_many_messages());
        const auto leaf = [this](int, std::optional<std::string_view>) { return count(); };
        const auto field = [&](int number, std::optional<std::string_view> value) {
            const bool nested = number == v1::PublishMessage::kUserPropertiesFieldNumber && value;
            return nested && !value->empty() ? each_field(*value, leaf) : count();
        };
        v1::PublishMessage parsed;
        if (!each_field(bytes, field) ||
            !parsed.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
            return false;
        const char* const fault = take_fields(parsed, messages_.emplace_back());
        return fault == nullptr ||
               fail({StatusCode::BadRequest,
                     fmt::format("message {}: {}", messages_.size() - 1, fault)});
    }

    std::vector<Message> messages_;
    std::size_t fields_ = 0;
    Outcome failure_{StatusCode::BadRequest, "malformed Protobuf message"};
};

}  // namespace

Decoded read_grpc_body(std::string_view body, bool batch) {
    std::size_t size = 0;
    for (std::size_t i = 1; i < kGrpcPrefixBytes && i < body.size(); ++i)
        size = (size << 8U) | static_cast<uint8_t>(body[i]);
    if (body.size() != kGrpcPrefixBytes + size)
        return Outcome{StatusCode::BadRequest, "expected exactly one message in the call"};
    if (body[0] != 0) return Outcome{StatusCode::UnsupportedType, "compression is not supported"};
    return ProtobufReader().read(body.substr(kGrpcPrefixBytes), batch);
}

std::string grpc_reply_body(const std::vector<Outcome>& outcomes, bool batch) {
    v1::PublishBatchReply reply;
    for (const Outcome& outcome : outcomes) {
        v1::PublishResult& result = *reply.add_results();
        result.set_status(static_cast<uint32_t>(outcome.status));
        result.set_error(outcome.error);
        result.set_no_subscribers(outcome.no_subscribers);
        result.set_command_id(outcome.command_id);
        result.set_delayed_id(outcome.delayed_id);
        if (outcome.status != StatusCode::Ok) reply.set_failed(reply.failed() + 1);
    }
    const std::string bytes =
        batch ? reply.SerializeAsString() : reply.results(0).SerializeAsString();
    std::string body(kGrpcPrefixBytes, '\0');
    for (std::size_t i = 1; i < kGrpcPrefixBytes; ++i)
        body[i] = static_cast<char>(bytes.size() >> (8 * (kGrpcPrefixBytes - 1 - i)));
    return body + bytes;
}

}  // namespace quorate::broker::publish
