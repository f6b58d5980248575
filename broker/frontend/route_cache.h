// Where recent topics lead, so that a device that publishes on the same topics again costs one
// look-up and no match.
//
// A plan has two halves with a version each: this loop's own subscribers, and the other threads of
// the node. A half whose table has changed since is matched again when it is next asked for.
//
// Thread: the loop's. Owner: the front-end. Bounded: a fixed number of places, and a bound on the
// targets of all plans together; a topic that hashes to a used place takes it over.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/frontend/local_subscriptions.h"
#include "cluster/port/loop_port.h"

namespace quorate::broker {

struct RoutePlan {
    std::string topic;
    uint64_t hash = 0;
    uint64_t local_version = 0;
    uint64_t remote_version = 0;
    std::vector<LocalTarget> local;
    std::vector<uint32_t> subscription_ids;
    cluster::Destinations remote;  // without this loop
    bool commits = false;          // some shard of `remote` wants QoS 1 or 2
    // The match, at its step limit: `remote` or `local` may lack some.
    bool cut_off = false;
    bool local_cut_off = false;
};

class RouteCache {
  public:
    RouteCache(LocalSubscriptions& local, cluster::LoopPort& port);

    // Both halves are up to date; valid until the next call.
    [[nodiscard]] const RoutePlan& plan(std::string_view topic);
    // Only the local half is. `whole`: it is not cut off at the step limit.
    [[nodiscard]] const RoutePlan& local_plan(std::string_view topic, bool whole = false);

    // Of the topics it remembers.
    [[nodiscard]] uint64_t topic_bytes() const { return topic_bytes_; }
    // How often a topic had to be looked up in the trees.
    [[nodiscard]] uint64_t matches() const { return matches_; }

  private:
    static constexpr uint32_t kPlaces = 1U << 13;
    static constexpr uint64_t kTargetsMax = 1U << 21;
    static constexpr uint64_t kTopicBytesMax = 4U << 20;  // then everything is forgotten

    RoutePlan& place(std::string_view topic);
    void forget_topics();
    void refresh_local(RoutePlan& plan, bool whole = false);
    void refresh_remote(RoutePlan& plan, uint64_t version);

    LocalSubscriptions& local_;
    cluster::LoopPort& port_;
    std::vector<std::unique_ptr<RoutePlan>> places_;
    uint64_t targets_ = 0;
    uint64_t topic_bytes_ = 0;
    uint64_t matches_ = 0;
};

}  // namespace quorate::broker
