// Long, because it is one table.
#include "broker/config/option_list.h"

#include <algorithm>
#include <array>
#include <limits>

namespace quorate::broker {
namespace {

constexpr std::array<std::string_view, 3> kVerifyNames = {"none", "optional", "require"};
constexpr std::array<std::string_view, 4> kQueueFullNames = {"drop_oldest", "drop_newest", "reject",
                                                             "pace"};
constexpr std::array<std::string_view, 5> kStrategyNames = {
    "round_robin", "random", "hash_clientid", "hash_topic", "sticky"};
constexpr std::array<std::string_view, 2> kRateExceededNames = {"wait", "disconnect"};
constexpr std::array<std::string_view, 2> kHandoverNames = {"session_end", "disconnect"};
constexpr std::array<std::string_view, 3> kAnonymousNames = {"auto", "false", "true"};
constexpr std::array<std::string_view, 2> kDenyNames = {"ignore", "disconnect"};
constexpr std::array<std::string_view, 5> kMethodNames = {"certificate", "jwt", "cluster_users",
                                                          "password_file", "hook"};
constexpr std::array<std::string_view, 5> kCertificateNames = {"none", "common_name", "dns", "uri",
                                                               "email"};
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
#define OPTION(member, min, max, change, text)                                               \
    OptionRow {                                                                              \
        #member, [](Config& c) -> OptionRef { return &c.member; }, min, max, Change::change, \
            false, text                                                                      \
    }
#define CHOICE(member, names, change, text)                                            \
    OptionRow {                                                                        \
        #member, [](Config& c) -> OptionRef { return choice(c.member, names); }, 0, 0, \
            Change::change, false, text                                                \
    }
#define FILTERS(member, max, change, text)                                                        \
    OptionRow {                                                                                   \
        #member, [](Config& c) -> OptionRef { return &c.member; }, 0, max, Change::change, false, \
            text, ListOf::TopicFilters                                                            \
    }

constexpr auto kRows = std::to_array<OptionRow>({
    OPTION(
        node.name, 0, 0, Restart,
        "Name of this node in logs and status, and of its certificate for links; in a cluster of "
        "its own. Empty: the host's name, and on loopback the port of `cluster.listen` as well, "
        "so that several nodes of one machine differ."),
    OPTION(node.data_dir, 0, 0, Restart,
           "Directory of everything durable; made with mode 0700. One process holds it at a time."),
    OPTION(node.drain_timeout, 0, kHour, Live,
           "How long a stop waits for clients to be told and handed over before it cuts them off; "
           "also the time over which a node that drains tells its clients."),
    OPTION(
        node.server_reference, 0, 0, Restart,
        "What clients of version 5 are told to use instead (Server Reference, 0x9C or 0x9D) when "
        "this node drains, leaves its cluster or stops; empty: they are told 0x8B."),
    OPTION(node.loops, 0, 64, Restart,
           "Front-end loops (threads); 0: one per usable CPU (cpuset and CPU quota), 64 at most."),
    OPTION(node.workers, 0, 256, Restart,
           "Shard workers (threads); 0: one per usable CPU, in a cluster one for two. More of them "
           "than "
           "shards have nothing to do."),
    OPTION(listeners, 0, 64, Restart,
           "Where MQTT clients connect; see the table of listener keys. On SIGHUP the certificates "
           "are read again and `max_connections` takes effect."),

    OPTION(
        cluster.listen, 0, 0, Restart,
        "Address of the links between nodes, a numeric one. A node is one of a cluster when this "
        "is set, or `cluster.seeds`, or `cluster.bootstrap_expect` is above 1; then empty means "
        "127.0.0.1:7400. Otherwise it is alone and opens no link."),
    OPTION(cluster.advertise, 0, 0, Restart,
           "Address that other nodes use to reach this one; empty: `cluster.listen`. Needed when "
           "that is every address of the machine."),
    OPTION(cluster.seeds, 0, 64, Restart,
           "host:port of any nodes of the cluster, names or addresses. A node with an empty disk "
           "finds through them a cluster to join, or the others to form one with."),
    OPTION(cluster.bootstrap_expect, 1, 64, Bootstrap,
           "Nodes with empty disks that must see each other to form a new cluster. With one it is "
           "formed by a node whose seeds are empty, or none but itself."),
    OPTION(cluster.shards, 1, 512, Bootstrap,
           "Shards that the client ids and topics are spread over. Of a cluster: what the node "
           "that proposed it said."),
    OPTION(cluster.replication_factor, 1, 7, Restart,
           "Copies of each shard, the largest odd number of nodes at most; a single node holds one "
           "whatever this says."),
    OPTION(cluster.feature_level, 0, 1000, Restart,
           "The highest level of features that this node offers; 0: all of its version. The "
           "cluster uses what all its nodes offer, and from then on starts no node that offers "
           "less. Set it to the present level before an upgrade that you may want to take back."),
    OPTION(cluster.topic_hash_levels, 0, 64, Bootstrap,
           "How many first levels of a topic choose its shard; 0: the whole topic."),
    OPTION(cluster.tls.cert, 0, 0, Restart,
           "Certificate for links, PEM. It names the node as a URI, quorate:///name/NAME or "
           "quorate://CLUSTER/node/ID. The three files are read again when they change."),
    OPTION(cluster.tls.key, 0, 0, Restart, "Key of that certificate, PEM."),
    OPTION(cluster.tls.ca, 0, 0, Restart, "Authority that signs the certificates of nodes, PEM."),
    OPTION(cluster.allow_plaintext, 0, 0, Restart,
           "Whether links without TLS may leave the machine. Whoever reaches them is a node then."),
    OPTION(cluster.abandon, 0, std::numeric_limits<uint64_t>::max(), Restart,
           "Number of a cluster that is given up for good, because the disks of a majority are "
           "lost: its members count for nothing any more, and a disk of it is not used. Only an "
           "operator can know that; 0: none."),

    OPTION(
        admin.listen, 0, 0, Restart,
        "Address of the administration service, a numeric one; empty: none. Beyond loopback only "
        "with `admin.tls`, and `verify_client: require` or `admin.tokens_file`. When the "
        "default is in use already, the node goes without and says so."),
    OPTION(admin.socket, 0, 0, Restart,
           "Path of a Unix socket of the same service, for root and the user that the broker runs "
           "as, who may do everything: `quoratectl --server unix:PATH`. Empty: none."),
    OPTION(admin.tls.cert, 0, 0, Restart, "Certificate of the administration service, PEM."),
    OPTION(admin.tls.key, 0, 0, Restart, "Key of that certificate, PEM."),
    OPTION(admin.tls.ca, 0, 0, Restart, "Authority that signs administrators' certificates, PEM."),
    CHOICE(admin.tls.verify_client, kVerifyNames, Restart,
           "Whether administrators show a certificate."),
    OPTION(admin.tokens_file, 0, 0, Restart,
           "File with the tokens of administrators, lines that `quorate --hash-token` makes. With "
           "it, whoever shows neither a token nor a certificate is refused, also on loopback. Read "
           "again with SIGHUP."),

    OPTION(metrics.listen, 0, 0, Restart,
           "Address of /metrics, /healthz and /readyz, a numeric one, or `*:PORT` for all of IPv4 "
           "and IPv6; empty: none."),
    OPTION(metrics.grpc_health, 0, 0, Restart,
           "Address of `grpc.health.v1.Health` without TLS, for probes: services `startup`, "
           "`liveness`, `readiness`; empty: it is at `admin.listen` alone."),
    OPTION(metrics.max_connections, 1, 1024, Restart,
           "Connections to that address at a time; further ones are closed."),

    OPTION(storage.sync, 0, 0, Restart,
           "When the log is forced to disk. `always`: before anything counts as done. "
           "`interval:100ms` is weaker: a power loss may cost what that time acknowledged."),
    OPTION(storage.write_buffer, kMib, 4096 * kMib, Restart,
           "Memory of a RocksDB write buffer; up to three exist."),
    OPTION(storage.block_cache, kMib, kTib, Restart, "Memory for blocks read from disk."),
    OPTION(storage.flush_log_bytes, kMib, kTib, Restart,
           "Log length above which the state is flushed so that the log can be cut; bounds the "
           "time a restart takes."),
    OPTION(storage.flush_interval, kSecond, 24 * kHour, Restart,
           "The state is flushed at least this often while it changes."),
    OPTION(storage.disk_high_water, 1, 100, Live,
           "Percent of the file system in use above which work that grows the data is refused "
           "(0x97)."),
    OPTION(storage.disk_stop, 1, 100, Live,
           "Percent above which work that frees or repairs is refused as well."),

    OPTION(mqtt.max_packet_size, 128, 268'435'460, Restart,
           "Largest packet a client may send; announced to MQTT 5 clients. Larger: 0x95."),
    OPTION(mqtt.max_connect_packet_size, 128, kMib, Live,
           "Largest CONNECT packet, because it comes before authentication."),
    OPTION(mqtt.max_qos, 0, 2, Restart,
           "Highest QoS clients may publish with. Higher: 0x9B; subscriptions are granted less."),
    OPTION(mqtt.retain, 0, 0, Restart, "Whether retained messages are available. If not: 0x9A."),
    OPTION(mqtt.wildcard, 0, 0, Restart,
           "Whether filters with wildcards are available. If not: 0xA2."),
    OPTION(mqtt.shared, 0, 0, Restart, "Whether shared subscriptions are available. If not: 0x9E."),
    OPTION(mqtt.receive_maximum, 1, 65'535, Live,
           "Unacknowledged QoS 1 and 2 messages a client may have sent. More: 0x93; a version 3 "
           "client waits while the broker owes it so many answers."),
    OPTION(mqtt.max_inflight, 1, 65'535, Restart,
           "Unacknowledged QoS 1 and 2 messages sent to a client; an MQTT 5 client's Receive "
           "Maximum may lower it."),
    OPTION(mqtt.topic_alias_maximum, 0, 65'535, Restart,
           "Topic aliases a client may set. Higher: 0x94."),
    OPTION(mqtt.topic_alias_maximum_out, 0, 65'535, Live,
           "Topic aliases set towards a client that allows them."),
    OPTION(mqtt.max_keep_alive, kSecond, kNeverMax, Live,
           "Longest keep-alive of all clients: one that asks for more, or for none (0), is closed "
           "after 1.5 times this without a packet. Only MQTT 5 clients can be told. `never`: MQTT "
           "3 clients get what they ask for, and `mqtt.server_keep_alive` applies to MQTT 5."),
    OPTION(mqtt.server_keep_alive, kSecond, kNeverMax, Live,
           "Server Keep Alive that the broker sends an MQTT 5 client when it asks for more or for "
           "none, "
           "unless `mqtt.max_keep_alive` is set. `never`: it gets what it asks for."),
    OPTION(mqtt.session_expiry_max, 0, kNeverMax, Live,
           "Longest life of a session without its client, also of MQTT 3 sessions with Clean "
           "Session 0."),
    OPTION(mqtt.message_expiry_max, kSecond, kNeverMax, Live,
           "Longest life of a message of QoS 1 and 2, of a retained one and of a will: a longer or "
           "missing Message Expiry Interval is brought down to it."),
    OPTION(mqtt.max_topic_levels, 1, 1024, Live, "Levels of a topic or filter. More: 0x90, 0x8F."),
    OPTION(mqtt.max_topic_bytes, 1, 65'535, Live, "Length of a topic or filter."),
    OPTION(mqtt.allow_control_characters, 0, 0, Live,
           "Whether topics, will topics, filters and forwarded text properties may contain control "
           "characters and Unicode non-characters, on which many clients disconnect. If not: 0x90 "
           "for a topic, 0x8F for a filter, 0x81 for a property."),
    OPTION(mqtt.max_client_id_bytes, 23, 65'535, Live,
           "Length of a client identifier. Longer: 0x85."),
    OPTION(mqtt.max_user_properties, 0, 65'535, Live, "User properties of a packet. More: 0x97."),
    OPTION(mqtt.max_user_property_bytes, 0, kMib, Live,
           "Length of all user properties of a packet. More: 0x97."),
    OPTION(mqtt.max_subscriptions, 1, kCountMax, Restart, "Subscriptions of a client. More: 0x97."),
    OPTION(mqtt.max_shared_groups, 0, kCountMax, Live,
           "Shared subscriptions of a client. More: 0x97."),
    OPTION(mqtt.max_queued_messages, 1, kCountMax, Restart,
           "Messages of QoS 1 and 2 in the queue of one session or shared group."),
    OPTION(mqtt.max_queued_bytes, kKib, kTib, Restart, "Bytes of those messages."),
    CHOICE(mqtt.queue_full, kQueueFullNames, Restart,
           "What a queue does at its limit; each drop is counted and logged. `pace`: above half "
           "the limit the publishers of a connected client are slowed, at 1.25 times the limit the "
           "client is disconnected (0x97), and an offline session drops its oldest message. "
           "`reject`: drops the newest, and the publisher gets 0x97 (version 3: closed), though "
           "other subscribers have the message. Not told: QoS 2 of a durable session, which was "
           "acknowledged before; what goes through a shared group; perhaps what is in flight at a "
           "fail-over."),
    OPTION(mqtt.max_pace_delay, 0, 60 * kSecond, Restart,
           "Longest time that a PUBACK or PUBREC is delayed to slow a publisher. 0: never."),
    OPTION(
        mqtt.queue_rules, 0, 0, Live,
        "File with queue limits and policies by user, group or client id (docs/flow-control.md). "
        "A rule applies from a client's next CONNECT. SIGHUP reads the file again."),
    FILTERS(mqtt.ordered_topics, 64, Restart,
            "Topic filters. In a cluster, what one connection publishes to matching topics is "
            "delivered in the order sent, also across topics. One node keeps that order for all "
            "topics."),
    OPTION(
        mqtt.queue_qos0, 0, 0, Restart,
        "Whether QoS 0 messages are kept in memory for a session whose client is away. A restart "
        "of the broker loses them. A client that is connected and reads too slowly goes without, "
        "whatever is set here."),
    OPTION(mqtt.max_qos0_queue, 0, kCountMax, Restart,
           "QoS 0 messages kept so for one session; more: the oldest is dropped, and counted."),
    OPTION(mqtt.publish_timeout, 100, kHour, Live,
           "How long a PUBLISH may wait for its quorum before it is refused (0x97; version 3: the "
           "connection is closed)."),
    OPTION(mqtt.max_outbox_messages, 1, kCountMax, Restart,
           "Messages a shard has accepted at QoS 2 and not yet handed over. More: 0x97."),
    OPTION(mqtt.retained_max, 0, kNeverMax, Restart, "Retained messages of the whole broker."),
    OPTION(mqtt.retained_max_per_user, 0, kNeverMax, Restart,
           "Retained messages of one authenticated user; 0: no limit. At the limit he may replace "
           "and remove them; new ones are refused (0x97). Advisable as soon as strangers can "
           "connect: `10000`."),
    OPTION(mqtt.retained_max_bytes, 0, 268'435'460, Live,
           "Payload size of one retained message. Larger: 0x97. Unless set, it is "
           "`mqtt.max_packet_size`."),
    OPTION(mqtt.retained_scans, 1, 65'535, Live,
           "Scans of retained messages at a time; further subscriptions wait for theirs."),
    OPTION(mqtt.retained_scan_min_levels, 0, 64, Live,
           "Literal levels that a filter with wildcards needs before the first of them to be sent "
           "retained messages."),
    OPTION(mqtt.response_information, 0, 0, Live,
           "Sent as Response Information to MQTT 5 clients that ask; empty: none."),
    OPTION(
        mqtt.content_rules, 0, 0, Live,
        "File that says what messages of clients have to be, by their topics: a size, text, JSON, "
        "a schema, Protobuf, Sparkplug B (docs/access-control.md). Others are refused (0x83, "
        "0x99), dropped or sent elsewhere. SIGHUP reads it again."),
    OPTION(mqtt.sys_interval, kSecond, kNeverMax, Live,
           "How often $SYS topics are published; `never`: not at all."),

    CHOICE(shared.strategy, kStrategyNames, Restart,
           "How a shared subscription picks the member that gets a message."),
    CHOICE(shared.handover, kHandoverNames, Restart,
           "When unacknowledged QoS 1 messages of a member go to another: at the end of its "
           "session, or as soon as it disconnects."),

    CHOICE(auth.allow_anonymous, kAnonymousNames, Live,
           "Whether clients may connect without credentials. `auto`: no as soon as another method "
           "is configured; "
           "else yes while every listener is bound to loopback or a Unix socket, and "
           "otherwise the start is refused until this says true or false. A session that was made "
           "without credentials goes to the first user who resumes it once no listener lets "
           "anonymous clients in any more; never in a cluster of several nodes."),
    OPTION(auth.chain, 0, 0, Live,
           "Authentication methods in the order in which they are asked; the first one that knows "
           "the credentials decides. Empty: all that are configured, certificates first, then "
           "tokens, users of the cluster, those of the file, and the hook. A listener may have a "
           "chain of its own."),
    CHOICE(auth.certificate_name, kCertificateNames, Live,
           "Which name of a client's verified certificate is its user name: the subject's common "
           "name, or the one alternative name of a kind. Needs `tls.verify_client` at a listener."),
    OPTION(
        auth.cluster_users, 0, 0, Restart,
        "Whether clients may be users that administrators keep with `quoratectl user`: the same on "
        "every node, without a file."),
    OPTION(auth.password_file, 0, 0, Live,
           "Users and their hashed passwords, `name:HASH` or `name:HASH:group,group` a line, made "
           "by `quorate --hash-password` or mosquitto_passwd. Read again on SIGHUP: whose line has "
           "changed or gone is disconnected."),
    OPTION(auth.password_workers, 0, 256, Restart,
           "Threads that check passwords, each with up to 64 MiB; 0: one per usable CPU. Addresses "
           "take "
           "turns. When as many wait as `limits.max_unauthenticated`, CONNECT is refused (0x89)."),
    OPTION(
        auth.jwt.keys, 0, 0, Live,
        "Keys that sign JSON Web Tokens, which clients give as their password: a JWK Set (RSA, "
        "EC and oct keys for HS, RS, PS and ES algorithms) or PEM public keys. A token must have "
        "an `exp`; the connection ends then (0xA0). Read again on SIGHUP: whose key has gone is "
        "disconnected. An `https://` URL of a JWK Set is also fetched each minute."),
    OPTION(auth.jwt.issuer, 0, 0, Live, "What `iss` of a token must be; empty: not asked."),
    OPTION(auth.jwt.audience, 0, 0, Live,
           "What `aud` of a token must be or list; empty: only tokens without one are taken."),
    OPTION(auth.jwt.username_claim, 0, 0, Live, "Claim that is the user name."),
    OPTION(auth.jwt.client_id_claim, 0, 0, Live,
           "Claim that must be the Client Identifier; empty: a token serves any client id."),
    OPTION(auth.jwt.groups_claim, 0, 0, Live,
           "Claim that lists the user's groups; a token may lack it."),
    OPTION(
        auth.jwt.access_claim, 0, 0, Live,
        "Claim that says what a client may do: `{\"publish\": [...], \"subscribe\": [...]}` with "
        "Topic "
        "Filters. It counts behind the access rules, as if they ended with it; without rules it is "
        "all that the client may do. A token without it allows nothing. Empty: not asked."),
    OPTION(
        auth.hook.target, 0, 0, Restart,
        "A gRPC service of your own that says who may connect, `host:port` or `unix:PATH`: see "
        "docs/authentication.md. It is asked about those whom no other method knows; without its "
        "answer they are refused (0x88)."),
    OPTION(
        auth.hook.ca, 0, 0, Restart,
        "Authority that signs its certificate, PEM; empty: no TLS, for a service on this machine "
        "only, because it is told passwords."),
    OPTION(auth.hook.cert, 0, 0, Restart, "Certificate to show to it, PEM; empty: none."),
    OPTION(auth.hook.key, 0, 0, Restart, "Key of that certificate, PEM."),
    OPTION(auth.hook.timeout, 10, kMinute, Restart, "How long an answer may take."),
    OPTION(auth.hook.remember, 0, kHour, Restart,
           "For how long whom it let in is let in again without asking; SIGHUP forgets them."),
    OPTION(auth.ban_file, 0, 0, Live,
           "Who may not connect (0x8A), a line each: `user NAME`, `client ID` or `address "
           "10.0.0.0/8`, each perhaps with `until 2027-01-31T12:00:00Z`. Read again on SIGHUP: who "
           "is banned then is disconnected (0x98)."),
    OPTION(
        auth.client_ids, 0, 0, Restart,
        "Which Client Identifiers are a user's, so that nobody takes one that is another's: "
        "`${username}` for one client a user, `${username}:*` for as many as he likes. Others are "
        "refused (0x85); clients that give none are called so by the broker, and anonymous ones "
        "may give none. Empty: any client may use any that is free. Advisable as soon as users "
        "do not trust each other."),
    OPTION(auth.acl, 0, 0, Live,
           "File with access rules: who may publish and subscribe where, in Quorate's own form or "
           "mosquitto's (docs/access-control.md). With one, what no rule allows is denied; "
           "without, everything is allowed. SIGHUP reads it again."),
    CHOICE(auth.deny_action, kDenyNames, Live,
           "What follows when access rules deny a PUBLISH. `ignore`: it is dropped, and version 5 "
           "clients are told 0x87; version 3 has no such answer, so it is acknowledged. "
           "`disconnect`: the connection is closed."),

    OPTION(limits.connect_timeout, 100, 10 * kMinute, Live,
           "From the accept of a socket to a complete CONNECT, TLS and HTTP included."),
    OPTION(limits.connect_rate, 0, kCountMax, Live,
           "New connections a core; further ones wait, and their addresses take turns."),
    OPTION(limits.connect_rate_per_address, 0, kCountMax, Live,
           "Hard limit on new connections of one address; of further ones a few a second get "
           "0x9F, the rest is reset. Leave it off where many devices share an address."),
    OPTION(limits.max_unauthenticated, 1, kCountMax, Live,
           "Sockets that have not completed CONNECT; the newest is closed. Above three quarters of "
           "it, new connections of an address that has 32 of them wait."),
    OPTION(limits.max_unauthenticated_bytes, kMib, kTib, Live,
           "Bytes received on those sockets and not yet used; whoever exceeds it is closed."),
    OPTION(limits.max_tls_handshakes, 0, kCountMax, Live,
           "TLS connections whose handshake is open; above it new ones wait, and above a quarter "
           "of it those of an address with 32 unauthenticated sockets. 0: 500 a loop. Whatever is "
           "set here, at most four a loop are computed in one turn, which is four a core."),
    OPTION(limits.takeover_rate, 0, kCountMax, Live,
           "How often one client id may take its session over before it is slowed down."),
    OPTION(limits.flapping_rate, 0, kCountMax, Live,
           "How often one client id may connect; more: refused (0x8A) until the rate allows "
           "another. Advisable as soon as strangers can connect: `15/min`."),
    OPTION(limits.auth_failure_rate, 0, kCountMax, Live,
           "Failed authentications of one user and address; more: refused unseen (0x8A) until the "
           "rate allows another attempt. A wrong password that is repeated counts once against "
           "the user, so a device with an old password does not lock out others."),
    OPTION(
        limits.publish_rate, 0, kCountMax, Live,
        "PUBLISH packets of one client; above it limits.publish_rate_exceeded says what happens."),
    OPTION(limits.publish_bytes, 0, kTib, Live,
           "Bytes of topics, properties and payloads that one client publishes; above it "
           "limits.publish_rate_exceeded says what happens."),
    CHOICE(limits.publish_rate_exceeded, kRateExceededNames, Live,
           "`wait`: the broker stops taking PUBLISH of a client above its rate until the rate "
           "allows it. `disconnect`: its connection is ended (0x96)."),
    OPTION(limits.connect_rate_per_user, 0, kCountMax, Live,
           "CONNECT packets of one user on this node, counted once they are authenticated. More: "
           "0x9F."),
    OPTION(limits.publish_rate_per_user, 0, kCountMax, Live,
           "PUBLISH packets of all clients of one user on this node; above it they wait, and take "
           "turns."),
    OPTION(limits.publish_bytes_per_user, 0, kTib, Live,
           "The same for the bytes of topics, properties and payloads of one user."),
    OPTION(limits.connect_rate_per_listener, 0, kCountMax, Live,
           "CONNECT packets of one listener, counted before they are authenticated. More: 0x9F."),
    OPTION(limits.publish_rate_per_listener, 0, kCountMax, Live,
           "PUBLISH packets of all clients of one listener; above it they wait, and take turns."),
    OPTION(limits.publish_bytes_per_listener, 0, kTib, Live,
           "The same for the bytes of topics, properties and payloads of one listener."),
    OPTION(limits.max_connections_per_address, 0, kCountMax, Live,
           "Connections of one address (IPv6: of a /64) to this node, from their CONNECT on. More: "
           "0x97. 0: no limit, and who comes meanwhile is not counted."),
    OPTION(limits.output_buffer, kKib, 4096 * kMib, Live,
           "Bytes that wait to be written to one client; above it QoS 1 and 2 wait in the queue, "
           "and QoS 0 is dropped unless limits.output_burst allows it."),
    OPTION(
        limits.output_burst, 0, 4096 * kMib, Live,
        "Bytes that may wait for one client during a burst of QoS 0, as long as the client keeps "
        "reading and limits.queue_memory_bytes has room. 0: no bursts."),
    OPTION(limits.slow_reader_timeout, kSecond, kNeverMax, Live,
           "A client that reads nothing for so long while bytes wait is closed."),
    OPTION(limits.tcp_keep_alive, kSecond, 9 * kHour, Live,
           "Idle time after which TCP keepalive probes a client that has no MQTT keep-alive (0). "
           "A peer that does not answer is closed after about twice this time."),
    OPTION(limits.max_sessions, 0, kNeverMax, Live,
           "Sessions of the whole broker; 0: no limit. At the limit new ones get 0x97 at CONNECT, "
           "those that exist are resumed; connects that come at one moment may pass it together."),
    OPTION(
        limits.max_sessions_per_user, 0, kNeverMax, Restart,
        "The same for the sessions of one authenticated user. Where a cluster has more nodes than "
        "replicas, small numbers are rough. Advisable as soon as strangers can connect: `10000`."),
    OPTION(limits.fd_reserve, 16, 65'535, Live,
           "File descriptors kept for the disk and administration; at the reserve no client is "
           "accepted."),
    OPTION(limits.memory_high_water, 0, kTib * 1024, Live,
           "Memory the broker may use: at 70 percent it stops reading publishers, at 80 it refuses "
           "connects (0x89), at 90 it closes the clients with the largest buffers. 0: three "
           "quarters of what the machine or its container has."),
    OPTION(limits.queue_disk_bytes, 0, kTib * 1024, Restart,
           "Bytes of queued messages in all replicas on this node. Above it the largest queues are "
           "trimmed, offline ones first. 0: half the size of the data directory's file system."),
    OPTION(limits.queue_index_bytes, 0, kTib * 1024, Restart,
           "Memory for the index of those queues, 40 bytes a message; enforced in the same way. 0: "
           "an eighth of limits.memory_high_water."),
    OPTION(limits.queue_memory_bytes, 0, kTib * 1024, Restart,
           "Memory for the queues of sessions that end with their connection; bursts of QoS 0 get "
           "what they leave. Above it the clients with the largest queues are disconnected (0x97). "
           "0: an "
           "eighth of limits.memory_high_water."),
    OPTION(limits.http_header, 512, 64 * kKib, Restart,
           "Length of the head of an HTTP request, WebSocket upgrades included."),
    OPTION(limits.loop_stall, kSecond, kNeverMax, Live,
           "A front-end loop that stands still for so long ends the process."),

    CHOICE(log.level, kLevelNames, Live, "What is written: this level and those before it."),
    CHOICE(log.format, kFormatNames, Restart, "How a line looks."),
    OPTION(log.file, 0, 0, Restart,
           "File to append to, opened again on SIGHUP; empty: standard output."),
    OPTION(log.lines_per_second, 0, kCountMax, Restart,
           "Lines of one cause in a second; what is held back is counted; 0: no limit."),

    OPTION(audit.enabled, 0, 0, Restart,
           "Whether this node keeps an audit log: who did what from where, one line an act, each "
           "with the hash of the line before. `quoratectl audit verify` checks it."),
    OPTION(audit.file, 0, 0, Restart,
           "File to append to; empty: `audit.log` in `node.data_dir`. What clients cause stands "
           "beside it, in one with `-clients` in its name, which has as much room of its own."),
    OPTION(
        audit.max_file_size, kKib, kTib, Restart,
        "Size above which it goes on in a new file; the full one stays beside it, with the number "
        "of its last line behind its name."),
    OPTION(audit.max_files, 0, 999'999, Restart, "Full files that are kept; 0: all."),
    OPTION(
        audit.client_rate, 0, kCountMax, Restart,
        "Lines that clients may cause: refused authentications, bans, denials by access rules. "
        "The same of the same client stands there once a minute in any case. What is held back is "
        "counted."),

    OPTION(
        tracing.target, 0, 0, Restart,
        "OpenTelemetry receiver (OTLP over gRPC), `host:port` or `unix:PATH`. It is told of each "
        "message that belongs to a sampled trace (W3C `traceparent` among its user properties) "
        "when it comes from a client and when it is sent to one: topic, client id and size, "
        "nothing of its payload. Empty: none."),
    OPTION(tracing.ca, 0, 0, Restart, "Authority that signs its certificate, PEM; empty: no TLS."),
    OPTION(tracing.cert, 0, 0, Restart, "Certificate to show to it, PEM; empty: none."),
    OPTION(tracing.key, 0, 0, Restart, "Key of that certificate, PEM."),
    OPTION(tracing.one_in, 1, kCountMax, Live,
           "It is told of one in so many traces, the same ones by every node."),
    OPTION(
        tracing.begin_one_in, 0, kCountMax, Live,
        "One in so many messages that belong to no trace begins one: it is given a `traceparent`, "
        "which subscribers get as well. 0: none. With `1` and `log.level: debug` the log of each "
        "node has a line with it for every message that passes."),
});

#undef OPTION
#undef CHOICE
#undef FILTERS

// Levenshtein distance; paths are short.
size_t edits(std::string_view from, std::string_view to) {
    std::vector<size_t> row(to.size() + 1);
    for (size_t i = 0; i <= to.size(); ++i)
        row[i] = i;
    for (size_t i = 1; i <= from.size(); ++i) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= to.size(); ++j) {
            const size_t above = row[j];
            const size_t change = diagonal + (from[i - 1] == to[j - 1] ? 0U : 1U);
            row[j] = std::min({row[j - 1] + 1, above + 1, change});
            diagonal = above;
        }
    }
    return row[to.size()];
}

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

std::string_view auth_method_name(AuthMethodOption method) {
    return kMethodNames[static_cast<std::size_t>(method)];
}

std::string auth_method_names() {
    std::string out;
    for (const std::string_view name : kMethodNames)
        out += std::string(out.empty() ? "" : ", ") + "`" + std::string(name) + "`";
    return out;
}

std::optional<std::vector<AuthMethodOption>> auth_methods_of(std::span<const std::string> names) {
    std::vector<AuthMethodOption> out;
    for (const std::string& name : names) {
        const auto found = std::ranges::find(kMethodNames, name);
        const auto method = static_cast<AuthMethodOption>(found - kMethodNames.begin());
        const bool again = std::ranges::find(out, method) != out.end();
        if (found == kMethodNames.end() || again) return std::nullopt;
        out.push_back(method);
    }
    return out;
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
        const size_t cost = std::min(edits(path, row.path), moved);
        if (cost < best_edits) {
            best_edits = cost;
            best = row.path;
        }
        // A whole section may be misspelt.
        const std::string_view section = row.path.substr(0, row.path.find('.'));
        if (const size_t section_cost = edits(path, section); section_cost < best_edits) {
            best_edits = section_cost;
            best = section;
        }
    }
    return best;
}

}  // namespace quorate::broker
