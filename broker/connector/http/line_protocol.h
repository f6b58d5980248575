// A message as one line of InfluxDB's line protocol.
//
// Pure. Errors: InvalidArgument when the line protocol cannot express a value of the message.
// NotFound when the message has none of the fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/template/template.h"
#include "broker/connector/template/time_reader.h"

namespace quorate::broker::connector {

// Whether it can be a tag key, a tag value or a field key.
[[nodiscard]] bool is_influx_name(std::string_view text);

struct InfluxPoint {
    // Declared, because the first value of a field fixes its type in the database.
    enum class Type : uint8_t { Float, Integer, String, Boolean };
    struct Column {
        std::string key;  // passes is_influx_name()
        Template value;
        Type type = Type::Float;         // not of tags
        std::optional<Template> name{};  // `key`, if that has placeholders
    };

    Template measurement;
    std::vector<Column> tags;
    std::vector<Column> values;
    Template timestamp;  // empty: the receive time
    TimeUnit unit = TimeUnit::Automatic;
    // Whether a float field takes an integer beyond 2^53. Metrics of all types share one field.
    bool rounds = false;

    // With its line end. After a failure `out` may end in a part of the line. `ordinal` stands in
    // for the queue number of a message that has none.
    // `later_us` is added to the receive time.
    [[nodiscard]] Status append(Fields& fields, std::string& out, uint64_t ordinal = 0,
                                uint64_t later_us = 0) const;
    [[nodiscard]] bool needs_origin() const;
};

}  // namespace quorate::broker::connector
