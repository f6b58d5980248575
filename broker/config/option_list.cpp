// Long, because it is one table.
#include "broker/config/option_list.h"

#include <algorithm>
#include <array>
#include <limits>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "proto/base/edit_distance.h"

namespace quorate::broker {
namespace {

constexpr std::array<std::string_view, 3> kVerifyNames = {"none", "optional", "require"};
constexpr std::array<std::string_view, 4> kQueueFullNames = {"drop_oldest", "drop_newest", "reject",
                                                             "pace"};
constexpr std::array<std::string_view, 5> kStrategyNames = {
    "round_robin", "random", "hash_clientid", "hash_topic", "sticky"};
constexpr std::array<std::string_view, 2> kRateExceededNames = {"wait", "disconnect"};
constexpr std::array<std::string_view, 3> kHandoverNames = {"session_end", "disconnect", "delayed"};
constexpr std::array<std::string_view, 3> kAnonymousNames = {"auto", "false", "true"};
constexpr std::array<std::string_view, 3> kDenyNames = {"refuse", "ignore", "disconnect"};
constexpr std::array<std::string_view, 5> kMethodNames = {"certificate", "jwt", "cluster_users",
                                                          "password_file", "hook"};
constexpr std::array<std::string_view, 6> kCertificateNames = {"none", "common_name", "dns",
                                                               "uri",  "email",       "subject"};
constexpr std::array<std::string_view, 3> kHookFormatNames = {"quorate", "emqx", "go_auth"};
constexpr std::array<std::string_view, 3> kHookMethodNames = {"post", "put", "get"};
constexpr std::array<std::string_view, 2> kHookEncodingNames = {"json", "form"};
constexpr std::array<std::string_view, 3> kHookResponseNames = {"status", "json", "text"};
constexpr std::array<std::string_view, 2> kTlsVersionNames = {"1.2", "1.3"};
constexpr std::array<std::string_view, 3> kQuicRetryNames = {"under_load", "always", "never"};
constexpr std::array<std::string_view, 2> kForwardedNames = {"x_forwarded_for", "forwarded"};
constexpr std::array<std::string_view, 4> kLevelNames = {"error", "warn", "info", "debug"};
constexpr std::array<std::string_view, 2> kFormatNames = {"text", "json"};

// An enum class over uint8_t may be written through its storage, because uint8_t aliases anything.
template <typename Enum>
OptionRef choice(Enum& value, std::span<const std::string_view> names) {
    static_assert(sizeof(Enum) == 1);
    return ChoiceRef{reinterpret_cast<uint8_t*>(&value), names};
}

constexpr uint64_t kCountMax = std::numeric_limits<uint32_t>::max();
constexpr uint64_t kNeverMax = static_cast<uint64_t>(std::numeric_limits<int64_t>::max());
constexpr uint64_t kSecond = 1000;
constexpr uint64_t kMinute = 60 * kSecond;
constexpr uint64_t kHour = 60 * kMinute;
constexpr uint64_t kKib = 1024;
constexpr uint64_t kMib = 1024 * kKib;
constexpr uint64_t kTib = 1024 * 1024 * kMib;

// The path is the member's own name, so that both cannot differ.
#define OPTION(member, min, max, change, text)                                                    \
    OptionRow {                                                                                   \
        #member, [](Config& c) -> OptionRef { return &c.member; }, min, max, Change::change, text \
    }
#define CHOICE(member, names, change, text)                                            \
    OptionRow {                                                                        \
        #member, [](Config& c) -> OptionRef { return choice(c.member, names); }, 0, 0, \
            Change::change, text                                                       \
    }
#define FILTERS(member, max, change, text)                                                       \
    OptionRow {                                                                                  \
        #member, [](Config& c) -> OptionRef { return &c.member; }, 0, max, Change::change, text, \
            ListOf::TopicFilters                                                                 \
    }
#define HOSTS(member, max, change, text)                                                         \
    OptionRow {                                                                                  \
        #member, [](Config& c) -> OptionRef { return &c.member; }, 0, max, Change::change, text, \
            ListOf::Hosts                                                                        \
    }

constexpr auto kRows = std::to_array<OptionRow>({
    OPTION(node.name, 0, 0, Restart,
           "Name of this node in logs, status output and its link certificate; must be unique in "
           "the cluster. Empty: the host name, plus the port of `cluster.listen` if that is a "
           "loopback address, so that nodes on one machine get different names."),
    OPTION(node.zone, 0, 0, Restart,
           "Availability zone, rack or other group of nodes that can fail together. The cluster "
           "spreads the replicas of each shard over the zones. Empty: the node keeps the zone that "
           "it last had; a node that never had one is a zone of its own."),
    OPTION(node.data_dir, 0, 0, Restart,
           "Directory for all durable data, created with mode 0700. Only one process can use it at "
           "a time."),
    OPTION(node.drain_timeout, 0, kHour, Live,
           "How long a shutdown waits for clients to be notified and handed off before it closes "
           "their connections. A draining node spreads its disconnects over this time."),
    OPTION(node.server_reference, 0, 0, Restart,
           "Server Reference sent to MQTT 5 clients, with 0x9C (Use another server) or 0x9D "
           "(Server moved), when this node drains, leaves the cluster or stops. Empty: they "
           "receive 0x8B (Server shutting down)."),
    OPTION(node.loops, 0, 64, Restart,
           "Number of event loop threads that serve clients. 0: one per usable CPU (by cpuset and "
           "CPU quota), at most 64, and fewer if memory is short."),
    OPTION(node.workers, 0, 256, Restart,
           "Number of shard worker threads. Workers beyond the number of shards stay idle. 0: one "
           "per usable CPU, or one per two CPUs in a cluster, and fewer if memory is short."),
    OPTION(node.link_threads, 0, 16, Restart,
           "Number of threads that receive from other nodes. 0: one per four event loops, rounded "
           "up, and at most 8."),
    OPTION(node.watch_files, 0, 0, Live,
           "Reload, as on SIGHUP, when the configuration file or a file that an option names has "
           "changed. Certificates are watched in any case."),
    OPTION(node.hold_connectors, 0, 0, Live,
           "Run no connector on this node. Its partitions stay here, and their queues go on "
           "filling. Use it to start a node that a connector keeps down."),
    OPTION(listeners, 0, 64, Restart,
           "Endpoints that accept MQTT clients or serve the publish API; their keys are in the "
           "table of listener keys. SIGHUP applies `tls`, `auth`, `allow_from` and "
           "`max_connections`."),

    OPTION(cluster.listen, 0, 0, Restart,
           "IP address and port for links between nodes. The node runs in a cluster if this or "
           "`cluster.seeds` is set or `cluster.bootstrap_expect` is above 1; empty then means "
           "127.0.0.1:7400. Otherwise the node is standalone and opens no link port."),
    OPTION(cluster.advertise, 0, 0, Restart,
           "Address that other nodes use to reach this one. Required if `cluster.listen` is a "
           "wildcard address. Empty: `cluster.listen`."),
    OPTION(
        cluster.seeds, 0, 64, Restart,
        "Link addresses of any nodes of the cluster, as host names or IP addresses with a port. A "
        "node with an empty data directory uses them to join the cluster or to form a new one."),
    OPTION(cluster.bootstrap_expect, 1, 64, Restart,
           "Number of nodes with empty data directories that must reach each other to form a new "
           "cluster. With 1, a node forms a cluster if its seeds are empty or name only itself. "
           "Above 1, or with other seeds, a node that has only run alone serves nothing until a "
           "second node has joined it."),
    OPTION(cluster.shards, 1, 512, Bootstrap,
           "Number of shards over which client IDs and topics are distributed. A cluster uses the "
           "value of the node that proposed forming it."),
    OPTION(cluster.replication_factor, 1, 7, Restart,
           "Replicas per shard, capped at the number of nodes and rounded down to an odd number. A "
           "single node always holds one replica."),
    OPTION(
        cluster.feature_level, 0, 1000, Restart,
        "Highest feature level that this node offers, 17 or more. 0: the highest of its version. "
        "The cluster uses the highest level that all nodes offer, after which a node that offers "
        "less cannot start. Set it to the current level before an upgrade that you may want to "
        "roll back."),
    OPTION(cluster.topic_hash_levels, 0, 64, Bootstrap,
           "Number of leading topic levels that determine a topic's shard. 0: the whole topic."),
    OPTION(cluster.linger, 0, 20, Restart,
           "Longest time that a node waits to batch client packets, and again to batch log "
           "entries. It saves CPU time and syncs, and does not apply at low rates. QoS 0 waits a "
           "quarter of it. A standalone node waits half of it, and only for QoS 1 messages that it "
           "commits. `auto`: 5ms, but only while the node is short of CPU time or its disk of "
           "syncs. With a duration, a node also waits while it has capacity to spare, which suits "
           "SD cards and volumes that are paid by the operation. 0: never wait."),
    OPTION(cluster.link_interval, 0, 20, Restart,
           "A busy node writes publishes to each other node once in this time on average, and Raft "
           "messages likewise. A full batch does not wait, and neither does a node that writes "
           "less often. 0: 100 microseconds for each other node, at most `cluster.linger`, and "
           "only while the node waits for batches."),
    OPTION(cluster.rebalance_after, kSecond, kNeverMax, Live,
           "Run `quoratectl cluster rebalance` automatically after a join or a restart, once all "
           "nodes have been running for this long. Set it on all nodes. `never`: clients move only "
           "on request."),
    OPTION(cluster.rebalance_rate, 1, 10'000, Live,
           "Clients that a rebalance disconnects per second in the whole cluster, unless the "
           "command gives a rate."),
    OPTION(cluster.tls.cert, 0, 0, Restart,
           "Certificate file (PEM) for links between nodes. It must name the node in a URI, "
           "quorate:///name/NAME or quorate://CLUSTER/node/ID. The certificate, key and CA files "
           "are reloaded when they change."),
    OPTION(cluster.tls.key, 0, 0, Restart, "Private key file (PEM) for `cluster.tls.cert`."),
    OPTION(cluster.tls.ca, 0, 0, Restart,
           "CA file (PEM) used to verify the certificates of other nodes."),
    OPTION(cluster.allow_plaintext, 0, 0, Restart,
           "Allow links without TLS on a non-loopback address. Anyone who can reach the link port "
           "can then act as a node."),
    OPTION(cluster.abandon, 0, std::numeric_limits<uint64_t>::max(), Restart,
           "ID of a cluster to give up permanently because a majority of its disks is lost: the 16 "
           "hexadecimal digits, with 0x before them if none is a letter, or a decimal number. Its "
           "members are then ignored, and a data directory that belongs to it is not used. 0: "
           "none."),

    OPTION(admin.listen, 0, 0, Restart,
           "IP address and port of the admin API. Empty: disabled. A non-loopback address requires "
           "`admin.tls` and either `verify_client: require` or `admin.tokens_file`. If the default "
           "address is in use, the node logs that and runs without it. Once a login method is "
           "set, a caller on loopback needs a token unless it is root or the broker's account."),
    OPTION(admin.socket, 0, 0, Restart,
           "Unix socket of the admin API, which gives full access to root and to the broker's "
           "account. `auto`: one without a file, which `quoratectl` finds. Otherwise a path "
           "(`quoratectl --server unix:PATH`), or empty for none. The default of the systemd "
           "service and of the chart is `/run/quorate/admin.sock`."),
    OPTION(admin.tls.cert, 0, 0, Restart, "Certificate file (PEM) of the admin API."),
    OPTION(admin.tls.key, 0, 0, Restart, "Private key file (PEM) for `admin.tls.cert`."),
    OPTION(admin.tls.ca, 0, 0, Restart,
           "CA file (PEM) used to verify the client certificates of administrators."),
    CHOICE(admin.tls.verify_client, kVerifyNames, Restart,
           "Whether administrators may or must present a client certificate."),
    OPTION(admin.tokens_file, 0, 0, Restart,
           "File of admin tokens, with lines from `quorate --hash-token`. If set, requests without "
           "a token or certificate are refused, even on loopback. Reloaded on SIGHUP."),
    OPTION(admin.jwt.keys, 0, 0, Restart,
           "Keys that verify the JSON Web Tokens (JWT) of administrators, in the forms of "
           "`auth.jwt.keys`. If set, requests without a token or certificate are refused, even on "
           "loopback. Empty: only admin tokens are accepted."),
    OPTION(admin.jwt.ca, 0, 0, Restart,
           "CA file (PEM) used to verify the server of a JWKS URL. Empty: the system's CAs."),
    OPTION(admin.jwt.issuer, 0, 0, Restart,
           "Required value of the `iss` claim of an administrator's token. Empty: not checked."),
    OPTION(admin.jwt.audience, 0, 0, Restart,
           "Value that the `aud` claim of an administrator's token must equal or contain. It is "
           "required, and must differ from `auth.jwt.audience`."),
    OPTION(admin.jwt.username_claim, 0, 0, Restart,
           "Claim that names the administrator in the audit log."),
    OPTION(admin.jwt.groups_claim, 0, 0, Restart,
           "Claim with the administrator's groups, in the forms of `auth.jwt.groups_claim`."),
    OPTION(admin.jwt.allow_public_issuer, 0, 0, Restart,
           "Accept an issuer that gives anybody a token, such as GitLab.com, although "
           "`admin.jwt.groups_claim` is not known to be unique to an account."),
    OptionRow{"admin.jwt.roles", [](Config& c) -> OptionRef { return &c.admin.jwt_roles; }, 0, 256,
              Change::Restart,
              "The role that the members of a group get, such as `[admin=platform-team, "
              "read=support]`. A token without one of these groups is refused.",
              ListOf::Roles},

    OPTION(console.listen, 0, 0, Restart,
           "IP address and port of the web console, or `*:PORT` for all addresses. Empty: "
           "disabled. A non-loopback address requires `console.tls`. Logging in always needs an "
           "admin token."),
    OPTION(console.rest, 0, 0, Restart,
           "Also serve the admin API as HTTP and JSON below `/v1/` on `console.listen` "
           "(docs/rest-api.md). Every call needs a bearer token."),
    OPTION(console.jwt_header, 0, 0, Restart,
           "Header in which a login proxy forwards an administrator's JWT, such as `Authorization` "
           "or `X-Forwarded-Access-Token`. Requires `admin.jwt.keys`. Empty: none is read."),
    HOSTS(console.hosts, 64, Restart,
          "Host names and IP addresses, without a port, under which browsers may reach the "
          "console. Empty: `localhost`, `127.0.0.1`, `::1`, the address of `console.listen` and "
          "the names in `console.tls.cert`."),
    OptionRow{"console.trusted_proxies",
              [](Config& c) -> OptionRef { return &c.console.trusted_proxies; }, 0, 1024,
              Change::Restart,
              "Addresses or networks of reverse proxies that may name a browser's address in "
              "`console.forwarded_header`. It is used for the audit log and for failed logins.",
              ListOf::Networks},
    CHOICE(console.forwarded_header, kForwardedNames, Restart,
           "The header that `console.trusted_proxies` set. The other one is ignored."),
    OPTION(console.tls.cert, 0, 0, Restart,
           "Certificate file (PEM) of the console. It is reloaded when it changes."),
    OPTION(console.tls.key, 0, 0, Restart, "Private key file (PEM) for `console.tls.cert`."),
    OPTION(console.idle_timeout, kSecond, 30 * 24 * kHour, Restart,
           "Time without a request after which a console session ends."),
    OPTION(console.history, 0, 24 * kHour, Restart,
           "How far back the recent statistics reach, in the console's charts and in `quoratectl "
           "cluster history`. Every node keeps its samples in memory, also without "
           "`console.listen`. 0: none are kept."),
    OPTION(console.max_streams, 1, 16, Restart,
           "Maximum live traces and topic watches through this node's console at a time."),

    OPTION(metrics.listen, 0, 0, Restart,
           "IP address and port that serves /metrics, /healthz and /readyz, or `*:PORT` for all "
           "IPv4 and IPv6 addresses. Empty: disabled."),
    OPTION(
        metrics.grpc_health, 0, 0, Restart,
        "IP address and port that serves `grpc.health.v1.Health` without TLS, with the services "
        "`startup`, `liveness` and `readiness` for probes. Empty: served only on `admin.listen`."),
    OPTION(metrics.max_connections, 1, 1024, Restart,
           "Maximum concurrent connections to `metrics.listen`. Further ones are closed."),

    OPTION(storage.sync, 0, 0, Restart,
           "When the log is synced to disk. `always`: before a write is acknowledged. "
           "`interval:100ms`: periodically, so a power failure can lose the writes acknowledged in "
           "the last interval."),
    OPTION(storage.write_buffer, kMib, 4096 * kMib, Restart,
           "Size of one RocksDB write buffer. The log store and the state store each use up to "
           "three. The node uses at most 1/64 of the size of its volume. Unless set, it is lowered "
           "to fit the memory limit."),
    OPTION(storage.block_cache, kMib, kTib, Restart,
           "Size of the cache for blocks read from disk. Unless set, it is lowered to fit the "
           "memory limit."),
    OPTION(storage.flush_log_bytes, kMib, kTib, Restart,
           "Log size above which the state is flushed so that the log can be truncated. This "
           "bounds the restart time. The node uses at most 1/16 of the size of its volume."),
    OPTION(storage.flush_interval, kSecond, 24 * kHour, Restart,
           "Maximum time between flushes of the state while it is changing."),
    OPTION(storage.scrub_rate, 0, kTib, Restart,
           "Bytes per second that a background scan reads to find damaged files before they are "
           "needed. 0 turns it off."),
    OPTION(storage.disk_high_water, 1, 100, Live,
           "File system usage, in percent, above which writes that add data are refused with 0x97 "
           "(Quota exceeded). Unless this option is set, it does not apply while 10 GiB are "
           "free."),
    OPTION(storage.disk_stop, 1, 100, Live,
           "File system usage, in percent, above which writes that free space or repair data are "
           "also refused. Unless this option is set, that happens only when the node's "
           "preallocated reserve is used up."),

    OPTION(mqtt.max_packet_size, 128, 268'435'460, Restart,
           "Maximum size of a packet from a client, announced to MQTT 5 clients. Larger packets "
           "are refused with 0x95 (Packet too large)."),
    OPTION(mqtt.max_connect_packet_size, 128, kMib, Live,
           "Maximum size of a CONNECT packet, which is read before authentication."),
    OPTION(mqtt.max_qos, 0, 2, Restart,
           "Highest QoS for publishing. A higher QoS is refused with 0x9B (QoS not supported), and "
           "subscriptions are downgraded to this one."),
    OPTION(
        mqtt.retain, 0, 0, Restart,
        "Enable retained messages. If false, they are refused with 0x9A (Retain not supported)."),
    OPTION(mqtt.wildcard, 0, 0, Restart,
           "Enable wildcard subscriptions. If false, they are refused with 0xA2 (Wildcard "
           "Subscriptions not supported)."),
    OPTION(mqtt.shared, 0, 0, Restart,
           "Enable shared subscriptions. If false, they are refused with 0x9E (Shared "
           "Subscriptions not supported)."),
    OPTION(
        mqtt.receive_maximum, 1, 65'535, Live,
        "Maximum unacknowledged QoS 1 and 2 messages from one client. A client is paused at the "
        "limit. An MQTT 5 client that stays there and releases no QoS 2 message for 3 s gets 0x93 "
        "(Receive Maximum exceeded)."),
    OPTION(mqtt.max_inflight, 1, 65'535, Restart,
           "Maximum unacknowledged QoS 1 and 2 messages sent to one client. An MQTT 5 client can "
           "lower it with Receive Maximum. Unless this option is set, the window of an MQTT 3 "
           "client follows its rate of acknowledgements, from 20 up to this value."),
    OPTION(mqtt.topic_alias_maximum, 0, 65'535, Restart,
           "Highest topic alias that a client may use. A higher one is refused with 0x94 (Topic "
           "Alias invalid)."),
    OPTION(mqtt.topic_alias_maximum_out, 0, 65'535, Live,
           "Maximum topic aliases that the broker uses when sending to a client that allows them."),
    OPTION(mqtt.max_keep_alive, kSecond, kNeverMax, Live,
           "Maximum keep-alive for all clients. A client that requests more, or none (0), is "
           "disconnected after 1.5 times this duration without a packet; only MQTT 5 clients are "
           "informed of the limit. `never`: MQTT 3 clients get what they request, and "
           "`mqtt.server_keep_alive` applies to MQTT 5."),
    OPTION(mqtt.server_keep_alive, kSecond, kNeverMax, Live,
           "Server Keep Alive sent to an MQTT 5 client that requests a longer keep-alive or none. "
           "Ignored if `mqtt.max_keep_alive` is set. `never`: the client gets what it requests."),
    OPTION(mqtt.session_expiry_max, 0, kNeverMax, Live,
           "Maximum time that an offline session is kept, including MQTT 3 sessions with Clean "
           "Session 0."),
    OPTION(
        mqtt.planned_will_delay, 0, 3600 * kSecond, Live,
        "Delay of the will of a client that this node disconnects for a drain, a shutdown or a "
        "rebalance, rounded up to seconds. The will is cancelled if the client ID connects in "
        "that time, also with a clean start. A rebalance needs at least 15 seconds. 0: no delay, "
        "as the MQTT standard requires."),
    OPTION(mqtt.offline_queue_warning, kSecond, kNeverMax, Live,
           "A session that has been offline for this long and has queued 1,000 messages or 16 MiB "
           "gets a warning in the log and the console. `never`: no warning."),
    OPTION(mqtt.message_expiry_max, kSecond, kNeverMax, Live,
           "Maximum lifetime of QoS 1 and 2 messages, retained messages and wills. It replaces a "
           "longer or missing Message Expiry Interval."),
    OPTION(mqtt.max_topic_levels, 1, 1024, Live,
           "Maximum levels in a topic or filter. More are refused with 0x90 (Topic Name invalid) "
           "or 0x8F (Topic Filter invalid)."),
    OPTION(mqtt.max_topic_bytes, 1, 65'535, Live, "Maximum length of a topic or filter."),
    OPTION(mqtt.allow_control_characters, 0, 0, Live,
           "Allow control characters and Unicode non-characters in topics, will topics, filters "
           "and forwarded text properties. Many clients disconnect when they receive them. If "
           "false, a topic is refused with 0x90 (Topic Name invalid), a filter with 0x8F (Topic "
           "Filter invalid) and a property with 0x81 (Malformed Packet)."),
    OPTION(mqtt.max_client_id_bytes, 23, 65'535, Live,
           "Maximum length of a client ID. Longer IDs are refused with 0x85 (Client Identifier not "
           "valid)."),
    OPTION(mqtt.max_user_properties, 0, 65'535, Live,
           "Maximum user properties in one packet. More are refused with 0x97 (Quota exceeded)."),
    OPTION(mqtt.max_user_property_bytes, 0, kMib, Live,
           "Maximum total size of the user properties in one packet. More is refused with 0x97 "
           "(Quota exceeded)."),
    OPTION(mqtt.max_subscriptions, 1, kCountMax, Restart,
           "Maximum subscriptions per client. More are refused with 0x97 (Quota exceeded)."),
    OPTION(mqtt.max_shared_groups, 0, kCountMax, Live,
           "Maximum shared subscriptions per client. More are refused with 0x97 (Quota exceeded)."),
    OPTION(
        mqtt.max_queued_messages, 1, kCountMax, Restart,
        "Maximum QoS 1 and 2 messages in the queue of one session or shared subscription group."),
    OPTION(mqtt.max_queued_bytes, kKib, kTib, Restart,
           "Maximum total size of the QoS 1 and 2 messages in one queue."),
    CHOICE(mqtt.queue_full, kQueueFullNames, Restart,
           "Policy for a full queue; every dropped message is counted and logged. `pace`: above "
           "half the limit, the publishers to a connected client are slowed; at 1.25 times the "
           "limit, the client is disconnected with 0x97 (Quota exceeded); an offline session drops "
           "its oldest message. `drop_oldest`, `drop_newest`: drop that message. `reject`: refuse "
           "the new message with 0x97 (MQTT 3: disconnect its publisher), although other "
           "subscribers may receive it. A message that was acknowledged earlier is queued beyond "
           "the limit."),
    OPTION(mqtt.max_pace_delay, 0, 60 * kSecond, Restart,
           "Maximum delay of a PUBACK or PUBREC to slow a publisher. 0: no delay."),
    OPTION(mqtt.queue_rules, 0, 0, Live,
           "File of queue limits, policies, totals and rates by user, group or client ID "
           "(docs/flow-control.md). "
           "Queue limits apply from a client's next CONNECT. Reloaded on SIGHUP."),
    FILTERS(mqtt.ordered_topics, 64, Restart,
            "Topic filters for which a cluster delivers the messages of one connection in the "
            "order sent, even across topics. A single node keeps that order for all topics."),
    OPTION(mqtt.copy_per_identifier, 0, 0, Restart,
           "Send a copy of a message for each matching Subscription Identifier, instead of one "
           "copy with all of them. Node-RED needs this with MQTT 5. A stored subscription changes "
           "when its client subscribes again."),
    OPTION(mqtt.queue_qos0, 0, 0, Restart,
           "Queue QoS 0 messages in memory for offline sessions. A broker restart loses them. "
           "Regardless of this option, QoS 0 messages are dropped for a connected client that "
           "reads too slowly."),
    OPTION(mqtt.max_qos0_queue, 0, kCountMax, Restart,
           "Maximum QoS 0 messages queued for one offline session. At the limit, the oldest is "
           "dropped and counted."),
    OPTION(mqtt.publish_timeout, 100, kHour, Live,
           "How long a PUBLISH may wait for a quorum before it is refused with 0x97 (Quota "
           "exceeded) or, in a cluster, 0x83 (Implementation specific error). An MQTT 3 client is "
           "disconnected instead."),
    OPTION(mqtt.delayed_publish, 0, 0, Live,
           "Publish a message to `$delayed/SECONDS/TOPIC` later, on `TOPIC`. Without it these are "
           "ordinary topics. Messages that already wait are published in either case."),
    OPTION(mqtt.max_delayed_messages, 1, kCountMax, Restart,
           "Maximum delayed messages in the replicas of this node. They also get at most half of "
           "each budget for queues. Further ones are refused with 0x97 (Quota exceeded)."),
    OPTION(mqtt.delayed_rate, 1, 1'000'000, Restart,
           "Delayed messages that this node publishes per second when many are due at once. Each "
           "counts once for each replica. Lower it if they delay other publishers."),
    OPTION(mqtt.max_outbox_messages, 1, kCountMax, Restart,
           "Maximum QoS 2 messages that a shard has accepted but not yet forwarded. More are "
           "refused with 0x97 (Quota exceeded). Wills always have room; while this many of them "
           "wait, a CONNECT with a will is refused."),
    OPTION(mqtt.retained_max, 0, kNeverMax, Restart,
           "Maximum retained messages in the whole broker."),
    OPTION(mqtt.retained_max_per_user, 0, kNeverMax, Restart,
           "Maximum retained messages per authenticated user. 0: no limit. At the limit, the user "
           "can replace and delete them, but new ones are refused with 0x97 (Quota exceeded). "
           "Recommended for untrusted clients: `10000`."),
    OPTION(mqtt.retained_max_bytes, 0, 268'435'460, Live,
           "Maximum payload size of a retained message. Larger ones are refused with 0x97 (Quota "
           "exceeded). Defaults to `mqtt.max_packet_size`."),
    OPTION(mqtt.retained_scans, 1, 65'535, Live,
           "Maximum concurrent scans of retained messages. Further subscriptions wait for their "
           "scan. In a cluster, about 16 times as many reads of up to 4 KiB run beside them."),
    OPTION(mqtt.retained_scan_min_levels, 0, 64, Live,
           "Number of literal levels that a filter needs before its first wildcard to receive "
           "retained messages."),
    OPTION(mqtt.response_information, 0, 0, Live,
           "Response Information sent to MQTT 5 clients that request it. Empty: none."),
    OPTION(mqtt.content_rules, 0, 0, Live,
           "File of rules that validate published payloads by topic: size, text, JSON, JSON "
           "Schema, Protobuf or Sparkplug B (docs/access-control.md). An invalid message is "
           "dropped, redirected, or refused with 0x83 (Implementation specific error) or 0x99 "
           "(Payload format invalid). Reloaded on SIGHUP."),
    OPTION(mqtt.sys_interval, kSecond, kNeverMax, Live,
           "Interval at which $SYS topics are published. `never`: disabled."),

    CHOICE(shared.strategy, kStrategyNames, Restart,
           "How a shared subscription selects the member that receives a message."),
    CHOICE(shared.handover, kHandoverNames, Restart,
           "When a member's unacknowledged QoS 1 messages are redelivered to another member: when "
           "its session ends, as soon as it disconnects, or when it has been away for 20 s and "
           "another member is connected."),
    OPTION(shared.spread_rate, 0, kCountMax, Restart,
           "Messages a second above which a shared group in a cluster is spread over the shards of "
           "its members, so that more nodes carry more. 0: this node spreads no group, and sends "
           "all messages of a spread group to the group's own shard."),

    OPTION(
        events.clients, 0, 0, Live,
        "Publish an event on `$events/client/ID` when a client connects or disconnects, and when "
        "a durable session ends (docs/events.md). While any `events` option is on, only the "
        "broker can publish below `$events/`. Set it alike on all nodes."),
    OPTION(events.online, 0, 0, Live,
           "Keep a retained message on `$events/online/ID` while a client is connected. Requires "
           "events.clients. Set it alike on all nodes."),
    OPTION(events.notices, 0, 0, Live,
           "Publish subscriptions on `$events/subscription/ID` and refused connects on "
           "`$events/refused`, at QoS 0. A node sends at most 1,000 and 10 of them a second."),

    OPTION(sparkplug.aware, 0, 0, Restart,
           "Act as a Sparkplug 3.0 aware broker: retain the latest NBIRTH and DBIRTH of each edge "
           "node and device below `$sparkplug/certificates/`, where clients cannot publish "
           "(docs/sparkplug.md). Set it alike on all nodes."),
    OPTION(sparkplug.replace_death_time, 0, 0, Restart,
           "Replace the timestamp of an NDEATH will with the time at which the broker publishes "
           "it."),

    CHOICE(auth.allow_anonymous, kAnonymousNames, Live,
           "Allow clients to connect without credentials. `auto`: false if an authentication "
           "method is configured, else true if all listeners are on loopback or Unix sockets; "
           "otherwise the broker does not start until this is set to true or false. Once no "
           "listener accepts anonymous clients, a session created anonymously belongs to the first "
           "user who resumes it, except in a cluster of several nodes."),
    OPTION(
        auth.chain, 0, 0, Live,
        "Authentication methods, in the order in which they are tried. The first that recognizes "
        "the credentials decides. Empty: all configured methods, in the order `certificate`, "
        "`jwt`, `cluster_users`, `password_file`, `hook`. A listener can override this."),
    CHOICE(auth.certificate_name, kCertificateNames, Live,
           "Field of a verified client certificate to use as the user name: the subject's common "
           "name, its only subject alternative name of that type, or the whole `subject`. Requires "
           "`tls.verify_client` on a listener."),
    OPTION(auth.cluster_users, 0, 0, Restart,
           "Authenticate clients against the users managed with `quoratectl user`. They are the "
           "same on every node and need no file."),
    OptionRow{"auth.stored_groups_allow",
              [](Config& c) -> OptionRef { return &c.auth.stored_groups_allow; }, 0, 8,
              Change::Live,
              "Login methods, such as `[certificate]`, for which the groups of the cluster user of "
              "the same name also count for `allow` rules. They always count for `deny` rules and "
              "quotas.",
              ListOf::Logins},
    OptionRow{"auth.password_users_may_use",
              [](Config& c) -> OptionRef { return &c.auth.password_users_may_use; }, 0, 8,
              Change::Live,
              "Further login methods, such as `[certificate]`, by which every user who has a "
              "password may log in. Otherwise such a user needs the group `$login:METHOD`.",
              ListOf::Logins},
    OPTION(auth.rehash_passwords, 0, 0, Restart,
           "Replace a fast hash of a cluster user, such as one of mosquitto, with argon2id at the "
           "next login. Each login then takes about 20 ms of CPU time. Generated secrets keep "
           "their hashes."),
    OPTION(auth.password_file, 0, 0, Live,
           "File of users and password hashes, one `name:HASH` or `name:HASH:group,group` per "
           "line, from `quorate --hash-password` or mosquitto_passwd. SIGHUP reloads it and "
           "disconnects users whose line was changed or removed."),
    OPTION(auth.password_dir, 0, 0, Live,
           "Directory with a file for each user, such as a mounted Secret: its name is the user "
           "name and its first line the password. A file named `password_file` holds hashes "
           "instead. These users are added to those of `auth.password_file`."),
    OPTION(auth.password_workers, 0, 256, Restart,
           "Number of threads that verify passwords, each using up to 64 MiB. 0: one per usable "
           "CPU, and fewer if memory is short. Client addresses are served in turn. When "
           "`limits.max_unauthenticated` checks are "
           "waiting, CONNECT is refused with 0x89 (Server busy)."),
    OPTION(auth.jwt.keys, 0, 0, Live,
           "Keys that verify the JSON Web Tokens (JWT) that clients send as their password: a file "
           "with a JWKS (RSA, EC, OKP and oct keys for the HS, RS, PS, ES and EdDSA algorithms) or "
           "PEM public keys, or the `https://` URL of a JWKS, which is fetched every minute, on "
           "reload, and when a token names an unknown key. A token must have an `exp` claim, at "
           "which the client is disconnected with 0xA0 (Maximum connect time). SIGHUP reloads the "
           "keys and disconnects clients whose key was removed."),
    OPTION(auth.jwt.ca, 0, 0, Live,
           "CA file (PEM) used to verify the server of a JWKS URL. Empty: the system's CAs."),
    OPTION(auth.jwt.bearer_file, 0, 0, Live,
           "File with a bearer token for the JWKS URL, read for each fetch. A redirect to another "
           "host or port does not get it. Empty: none is sent."),
    OPTION(auth.jwt.issuer, 0, 0, Live,
           "Required value of a token's `iss` claim. Empty: not checked."),
    OPTION(auth.jwt.audience, 0, 0, Live,
           "Value that a token's `aud` claim must equal or contain. Empty: only tokens without "
           "`aud` are accepted."),
    OptionRow{"auth.jwt.required_claims",
              [](Config& c) -> OptionRef { return &c.auth.jwt.required_claims; }, 0, 256,
              Change::Live,
              "Values that a token's claims must equal or contain, such as `[hd=example.com]`. "
              "Each claim that is named must have one of the values listed for it.",
              ListOf::Claims},
    OPTION(auth.jwt.username_claim, 0, 0, Live, "Claim that contains the user name."),
    OPTION(auth.jwt.client_id_claim, 0, 0, Live,
           "Claim that must match the client ID. Empty: a token is valid for any client ID."),
    OPTION(auth.jwt.groups_claim, 0, 0, Live,
           "Claim with the user's groups: a list, one string, or an object whose keys are roles. "
           "Tokens may omit it. In the name of any claim, dots lead into nested objects: "
           "`realm_access.roles`."),
    OPTION(auth.jwt.tenant_claim, 0, 0, Live,
           "Claim with the name of the client's tenant (docs/tenants.md). A token without it is "
           "refused. Empty: tokens name no tenant."),
    OPTION(auth.jwt.split_groups, 0, 0, Live,
           "Split a groups claim that is one string at its spaces, as `scope` needs."),
    OPTION(auth.jwt.access_claim, 0, 0, Live,
           "Claim with the rights of a client, such as EMQX's `acl` (docs/access-control.md). Its "
           "rules follow the ACL rules; without those, it alone decides. A token without the claim "
           "grants nothing. Empty: not checked."),
    OPTION(auth.jwt.ignore_acl_claim, 0, 0, Live,
           "Accept a token whose `acl` claim `auth.jwt.access_claim` does not read. That claim "
           "then limits nothing."),
    OPTION(auth.jwt.allow_public_issuer, 0, 0, Live,
           "Accept an issuer that gives anybody a token, such as Google, although neither "
           "`auth.jwt.required_claims` nor an ACL file limits it. Set it if the cluster's ACL "
           "does, or if every account of the issuer may use every topic."),
    OPTION(auth.hook.target, 0, 0, Restart,
           "Address of your own gRPC authentication service, `host:port` or `unix:PATH` "
           "(docs/auth-hook.md). It decides on credentials that no other method recognizes. "
           "If it does not respond, those clients are refused with 0x88 (Server unavailable)."),
    OPTION(auth.hook.ca, 0, 0, Restart,
           "CA file (PEM) used to verify the auth hook's certificate. Empty: for an `https` URL, "
           "the system's CAs; for gRPC, no TLS, which is allowed only for a service on this "
           "machine because it receives passwords."),
    OPTION(auth.hook.cert, 0, 0, Restart,
           "Client certificate file (PEM) presented to the auth hook. Empty: none."),
    OPTION(auth.hook.key, 0, 0, Restart, "Private key file (PEM) for `auth.hook.cert`."),
    OPTION(auth.hook.timeout, 10, kMinute, Restart,
           "Timeout of a request to the auth hook, from when it is sent."),
    OPTION(auth.hook.remember, 0, kHour, Restart,
           "How long a successful auth hook result is cached. SIGHUP clears the cache."),
    OPTION(auth.hook.tenant_member, 0, 0, Restart,
           "Member of the auth hook's answer with the name of the client's tenant, such as "
           "`tenant` or `client_attrs.tns` (docs/tenants.md). An answer without it refuses the "
           "login. Empty: only a gRPC answer can name a tenant, and need not."),
    OptionRow{
        "auth.hook.ignored_members",
        [](Config& c) -> OptionRef { return &c.auth.hook.ignored_members; }, 0, 64, Change::Restart,
        "Members of the auth hook's answer that limit nothing, such as `[request_id]`. Any "
        "other unknown member refuses the login, and so does a null `access` or empty `rules` "
        "that is not listed (docs/auth-hook.md).",
        ListOf::Names},
    OPTION(auth.hook.url, 0, 0, Restart,
           "URL of an HTTP endpoint that decides on logins, in place of `auth.hook.target` "
           "(docs/auth-hook.md). Redirects are not followed, and no proxy is used."),
    CHOICE(auth.hook.format, kHookFormatNames, Restart,
           "Format of the endpoint's requests and responses: Quorate's, that of EMQX's HTTP "
           "authentication, or that of mosquitto-go-auth's HTTP back end."),
    OPTION(auth.hook.allow_plain_http, 0, 0, Restart,
           "Allow `http://` URLs of other machines. Passwords then cross the network unencrypted."),
    OPTION(auth.hook.verify, 0, 0, Restart,
           "Verify the certificate of an `https://` endpoint. Turning it off gives a warning."),
    CHOICE(auth.hook.method, kHookMethodNames, Restart,
           "HTTP method, for the formats `emqx` and `go_auth`. With `emqx`, `get` sends the fields "
           "as a query."),
    CHOICE(auth.hook.encoding, kHookEncodingNames, Restart,
           "Encoding of a request's body, for the formats `emqx` and `go_auth`."),
    CHOICE(auth.hook.response, kHookResponseNames, Restart,
           "How a `go_auth` endpoint says yes: by a 2xx status alone, by `{\"ok\": true}`, or by "
           "the body `ok`."),
    OPTION(auth.hook.body, 0, 0, Restart,
           "Fields of an `emqx` request, as the text of a JSON object with placeholders such as "
           "`${username}`. Empty: `username`, `password` and `clientid`."),
    OPTION(auth.hook.headers_file, 0, 0, Restart,
           "File of HTTP headers for the endpoint, one `Name: value` per line, such as an API key. "
           "SIGHUP reads it again."),
    OPTION(auth.hook.user_agent, 0, 0, Restart,
           "User-Agent header of requests to the endpoint. Empty: `quorate`."),
    OPTION(auth.hook.acl_url, 0, 0, Restart,
           "URL of an ACL check, in the format `go_auth` or `emqx`. It decides on what no ACL rule "
           "decides, on the listeners that use the hook."),
    OPTION(auth.hook.acl_body, 0, 0, Restart,
           "Fields of an `emqx` ACL check, like `auth.hook.body`. Empty: `username`, `clientid`, "
           "`topic` and `action`."),
    OPTION(auth.hook.deny_special_chars, 0, 0, Restart,
           "Make no ACL check for a client ID with `+` or `#`, or a user name with such a level, "
           "so that they get only what rules allow. Turn it off only if the endpoint puts no names "
           "into topic filters."),
    OPTION(auth.hook.superuser_url, 0, 0, Restart,
           "URL of a `go_auth` superuser check, which is made before the ACL check."),
    OPTION(auth.hook.acl_remember, kSecond, kHour, Restart,
           "How long an ACL answer is cached for a client, topic and action. A right that the "
           "endpoint withdraws lasts that long. SIGHUP clears the cache."),
    OPTION(
        auth.hook.acl_cache_bytes, 64 * kKib, kTib, Restart,
        "Memory for cached ACL answers, per event loop. An answer takes about 200 bytes; the "
        "least recently used ones are dropped. Unless set, it is lowered to fit the memory limit."),
    OPTION(auth.go_auth_files, 0, 0, Restart,
           "Treat the files as mosquitto-go-auth does: ACL files have its meaning, and a password "
           "that the password file rejects is passed on to `auth.hook.url`. An ACL file keeps "
           "its usual meaning if all its listeners have `auth.hook: false`."),
    OPTION(
        auth.ban_file, 0, 0, Live,
        "File of bans, one per line: `user NAME`, `client ID` or `address 10.0.0.0/8`, optionally "
        "followed by `until 2027-01-31T12:00:00Z`. Banned clients are refused with 0x8A (Banned). "
        "SIGHUP reloads the file and disconnects them with 0x98 (Administrative action)."),
    OPTION(auth.allow_empty_client_id, 0, 0, Live,
           "Assign a client ID to a client that sends an empty one. If false, such a client is "
           "refused with 0x85 (Client Identifier not valid)."),
    OPTION(auth.suspend_for, 0, 24 * kHour, Live,
           "How long a durable subscription that has lost its right keeps its messages, without "
           "delivering them. They are delivered if the right returns, and dropped otherwise. 0: "
           "they are dropped at once. A delayed message that the ACL denies waits as long."),
    OPTION(auth.ignore_denied_will, 0, 0, Live,
           "Connect a client whose will the ACL denies, without that will, and log it. If false, "
           "the client is refused with 0x87 (Not authorized), unless the ACL is a mosquitto ACL "
           "file. A mosquitto.conf sets it."),
    OPTION(
        auth.replace_anonymous_sessions, 0, 0, Live,
        "While a fleet gets credentials: give a user a new, empty session in place of an offline "
        "one that an anonymous client created, although anonymous clients are still accepted. "
        "The old session's queue is discarded and counted."),
    OPTION(auth.client_ids, 0, 0, Restart,
           "Pattern that binds client IDs to users, so that no user can take another's ID: "
           "`${username}` allows one client per user, `${username}:*` any number, and "
           "`${username}[:*]` both forms. Other IDs are "
           "refused with 0x85 (Client Identifier not valid). A client that sends no ID is assigned "
           "one from the pattern, and anonymous clients must send none. Recommended if users do "
           "not trust each other. Empty: any client may use any free ID, and an ACL rule that "
           "allows topics by `${clientid}` is refused. `any`: the same, but such a rule is meant."),
    OPTION(auth.acl, 0, 0, Live,
           "File of ACL rules for publishing and subscribing, in Quorate's or mosquitto's format "
           "(docs/access-control.md). If set, anything that no rule allows is denied. Empty: "
           "everything is allowed. Reloaded on SIGHUP."),
    CHOICE(auth.deny_action, kDenyNames, Live,
           "Action when the ACL denies a PUBLISH. `refuse`: MQTT 5 clients receive 0x87 (Not "
           "authorized); MQTT 3 has no such code, so at QoS 1 and 2 the connection is closed. "
           "`ignore`: like `refuse`, but an MQTT 3 message is acknowledged and dropped, also if a "
           "content rule rejects it. `disconnect`: close the connection, in every version and at "
           "every QoS."),

    OPTION(limits.connect_timeout, 100, 10 * kMinute, Live,
           "Maximum time from accepting a socket to receiving a complete CONNECT, including the "
           "TLS and HTTP handshakes."),
    OPTION(limits.connect_rate, 0, kCountMax, Live,
           "Maximum rate of new connections per event loop. Further connections wait, and their "
           "addresses are served in turn."),
    OPTION(limits.connect_rate_per_address, 0, kCountMax, Live,
           "Hard limit on the rate of new connections from one address. Above it, a few per second "
           "are refused with 0x9F (Connection rate exceeded) and the rest are reset. Leave it off "
           "if many devices share an address."),
    OPTION(
        limits.max_unauthenticated, 1, kCountMax, Live,
        "Maximum sockets that have not completed CONNECT. Above it, the newest is closed. Above "
        "three quarters of it, new connections wait if their address already has 32 such sockets."),
    OPTION(limits.max_unauthenticated_bytes, kMib, kTib, Live,
           "Maximum unprocessed input of all unauthenticated sockets. The socket that exceeds it "
           "is closed. Unless set, it is lowered to fit the memory limit."),
    OPTION(limits.max_tls_handshakes, 0, kCountMax, Live,
           "Maximum TLS handshakes in progress. Above it, new connections wait; above a quarter of "
           "it, those from an address with 32 unauthenticated sockets wait. 0: 500 per event loop. "
           "Regardless of this option, each event loop computes at most four handshakes per "
           "iteration."),
    OPTION(limits.takeover_rate, 0, kCountMax, Live,
           "Maximum rate of session takeovers per client ID. Further takeovers are delayed, unless "
           "the old connection has been silent for 0.5 s."),
    OPTION(limits.flapping_rate, 0, kCountMax, Live,
           "Maximum rate of connects per client ID. Above it, connects are refused with 0x8A "
           "(Banned) until the rate allows another. Recommended for untrusted clients: `15/min`."),
    OPTION(limits.auth_failure_rate, 0, kCountMax, Live,
           "Maximum rate of failed authentications per user and address. Above it, attempts are "
           "refused unchecked with 0x8A (Banned). An address may fail ten times as often over all "
           "names, and is slowed beyond that. Repeats of the same wrong password count once."),
    OPTION(limits.publish_rate, 0, kCountMax, Live,
           "Maximum rate of PUBLISH packets per client; see `limits.publish_rate_exceeded`."),
    OPTION(limits.publish_bytes, 0, kTib, Live,
           "Maximum rate of published bytes (topics, properties and payloads) per client; see "
           "`limits.publish_rate_exceeded`."),
    CHOICE(
        limits.publish_rate_exceeded, kRateExceededNames, Live,
        "Action when a client exceeds its publish rate. `wait`: pause its PUBLISH packets until "
        "the rate allows more. `disconnect`: disconnect it with 0x96 (Message rate too high), "
        "but give it a minute to catch up if its packets piled up while the broker made it wait."),
    OPTION(limits.connect_rate_per_user, 0, kCountMax, Live,
           "Maximum rate of CONNECT packets per user on this node, counted after authentication. "
           "More are refused with 0x9F (Connection rate exceeded)."),
    OPTION(limits.publish_rate_per_user, 0, kCountMax, Live,
           "Maximum rate of PUBLISH packets from all clients of one user on this node. Above it, "
           "the clients wait and are served in turn."),
    OPTION(
        limits.publish_bytes_per_user, 0, kTib, Live,
        "Like `limits.publish_rate_per_user`, for the bytes of topics, properties and payloads."),
    OPTION(limits.connect_rate_per_listener, 0, kCountMax, Live,
           "Maximum rate of CONNECT packets per listener, counted before authentication. More are "
           "refused with 0x9F (Connection rate exceeded)."),
    OPTION(limits.publish_rate_per_listener, 0, kCountMax, Live,
           "Maximum rate of PUBLISH packets from all clients of one listener. Above it, the "
           "clients wait and are served in turn."),
    OPTION(limits.publish_bytes_per_listener, 0, kTib, Live,
           "Like `limits.publish_rate_per_listener`, for the bytes of topics, properties and "
           "payloads."),
    OPTION(limits.max_connections_per_address, 0, kCountMax, Live,
           "Maximum connections from one address (IPv6: one /64) to this node, counted from their "
           "CONNECT. More are refused with 0x97 (Quota exceeded). 0: no limit; connections made "
           "while it is 0 are never counted."),
    OPTION(
        limits.output_buffer, kKib, 4096 * kMib, Live,
        "Maximum bytes waiting to be written to one client. Above it, QoS 1 and 2 messages stay in "
        "the queue, and QoS 0 messages are dropped unless `limits.output_burst` allows them."),
    OPTION(limits.output_burst, 0, 4096 * kMib, Live,
           "Maximum bytes waiting for one client during a QoS 0 burst, provided that the client "
           "keeps reading and `limits.queue_memory_bytes` has room. 0: no bursts."),
    OPTION(limits.slow_reader_timeout, kSecond, kNeverMax, Live,
           "Disconnect a client that reads nothing for this long while output is waiting. Unless "
           "this option is set, a client that acknowledges no TCP segment is judged by its "
           "keep-alive instead, while the memory budget has room."),
    OPTION(limits.tcp_keep_alive, kSecond, 9 * kHour, Live,
           "Idle time before TCP keepalive probes a client whose MQTT keep-alive is 0. A peer that "
           "does not respond is disconnected after about twice this time."),
    OPTION(limits.max_sessions, 0, kNeverMax, Live,
           "Maximum sessions in the whole broker. 0: no limit. At the limit, existing sessions can "
           "be resumed, and new ones are refused at CONNECT with 0x97 (Quota exceeded). "
           "Simultaneous connects can exceed the limit."),
    OPTION(limits.max_sessions_per_user, 0, kNeverMax, Restart,
           "Like `limits.max_sessions`, per authenticated user. 0: no limit. Small limits are "
           "approximate in a cluster with more nodes than replicas. Recommended for untrusted "
           "clients: `10000`."),
    OPTION(limits.history_readers, 0, 65'535, Live,
           "Maximum MQTT subscriptions to histories on this node. Further ones are refused with "
           "0x97 (Quota exceeded). 0 refuses all."),
    OPTION(limits.fd_reserve, 16, 65'535, Live,
           "File descriptors reserved for storage and the admin API. No clients are accepted while "
           "only the reserve is left."),
    OPTION(limits.memory_high_water, 0, kTib * 1024, Live,
           "Memory limit of the broker. At 70% it stops reading from publishers, at 80% it refuses "
           "connects with 0x89 (Server busy), and at 90% it disconnects the clients with the "
           "largest buffers. 0: three quarters of the memory of the machine or container."),
    OPTION(limits.queue_disk_bytes, 0, kTib * 1024, Restart,
           "Maximum size of the queued messages in all replicas on this node. Above it, the "
           "largest accounts are trimmed, histories included. 0: half the size of the data "
           "directory's file system."),
    OPTION(limits.queue_index_bytes, 0, kTib * 1024, Restart,
           "Maximum memory for the index of queued messages, at 40 bytes per message; enforced "
           "like `limits.queue_disk_bytes`. 0: an eighth of `limits.memory_high_water`."),
    OPTION(limits.queue_memory_bytes, 0, kTib * 1024, Restart,
           "Maximum memory for the queues of sessions that end with their connection; QoS 0 bursts "
           "use the remainder. Above it, the clients of the largest accounts are disconnected with "
           "0x97 (Quota exceeded). 0: an eighth of `limits.memory_high_water`."),
    OPTION(limits.http_header, 512, 64 * kKib, Restart,
           "Maximum size of an HTTP request header, including WebSocket upgrade requests."),
    OPTION(limits.loop_stall, kSecond, kNeverMax, Live,
           "Terminate the process if an event loop stalls for this long."),

    CHOICE(log.level, kLevelNames, Live, "Lowest severity that is logged."),
    CHOICE(log.format, kFormatNames, Restart, "Format of log lines."),
    OPTION(log.file, 0, 0, Restart,
           "File to append the log to, reopened on SIGHUP, or `stdout` or `stderr`. Empty: "
           "standard output."),
    OPTION(log.lines_per_second, 0, kCountMax, Restart,
           "Maximum log lines per second with the same cause. Suppressed lines are counted. 0: no "
           "limit."),
    OPTION(log.connections, 0, 0, Live,
           "Log each connect and disconnect with client, user, address and cause, whatever "
           "`log.level` and `log.lines_per_second` are."),
    OPTION(log.subscriptions, 0, 0, Live,
           "Log each filter that a client subscribes to or unsubscribes from, in the same way."),
    OPTION(log.topics, 0, 0, Live,
           "Also publish the node's log below `$SYS/broker/log/`, without debug lines."),

    OPTION(audit.enabled, 0, 0, Restart,
           "Write an audit log of who did what and from where. Each line records one action and "
           "the hash of the previous line; `quoratectl audit verify` checks the chain."),
    OPTION(
        audit.file, 0, 0, Restart,
        "File to append the audit log to. Empty: `audit.log` in `node.data_dir`. Client events go "
        "to a second file with `-clients` in its name, to which the size limits apply separately."),
    OPTION(audit.max_file_size, kKib, kTib, Restart,
           "Size at which the audit log is rotated. The old file gets its last line number as a "
           "suffix. In the data directory, the default is lowered so that all audit files take at "
           "most 1/16 of the volume."),
    OPTION(audit.max_files, 0, 999'999, Restart, "Number of rotated audit files to keep. 0: all."),
    OPTION(audit.client_rate, 0, kCountMax, Restart,
           "Maximum rate of audit lines for client events: failed authentications, bans and ACL "
           "denials. Regardless of this option, a client's repeated event is logged once a minute. "
           "Suppressed events are counted."),

    OPTION(tracing.target, 0, 0, Restart,
           "OpenTelemetry collector (OTLP over gRPC), `host:port` or `unix:PATH`. A message in a "
           "sampled trace (W3C `traceparent` user property) is reported when it is received from a "
           "client and when it is sent to one, with its topic, client ID and size but no payload. "
           "Empty: disabled."),
    OPTION(tracing.ca, 0, 0, Restart,
           "CA file (PEM) used to verify the collector's certificate. Empty: no TLS."),
    OPTION(tracing.cert, 0, 0, Restart,
           "Client certificate file (PEM) presented to the collector. Empty: none."),
    OPTION(tracing.key, 0, 0, Restart, "Private key file (PEM) for `tracing.cert`."),
    OPTION(tracing.one_in, 1, kCountMax, Live,
           "Export one in this many traces. All nodes select the same traces."),
    OPTION(tracing.begin_one_in, 0, kCountMax, Live,
           "Start a trace for one in this many messages that have none, by adding a `traceparent` "
           "that subscribers also receive. 0: disabled. With `1` and `log.level: debug`, each node "
           "logs the `traceparent` of every message that it handles."),
});

#undef OPTION
#undef CHOICE
#undef FILTERS

}  // namespace

std::span<const OptionRow> option_rows() {
    return kRows;
}

OptionRef verify_ref(VerifyClient& value) {
    return choice(value, kVerifyNames);
}

OptionRef anonymous_ref(AllowAnonymous& value) {
    return choice(value, kAnonymousNames);
}

OptionRef certificate_name_ref(CertificateNameOption& value) {
    return choice(value, kCertificateNames);
}

OptionRef tls_version_ref(TlsVersionOption& value) {
    return choice(value, kTlsVersionNames);
}

OptionRef forwarded_header_ref(ForwardedHeader& value) {
    return choice(value, kForwardedNames);
}

OptionRef quic_retry_ref(QuicRetry& value) {
    return choice(value, kQuicRetryNames);
}

std::string_view quic_retry_name(QuicRetry value) {
    return kQuicRetryNames[static_cast<std::size_t>(value)];
}

std::string_view auth_method_name(AuthMethodOption method) {
    return kMethodNames[static_cast<std::size_t>(method)];
}

std::string auth_method_names() {
    return fmt::format("`{}`", fmt::join(kMethodNames, "`, `"));
}

std::optional<AuthMethodOption> auth_method_of(std::string_view name) {
    const auto found = std::ranges::find(kMethodNames, name);
    if (found == kMethodNames.end()) return std::nullopt;
    return static_cast<AuthMethodOption>(found - kMethodNames.begin());
}

const OptionRow* find_option(std::string_view path) {
    const auto row = std::ranges::find(kRows, path, &OptionRow::path);
    return row == kRows.end() ? nullptr : &*row;
}

std::string_view nearest_option(std::string_view path) {
    constexpr size_t kPathBytesMax = 128;
    if (path.size() > kPathBytesMax) return {};
    std::string_view best;
    size_t best_edits = std::max<size_t>(2, path.size() / 4) + 1;
    for (const OptionRow& row : kRows) {
        // The right name in the wrong section counts as one edit.
        const std::string_view name = row.path.substr(row.path.rfind('.') + 1);
        const std::string_view given = path.substr(path.rfind('.') + 1);
        const size_t moved = name == given ? 1 : std::numeric_limits<size_t>::max();
        const size_t cost = std::min(levenshtein_distance(path, row.path), moved);
        if (cost < best_edits) {
            best_edits = cost;
            best = row.path;
        }
        // A whole section may be misspelt.
        const std::string_view section = row.path.substr(0, row.path.find('.'));
        if (const size_t section_cost = levenshtein_distance(path, section);
            section_cost < best_edits) {
            best_edits = section_cost;
            best = section;
        }
    }
    return best;
}

}  // namespace quorate::broker
