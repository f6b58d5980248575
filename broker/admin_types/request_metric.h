// The counter of admin requests. It is not in the table of metrics, because its label values are
// the admin methods, and nearly every file includes that table.
//
// Thread: any; a constant.
#pragma once

#include "proto/base/metrics.h"

namespace quorate::broker {

constexpr MetricRow kAdminRequestsMetric{
    MetricKind::CounterSet,
    {},
    "quorate_admin_requests_total",
    "Admin API requests by method and result; refused: invalid, not found or in conflict.",
    "method,code",
    {}};

}  // namespace quorate::broker
