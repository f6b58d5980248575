// The configuration as the broker uses it: a tree of plain structs that holds the defaults.
//
// What each option means, its range and whether it can change while running stands in its row of
// option_list.cpp and in REFERENCE.md, which is made from those rows. A value is never checked
// twice: whoever holds a Config made by yaml_loader.h may rely on every range.
//
// Thread: values; a Config is copied, never shared for writing.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

using Milliseconds = std::chrono::milliseconds;

// What `never` reads as.
inline constexpr Milliseconds kNever = Milliseconds::max();

// A size in bytes: `64KiB`, `1MiB`.
struct ByteSize {
    uint64_t value = 0;
    constexpr auto operator<=>(const ByteSize&) const = default;
};
constexpr ByteSize kib(uint64_t n) {
    return {n * 1024};
}
constexpr ByteSize mib(uint64_t n) {
    return {n * 1024 * 1024};
}

// So many events in so much time: `100/s`, `10/min`; a count of 0 (`off`) is no limit.
struct Rate {
    uint64_t count = 0;
    Milliseconds per{1000};
    [[nodiscard]] constexpr bool off() const { return count == 0; }
    constexpr bool operator==(const Rate&) const = default;
};

// So many bytes a second: `1MiB/s`; 0 (`off`) is no limit.
struct ByteRate {
    uint64_t per_second = 0;
    [[nodiscard]] constexpr bool off() const { return per_second == 0; }
    constexpr bool operator==(const ByteRate&) const = default;
};

enum class Transport : uint8_t {
    Tcp,
    Tls,
    WebSocket,
    SecureWebSocket,
    Unix,
    Http,
    Https,
    Grpc,
    SecureGrpc,
    MqttSn,
    SecureMqttSn,
    Quic
};
enum class VerifyClient : uint8_t { None, Optional, Require };
enum class TlsVersionOption : uint8_t { Tls12, Tls13 };
enum class CertificateNameOption : uint8_t { None, CommonName, Dns, Uri, Email, Subject };

// A further certificate of a listener, for the names in it.
struct TlsCertificate {
    std::string cert;
    std::string key;
    std::string key_password_file;
    std::string ocsp;
    bool operator==(const TlsCertificate&) const = default;
};

struct TlsFiles {
    std::string cert;  // PEM, with the chain
    std::string key;   // PEM
    std::string ca;    // PEM; whoever signs client certificates
    VerifyClient verify_client = VerifyClient::None;
    std::string crl{};  // PEM; client certificates that hold no more
    std::string key_password_file{};
    std::string ocsp{};  // DER; what the authority says of `cert`
    std::string psk_file{};
    std::vector<TlsCertificate> sni{};
    std::string ca_dir{};  // every PEM certificate in it is trusted, beside those of `ca`
    std::string psk_hint{};
    TlsVersionOption min_version = TlsVersionOption::Tls12;
    TlsVersionOption max_version = TlsVersionOption::Tls13;
    // Lists in OpenSSL's syntax; empty: the defaults.
    std::string ciphers{};       // of TLS 1.2
    std::string ciphersuites{};  // of TLS 1.3
    std::string groups{};
    bool operator==(const TlsFiles&) const = default;
};

// tcp://host:port tls://host:port ws://host:port/path wss://host:port/path unix:///path
// Over UDP: mqttsn://host:port mqttsns://host:port quic://host:port
// For the publish API: http://host:port https://host:port grpc://host:port grpcs://host:port
struct ListenerUrl {
    Transport transport = Transport::Tcp;
    std::string host;  // without the brackets of an IPv6 literal; empty for unix
    uint16_t port = 0;
    std::string path;  // of the socket (unix) or of the HTTP request (ws, wss; default /mqtt)
    bool operator==(const ListenerUrl&) const = default;

    [[nodiscard]] bool secure() const {
        return transport == Transport::Tls || transport == Transport::SecureWebSocket ||
               transport == Transport::Https || transport == Transport::SecureGrpc ||
               transport == Transport::SecureMqttSn || transport == Transport::Quic;
    }
    [[nodiscard]] bool mqttsn() const {
        return transport == Transport::MqttSn || transport == Transport::SecureMqttSn;
    }
    [[nodiscard]] bool udp() const { return mqttsn() || transport == Transport::Quic; }
    [[nodiscard]] bool http() const {
        return transport == Transport::Http || transport == Transport::Https;
    }
    [[nodiscard]] bool grpc() const {
        return transport == Transport::Grpc || transport == Transport::SecureGrpc;
    }
    [[nodiscard]] bool web_socket() const {
        return transport == Transport::WebSocket || transport == Transport::SecureWebSocket;
    }
    // Reachable from this machine only.
    [[nodiscard]] bool local() const;  // in address.cpp, like text()
    [[nodiscard]] std::string text() const;
};

