#include "broker/connector/template/template.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/template/json_document.h"
#include "broker/connector/template/json_template.h"
#include "broker/connector/template/time_reader.h"
#include "broker/connector/template/time_source.h"
#include "broker/connector/template/value_readers.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

// Bounds what a template can make of one message.
constexpr std::size_t kPlaceholdersMax = 64;

Error bad_placeholder(std::string_view name, std::string_view cause) {
    constexpr std::size_t kShownBytesMax = 64;
    return {ErrorCode::InvalidArgument,
            fmt::format("${{{}}}: {}", printable(name, kShownBytesMax), cause)};
}

Value::Kind kind_of_bytes(std::string_view bytes) {
    return mqtt::valid_utf8_payload(bytes) ? Value::Kind::Text : Value::Kind::Bytes;
}

Value text_or_null(std::string text) {
    if (text.empty()) return {};
    return {Value::Kind::Text, std::move(text)};
}

Value topic_level(std::string_view topic, uint32_t wanted) {
    uint32_t level = 1;
    for (mqtt::Levels levels(topic); !levels.done(); levels.next()) {
        if (level++ == wanted) return {Value::Kind::Text, std::string(*levels)};
    }
    return {};
}

Value topic_tail(std::string_view topic, uint32_t first) {
    for (uint32_t level = 1; level < first; ++level) {
        const std::size_t slash = topic.find('/');
        if (slash == std::string_view::npos) return {};
        topic.remove_prefix(slash + 1);
    }
    return {Value::Kind::Text, std::string(topic)};
}

// Null: it can be a topic level, or a part of one.
const char* level_fault(const Value& value) {
    if (value.kind == Value::Kind::Null) return "the message has no such value for the topic";
    if (value.text.empty()) return "the value is empty, so it cannot be a topic level";
    if (value.kind == Value::Kind::Bytes) return "the value is not UTF-8, as a topic must be";
    if (value.text.find_first_of("/+#") != std::string::npos)
        return "the value has /, + or #, so it cannot be a topic level";
    if (mqtt::has_control_character(value.text))
        return "the value has a control character, so it cannot be a topic level";
    return nullptr;
}

bool is_json_or_lines(std::string_view text) {
    return is_json_text(text, false) || is_json_text(text, true);
}

// In place of a JSON value, a text that spells one stands for it. A string of the device's JSON
// does not become an array or object. `is_list`: it fills the brackets of an array.
Value as_json_value(Value value, bool is_string, bool is_list) {
    if (value.kind != Value::Kind::Text) return value;
    const std::string_view text = without_framing(value.text);
    if (is_string && text.find_first_of("[{\"") != text.npos) return value;
    const bool spells = JsonDocument::parse(text).ok() ||
                        (is_list && JsonDocument::parse(fmt::format("[{}]", text)).ok());
    return spells ? Value{Value::Kind::Json, std::string(text)} : value;
}

// As a string, a document that is cut or empty would pass for a value.
Status check_whole_payload(const Value& value) {
    const std::string_view text = bare_value(value.text);
    if (value.kind != Value::Kind::Text || (!text.empty() && text.find_first_of("[{") != 0))
        return {};
    const Result<JsonDocument> document = JsonDocument::parse(text);
    return document.ok() ? Status() : document.error();
}

Value user_property(std::string_view properties, std::string_view name) {
    for (const mqtt::Property& each : mqtt::PropertyView(properties)) {
        if (each.id == mqtt::PropertyId::UserProperty && each.text == name)
            return {Value::Kind::Text, std::string(each.value)};
    }
    return {};
}

bool is_utc(const UtcMember& member, const Value& value, const Message& message) {
    const std::optional<Instant> time = read_time(value.text);
    if (!time || !time->zoneless) return false;
    return !member.source ||
           was_printed_in_utc(value.text, *member.source, message.content.payload);
}

}  // namespace

Value time_value(uint64_t time_us) {
    constexpr uint64_t kSecondUs = 1'000'000;
    constexpr uint64_t kDaySeconds = 86'400;
    constexpr uint64_t kEndOfYear9999 = 253'402'300'800 * kSecondUs - 1;
    time_us = std::min(time_us, kEndOfYear9999);
    const uint64_t seconds = time_us / kSecondUs;
    const std::chrono::year_month_day date{
        std::chrono::sys_days(std::chrono::days(static_cast<int>(seconds / kDaySeconds)))};
    std::string text = "0000-00-00T00:00:00.000000Z";
    const auto put = [&text](std::size_t last, uint64_t number) {
        for (; number != 0; number /= 10)
            text[last--] = static_cast<char>('0' + number % 10);
    };
    put(3, static_cast<uint64_t>(static_cast<int>(date.year())));
    put(6, static_cast<unsigned>(date.month()));
    put(9, static_cast<unsigned>(date.day()));
    put(12, seconds % kDaySeconds / 3600);
    put(15, seconds % 3600 / 60);
    put(18, seconds % 60);
    put(25, time_us % kSecondUs);
    return {Value::Kind::Time, std::move(text)};
}

