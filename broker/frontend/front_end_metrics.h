// How what happens on a front-end loop is counted: the words of the channel and of the sockets in
// the words of the metrics.
//
// Thread: the loop's. Owner of a LoopReporter: the front-end.
#pragma once

#include "broker/audit/audit_log.h"
#include "broker/mqtt/host.h"
#include "broker/mqtt/limits.h"
#include "broker/net/connection.h"
#include "broker/net/connection_set.h"
#include "broker/net/listener.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/metrics.h"
#include "proto/mqtt/types.h"

namespace quorate::broker {

[[nodiscard]] TransportLabel transport_label(TransportKind kind);
[[nodiscard]] ProtocolLabel protocol_label(mqtt::ProtocolVersion version);

// Adds what the channels, the sockets and the event loop have counted since the last report.
class LoopReporter {
  public:
    void report(MetricsShard& metrics, const ChannelCounters& channels, EventLoop& loop);

  private:
    ChannelCounters channels_;
    NetCounters net_;
    std::chrono::nanoseconds busy_{0};
};

// For what the state machines of all shards counted: adds what `now` has more than `reported`,
// which becomes equal.
void report_shard_counters(MetricsShard& metrics, const cluster::ShardCounters& now,
                           cluster::ShardCounters& reported);
// The same for one listener.
void report_listener_counts(MetricsShard& metrics, const ListenerCounts& now,
                            ListenerCounts& reported);
// Why a connection ended, and how a CONNECT did.
void count_close(MetricsShard& metrics, const CloseCause& cause);
// Ends that are the transport's.
void count_end(MetricsShard& metrics, EndCause cause, const Connection& connection);

void report_audit_counts(MetricsShard& shard, const AuditCounts& counts);

}  // namespace quorate::broker
