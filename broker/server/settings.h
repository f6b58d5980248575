// From the configuration to the plain options of each part: the one place that knows both.
//
// Thread: any; pure functions, but for the checks, which look at files and at the machine.
#pragma once

#include <string>
#include <vector>

#include "broker/access/ban_list.h"
#include "broker/audit/audit_log.h"
#include "broker/auth/auth_chain.h"
#include "broker/config/checks.h"
#include "broker/config/config.h"
#include "broker/frontend/front_end.h"
#include "broker/hook/auth_hook.h"
#include "broker/net/listener.h"
#include "broker/queues/queue_rules.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/log.h"

namespace quorate::broker {

[[nodiscard]] uint16_t loop_count(const Config& config);
// node.name, or its default.
[[nodiscard]] std::string node_name(const Config& config);
[[nodiscard]] FrontEndOptions front_end_options(const Config& config, uint16_t loops);
[[nodiscard]] cluster::ClusterOptions cluster_options(const Config& config, uint16_t loops);
// See AuthOptions.
struct AuthSecrets {
    uint64_t seed = 0;
    std::string scram_key{};
};
// Who may connect, as the files say that the configuration names.
struct AuthFiles {
    std::shared_ptr<const AuthChain> chain;  // null: no method is configured
    std::shared_ptr<const BanList> bans;     // null: no list is configured
};
// Each file that cannot be used is a problem of its option; then nothing of the set is to be used.
[[nodiscard]] AuthFiles read_auth_files(const Config& config, const AuthSecrets& secrets,
                                        std::vector<ConfigProblem>& problems);
// Null: mqtt.content_rules names no file.
[[nodiscard]] Result<std::shared_ptr<const ContentRules>> read_content_rules(const Config& config);
// What the mqtt.* options give a session that no queue rule selects.
[[nodiscard]] cluster::QueueLimits default_queue_limits(const Config& config);
// Null: mqtt.queue_rules names no file.
[[nodiscard]] Result<std::shared_ptr<const QueueRules>> read_queue_rules(const Config& config);
// `seed`: see there.
[[nodiscard]] AuthOptions auth_options(const Config& config, uint64_t seed);
[[nodiscard]] uint32_t password_workers(const Config& config);
[[nodiscard]] storage::DiskMarks disk_marks(const Config& config);
[[nodiscard]] EventLoopOptions event_loop_options(const Config& config);
[[nodiscard]] ListenerOptions listener_options(const Config& config, const ListenerConfig& listener,
                                               uint16_t index);
[[nodiscard]] TlsOptions tls_options(const TlsFiles& files);
[[nodiscard]] LogOptions log_options(const LogConfig& log);
[[nodiscard]] AuditOptions audit_options(const Config& config);
[[nodiscard]] HookOptions hook_options(const HookConfig& from);
// `never` as a time that sums and differences of times can bear: a hundred years.
[[nodiscard]] Milliseconds bounded(Milliseconds time);
// What the text of a configuration does not tell: whether the files it names can be opened and hold
// what they should, and whether what the node may hold in any case stays below its memory.
[[nodiscard]] std::vector<ConfigProblem> check_surroundings(const Config& config);

// A part of the memory that is the node's own: neither a client's nor given back under pressure.
struct MemoryBound {
    std::string what;  // with the option that changes it, if one does
    uint64_t bytes = 0;
};
[[nodiscard]] std::vector<MemoryBound> memory_bounds(const Config& config);
// limits.memory_high_water, or its default: three quarters of what the machine gives.
[[nodiscard]] uint64_t memory_high_water(const Config& config);

}  // namespace quorate::broker
