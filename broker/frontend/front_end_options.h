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
#include "broker/tenants/usage_table.h"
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

// Holds the state that all loops of a node share.
struct NodeStatus {
    std::atomic<uint8_t> overload{0};  // 1: publishers pause, 2: connects refused, 3: shed
    std::atomic<bool> draining{false};
    // The reason code that refuses every CONNECT while this node serves nobody; otherwise 0.
    std::atomic<uint8_t> sends_away{0};
    std::atomic<uint32_t> planned_will_delay_s{0};  // see cluster::Detached::hold_will_s
    MovedClients moved;
    std::atomic<uint64_t> unauthenticated{0};        // sockets without a session, on all loops
    std::atomic<uint64_t> unauthenticated_bytes{0};  // their input that is not yet consumed
    std::atomic<uint32_t> history_readers{0};        // subscriptions to histories, on all loops
    std::atomic<uint32_t> foreign_topics_seen{0};    // a bit for each of mqtt::kForeignTopics
    AuthFailures auth_failures{system_seed()};
    ClientHistory client_history{system_seed()};
    DeniedClients denied_clients;
    ClientRates takeovers;
    ClientRates connects;
    ClientRates publish_api;    // publishes, by user or address
    ClientRates qos_minus_one;  // publishes, by user
    ClientRates notices;        // notices below $events/, by kind
    SharedBudgets budgets;
    QueueMemory queue_memory;
    TraceHub traces;
    LogTopics log_topics;
    DeathTimes death_times;
    // Requests a call of SysTopicHandler::on_values(). If it is null, no values come. Thread: any.
    // It is set before the loops run.
    std::function<void()> want_sys_values;
    // If it is null, no session's owner counts as gone. It is set before the loops run.
    AskAboutOwner ask_about_owner;
    // For the publish API. If it is null, no ID is checked. It is set before the loops run.
    AskAboutClientId ask_about_client_id;
    // disk_full() is true while this node's disk refuses growth, and disk_stopped() while it
    // refuses every write. Thread: any. These and the next two fields are set before the loops run.
    std::function<bool()> disk_full = [] { return false; };
    std::function<bool()> disk_stopped = [] { return false; };
    const std::atomic<int64_t>* sessions = nullptr;  // the session count of the whole broker
    const cluster::UserTally* users = nullptr;       // Null if sessions are not counted by user.
    UsageTable tenants;
};

struct SubscriptionLimits {
    uint32_t subscriptions_max = 1000;  // per client
    uint32_t shared_max = 1000;         // shared subscriptions per client
    uint32_t scans_max = 16;            // pages of retained messages in flight on this loop
    uint32_t scan_levels_min = 0;  // literal levels that a retained scan needs before a wildcard
    bool copy_per_identifier = false;
    uint32_t history_readers_max = 256;  // per node
};

struct EventOptions {
    bool reserved = false;  // only the broker publishes below $events/
    bool clients = false;   // an Attach carries the facts for its event
    bool notices = false;
    std::string node;  // this node's name
};

