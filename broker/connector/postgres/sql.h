// The statements of the PostgreSQL sink. Names are quoted, and nothing of a message is in them.
//
// Every setting is local to its transaction, so none depends on the role's defaults.
//
// Pure.
#pragma once

#include <chrono>
#include <optional>
#include <span>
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
    std::vector<std::string> upsert_key{};  // some of `columns`; empty: rows are only added
};

[[nodiscard]] std::string create_cursor_table_sql(const Tables& tables);
[[nodiscard]] std::string terminate_sql(const CursorClaim& claim);
// A whole transaction. It returns `last` if it has changed the row.
[[nodiscard]] std::string claim_sql(const Tables& tables, const CursorClaim& claim);

// Returns `last` of that row, if it exists.
[[nodiscard]] std::string read_cursor_sql(const Tables& tables, std::string_view stream);

// Begins a transaction, and returns a row if it has moved the cursor.
[[nodiscard]] std::string begin_batch_sql(const Tables& tables, const CursorUpdate& update,
                                          std::chrono::milliseconds timeout);
// Begins one that leaves the cursor alone, and that the next claim ends like a batch.
[[nodiscard]] std::string begin_trial_sql(const CursorUpdate& claim,
                                          std::chrono::milliseconds timeout);
// Fails unless the columns have these types. It follows the rows, whose lock keeps ALTER TABLE out.
[[nodiscard]] std::string check_types_sql(const Tables& tables,
                                          std::span<const std::string> declared);
// The statements that end these.
[[nodiscard]] std::vector<std::string> commit_sql(std::string check);
[[nodiscard]] std::vector<std::string> end_trial_sql(std::string check);
// A whole transaction that waits for COPY data after `opening`.
[[nodiscard]] std::string copy_sql(const Tables& tables, std::string_view opening,
                                   std::span<const std::string> closing);
// Of one row, with an SQL expression for each column. With an upsert key, it updates as well.
[[nodiscard]] std::string insert_sql(const Tables& tables, std::span<const std::string> values);
// The same with a parameter for each column.
[[nodiscard]] std::string upsert_sql(const Tables& tables);
// An upsert that also records in the cursor table when the row's message was received, and by which
// a redriven message leaves a newer row alone. Three parameters follow the columns: a name of the
// row, the receive time, and 1 for a redriven message or else 0. Requires: a column is updated.
[[nodiscard]] std::string dated_upsert_sql(const Tables& tables);

}  // namespace quorate::broker::connector::postgres
