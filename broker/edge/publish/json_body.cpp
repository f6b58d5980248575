#include "broker/edge/publish/json_body.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/base64.h"
#include "proto/base/json_string.h"

namespace quorate::broker::publish {
namespace {

enum class JsonField : uint8_t {
    Topic,
    Payload,
    PayloadJson,
    PayloadBase64,
    Qos,
    Retain,
    Expiry,
    ContentType,
    ResponseTopic,
    Correlation,
    CorrelationBase64,
    Utf8,
    UserProperties,
    Delay,
    Target,
    ReceiptTopic,
    CommandId,
    Wait,
};

struct JsonKey {
    std::string_view name;
    JsonField field;
    JsonField group;  // a message has at most one key of a group
    std::string_view expected;
};

constexpr std::string_view kShortText = "a string of at most 65535 bytes";
constexpr auto kJsonKeys = std::to_array<JsonKey>({
    {"topic", JsonField::Topic, JsonField::Topic, "a string"},
    {"payload", JsonField::Payload, JsonField::Payload, "a string; use payload_json for JSON"},
    {"payload_json", JsonField::PayloadJson, JsonField::Payload, "any value"},
    {"payload_base64", JsonField::PayloadBase64, JsonField::Payload, "base64 with padding"},
    {"qos", JsonField::Qos, JsonField::Qos, "0, 1 or 2"},
    {"retain", JsonField::Retain, JsonField::Retain, "true or false"},
    {"message_expiry", JsonField::Expiry, JsonField::Expiry, "seconds, from 0 to 4294967295"},
    {"content_type", JsonField::ContentType, JsonField::ContentType, kShortText},
    {"response_topic", JsonField::ResponseTopic, JsonField::ResponseTopic, kShortText},
    {"correlation_data", JsonField::Correlation, JsonField::Correlation, kShortText},
    {"correlation_data_base64", JsonField::CorrelationBase64, JsonField::Correlation,
     "at most 65535 bytes as base64 with padding"},
    {"payload_is_utf8", JsonField::Utf8, JsonField::Utf8, "true or false"},
    {"user_properties", JsonField::UserProperties, JsonField::UserProperties,
     "an object whose names and values are strings of at most 65535 bytes"},
    {"delay", JsonField::Delay, JsonField::Delay, "a whole number of seconds"},
    {"target", JsonField::Target, JsonField::Target, "a client ID as a string"},
    {"receipt_topic", JsonField::ReceiptTopic, JsonField::ReceiptTopic, "a string"},
    {"command_id", JsonField::CommandId, JsonField::CommandId, "a string"},
    {"wait", JsonField::Wait, JsonField::Wait, "a whole number of seconds"},
});

constexpr uint32_t bit_of(JsonField field) {
    return 1U << static_cast<unsigned>(field);
}

// Tells how far the parser has read, so that payload_json can be published byte for byte.
class TrackingIterator {
  public:
    using iterator_category = std::input_iterator_tag;
    using value_type = char;
    using difference_type = std::ptrdiff_t;
    using pointer = const char*;
    using reference = const char&;

    TrackingIterator(const char* at, std::size_t& consumed) : at_(at), consumed_(&consumed) {}
    reference operator*() const { return *at_; }
    TrackingIterator& operator++() {
        ++at_;
        ++*consumed_;
        return *this;
    }
    bool operator==(const TrackingIterator& other) const { return at_ == other.at_; }

  private:
    const char* at_;
    std::size_t* consumed_;
};

class JsonReader final : public nlohmann::json::json_sax_t {
  public:
    explicit JsonReader(std::string_view text) : text_(text) {}

    JsonBody read() {
        const TrackingIterator first(text_.data(), consumed_);
        const TrackingIterator last(text_.data() + text_.size(), consumed_);
        if (!nlohmann::json::sax_parse(first, last, this)) return {std::move(failure_), list_};
        if (messages_.empty()) return {Outcome{StatusCode::BadRequest, "the list is empty"}, list_};
        return {std::move(messages_), list_};
    }

    bool null() override { return raw() ? end_raw(0) : unexpected(); }
    bool boolean(bool value) override {
        if (raw()) return end_raw(0);
        if (at(JsonField::Retain)) {
            messages_.back().retain = value;
        } else if (!at(JsonField::Utf8)) {
            return unexpected();
        } else if (value) {
            messages_.back().mark_utf8();
        }
        return true;
    }
    // The parser has read one character past a number.
    bool number_integer(number_integer_t) override { return raw() ? end_raw(1) : unexpected(); }
    bool number_float(number_float_t, const string_t&) override { return number_integer(0); }
    bool number_unsigned(number_unsigned_t value) override {
        if (raw()) return end_raw(1);
        if (at(JsonField::Qos) && value <= 2) {
            messages_.back().qos = static_cast<mqtt::QoS>(value);
        } else if (at(JsonField::Expiry) && value <= UINT32_MAX) {
            messages_.back().expiry_s = static_cast<uint32_t>(value);
        } else if (at(JsonField::Delay) || at(JsonField::Wait)) {
            (at(JsonField::Delay) ? messages_.back().delay_s : messages_.back().wait_s) = value;
        } else {
            return unexpected();
        }
        return true;
    }
    bool string(string_t& value) override {
        if (raw()) return end_raw(0);
        if (place_ == Place::UserProperties)
            return messages_.back().add_user_property(property_name_, value) || unexpected();
        return (place_ == Place::Message && take_text(messages_.back(), value)) || unexpected();
    }
    bool binary(binary_t&) override { return unexpected(); }

