// Asks the leader of a history for a page, for a thread that has no port of its own.
//
// Thread: the worker's. Owner: the WorkerServices. Errors: a request or its reply may be lost, so
// the caller times out and calls forget().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "cluster/exchange/exchange.h"
#include "cluster/group/group_ids.h"

namespace quorate::cluster {

class HistoryClient {
  public:
    using Done = std::function<void(const HistoryPage&)>;

    explicit HistoryClient(Outbound& outbound) : outbound_(outbound) {}

    // `token` is unique among the callers of this node.
    void ask(ShardId shard, uint64_t token, const HistoryQuery& query, Done done) {
        waiting_.emplace(token, std::move(done));
        outbound_.leader(group_of(shard)).history_requests.push_back({shard, token, query});
    }
    void forget(uint64_t token) { waiting_.erase(token); }
    void on_reply(const HistoryReply& reply) {
        if (const auto found = waiting_.extract(reply.token)) found.mapped()(reply.page);
    }

  private:
    Outbound& outbound_;
    std::map<uint64_t, Done> waiting_;  // one entry for each thread that waits
};

}  // namespace quorate::cluster
