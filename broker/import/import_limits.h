// Checks data for an import against the configured limits, before anything is written.
//
// Pure. Thread: any. Errors: InvalidArgument, with a line for each option that is too low.
#pragma once

#include <cstdint>

#include "broker/config/config.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

// Above these a running node would trim the queues.
struct ImportBudgets {
    uint64_t disk_bytes = UINT64_MAX;
    uint64_t index_bytes = UINT64_MAX;
};

[[nodiscard]] Status check_import_limits(const cluster::ImportData& data, const Config& config,
                                         const ImportBudgets& budgets);

}  // namespace quorate::broker