struct Fields::Document {
    Result<JsonDocument> parsed;
};

Fields::Fields(const Message& message, std::string_view stream, std::size_t record)
    : message_(message), stream_(stream), record_(record) {}

Fields::~Fields() = default;

Result<Value> Fields::json(const std::string& pointer) {
    if (document_ == nullptr) {
        document_ = std::make_unique<Document>(Document{JsonDocument::parse(payload())});
    }
    if (!document_->parsed.ok()) return document_->parsed.error();
    return document_->parsed->find(pointer);
}

Result<Template::Part> Template::parse_placeholder(std::string_view name) {
    constexpr std::string_view kJson = "json:";
    constexpr std::string_view kProperty = "property:";
    constexpr std::string_view kLevel = "topic[";
    constexpr std::array<std::pair<std::string_view, Source>, 10> kPlain{{
        {"topic", Source::Topic},
        {"payload", Source::Payload},
        {"client_id", Source::ClientId},
        {"tenant", Source::Tenant},
        {"user", Source::User},
        {"received_at", Source::ReceivedAt},
        {"received_ms", Source::ReceivedMs},
        {"qos", Source::Qos},
        {"retain", Source::Retain},
        {"id", Source::Id},
    }};
    for (const auto& [known, source] : kPlain) {
        if (name == known) return Part{source, {}, 0};
    }
    if (name.starts_with(kJson)) {
        const std::string_view pointer = name.substr(kJson.size());
        if (valid_json_pointer(pointer)) return Part{Source::Json, std::string(pointer), 0};
        return bad_placeholder(name,
                               "expected a JSON pointer such as ${json:/a/0/b}; in a key, write ~0 "
                               "for ~ and ~1 for /");
    }
    if (name.starts_with(kProperty) && name != kProperty)
        return Part{Source::Property, std::string(name.substr(kProperty.size())), 0};
    if (name.starts_with(kLevel) && name.ends_with(']')) {
        uint32_t level = 0;
        const bool tail = name.ends_with("..]");
        const char* end = &name.back() - (tail ? 2 : 0);
        const auto [stop, failure] = std::from_chars(name.data() + kLevel.size(), end, level);
        if (failure == std::errc() && stop == end && level > 0)
            return Part{tail ? Source::TopicTail : Source::TopicLevel, {}, level};
        return bad_placeholder(name, "expected the number of a topic level; the first is 1");
    }
    return bad_placeholder(
        name,
        "unknown placeholder; expected topic, topic[N], topic[N..], payload, "
        "json:/POINTER, client_id, tenant, user, received_at, received_ms, qos, retain, "
        "id, property:NAME, number(...), boolean(...), time(...) or typed(...)");
}

Result<Template::Part> Template::parse_conversion(std::string_view name) {
    // By Conversion, after None.
    constexpr auto kCalls =
        std::to_array<std::string_view>({"number(", "time(", "boolean(", "typed("});
    const auto* const call = std::ranges::find(kCalls, name.substr(0, name.find('(') + 1));
    if (call == kCalls.end() || !name.ends_with(')')) return parse_placeholder(name);
    const std::string_view inner = name.substr(0, name.size() - 1).substr(name.find('(') + 1);
    const std::size_t comma = inner.find(',');
    Result<Part> part = parse_placeholder(bare_value(inner.substr(0, comma)));
    if (!part.ok()) return part;
    part->conversion = static_cast<Conversion>(call - kCalls.begin() + 1);
    if (comma == inner.npos) return part;
    const bool time = part->conversion == Conversion::Time;
    if (!time && part->conversion != Conversion::Number)
        return bad_placeholder(name, "it takes no format");
    std::string_view format = bare_value(inner.substr(comma + 1));
    if (format.size() > 1 && format.starts_with('\'') && format.ends_with('\''))
        format = format.substr(1, format.size() - 2);  // as in SQL
    part->format = format;
    if (!time && format != "comma")
        return bad_placeholder(name, "the only format of a number is comma");
    if (const Status known = time ? check_time_format(format) : Status(); !known.ok())
        return bad_placeholder(name, known.error().message);
    return part;
}

