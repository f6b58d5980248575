// This node's part of a search of clients: see broker/admin/clients/client_search.h.
//
// Thread: the inspector's; clients are read on their loops and sessions on their workers, 512 at a
// time. Owner: the Inspector. Errors: InvalidArgument; Unavailable when a loop does not answer.
// Bounded: one page in memory; after about three seconds it stops and says so.
#pragma once

#include <atomic>
#include <chrono>
#include <string>
#include <vector>

#include "broker/frontend/front_end.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class ClientSearchPart;
class ClientSearchQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

class ClientFinder {
  public:
    // All three outlive it. `listeners`: URLs by index.
    ClientFinder(const cluster::Cluster& cluster, const std::vector<FrontEnd*>& loops,
                 const std::vector<std::string>& listeners)
        : cluster_(cluster), loops_(loops), listeners_(listeners) {}

    [[nodiscard]] Result<v1::ClientSearchPart> answer(const v1::ClientSearchQuestion& question);

  private:
    [[nodiscard]] Result<v1::ClientSearchPart> rank(const v1::ClientSearchQuestion& question);
    [[nodiscard]] Result<v1::ClientSearchPart> details(
        const v1::ClientSearchQuestion& question) const;
    // Wall time minus loop time. It changes only when the clock is set: with the jitter of a fresh
    // reading, clients would move across a cursor of connected_at.
    [[nodiscard]] std::chrono::milliseconds clock_offset();

    const cluster::Cluster& cluster_;
    const std::vector<FrontEnd*>& loops_;
    const std::vector<std::string>& listeners_;
    std::atomic<std::chrono::milliseconds> clock_offset_{};
};

}  // namespace quorate::broker
