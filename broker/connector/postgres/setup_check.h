// `connector test`: finds the faults of the set-up that show without a row. It writes nothing, runs
// no trigger and advances no sequence.
//
// Thread: the connection's. Errors: say what is wrong.
#pragma once

#include <string>

#include "broker/connector/postgres/connection.h"
#include "broker/connector/postgres/settings.h"

namespace quorate::broker::connector::postgres {

// See Driver::test. Requires: the connection is open.
[[nodiscard]] Result<std::string> check_setup(Connection& connection,
                                              const PostgresSettings& settings);

}  // namespace quorate::broker::connector::postgres