Template::Builds Template::what_it_builds() const {
    const std::string text = json_shape(*this);
    // [${topic}] is a label.
    const bool has_syntax = text.find_first_of("\",") != text.npos;
    const bool array = reads_payload() && text.find('[') != text.npos;
    if (constant()) return Builds::Text;
    if ((has_syntax || array) && is_json_text(text, false)) return Builds::Json;
    if (!has_syntax) return Builds::Text;
    if (is_json_text(text, true)) return Builds::JsonLines;
    if (is_json_or_lines(json_shape(*this, "1"))) return Builds::JsonOfNumbers;
    const std::string_view start = bare_value(text);
    return (start.starts_with('{') || start.starts_with("[{")) && text.find("\":") != text.npos
               ? Builds::BrokenJson
               : Builds::Text;
}

Result<Template> Template::parse(std::string_view text) {
    Template out;
    std::size_t placeholders = 0;
    while (!text.empty()) {
        if (!text.starts_with("${")) {
            if (out.parts_.empty() || out.parts_.back().source != Source::Literal)
                out.parts_.emplace_back();
            out.parts_.back().argument += text.front();
            text.remove_prefix(text.starts_with("$$") ? 2 : 1);
            continue;
        }
        const std::size_t end = text.find('}');
        if (end == text.npos)
            return Error{ErrorCode::InvalidArgument, "${ lacks its }; write $$ for a literal $"};
        if (++placeholders > kPlaceholdersMax) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("a template has at most {} placeholders", kPlaceholdersMax)};
        }
        Result<Part> part = parse_conversion(text.substr(2, end - 2));
        if (!part.ok()) return part.error();
        part->name = text.substr(2, end - 2);
        out.parts_.push_back(std::move(part).value());
        text.remove_prefix(end + 1);
    }
    out.builds_ = out.what_it_builds();
    return out;
}

Result<Value> Template::value_of(const Part& part, Fields& fields) {
    Result<Value> value = source_value(part, fields);
    if (part.conversion == Conversion::None || part.conversion == Conversion::Typed ||
        !value.ok() || value->kind == Value::Kind::Null)
        return value;
    if (part.conversion == Conversion::Boolean) {
        const std::optional<bool> flag = read_boolean(value->text);
        if (!flag) return Error{ErrorCode::InvalidArgument, "the value is not a boolean"};
        return Value{Value::Kind::Boolean, *flag ? "true" : "false"};
    }
    if (part.conversion == Conversion::Time) {
        Result<Instant> time = read_time_as(value->text, part.format);
        if (!time.ok()) return time.error();
        time->offset_s = 0;
        return Value{Value::Kind::Text, exact_time_text(*time)};
    }
    const auto number = Decimal::read(
        value->text, part.format.empty() || value->kind != Value::Kind::Text ? '.' : ',');
    if (!number) return Error{ErrorCode::InvalidArgument, "the value is not a number"};
    return Value{number->written_whole() ? Value::Kind::Integer : Value::Kind::Real,
                 number->json()};
}

Result<Value> Template::source_value(const Part& part, Fields& fields) {
    const Message& message = fields.message();
    const mqtt::Message& content = message.content;
    switch (part.source) {
        case Source::Literal:
            return Value{kind_of_bytes(part.argument), part.argument};
        case Source::Topic:
            return Value{Value::Kind::Text, content.topic};
        case Source::TopicLevel:
            return topic_level(content.topic, part.level);
        case Source::TopicTail:
            return topic_tail(content.topic, part.level);
        case Source::Payload:
            return Value{kind_of_bytes(fields.payload()), fields.payload()};
        case Source::Json:
            return fields.json(part.argument);
        case Source::ClientId:
            return text_or_null(message.client_id);
        case Source::Tenant:
            return text_or_null(std::string(
                mqtt::split_tenant_name(message.client_id).value_or(mqtt::TenantName()).tenant));
        case Source::User:
            return text_or_null(message.user);
        case Source::ReceivedAt:
            return time_value(message.received_us);
        case Source::ReceivedMs:
            return Value{Value::Kind::Integer, std::to_string(message.received_us / 1000)};
        case Source::Qos:
            return Value{Value::Kind::Integer, std::to_string(static_cast<int>(content.qos))};
        case Source::Retain:
            return Value{Value::Kind::Boolean, content.retain ? "true" : "false"};
        case Source::Id:
            return text_or_null(message_id(fields.stream(), message));
        case Source::Property:
            return user_property(content.forward, part.argument);
    }
    return Value{};
}

void Template::note_utc(std::span<const UtcMember> members) {
    if (parts_.size() != 1 || parts_.front().source != Source::Json) return;
    const auto found = std::ranges::find(members, parts_.front().argument, &UtcMember::pointer);
    if (found != members.end()) utc_ = *found;
}

