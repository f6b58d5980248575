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
    std::vector<ColumnType> types;  // of Tables::columns
    // NOT NULL, without a default, and not among them: only a trigger could fill these.
    std::vector<std::string> unfilled;
};

// Fails unless the table has the columns and the role may COPY into them.
[[nodiscard]] Result<TableDescription> describe_table(Connection& connection, const Tables& tables);
// Whether the cursor table exists. Fails unless the role may use it, or create it.
[[nodiscard]] Result<bool> check_cursor_table(Connection& connection, const Tables& tables);

}  // namespace quorate::broker::connector::postgres
