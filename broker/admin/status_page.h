// The page for people at the metrics listener: one file of HTML that asks for /status.json and
// /metrics every two seconds and needs nothing from elsewhere. It changes nothing.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/metrics/http_endpoint.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

// status.html, compiled in.
[[nodiscard]] std::string_view status_html();

// What /status.json says; `cluster` is missing where a node runs alone. Notes of administrators
// are left out: whoever may read metrics need not know why a node is drained.
[[nodiscard]] std::string status_json(const std::string& version, const std::string& name,
                                      const Readiness& readiness,
                                      const std::optional<cluster::ClusterSummary>& cluster);

}  // namespace quorate::broker