Result<Value> Template::evaluate(Fields& fields) const {
    if (parts_.size() == 1) {
        Result<Value> value = value_of(parts_.front(), fields);
        if (utc_ && value.ok() && is_utc(*utc_, *value, fields.message()))
            value->kind = Value::Kind::Time;
        return value;
    }
    Value out;
    const Status expanded = append(fields, out.text);
    if (!expanded.ok()) return expanded.error();
    out.kind = kind_of_bytes(out.text);
    return out;
}

Status Template::append(Fields& fields, std::string& out, std::size_t bytes_max) const {
    const std::size_t begin = out.size();
    QuoteTracker quotes(begin, true);
    for (const Part& part : parts_) {
        if (out.size() > bytes_max) return {};
        Result<Value> value = value_of(part, fields);
        if (!value.ok()) return value.error();
        if (part.source == Source::Literal || builds_ == Builds::Text ||
            (builds_ == Builds::BrokenJson && !quotes.inside(out))) {
            out += value->text;
        } else if (value->kind == Value::Kind::Bytes) {
            return Error{ErrorCode::InvalidArgument, "the value is not UTF-8, which JSON needs"};
        } else if (quotes.inside(out)) {
            append_to_json(out, quotes, *value);
        } else if (Status put = append_bare(part, std::move(value).value(), out); !put.ok()) {
            return put;
        }
    }
    if (builds_ == Builds::JsonOfNumbers && !is_json_or_lines(std::string_view(out).substr(begin)))
        return Error{ErrorCode::InvalidArgument, "the values do not make JSON of the template"};
    return {};
}

Status Template::append_bare(const Part& part, Value value, std::string& out) const {
    const std::string_view next =
        &part != &parts_.back() ? std::string_view(std::next(&part)->argument) : "";
    const bool is_list = bare_value(out).ends_with('[') && bare_value(next).starts_with(']');
    if (part.conversion != Conversion::Typed) {
        value = as_json_value(std::move(value), part.source == Source::Json, is_list);
        if (Status whole = part.source == Source::Payload ? check_whole_payload(value) : Status();
            !whole.ok())
            return whole;
    }
    if (next.find_first_of("0123456789") == 0 && value.text.find_first_of(".eE") != value.text.npos)
        return Error{ErrorCode::InvalidArgument, "the value is not an integer, and digits follow"};
    const std::ptrdiff_t begin = std::ssize(out);
    append_json_value(out, value);
    if (builds_ == Builds::JsonLines) join_json_lines(out, begin);
    return {};
}

std::string Template::shape(const StandIn& stand_in) const {
    std::string out;
    for (const Part& part : parts_) {
        if (part.source == Source::Literal) {
            out += part.argument;
        } else {
            out += stand_in ? stand_in(out) : "x";
        }
    }
    return out;
}

Status Template::expand(Fields& fields, std::string& out, const Escape& escape) const {
    for (const Part& part : parts_) {
        if (part.source == Source::Literal) {
            out += part.argument;
            continue;
        }
        const Result<Value> value = value_of(part, fields);
        if (!value.ok()) return value.error();
        escape(out, *value);
    }
    return {};
}

std::string Template::filter_of(bool (*is_open)(const Part& part)) const {
    std::string filter;
    std::size_t level_start = 0;
    bool wild = false;  // the present level has a placeholder
    for (const Part& part : parts_) {
        if (part.source != Source::Literal) {
            filter.resize(level_start);
            if (is_open(part)) return filter + '#';
            filter += '+';
            wild = true;
            continue;
        }
        for (const char c : part.argument) {
            if (c == '/' || !wild) filter += c;
            if (c != '/') continue;
            level_start = filter.size();
            wild = false;
        }
    }
    return filter;
}

Result<std::string> Template::topic_filter() const {
    const auto wrong = [](const char* cause) { return Error{ErrorCode::InvalidArgument, cause}; };
    if (parts_.empty()) return wrong("a topic cannot be empty");
    for (const Part& part : parts_) {
        if (part.spans_levels() && &part != &parts_.back())
            return bad_placeholder(part.name, "it can fill several levels, so it must come last");
        if (part.source != Source::Literal) continue;
        if (mqtt::has_wildcard(part.argument)) return wrong("a topic cannot have + or #");
        if (!mqtt::valid_utf8(part.argument) || mqtt::has_control_character(part.argument))
            return wrong("a topic must be UTF-8 without control characters");
        if (&part == &parts_.front() && part.argument.starts_with('$'))
            return wrong("the topic cannot begin with $");
    }
    std::string filter = filter_of([](const Part& part) { return part.spans_levels(); });
    if (filter.size() > mqtt::kTopicBytesMax) return wrong("the topic is too long");
    return filter;
}

