// The settings of a front-end loop, and the state that all loops of a node share.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/ban_list.h"
#include "broker/access/client_id_rule.h"
#include "broker/audit/audit_log.h"
#include "broker/auth/auth_chain.h"
#include "broker/auth/work_pool.h"
#include "broker/frontend/auth_failures.h"
#include "broker/frontend/client_history.h"
#include "broker/frontend/client_rates.h"
#include "broker/frontend/denied_clients.h"
#include "broker/frontend/log_topics.h"
#include "broker/frontend/memory_queues.h"
#include "broker/frontend/moved_clients.h"
#include "broker/frontend/session_owner.h"
#include "broker/frontend/shared_budgets.h"
#include "broker/frontend/sparkplug/death_times.h"
#include "broker/history/history_directory.h"
#include "broker/metrics/retained_watch.h"
#include "broker/net/connect_limiter.h"
#include "broker/tenants/tenant_ledger.h"
#include "broker/tracing/span_exporter.h"
#include "broker/tracing/trace_hub.h"
#include "proto/base/environment.h"
#include "proto/mqtt/filter_tree.h"

namespace quorate::cluster {
class QueueTable;
}

namespace quorate::broker {

class AuthHook;
class ContentRules;
class KeyUrl;
class QueueRules;

// What all loops share; read by all, written by the broker's thread.
struct NodeStatus {
    std::atomic<uint8_t> overload{0};  // 1: publishers pause, 2: connects refused, 3: shed
    std::atomic<bool> draining{false};
    // What CONNECT is refused with while this node serves nobody: a reason code, or 0.
    std::atomic<uint8_t> sends_away{0};
    std::atomic<uint32_t> planned_will_delay_s{0};  // see cluster::Detached::hold_will_s
    MovedClients moved;
    std::atomic<uint64_t> unauthenticated{0};        // sockets without a session, on all loops
    std::atomic<uint64_t> unauthenticated_bytes{0};  // received there and not yet used
    std::atomic<uint32_t> history_readers{0};        // subscriptions to histories, on all loops
    std::atomic<uint32_t> foreign_topics_seen{0};    // a bit for each of mqtt::kForeignTopics
    std::atomic<bool> unused_acl_claim_seen{false};
    AuthFailures auth_failures{system_seed()};
    ClientHistory client_history{system_seed()};
    DeniedClients denied_clients;
    ClientRates takeovers;
    ClientRates connects;
    ClientRates publish_api;    // publishes, by user or address
    ClientRates qos_minus_one;  // publishes, by user
    ClientRates notices;        // below $events/, by kind
    SharedBudgets budgets;
    QueueMemory queue_memory;
    TraceHub traces;
    LogTopics log_topics;
    DeathTimes death_times;
    // Asks for SysTopicHandler::on_values(). Thread: any. Null: none come. Set before the loops
    // run.
    std::function<void()> want_sys_values;
    // Null: no owner counts as gone. Set before the loops run.
    AskAboutOwner ask_about_owner;
    // This node's disk refuses growth; every write. Thread: any. Set before the loops run.
    std::function<bool()> disk_full = [] { return false; };
    std::function<bool()> disk_stopped = [] { return false; };
    const std::atomic<int64_t>* sessions = nullptr;  // of the whole broker; before the loops run
    const cluster::UserTally* users = nullptr;       // null: not counted; before the loops run
    TenantLedger tenants;
};

struct SubscriptionLimits {
    uint32_t subscriptions_max = 1000;  // of a client
    uint32_t shared_max = 1000;         // memberships of a client
    uint32_t scans_max = 16;            // pages of retained messages under way on this loop
    uint32_t scan_levels_min = 0;       // literal levels before the first wildcard of a scan
    bool copy_per_identifier = false;
    uint32_t history_readers_max = 256;  // of the node
};

struct EventOptions {
    bool reserved = false;  // only the broker publishes below $events/
    bool clients = false;   // an Attach carries the facts for its event
    bool notices = false;
    std::string node;  // its name
};

struct FrontEndOptions {
    ChannelLimits limits;
    SubscriptionLimits subscriptions;
    std::vector<bool> anonymous_at;         // by listener: clients need no credentials
    std::vector<bool> client_id_needed_at;  // by listener: no ID is assigned
    std::vector<std::string> tenant_at;     // by listener; empty: it names none
    std::vector<std::shared_ptr<const mqtt::Mount>> mount_at;  // by listener; null: it has none
    std::shared_ptr<const TenantTable> tenants;                // null: none exists
    std::shared_ptr<const cluster::QueueTable> queues;         // null: none is declared
    ClientIdRule client_ids;                                   // which of them are whose
    std::shared_ptr<const AuthChain> auth;                     // null: no method is configured
    WorkPool* passwords = nullptr;        // where they are checked; not null when `auth` has some
    std::shared_ptr<const BanList> bans;  // null: nobody is banned
    AuditLog* audit = nullptr;            // null: none is kept
    AuthHook* hook = nullptr;             // null: no chain asks it
    KeyUrl* key_url = nullptr;            // null: keys of tokens are not fetched
    // By listener, and empty if it is so on none: the hook is asked about what no rule decides; it
    // is asked after a wrong password.
    std::vector<bool> hook_acl_at;
    std::vector<bool> hook_follows_at;
    std::shared_ptr<const ContentRules> content;    // null: messages may be what they like
    std::shared_ptr<const QueueRules> queue_rules;  // null: all sessions have the same limits
    // A user of the cluster has shown the password of an outdated hash. Thread: any. May be null.
    std::function<void(const std::string& user, SecretText password)> rehash;
    // Messages of these topics carry their exact origin, for connectors, and where the value is
    // true also the names of their Sparkplug metrics. Null: none does.
    std::shared_ptr<const mqtt::FilterTree<bool>> origin_filters;
    bool origins_at_qos0 = false;  // some queues take QoS 0, so it needs an origin too
    std::vector<std::string> dead_letter_topics;        // of all connectors, sorted
    std::shared_ptr<const HistoryDirectory> histories;  // null: there is none
    TraceOptions traces;
    bool log_connections = false;
    bool log_subscriptions = false;
    bool stamps = false;  // messages may be given the time of day; not in simulations
    std::vector<std::string> listener_urls;  // by listener
    // By listener, as new clients find it; null: no TLS.
    std::vector<std::shared_ptr<const TlsContext>> tls;
    std::vector<std::string> ordered_topics;  // filters; see mqtt.ordered_topics
    bool sparkplug_aware = false;
    bool sparkplug_decoded = false;     // by some connector
    bool sparkplug_death_time = false;  // the timestamp of an NDEATH will is replaced
    bool denied_ends = false;           // a denied publish ends its client's connection
    bool ignores_denied_will = false;
    bool replaces_anonymous = false;  // see auth.replace_anonymous_sessions
    bool spares_unreachable = false;  // their keep-alive counts, and not write_stall_timeout
    std::string server_reference;     // who else serves clients; empty: nobody knows
    LoopTime publish_timeout{10'000};
    LoopTime attach_timeout{15'000};
    uint64_t unauthenticated_max = 4096;
    uint64_t unauthenticated_bytes_max = 64U << 20;
    uint64_t birth_cache_bytes = UINT64_MAX;
    uint64_t sessions_max = 0;                     // of the whole broker; 0: no limit
    uint64_t user_sessions_max = 0;                // of one user; 0: no limit
    uint32_t message_expiry_max_s = kExpiryNever;  // of what may be queued or retained
    bool expire_qos0 = false;                      // QoS 0 may be queued as well
    uint64_t retained_bytes_max = 1 << 20;         // of one retained message's payload
    uint32_t takeovers = 0;                        // so many of a client id ...
    LoopTime takeover_period{60'000};              // ... in so much time; 0 takeovers: no limit
    uint32_t connects = 0;                         // the same for its connects
    LoopTime connects_period{60'000};
    uint32_t publish_rate = 0;  // messages of one client in a period; 0: no limit
    LoopTime publish_period{1'000};
    uint64_t publish_bytes_rate = 0;  // bytes a second of one client; 0: no limit
    bool publish_rate_ends = false;   // above either the client is told 0x96, else it waits
    SharedLimits shared;
    RetainedCounts retained;
    EventOptions events;
    // For the loop and its listeners:
    std::chrono::milliseconds write_stall_timeout{30'000};
    uint32_t handshakes_open_max = 500;
    ConnectLimits connect_limits;
    uint32_t reserved_descriptors = 256;
};

}  // namespace quorate::broker
