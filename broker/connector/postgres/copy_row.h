// A message as one line of COPY's text format. The server parses each field by its column's type.
//
// Pure. Errors: InvalidArgument for a value that its column cannot hold.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector::postgres {

// The types for which a value's own text is not always right.
enum class ColumnType : uint8_t { Other, Integer, Number, Time, Json, Bytea };

struct Column {
    std::string name;
    Template value;
    // In a JSON column its text is a document; any other text becomes a JSON string.
    bool document = false;
};

// Appends nothing when it fails.
[[nodiscard]] Status append_field(std::string& out, const Value& value, ColumnType type,
                                  bool document);
// The same for a line. Requires: a type for each column.
[[nodiscard]] Status append_row(std::string& out, Fields& fields, std::span<const Column> columns,
                                std::span<const ColumnType> types);

}  // namespace quorate::broker::connector::postgres