std::optional<Template> Template::take_level_behind(std::string_view prefix) {
    const auto is_literal = [](const Part& part) { return part.source == Source::Literal; };
    if (parts_.empty() || !is_literal(parts_[0]) || !parts_[0].argument.starts_with(prefix))
        return std::nullopt;
    parts_[0].argument.erase(0, prefix.size());
    const auto last = std::ranges::find_if(
        parts_, [&](const Part& part) { return is_literal(part) && part.argument.contains('/'); });
    Template level;
    level.parts_.assign(parts_.begin(), last);
    parts_.erase(parts_.begin(), last);
    if (parts_.empty()) return level;
    std::string& rest = parts_[0].argument;
    const std::size_t slash = rest.find('/');
    level.parts_.push_back({Source::Literal, rest.substr(0, slash)});
    rest.erase(0, slash + 1);
    if (rest.empty()) parts_.erase(parts_.begin());
    return level;
}

std::string Template::covering_filter() const {
    return filter_of([](const Part& part) {
        return part.source != Source::TopicLevel && part.source != Source::ReceivedAt &&
               part.source != Source::Qos && part.source != Source::Retain &&
               part.source != Source::Id;
    });
}

Result<std::string> Template::expand_topic(Fields& fields) const {
    std::string topic;
    for (const Part& part : parts_) {
        if (part.source == Source::Literal) {
            topic += part.argument;
            continue;
        }
        const Result<Value> value = value_of(part, fields);
        if (!value.ok()) return bad_placeholder(part.name, value.error().message);
        const bool null = value->kind == Value::Kind::Null;
        if (null && part.spans_levels() && topic.ends_with('/') &&
            mqtt::level_count(fields.message().content.topic) + 1 == part.level) {
            topic.pop_back();
        } else if (null || !part.spans_levels()) {
            if (const char* fault = level_fault(*value)) return bad_placeholder(part.name, fault);
        }
        topic += value->text;
        if (topic.empty()) return bad_placeholder(part.name, "the topic would be empty");
        if (topic.starts_with('$'))
            return bad_placeholder(part.name, "the topic would begin with $");
        if (topic.size() > mqtt::kTopicBytesMax)
            return bad_placeholder(part.name, "the topic would be too long");
    }
    if (!mqtt::valid_topic_name(topic))
        return Error{ErrorCode::InvalidArgument, "the result is not a valid topic"};
    return topic;
}

bool Template::constant() const {
    return std::ranges::all_of(parts_,
                               [](const Part& part) { return part.source == Source::Literal; });
}

bool Template::reads_payload(std::span<const std::string> except) const {
    return std::ranges::any_of(parts_, [except](const Part& part) {
        return part.source == Source::Payload ||
               (part.source == Source::Json && std::ranges::count(except, part.argument) == 0);
    });
}

std::string Template::retyped_placeholder() const {
    constexpr std::array kTexts{Source::Json,      Source::Topic,    Source::TopicLevel,
                                Source::TopicTail, Source::ClientId, Source::User,
                                Source::Property};
    if (builds_ == Builds::Text || builds_ == Builds::BrokenJson) return {};
    std::string before;
    QuoteTracker quotes(0, true);
    for (std::size_t at = 0; at < parts_.size(); ++at) {
        const Part& part = parts_[at];
        // Inside a number, as in ${json:/s}000, the digits are meant.
        const bool whole_value =
            (before.empty() || std::string_view(":[, \t\r\n").find(before.back()) != before.npos) &&
            (at + 1 == parts_.size() || parts_[at + 1].argument.find_first_of(",]} \t\r\n") == 0);
        if (whole_value && !quotes.inside(before) && part.conversion == Conversion::None &&
            std::ranges::count(kTexts, part.source) != 0 && part.name != "json:")
            return part.name;
        before += part.source == Source::Literal ? part.argument : "x";
    }
    return {};
}

bool Template::is_broken_json() const {
    const std::string text = shape();
    return (builds_ == Builds::Text || builds_ == Builds::BrokenJson) && !constant() &&
           text.find(text.starts_with('{') ? ":" : "\":", text.find('{')) != text.npos;
}

bool Template::needs_origin() const {
    return std::ranges::any_of(parts_, [](const Part& part) {
        return part.source == Source::ClientId || part.source == Source::Tenant ||
               part.source == Source::User || part.source == Source::ReceivedAt ||
               part.source == Source::ReceivedMs;
    });
}

}  // namespace quorate::broker::connector
