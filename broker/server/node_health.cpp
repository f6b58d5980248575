#include "broker/server/node_health.h"

#include <algorithm>
#include <utility>

#include "broker/admin/status_page.h"
#include "broker/metrics/memory_watch.h"

namespace quorate::broker {
namespace {

bool was_replaced(const cluster::Cluster& cluster) {
    if (cluster.wish() != cluster::NodeWish::Leave) return false;
    const auto summary = cluster.summary();
    return summary.ok() && std::ranges::any_of(summary->nodes, [&summary](const auto& node) {
               return node.node == summary->self && node.replaced_by != NodeId();
           });
}

}  // namespace

void NodeHealth::note_waiting(const std::string& waits_for) {
    const std::lock_guard lock(waits_mutex_);
    waits_for_ = waits_for;
}

Readiness NodeHealth::readiness() const {
    const cluster::Cluster* const cluster = serving();
    if (cluster == nullptr) {
        const std::lock_guard lock(waits_mutex_);
        const std::string phase = node_.rejoins > 0 ? "rejoining" : "starting";
        return {false, waits_for_.empty() ? phase : phase + ": " + waits_for_};
    }
    if (node_.status.draining.load()) return {false, "draining"};
    if (node_.status.sends_away.load() != 0) {
        return {false, was_replaced(*cluster)
                           ? "draining, because a node with an empty data directory has taken its "
                             "name; `quoratectl cluster overview` says what to do"
                           : "draining, as requested by an operator"};
    }
    if (std::string reason = cluster->not_ready(); !reason.empty()) {
        return {false, std::move(reason)};
    }
    if (node_.status.overload.load() >= 2)
        return {false, "memory use is at least 80% of limits.memory_high_water"};
    return {true, {}};
}

HealthProbes NodeHealth::health_probes() const {
    return {[this] { return serving() != nullptr; }, [this] { return alive(); },
            [this] { return readiness().ready; }};
}

std::string NodeHealth::what_is(const std::string& name) const {
    std::optional<cluster::ClusterSummary> summary;
    if (const cluster::Cluster* cluster = serving();
        cluster != nullptr && node_.deployment.has_peers) {
        if (auto view = cluster->summary(); view.ok()) summary = std::move(*view);
    }
    return status_json(node_.build.version, name, readiness(), summary);
}

void NodeHealth::supervise() {
    if (stalls_.stalled(loops_.overdue_turn(), node_.clock.now())) {
        QUORATE_FATAL(
            "an event loop has stalled for longer than limits.loop_stall: the machine is "
            "overloaded, or this is a bug");
    }
    const uint64_t limit = node_.memory_limit.load();
    if (overload_level(resident_bytes(), limit) > 0) release_freed_memory();
    const uint64_t used = resident_bytes();
    const uint8_t level = overload_level(used, limit);
    const uint8_t before = node_.status.overload.exchange(level);
    if (level != before) {
        node_.log.warn({"memory_pressure_changed", "memory pressure changed"},
                       {{"pressure", static_cast<unsigned>(level)},
                        {"used_bytes", used},
                        {"limit_bytes", limit}});
    }
    constexpr uint8_t kShed = 3;
    if (level < kShed) return;
    const uint64_t share = excess_bytes(used, limit) / loops_.front_ends().size() + 1;
    loops_.post([share](FrontEnd& front_end) { front_end.shed(share); });
}

}  // namespace quorate::broker
