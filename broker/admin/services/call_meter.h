// Counts and times every call of the administration services, whoever answers it.
//
// Thread: gRPC's, one at a time by a lock. Owner: the server that is built. Errors: none. Bounded:
// a method that proto/base/metric_list.h does not name is not counted.
#pragma once

#include "proto/base/metrics.h"

namespace grpc {
class ServerBuilder;
}

namespace quorate::broker {

// Nobody else writes to `metrics`, which outlives the server.
void meter_calls(grpc::ServerBuilder& builder, MetricsShard& metrics);

}  // namespace quorate::broker
