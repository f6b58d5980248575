// Asks the catalog which partitions a table lacks.
//
// Thread: the connection's. Errors: of the connection, or they say what is missing.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/postgres/connection.h"
#include "broker/connector/postgres/sql.h"

namespace quorate::broker::connector::postgres {

// What a row without a partition says about the set-up.
enum class PartitionGap : uint8_t {
    Present,    // none exists from the row's time up to now, so the table is not maintained
    Plausible,  // its time is near the present or the partitions, or its key is no time
    Absurd,     // its time is months from both, or its key is NULL
};
// `line` is the row as COPY data, and `failure` its refusal.
[[nodiscard]] Result<PartitionGap> find_gap(Connection& connection, const Tables& tables,
                                            const Failure& failure, std::string_view line);

struct PartitionReport {
    bool partitioned = false;
    std::string warning;  // of a branch that takes no row now, while others do
};
// Fails if no partition takes a row of the present time, or if hash partitions are missing.
[[nodiscard]] Result<PartitionReport> check_partitions(Connection& connection,
                                                       const TableName& table);

}  // namespace quorate::broker::connector::postgres
