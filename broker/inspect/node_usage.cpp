#include "broker/inspect/node_usage.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>
#include <sys/resource.h>

#include <fmt/format.h>

#include "broker/metrics/control_groups.h"
#include "broker/security/user_room.h"

namespace quorate::broker {

void add_node_usage(const cluster::Cluster& cluster, const OwnFacts& facts, const Metrics& metrics,
                    double busy_cores, v1::OverviewPart& out) {
    // As in docs/sizing.md.
    constexpr uint64_t kTlsConnectionBytes = 31 << 10;
    constexpr uint64_t kPlainConnectionBytes = 6 << 10;
    const auto add = [&out](const char* resource, uint64_t used, uint64_t limit, std::string set_by,
                            bool automatic = false, uint64_t moves = 0) {
        v1::LimitUse& row = *out.add_usage();
        row.set_resource(resource);
        row.set_used(used);
        row.set_limit(limit);
        row.set_set_by(std::move(set_by));
        row.set_automatic(automatic);
        row.set_moves(moves);
    };
    const Config config = facts.config().config;
    uint64_t sockets = 0;
    uint64_t client_bytes = metrics.value<Metric::QueueBudgetUsed>(BudgetLabel::Memory);
    for (const ListenerGroup* listener : facts.listeners) {
        const ListenerOptions& options = listener->options();
        const uint64_t open = listener->counts().connections;
        if (!uses_udp(options.address.kind)) sockets += open;
        client_bytes +=
            open * (options.tls != nullptr ? kTlsConnectionBytes : kPlainConnectionBytes);
        add("connections", open, listener->connections_max(),
            fmt::format("listeners[{}].max_connections", options.index), false, open);
    }
    if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        const uint64_t reserve = std::min<uint64_t>(config.limits.fd_reserve, files.rlim_cur / 2);
        add("connections", sockets, files.rlim_cur - reserve, "the open-file limit", false,
            sockets);
    }
    const uint64_t memory_limit = metrics.total(Metric::MemoryLimit);
    add("memory", out.node().memory_bytes(), memory_limit, "limits.memory_high_water",
        config.limits.memory_high_water.value == 0, client_bytes);
    const uint64_t disk_used = out.node().disk_used_bytes();
    const uint64_t disk_room =
        std::min(metrics.total(Metric::DiskHeadroom), out.node().disk_bytes() - disk_used);
    // The headroom stops at 0, and quoratectl config set changes only the value of the option.
    const uint32_t mark = config.storage.disk_high_water;
    add("disk", disk_used,
        disk_room > 0 ? disk_used + disk_room
                      : std::min(disk_used, out.node().disk_bytes() / 100 * mark),
        "storage.disk_high_water",
        !config.storage.disk_high_water_given && mark == StorageConfig().disk_high_water);
    const auto busy = static_cast<uint64_t>(1000 * busy_cores);
    add("cpu", busy, uint64_t{1000} * usable_cpus(), "", true, busy);
    add("sessions", 0, config.limits.max_sessions, "limits.max_sessions");
    // Its 0 allows none at all.
    if (config.mqtt.retained_max != 0)
        add("retained", 0, config.mqtt.retained_max, "mqtt.retained_max");
    const UserRoom users = user_room(cluster, memory_limit);
    const bool fixed = users.limit == cluster::kUsersMax;
    add("users", users.held, users.limit, fixed ? "a fixed maximum" : "limits.memory_high_water",
        !fixed);
}

}  // namespace quorate::broker
