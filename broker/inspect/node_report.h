// What a node says of itself for somebody who looks for a fault: build, configuration without
// secrets, metrics, the end of its log; and its figures for a live view.
//
// Thread: any, one at a time where it says so. Errors: none; what cannot be read says why in its
// place.
#pragma once

#include <string>

#include "broker/config/option_list.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/metrics.h"

namespace quorate::v1 {
class NodeFigures;
}

namespace quorate::broker {

// Every option with its value, one a line. A secret is "(secret)", and so are the user information,
// the path and the query of a URL.
[[nodiscard]] std::string config_text(const Config& config);
// The last 256 KiB of a file, from the beginning of a line on.
[[nodiscard]] std::string end_of_log(const std::string& file);

void fill(const Metrics& metrics, const cluster::ClusterCounts& counts, v1::NodeFigures& out);

}  // namespace quorate::broker
