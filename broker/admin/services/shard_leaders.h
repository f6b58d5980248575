// Finds the leaders of shards and sends them requests of broker/inspect/requests.h, for one call.
//
// Thread: one of gRPC's, which waits. Errors: NotLeader or Unavailable, after some seconds in all.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/admin_target.h"
#include "broker/admin/shard_walk.h"

namespace quorate::broker {

// Whether a request may be repeated when it is not known if it was carried out.
enum class Repeat : uint8_t { Harmless, OnlyIfNotDone };

class Leaders {
  public:
    using Summary = std::function<Result<cluster::ClusterSummary>()>;

    Leaders(NodeDoor door, Summary summary)
        : nodes_(std::move(door)), summary_(std::move(summary)) {}
    explicit Leaders(const AdminTarget& target);

    [[nodiscard]] const NodeAsker& nodes() const { return nodes_; }

    template <typename Request>
    Result<typename Request::Reply> ask(ShardId shard, const typename Request::Question& question,
                                        Repeat repeat = Repeat::Harmless) {
        static_assert(Request::kEnvelope == cluster::Envelope::Shard);
        return cluster::decode_reply<typename Request::Reply>(
            exchange(cluster::raw_request<Request>(question, shard), repeat));
    }

    // Fetches the first pages of the shards from `from` on, as far as one question to each node
    // brings them: a question takes a connection and a round of the quorum. Only the first call
    // counts. Requires: the request changes nothing.
    template <typename Request>
    void prefetch(ShardId from, const typename Request::Question& question) {
        static_assert(Request::kEnvelope == cluster::Envelope::Shard);
        if (!first_pages_) fetch_first_pages(cluster::raw_request<Request>(question, from));
    }
    // Takes the prefetched page of the shard if there is one that is `usable`, and otherwise asks.
    template <typename Request>
    Result<typename Request::Reply> first_page(ShardId shard,
                                               const typename Request::Question& question,
                                               const auto& usable) {
        if (const auto bytes = take_first_page(Request::kField, shard)) {
            auto page = cluster::decode_reply<typename Request::Reply>(*bytes);
            if (page.ok() && usable(*page)) return page;
        }
        return ask<Request>(shard, question);
    }
    // The page at the position of `walk`, which `question` names too. entries_of(page) counts.
    template <typename Request>
    Result<typename Request::Reply> page(const ShardWalk& walk,
                                         const typename Request::Question& question,
                                         const auto& entries_of) {
        const ShardId shard = walk.part().shard;
        if (!walk.after().empty()) return ask<Request>(shard, question);
        if (walk.needs_all_shards()) prefetch<Request>(shard, question);
        return first_page<Request>(shard, question, [&](const typename Request::Reply& first) {
            return walk.room() == 0 || std::cmp_less_equal(entries_of(first), walk.room());
        });
    }

  private:
    using Clock = std::chrono::steady_clock;

    Result<std::string> exchange(const cluster::RawRequest& request, Repeat repeat);
    void fetch_first_pages(cluster::RawRequest request);
    std::optional<std::string> take_first_page(uint32_t field, ShardId shard);
    NodeId leader_of(ShardId shard);

    const NodeAsker nodes_;
    const Summary summary_;
    std::vector<cluster::GroupSummary> groups_;
    std::map<NodeId, Error> failed_;
    Clock::duration waited_{0};
    // By the field of the request, and the shard.
    std::optional<std::map<std::pair<uint32_t, ShardId>, std::string>> first_pages_;
};

}  // namespace quorate::broker
