// The virtual tables `message` and `json_each`.
//
// Thread: the connection's.
#pragma once

#include "broker/connector/sql/call.h"

namespace quorate::broker::connector::sqlite {

// They replace all others. `environment` outlives the connection. False: no memory.
[[nodiscard]] bool add_tables(sqlite3* connection, Environment& environment);

}  // namespace quorate::broker::connector::sqlite
