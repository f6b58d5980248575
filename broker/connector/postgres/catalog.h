// Asks the server's catalog whether the sink can write. Nothing here writes or locks a table.
//
// Thread: the connection's. Errors: say what is missing.
#pragma once

#include <string>
#include <vector>

#include "broker/connector/postgres/connection.h"
#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/postgres/sql.h"

namespace quorate::broker::connector::postgres {

struct TableDescription {
    std::vector<ColumnType> types;      // of Tables::columns
    std::vector<std::string> declared;  // the same types in full, such as character varying(8)
    // NOT NULL, without a default, and not among them. The table has a trigger that may fill these.
    std::vector<std::string> unfilled;
};

// Fails if the table's definition or the role's privileges would refuse every row.
[[nodiscard]] Result<TableDescription> describe_table(Connection& connection, const Tables& tables);
// Whether the cursor table exists. Fails unless the role may use it, or create it.
[[nodiscard]] Result<bool> check_cursor_table(Connection& connection, const Tables& tables);
// The kinds of rule that only a row would set off, such as "triggers".
[[nodiscard]] Result<std::vector<std::string>> list_row_checks(Connection& connection,
                                                               const TableName& table);

}  // namespace quorate::broker::connector::postgres