enum class AllowAnonymous : uint8_t { Auto, No, Yes };
enum class AuthMethodOption : uint8_t { Certificate, Jwt, ClusterUsers, PasswordFile, Hook };

// Who may connect to a listener, as far as it differs from `auth`.
struct ListenerAuth {
    std::vector<AuthMethodOption> chain;                    // empty: as everywhere
    AllowAnonymous allow_anonymous = AllowAnonymous::Auto;  // the same
    // Each replaces the option of `auth` for this listener, unless it is empty or None.
    std::string password_file{};
    std::string acl{};
    CertificateNameOption certificate_name = CertificateNameOption::None;
    bool allow_empty_client_id = true;  // applies in addition to the option of `auth`
    bool hook = true;                   // false: as if `auth` had none
    bool operator==(const ListenerAuth&) const = default;
};

struct PredefinedTopic {
    uint16_t id = 0;
    std::string name;
    bool operator==(const PredefinedTopic&) const = default;
};

struct MqttSnConfig {
    std::vector<PredefinedTopic> predefined{};  // IDs and names are unique
    std::string qos_minus_one_user{};           // empty: QoS -1 is off
    Milliseconds retry{10'000};
    uint32_t retries = 4;
    Milliseconds max_sleep = std::chrono::hours(18);
    Milliseconds session_expiry = std::chrono::hours(7 * 24);  // without CleanSession
    uint32_t max_topics = 256;                                 // registered, of one session
    ByteSize max_datagram{1'200};
    uint32_t max_ignored = 12;  // transmissions of one message; 0: no limit
    bool operator==(const MqttSnConfig&) const = default;
};

enum class QuicRetry : uint8_t { UnderLoad, Always, Never };

struct QuicConfig {
    QuicRetry retry = QuicRetry::UnderLoad;
    bool migration = true;
    uint32_t max_streams = 64;  // open at a time, with the first
    bool operator==(const QuicConfig&) const = default;
};

struct SparkplugConfig {
    bool aware = false;
    bool replace_death_time = false;
    bool operator==(const SparkplugConfig&) const = default;
};

struct EventsConfig {
    bool clients = false;
    bool online = false;
    bool notices = false;
    // Then `$events/` is reserved for the broker.
    [[nodiscard]] bool any() const { return clients || online || notices; }
};

enum class ForwardedHeader : uint8_t { XForwardedFor, Forwarded };

struct ListenerConfig {
    ListenerUrl url;
    TlsFiles tls;
    ListenerAuth auth;
    bool proxy_protocol = false;
    uint32_t max_connections = 100'000;
    std::vector<std::string> origins;       // of ws, wss, http and https
    uint32_t socket_mode = 0700;            // of unix
    std::vector<std::string> allow_from{};  // address ranges; empty: all
    MqttSnConfig mqttsn{};
    QuicConfig quic{};
    bool coalesce_packets = false;
    std::vector<std::string> trusted_proxies{};  // address ranges
    ForwardedHeader forwarded_header = ForwardedHeader::XForwardedFor;
    std::string tenant{};       // of all its clients; empty: none
    std::string mount_point{};  // goes before the topics of clients without a tenant
    bool operator==(const ListenerConfig&) const = default;
};

// host:port; an empty host is never valid, an empty text means "none".
struct HostPort {
    std::string host;
    uint16_t port = 0;
    bool operator==(const HostPort&) const = default;
    [[nodiscard]] bool empty() const { return host.empty(); }
    // Reachable from this machine only.
    [[nodiscard]] bool local() const;
    // An address rather than a name.
    [[nodiscard]] bool numeric() const;
    [[nodiscard]] std::string text() const;
};

struct NodeConfig {
    std::string name;
    std::string zone;
    std::string data_dir = "./quorate-data";
    Milliseconds drain_timeout{30'000};
    std::string server_reference;
    uint32_t loops = 0;
    uint32_t workers = 0;
    uint32_t link_threads = 0;
    bool watch_files = false;
    bool hold_connectors = false;
};

struct ClusterConfig {
    HostPort listen;  // empty: see listens_at()
    HostPort advertise;
    std::vector<std::string> seeds;
    uint32_t bootstrap_expect = 1;
    uint32_t shards = 64;
    uint32_t replication_factor = 3;
    uint32_t feature_level = 0;
    uint32_t topic_hash_levels = 0;
    std::optional<Milliseconds> linger;  // none: `auto`
    Milliseconds link_interval{0};
    Milliseconds rebalance_after = kNever;
    uint32_t rebalance_rate = 100;
    TlsFiles tls;
    bool allow_plaintext = false;
    uint64_t abandon = 0;

    // Whether this node is one of a cluster: it says where it is to be found, whom it looks for, or
    // with how many it begins. Otherwise it is alone and opens no link.
    [[nodiscard]] bool clustered() const;  // in address.cpp, like what follows
    [[nodiscard]] HostPort listens_at() const;
    // What others use to reach it.
    [[nodiscard]] HostPort reached_at() const;
};

struct JwtConfig {
    std::string keys;
    std::string issuer;
    std::string audience;
    std::string username_claim = "sub";
    std::string client_id_claim;
    std::string groups_claim = "groups";
    std::string access_claim;
    std::string tenant_claim;
    std::string ca;  // PEM; verifies the server of a JWKS URL. Empty: the system's CAs
    std::string bearer_file;
    bool split_groups = false;
    std::vector<std::string> required_claims;  // each is CLAIM=VALUE
    bool ignore_acl_claim = false;
    bool allow_public_issuer = false;
};

struct AdminConfig {
    HostPort listen{"127.0.0.1", 7401};
    std::string socket = "auto";  // a path, or empty for none
    TlsFiles tls;
    std::string tokens_file;
    JwtConfig jwt;
    std::vector<std::string> jwt_roles;  // each is ROLE=GROUP

    // The socket has no file then, and quoratectl looks for it.
    [[nodiscard]] bool auto_socket() const { return socket == "auto"; }
};

struct ConsoleConfig {
    HostPort listen;                 // empty: no console
    std::vector<std::string> hosts;  // names that the Host header may have
    TlsFiles tls;
    Milliseconds idle_timeout{30 * 60'000};
    Milliseconds history{60 * 60'000};
    uint32_t max_streams = 4;
    std::vector<std::string> trusted_proxies{};
    ForwardedHeader forwarded_header = ForwardedHeader::XForwardedFor;
    bool rest = false;
    std::string jwt_header{};
};

struct MetricsConfig {
    HostPort listen{"127.0.0.1", 9641};
    HostPort grpc_health;
    uint32_t max_connections = 64;
};

// `always`: every batch is synced before it counts. `interval:100ms`: a power loss may cost that.
struct SyncPolicy {
    std::optional<Milliseconds> interval;
    bool operator==(const SyncPolicy&) const = default;
};

struct StorageConfig {
    SyncPolicy sync;
    ByteSize write_buffer = mib(64);
    ByteSize block_cache = mib(32);
    ByteSize flush_log_bytes = mib(256);
    Milliseconds flush_interval{60'000};
    ByteSize scrub_rate = mib(1);
    uint32_t disk_high_water = 90;
    uint32_t disk_stop = 97;
    // The configuration names them, perhaps with their default values.
    bool disk_high_water_given = false;
    bool disk_stop_given = false;
};

enum class QueueFullOption : uint8_t { DropOldest, DropNewest, Reject, Pace };

struct MqttConfig {
    ByteSize max_packet_size = mib(3);
    ByteSize max_connect_packet_size = kib(64);
    uint32_t max_qos = 2;
    bool retain = true;
    bool wildcard = true;
    bool shared = true;
    uint32_t receive_maximum = 1024;
    uint32_t max_inflight = 1024;
    uint32_t topic_alias_maximum = 32;
    uint32_t topic_alias_maximum_out = 32;
    Milliseconds max_keep_alive = kNever;
    Milliseconds server_keep_alive{3'600'000};
    Milliseconds session_expiry_max = kNever;
    Milliseconds planned_will_delay{0};
    Milliseconds offline_queue_warning = std::chrono::minutes(30);
    Milliseconds message_expiry_max = kNever;
    uint32_t max_topic_levels = 64;
    ByteSize max_topic_bytes{4096};
    bool allow_control_characters = false;
    ByteSize max_client_id_bytes{256};
    uint32_t max_user_properties = 64;
    ByteSize max_user_property_bytes = kib(16);
    uint32_t max_subscriptions = 100'000;
    uint32_t max_shared_groups = 1000;
    uint32_t max_queued_messages = 1'000'000;
    ByteSize max_queued_bytes = mib(1024);
    QueueFullOption queue_full = QueueFullOption::Pace;
    Milliseconds max_pace_delay{5'000};
    std::string queue_rules;
    std::vector<std::string> ordered_topics{"spBv1.0/#"};
    bool copy_per_identifier = false;
    bool queue_qos0 = false;
    uint32_t max_qos0_queue = 1000;
    Milliseconds publish_timeout{10'000};
    uint32_t max_outbox_messages = 100'000;
    bool delayed_publish = false;
    uint32_t max_delayed_messages = 10'000'000;
    uint32_t delayed_rate = 10'000;
    uint64_t retained_max = 1'000'000;
    uint64_t retained_max_per_user = 0;
    ByteSize retained_max_bytes = max_packet_size;  // follows it unless set; see load_config
    uint32_t retained_scans = 16;
    uint32_t retained_scan_min_levels = 0;
    std::string response_information;
    std::string content_rules;
    Milliseconds sys_interval{10'000};
};

enum class SharedStrategy : uint8_t { RoundRobin, Random, HashClientId, HashTopic, Sticky };
enum class SharedHandover : uint8_t { SessionEnd, Disconnect, Delayed };

struct SharedConfig {
    SharedStrategy strategy = SharedStrategy::RoundRobin;
    SharedHandover handover = SharedHandover::Delayed;
    uint32_t spread_rate = 500;
};

enum class HookFormatOption : uint8_t { Quorate, Emqx, GoAuth };
enum class HookMethodOption : uint8_t { Post, Put, Get };
enum class HookEncodingOption : uint8_t { Json, Form };
enum class HookResponseOption : uint8_t { Status, Json, Text };

// A service of the operator's that says who may connect.
struct HookConfig {
    std::string target;
    std::string ca;
    std::string cert;
    std::string key;
    Milliseconds timeout{2'000};
    Milliseconds remember{60'000};
    std::string tenant_member;
    std::vector<std::string> ignored_members;
    // Over HTTP, in place of `target`:
    std::string url;
    HookFormatOption format = HookFormatOption::Quorate;
    bool allow_plain_http = false;
    bool verify = true;
    HookMethodOption method = HookMethodOption::Post;
    HookEncodingOption encoding = HookEncodingOption::Json;
    HookResponseOption response = HookResponseOption::Status;
    std::string body;
    std::string headers_file;
    std::string user_agent;
    std::string acl_url;
    std::string acl_body;
    bool deny_special_chars = true;
    std::string superuser_url;
    Milliseconds acl_remember{30'000};
    ByteSize acl_cache_bytes = mib(32);

    [[nodiscard]] bool checks_access() const { return !acl_url.empty() || !superuser_url.empty(); }
    [[nodiscard]] bool over_http() const { return !url.empty() || checks_access(); }
};

// What follows for a client whose PUBLISH access rules deny.
enum class DenyAction : uint8_t { Refuse, Ignore, Disconnect };

struct AuthConfig {
    AllowAnonymous allow_anonymous = AllowAnonymous::Auto;
    std::string acl;
    DenyAction deny_action = DenyAction::Refuse;
    std::vector<AuthMethodOption> chain;
    CertificateNameOption certificate_name = CertificateNameOption::None;
    bool cluster_users = false;
    bool rehash_passwords = false;
    std::string password_file;
    std::string password_dir;
    uint32_t password_workers = 0;
    JwtConfig jwt;
    HookConfig hook;
    bool go_auth_files = false;
    std::string ban_file;
    std::string client_ids;
    bool allow_empty_client_id = true;
    bool ignore_denied_will = false;
    Milliseconds suspend_for{3'600'000};
    bool replace_anonymous_sessions = false;
    std::vector<std::string> stored_groups_allow;     // names of login methods
    std::vector<std::string> password_users_may_use;  // likewise

    // All whose options are set.
    [[nodiscard]] std::vector<AuthMethodOption> configured() const;
    [[nodiscard]] bool passwords() const {
        return cluster_users || !password_file.empty() || !password_dir.empty();
    }
};

enum class RateExceeded : uint8_t { Wait, Disconnect };

struct LimitsConfig {
    Milliseconds connect_timeout{10'000};
    Rate connect_rate{1000, Milliseconds(1000)};
    Rate connect_rate_per_address;
    uint32_t max_unauthenticated = 4096;
    ByteSize max_unauthenticated_bytes = mib(64);
    uint32_t max_tls_handshakes = 0;
    Rate takeover_rate{10, Milliseconds(60'000)};
    Rate flapping_rate{0, Milliseconds(60'000)};
    Rate auth_failure_rate{10, Milliseconds(60'000)};
    Rate publish_rate{0, Milliseconds(1000)};
    ByteRate publish_bytes;
    RateExceeded publish_rate_exceeded = RateExceeded::Wait;
    Rate connect_rate_per_user;
    Rate publish_rate_per_user;
    ByteRate publish_bytes_per_user;
    Rate connect_rate_per_listener;
    Rate publish_rate_per_listener;
    ByteRate publish_bytes_per_listener;
    uint32_t max_connections_per_address = 0;
    ByteSize output_buffer = mib(1);
    ByteSize output_burst = mib(64);
    Milliseconds slow_reader_timeout{30'000};
    Milliseconds tcp_keep_alive{300'000};
    uint64_t max_sessions = 0;
    uint64_t max_sessions_per_user = 0;
    uint32_t history_readers = 256;
    uint32_t fd_reserve = 256;
    ByteSize memory_high_water{0};
    ByteSize queue_disk_bytes{0};
    ByteSize queue_index_bytes{0};
    ByteSize queue_memory_bytes{0};
    ByteSize http_header = kib(8);
    Milliseconds loop_stall{10'000};
};

enum class LogLevelOption : uint8_t { Error, Warn, Info, Debug };
enum class LogFormatOption : uint8_t { Text, Json };

struct LogConfig {
    LogLevelOption level = LogLevelOption::Info;
    LogFormatOption format = LogFormatOption::Text;
    std::string file;
    uint32_t lines_per_second = 100;
    bool connections = false;
    bool subscriptions = false;
    bool topics = false;
};

struct AuditConfig {
    bool enabled = true;
    std::string file;  // empty: audit.log in node.data_dir
    ByteSize max_file_size = mib(16);
    uint32_t max_files = 16;
    Rate client_rate{1, Milliseconds(1000)};
};

// Messages that belong to a trace (W3C), and who is told of them.
struct TracingConfig {
    std::string target;
    std::string ca;
    std::string cert;
    std::string key;
    uint32_t one_in = 1;
    uint32_t begin_one_in = 0;
};

// A path that is opened under another name than it is written with (paths.h).
struct ResolvedPath {
    std::string option;
    std::string written;
    std::string used;
};

// The key `connectors`, which broker/connector reads from the text.
struct ConnectorsConfig {
    std::string file;  // for messages
    // The whole document, so that line numbers hold; empty if it defines no connector.
    std::string text;
    std::vector<std::string> places;  // the origins of its lines, if it is generated
    std::string value;                // of the key alone, to tell whether the connectors changed

    bool operator==(const ConnectorsConfig&) const = default;
};

struct Config {
    NodeConfig node;
    std::vector<ListenerConfig> listeners = {
        {{Transport::Tcp, "127.0.0.1", 1883, ""}, {}, {}, false, 100'000, {}}};
    ClusterConfig cluster;
    AdminConfig admin;
    MetricsConfig metrics;
    StorageConfig storage;
    MqttConfig mqtt;
    SharedConfig shared;
    AuthConfig auth;
    LimitsConfig limits;
    LogConfig log;
    AuditConfig audit;
    TracingConfig tracing;
    ConnectorsConfig connectors{};
    SparkplugConfig sparkplug{};
    EventsConfig events{};
    ConsoleConfig console{};
    std::vector<ResolvedPath> resolved_paths{};
    bool max_inflight_given = false;  // then the window of MQTT 3 clients is fixed too
    // The options that a source names, perhaps with their default values.
    std::vector<std::string_view> given{};

    // auth.allow_anonymous with `auto` decided: true only while clients have no other way to
    // authenticate and every listener that does not say more itself is local.
    // yaml_loader.h refuses a configuration where `auto` decides nothing.
    [[nodiscard]] bool allow_anonymous() const;
    [[nodiscard]] bool allow_anonymous(const ListenerConfig& listener) const;
    // What its clients can show, in the order in which it is asked for.
    [[nodiscard]] std::vector<AuthMethodOption> auth_methods(const ListenerConfig& listener) const;
    // Whether anybody can log in: by a method of `auth`, a client certificate or a pre-shared key.
    [[nodiscard]] bool has_logins() const;
};

}  // namespace quorate::broker
