// A message as one line of COPY's text format. The server parses each field by its column's type.
//
// Pure. Errors: InvalidArgument for a value that its column cannot hold.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector::postgres {

// The types for which a value's own text is not always right.
enum class ScalarType : uint8_t { Other, Integer, Number, Boolean, Time, Json, Bytea };

struct ColumnType {
    ScalarType scalar = ScalarType::Other;
    bool array = false;  // of that type
};

struct Column {
    std::string name;
    Template value;
    // In a JSON column its text is a document; any other text becomes a JSON string.
    bool document = false;
    // Its value has the same form for every message, so one can be checked in advance.
    bool predictable = false;
};

// Appends nothing when it fails.
[[nodiscard]] Status append_field(std::string& out, const Value& value, ColumnType type,
                                  bool document);
// The same for a line. Requires: a type for each column.
[[nodiscard]] Status append_row(std::string& out, Fields& fields, std::span<const Column> columns,
                                std::span<const ColumnType> types);
// The fields of such a line, as the server reads them. None is NULL.
[[nodiscard]] std::vector<std::optional<std::string>> split_row(std::string_view line);

}  // namespace quorate::broker::connector::postgres
