// The key `postgres` of a definition.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/postgres/sql.h"

namespace quorate::broker::connector::postgres {

struct PostgresSettings {
    std::string dsn_file;
    Tables tables;
    std::vector<Column> columns;
    std::chrono::milliseconds timeout{30'000};
    std::chrono::milliseconds partition_wait{600'000};
};

}  // namespace quorate::broker::connector::postgres