struct FrontEndOptions {
    ChannelLimits limits;
    SubscriptionLimits subscriptions;
    std::vector<bool> anonymous_at;         // by listener: clients need no credentials
    std::vector<bool> client_id_needed_at;  // by listener: no ID is assigned
    std::vector<std::string> tenant_at;     // by listener; empty: no tenant
    std::vector<std::shared_ptr<const mqtt::Mount>> mount_at;  // by listener; null: no mount
    std::shared_ptr<const TenantTable> tenants;                // null: none exists
    std::shared_ptr<const cluster::QueueTable> queues;         // null: none is declared
    ClientIdRule client_ids;                                   // which IDs a user may use
    std::shared_ptr<const AuthChain> auth;                     // null: no method is configured
    // The pool that checks passwords. It is not null if `auth` has any.
    WorkPool* passwords = nullptr;
    std::shared_ptr<const BanList> bans;  // null: nobody is banned
    AuditLog* audit = nullptr;            // null: no audit log is kept
    AuthHook* hook = nullptr;             // null: no chain uses the auth hook
    KeyUrl* key_url = nullptr;            // null: JWT keys are not fetched
    // These two are indexed by listener, and empty if the feature is off. With the first, the hook
    // decides what no access rule does. With the second, it is asked after a wrong password.
    std::vector<bool> hook_acl_at;
    std::vector<bool> hook_follows_at;
    std::shared_ptr<const ContentRules> content;    // null: there are no content rules
    std::shared_ptr<const QueueRules> queue_rules;  // null: all sessions have the same limits
    // Is called after a cluster user logged in with an outdated hash. Thread: any. It may be null.
    std::function<void(const std::string& user, SecretText password)> rehash;
    // Messages that match these filters carry their exact origin, for connectors. Where the value
    // is true, they also carry the names of their Sparkplug metrics. Null if no message does.
    std::shared_ptr<const mqtt::FilterTree<bool>> origin_filters;
    bool origins_at_qos0 = false;  // some queues take QoS 0, so it needs an origin too
    std::vector<std::string> dead_letter_topics;        // sorted; for all connectors
    std::shared_ptr<const HistoryDirectory> histories;  // null: there is none
    TraceOptions traces;
    bool log_connections = false;
    bool log_subscriptions = false;
    bool stamps = false;  // Messages may be stamped with the time of day. Off in simulations.
    std::vector<std::string> listener_urls;  // by listener
    // Holds each listener's TLS context for new clients, or null if the listener has no TLS.
    std::vector<std::shared_ptr<const TlsContext>> tls;
    std::vector<std::string> ordered_topics;  // filters; see mqtt.ordered_topics
    bool sparkplug_aware = false;
    bool sparkplug_decoded = false;     // some connector decodes Sparkplug
    bool sparkplug_death_time = false;  // the timestamp of an NDEATH will is replaced
    bool denied_ends = false;           // a denied publish ends its client's connection
    bool acknowledges_denied = false;   // MQTT 3 gets an acknowledgement for a refused publish
    bool ignores_denied_will = false;
    LoopTime suspend_for{3'600'000};  // see SuspensionDesk
    bool replaces_anonymous = false;  // see auth.replace_anonymous_sessions
    // If true, an unreachable client is ended by its keep-alive instead of by write_stall_timeout.
    bool spares_unreachable = false;
    std::string server_reference;  // another server that clients may use; may be empty
    LoopTime publish_timeout{10'000};
    LoopTime attach_timeout{15'000};
    uint64_t unauthenticated_max = 4096;
    uint64_t unauthenticated_bytes_max = 64U << 20;
    uint64_t birth_cache_bytes = UINT64_MAX;
    uint64_t sessions_max = 0;                     // for the whole broker; 0: no limit
    uint64_t user_sessions_max = 0;                // per user; 0: no limit
    uint32_t message_expiry_max_s = kExpiryNever;  // for queued and retained messages
    bool expire_qos0 = false;                      // QoS 0 may be queued as well
    uint64_t retained_bytes_max = 1 << 20;         // per retained payload
    uint32_t takeovers = 0;                        // per client ID and period; 0: no limit
    LoopTime takeover_period{60'000};
    uint32_t connects = 0;  // per client ID and period; 0: no limit
    LoopTime connects_period{60'000};
    uint32_t publish_rate = 0;  // messages per client and period; 0: no limit
    LoopTime publish_period{1'000};
    uint64_t publish_bytes_rate = 0;  // bytes per client and second; 0: no limit
    bool publish_rate_ends = false;   // A client above either rate is ended with 0x96, not paused.
    SharedLimits shared;
    RetainedCounts retained;
    EventOptions events;
    // The remaining fields configure the event loop and its listeners.
    std::chrono::milliseconds write_stall_timeout{30'000};
    uint32_t handshakes_open_max = 500;
    ConnectLimits connect_limits;
    uint32_t reserved_descriptors = 256;
};

}  // namespace quorate::broker
