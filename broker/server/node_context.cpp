#include "broker/server/node_context.h"

#include <utility>

#include "broker/inspect/node_report.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kOthersLimit{5};  // about an election with all that follows
constexpr std::chrono::seconds kRejoinLimit{1};

Deployment deployment_of(const Config& config, uint64_t rejoins) {
    if (!config.cluster.clustered()) return {};
    return {.role = "member",
            .serve_limit = rejoins > 0 ? kRejoinLimit : kOthersLimit,
            .waits_for_peers = true,
            .has_peers = true,
            .paces_drain = true};
}

}  // namespace

NodeContext::NodeContext(Config loaded, const MemoryPlan& planned, BuildInfo built, Logger& output,
                         uint64_t rejoined)
    : config(std::move(loaded)),
      plan(planned),
      build(std::move(built)),
      rejoins(rejoined),
      deployment(deployment_of(config, rejoined)),
      logger(output) {
    own_metrics.add<Metric::NodeRejoins>(rejoins);
    note_limits();
}

void NodeContext::note_limits() {
    figures.note_config(config_text(config));
    memory_limit.store(memory_high_water(config));
    loop_stall.store(bounded(config.limits.loop_stall));
    status.planned_will_delay_s.store(static_cast<uint32_t>(
        std::chrono::ceil<std::chrono::seconds>(config.mqtt.planned_will_delay).count()));
    const Rate& failures = config.limits.auth_failure_rate;
    status.auth_failures.set_rate(failures.count, failures.per);
    status.log_topics.follow(config.log.topics ? &logger : nullptr,
                             deployment.has_peers ? node_name(config) : "");
}

}  // namespace quorate::broker
