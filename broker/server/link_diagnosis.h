// Says which certificate keeps this node from connecting to another one, if any does.
//
// Thread: any that may block for a second. Owner: the admin API. Bounded: one handshake with each
// node in kKeptFor.
#pragma once

#include <chrono>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "cluster/runtime/cluster.h"

namespace quorate::broker {

class LinkDiagnosis {
  public:
    LinkDiagnosis(const cluster::Cluster& cluster, link::LinkTlsFiles files)
        : cluster_(cluster), files_(std::move(files)) {}

    // Begins with pem::kLinkFaultPrefix. Empty: no certificate is at fault.
    [[nodiscard]] std::string explain(NodeId peer);

  private:
    static constexpr std::chrono::seconds kKeptFor{2};

    struct Finding {
        std::chrono::steady_clock::time_point until;
        std::string text;
    };

    [[nodiscard]] std::string probe(NodeId peer) const;

    const cluster::Cluster& cluster_;
    const link::LinkTlsFiles files_;
    std::mutex mutex_;
    std::map<NodeId, Finding> findings_;  // guarded by mutex_
};

}  // namespace quorate::broker
