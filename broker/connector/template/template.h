// Text with values of a message: ${topic}, ${topic[2]}, ${topic[2..]}, ${payload},
// ${json:/pointer}, ${client_id}, ${tenant}, ${user}, ${received_at}, ${received_ms}, ${qos},
// ${retain}, ${id} and ${property:NAME}. Topic levels count from 1, and $$ stands for $.
// ${number(X)},
// ${boolean(X)} and ${time(X, FORMAT)} convert one of these, and ${typed(X)} keeps its type in
// JSON.
//
// A template yields values and never syntax: the caller binds or escapes them for its target.
//
// Pure. Errors: InvalidArgument with a cause for operators.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/api/message.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

struct Value {
    enum class Kind : uint8_t {
        Null,     // JSON null, or what the message lacks, such as a level or a user; no text
        Boolean,  // true or false
        Integer,  // exact digits, also above 2^53
        Real,
        Text,   // valid UTF-8, which may hold NUL
        Bytes,  // a payload that is not UTF-8
        Json,   // an array or object, serialized
        Time,   // RFC 3339 in UTC with microseconds, or the text of a UtcMember
    };
    Kind kind = Kind::Null;
    std::string text;
};

// A member of the rows of `sql` whose text is a time in UTC, and does not say so.
struct UtcMember {
    std::string pointer;
    // Where the message's own payload has the time that it is made of. If that has no zone, the
    // member has none either.
    std::optional<std::string> source{};
};

// A time after the year 9999 becomes the end of that year.
[[nodiscard]] Value time_value(uint64_t time_us);

// One record of a message for templates. It parses the payload as JSON at most once, and only when
// asked.
class Fields {
  public:
    // Both outlive it.
    Fields(const Message& message, std::string_view stream, std::size_t record = 0);
    ~Fields();
    Fields(const Fields&) = delete;
    Fields& operator=(const Fields&) = delete;

    [[nodiscard]] const Message& message() const { return message_; }
    [[nodiscard]] std::string_view stream() const { return stream_; }
    [[nodiscard]] const std::string& payload() const { return message_.payload(record_); }
    // Fails when the payload is not JSON.
    [[nodiscard]] Result<Value> json(const std::string& pointer);

  private:
    struct Document;

    const Message& message_;
    std::string_view stream_;
    std::size_t record_;
    std::unique_ptr<Document> document_;
};

class Template {
  public:
    using Escape = std::function<void(std::string& out, const Value& value)>;

    [[nodiscard]] static Result<Template> parse(std::string_view text);

    // If it is exactly one of these, evaluate() gives a Time from now on.
    void note_utc(std::span<const UtcMember> members);

    // A template that is exactly one placeholder keeps that value's kind. Any other is what
    // append() gives: Text, or Bytes if it is not UTF-8.
    [[nodiscard]] Result<Value> evaluate(Fields& fields) const;
    // Values are escaped if the template builds JSON; in plain text a Null adds nothing. It stops
    // early when `out` is larger than `bytes_max`.
    [[nodiscard]] Status append(Fields& fields, std::string& out,
                                std::size_t bytes_max = SIZE_MAX) const;
    // For checks of its literal parts: its text with x, or a stand-in, for each placeholder.
    using StandIn = std::function<std::string_view(std::string_view before)>;
    [[nodiscard]] std::string shape(const StandIn& stand_in = {}) const;
    // Appends literal parts as they are, and each value through `escape`.
    [[nodiscard]] Status expand(Fields& fields, std::string& out, const Escape& escape) const;

    // For a template that is a topic. Each placeholder fills at most one level, except for a final
    // ${topic} or ${topic[N..]}, so this filter matches every result. Fails if there is none.
    [[nodiscard]] Result<std::string> topic_filter() const;
    // Requires: topic_filter() succeeds. Fails, naming the placeholder, for a one-level value that
    // is null, empty or has `/`, `+`, `#` or a control character, and for a topic below `$`.
    // As a/# matches a, so b/${topic[2..]} makes b of it.
    [[nodiscard]] Result<std::string> expand_topic(Fields& fields) const;
    // If it begins with `prefix`, removes that and the topic level behind it, and returns the
    // level.
    [[nodiscard]] std::optional<Template> take_level_behind(std::string_view prefix);
    // A filter that matches every topic that evaluate() can give, where values may have slashes.
    // Requires: no wildcard in its literal parts, and it is not empty.
    [[nodiscard]] std::string covering_filter() const;

    [[nodiscard]] bool empty() const { return parts_.empty(); }
    [[nodiscard]] bool constant() const;
    // Apart from the values at these pointers.
    [[nodiscard]] bool reads_payload(std::span<const std::string> except = {}) const;
    // The first placeholder whose text can become a number in the JSON that it builds, or nothing.
    [[nodiscard]] std::string retyped_placeholder() const;
    // It has placeholders and looks like JSON, but is none, so values can change its structure.
    [[nodiscard]] bool is_broken_json() const;
    // It uses the client ID, the user or the receive time.
    [[nodiscard]] bool needs_origin() const;

  private:
    enum class Source : uint8_t {
        Literal,
        Topic,
        TopicLevel,
        TopicTail,
        Payload,
        Json,
        ClientId,
        Tenant,
        User,
        ReceivedAt,
        ReceivedMs,
        Qos,
        Retain,
        Id,
        Property,
    };
    enum class Conversion : uint8_t { None, Number, Time, Boolean, Typed };
    enum class Builds : uint8_t {
        Text,
        Json,
        JsonLines,
        JsonOfNumbers,  // as in ${json:/s}000, which is JSON only for some values
        BrokenJson,     // only what stands between quotes is escaped
    };
    struct Part {
        Source source = Source::Literal;
        std::string argument;
        uint32_t level = 0;
        std::string name{};  // of a placeholder, as it is written
        Conversion conversion = Conversion::None;
        std::string format{};

        [[nodiscard]] bool spans_levels() const {
            return conversion == Conversion::None &&
                   (source == Source::Topic || source == Source::TopicTail);
        }
    };

    [[nodiscard]] static Result<Part> parse_placeholder(std::string_view name);
    [[nodiscard]] static Result<Part> parse_conversion(std::string_view name);
    [[nodiscard]] Builds what_it_builds() const;
    // In place of a JSON value.
    [[nodiscard]] Status append_bare(const Part& part, Value value, std::string& out) const;
    [[nodiscard]] static Result<Value> source_value(const Part& part, Fields& fields);
    [[nodiscard]] static Result<Value> value_of(const Part& part, Fields& fields);
    // It ends with # at the first placeholder for which `is_open` holds.
    [[nodiscard]] std::string filter_of(bool (*is_open)(const Part& part)) const;

    std::vector<Part> parts_;
    Builds builds_ = Builds::Text;
    std::optional<UtcMember> utc_;
};

}  // namespace quorate::broker::connector
