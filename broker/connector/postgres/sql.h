// The statements of the PostgreSQL sink. Names are quoted, and nothing of a message is in them.
//
// Every setting is local to its transaction, so none depends on the role's defaults.
//
// Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/postgres/cursor.h"

namespace quorate::broker::connector::postgres {

// 1 to 63 bytes of UTF-8 without control characters; the server would truncate a longer one.
[[nodiscard]] bool valid_identifier(std::string_view name);
[[nodiscard]] std::string quote_identifier(std::string_view name);

struct TableName {
    std::string schema;  // empty: by the search path
    std::string name;

    // "NAME" or "SCHEMA.NAME".
    [[nodiscard]] static std::optional<TableName> parse(std::string_view text);
    [[nodiscard]] std::string text() const;
    [[nodiscard]] std::string quoted() const;
};

struct Tables {
    TableName rows;
    std::vector<std::string> columns;
    TableName cursor;
};

[[nodiscard]] std::string create_cursor_table_sql(const Tables& tables);
[[nodiscard]] std::string terminate_sql(const CursorClaim& claim);
// A whole transaction. It returns `last` if it has changed the row.
[[nodiscard]] std::string claim_sql(const Tables& tables, const CursorClaim& claim);
// A whole transaction. It returns a row if it has moved the cursor, and then waits for COPY data.
[[nodiscard]] std::string batch_sql(const Tables& tables, const CursorUpdate& update);

}  // namespace quorate::broker::connector::postgres