    bool start_object(std::size_t) override {
        if (raw()) return ++raw_depth_ != 0;
        if (at(JsonField::UserProperties)) {
            place_ = Place::UserProperties;
            return true;
        }
        if (place_ != Place::Outside) return unexpected();
        if (messages_.size() == kMessagesMax) {
            failure_ = too_many_messages();
            return false;
        }
        messages_.emplace_back();
        place_ = Place::Message;
        seen_ = 0;
        return true;
    }
    bool end_object() override {
        if (raw_depth_ > 0) return end_array();
        if (place_ == Place::UserProperties) {
            place_ = Place::Message;
            return true;
        }
        if ((seen_ & bit_of(JsonField::Topic)) == 0) return fail("topic is missing");
        place_ = Place::Outside;
        return true;
    }
    bool start_array(std::size_t) override {
        if (raw()) return ++raw_depth_ != 0;
        return (place_ == Place::Outside && !std::exchange(list_, true)) || unexpected();
    }
    bool end_array() override {
        if (raw_depth_ == 0) return true;
        --raw_depth_;
        return end_raw(0);
    }
    bool key(string_t& name) override {
        if (raw_depth_ > 0) return true;
        if (place_ == Place::UserProperties) {
            property_name_ = name;
            return true;
        }
        const auto* const found = std::ranges::find(kJsonKeys, name, &JsonKey::name);
        constexpr std::size_t kShownMax = 64;
        if (found == kJsonKeys.end())
            return fail("unknown key " + json_string(name.substr(0, kShownMax)));
        if ((seen_ & bit_of(found->group)) != 0)
            return fail(name + " repeats or conflicts with an earlier key");
        seen_ |= bit_of(found->group);
        key_ = found;
        key_end_ = consumed_;
        return true;
    }
    bool parse_error(std::size_t position, const std::string&,
                     const nlohmann::json::exception&) override {
        failure_ = {StatusCode::BadRequest, fmt::format("invalid JSON at byte {}", position)};
        return false;
    }

  private:
    enum class Place : uint8_t { Outside, Message, UserProperties };

    [[nodiscard]] bool at(JsonField field) const {
        return place_ == Place::Message && key_->field == field;
    }
    [[nodiscard]] bool raw() const { return at(JsonField::PayloadJson); }

    bool end_raw(std::size_t read_ahead) {
        if (raw_depth_ > 0) return true;
        const std::size_t start = text_.find_first_not_of(" \t\r\n:", key_end_);
        messages_.back().payload = text_.substr(start, consumed_ - read_ahead - start);
        return true;
    }

    bool take_text(Message& message, std::string& value) const {
        using mqtt::PropertyId;
        if (at(JsonField::PayloadBase64) || at(JsonField::CorrelationBase64)) {
            auto bytes = decode_base64(value, Base64::Padded);
            if (!bytes) return false;
            value = std::move(*bytes);
        }
        switch (key_->group) {
            case JsonField::Topic:
                message.topic = std::move(value);
                return true;
            case JsonField::Payload:
                message.payload = std::move(value);
                return true;
            case JsonField::Target:
                message.target = std::move(value);
                return true;
            case JsonField::ReceiptTopic:
                message.receipt_topic = std::move(value);
                return true;
            case JsonField::CommandId:
                message.command_id = std::move(value);
                return true;
            case JsonField::ContentType:
                return message.add_property(PropertyId::ContentType, value);
            case JsonField::ResponseTopic:
                return message.add_property(PropertyId::ResponseTopic, value);
            case JsonField::Correlation:
                return message.add_property(PropertyId::CorrelationData, value);
            default:
                return false;
        }
    }

    bool unexpected() {
        if (place_ != Place::Outside)
            return fail(fmt::format("{}: expected {}", key_->name, key_->expected));
        failure_ = {StatusCode::BadRequest, "expected a message object or a list of them"};
        return false;
    }

    bool fail(const std::string& cause) {
        failure_ = {StatusCode::BadRequest,
                    list_ ? fmt::format("message {}: {}", messages_.size() - 1, cause) : cause};
        return false;
    }

    std::string_view text_;
    std::size_t consumed_ = 0;
    std::vector<Message> messages_;
    Outcome failure_;
    bool list_ = false;
    Place place_ = Place::Outside;
    uint32_t seen_ = 0;  // groups of keys in this message
    const JsonKey* key_ = kJsonKeys.data();
    std::size_t key_end_ = 0;
    std::size_t raw_depth_ = 0;  // open brackets within payload_json
    std::string property_name_;
};

}  // namespace

JsonBody read_json_body(std::string_view text) {
    // The parser would take it for the end.
    if (const std::size_t nul = text.find('\0'); nul != std::string_view::npos)
        return {Outcome{StatusCode::BadRequest, fmt::format("invalid JSON at byte {}", nul + 1)}};
    return JsonReader(text).read();
}

std::string outcome_json(const Outcome& outcome) {
    std::string out = fmt::format(R"({{"status":{})", static_cast<unsigned>(outcome.status));
    if (!outcome.error.empty()) out.append(R"(,"error":)").append(json_string(outcome.error));
    if (outcome.no_subscribers) out += R"(,"no_subscribers":true)";
    if (!outcome.command_id.empty())
        out.append(R"(,"command_id":)").append(json_string(outcome.command_id));
    if (!outcome.delayed_id.empty())
        out.append(R"(,"delayed_id":)").append(json_string(outcome.delayed_id));
    return out + '}';
}

std::string outcomes_json(const std::vector<Outcome>& outcomes) {
    std::string out = fmt::format(R"({{"status":{},"results":[)",
                                  static_cast<unsigned>(overall_status(outcomes)));
    for (const Outcome& outcome : outcomes) {
        if (&outcome != outcomes.data()) out += ',';
        out += outcome_json(outcome);
    }
    return out + "]}";
}

}  // namespace quorate::broker::publish
