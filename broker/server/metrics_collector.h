// Gathers what the parts of the node have counted, for /metrics and the $SYS topics.
//
// Thread: the main thread; the pages any, also before open().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/inspect/backlog_watch.h"
#include "broker/metrics/load_averages.h"
#include "broker/security/credential_store.h"
#include "broker/security/will_rights.h"
#include "broker/server/listener_set.h"
#include "broker/server/node_health.h"
#include "broker/server/sys_publisher.h"

namespace quorate::broker {

class MetricsCollector {
  public:
    struct Parts {
        const NodeHealth& health;
        const LoopGroup& loops;
        const ListenerSet& listeners;
        const AuditTrail& audit;
        const WillRights& wills;
        const BacklogWatch& backlogs;
    };
    MetricsCollector(NodeContext& node, const Parts& parts) : node_(node), parts_(parts) {}

    // Before the node serves.
    void open(cluster::Cluster& cluster, const CredentialStore& credentials);
    // About once a second.
    void supervise();
    // Brings the metrics up to date as a scrape does. Thread: any.
    void refresh() { text_.refresh(); }
    // The text of /metrics, and of /metrics/groups.
    [[nodiscard]] std::string metrics_page();
    [[nodiscard]] std::string groups_page() const;

  private:
    void refresh_metrics(MetricsShard& shard);
    void refresh_drain(MetricsShard& shard) const;
    void sample_peaks();
    void sample_loads();

    NodeContext& node_;
    const Parts parts_;
    cluster::Cluster* cluster_ = nullptr;
    const CredentialStore* credentials_ = nullptr;
    MetricsText text_{node_.metrics, node_.logger, node_.build, node_.config.node.data_dir,
                      [this](MetricsShard& shard) { refresh_metrics(shard); }};
    // As of the last scrape; guarded by the lock of text_.
    cluster::ClusterCounts reported_;
    std::vector<ListenerCounts> reported_listeners_;
    uint64_t reported_wills_denied_ = 0;

    LoadAverages loads_;
    std::chrono::nanoseconds loads_sampled_{0};
    uint64_t connections_peak_ = 0;
    uint64_t memory_peak_ = 0;

    std::optional<SysPublisher> sys_publisher_;
};

}  // namespace quorate::broker
