#include "broker/metrics/queue_metrics.h"

#include "broker/metrics/families.h"
#include "cluster/sessions/queue_settings.h"
#include "proto/mqtt/mount.h"

namespace quorate::broker {

std::string queue_metrics(const std::map<std::string, uint64_t>& backlogs) {
    if (backlogs.empty()) return {};
    Families out;
    out.begin(
        "quorate_declared_queue_messages",
        "Messages of a declared queue that no worker has, in the shards that this node leads.");
    for (const auto& [stored, messages] : backlogs) {
        std::string_view name = stored;
        const bool dead = name.ends_with(cluster::kDeadLetterSuffix);
        if (dead) name.remove_suffix(cluster::kDeadLetterSuffix.size());
        out.add({{"queue", name.substr(name.rfind(':') + 1)},
                 {"tenant", mqtt::tenant_of_share_name(name)},
                 {"state", dead ? "dead" : "waiting"}},
                static_cast<double>(messages));
    }
    return out.take();
}

}  // namespace quorate::broker
