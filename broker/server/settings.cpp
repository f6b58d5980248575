#include "broker/server/settings.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <limits>

#include <unistd.h>

#include <climits>

#include "broker/security/settings_auth.h"
#include "proto/base/assert.h"
#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

Milliseconds longest_linger(const Config& config) {
    return config.cluster.linger.value_or(Milliseconds(5));
}

uint32_t seconds_or_never(Milliseconds time) {
    if (time == kNever) return kExpiryNever;
    return static_cast<uint32_t>(std::min<int64_t>(time.count() / 1000, int64_t{kExpiryNever} - 1));
}

uint32_t count_of(const Rate& rate) {
    return static_cast<uint32_t>(
        std::min<uint64_t>(rate.count, std::numeric_limits<uint32_t>::max()));
}

TransportKind transport_kind(Transport transport) {
    switch (transport) {
        case Transport::Tcp:
            return TransportKind::Tcp;
        case Transport::Tls:
            return TransportKind::Tls;
        case Transport::WebSocket:
            return TransportKind::WebSocket;
        case Transport::SecureWebSocket:
            return TransportKind::WebSocketTls;
        case Transport::Unix:
            return TransportKind::Unix;
        case Transport::Http:
            return TransportKind::Http;
        case Transport::Https:
            return TransportKind::Https;
        case Transport::Grpc:
            return TransportKind::Grpc;
        case Transport::SecureGrpc:
            return TransportKind::GrpcTls;
        case Transport::MqttSn:
            return TransportKind::MqttSn;
        case Transport::SecureMqttSn:
            return TransportKind::MqttSnDtls;
        case Transport::Quic:
            return TransportKind::Quic;
    }
    return TransportKind::Tcp;
}

TlsVersion tls_version(TlsVersionOption version) {
    return version == TlsVersionOption::Tls12 ? TlsVersion::Tls12 : TlsVersion::Tls13;
}

cluster::SharedStrategy strategy(SharedStrategy from) {
    switch (from) {
        case SharedStrategy::RoundRobin:
            return cluster::SharedStrategy::RoundRobin;
        case SharedStrategy::Random:
            return cluster::SharedStrategy::Random;
        case SharedStrategy::HashClientId:
            return cluster::SharedStrategy::HashClientId;
        case SharedStrategy::HashTopic:
            return cluster::SharedStrategy::HashTopic;
        case SharedStrategy::Sticky:
            return cluster::SharedStrategy::Sticky;
    }
    return cluster::SharedStrategy::RoundRobin;
}

ConnectLimits connect_limits(const Config& config) {
    const Rate& loop = config.limits.connect_rate;
    const Rate& address = config.limits.connect_rate_per_address;
    return {count_of(loop), count_of(address), loop.per, address.per,
            config.limits.max_unauthenticated};
}

uint32_t handshakes_open_max(const Config& config, uint16_t loops) {
    const uint32_t asked = config.limits.max_tls_handshakes;
    if (asked == 0) return EventLoopOptions().handshakes_open_max;
    return std::max<uint32_t>(1, asked / loops);
}

LogLevel log_level(LogLevelOption level) {
    switch (level) {
        case LogLevelOption::Error:
            return LogLevel::Error;
        case LogLevelOption::Warn:
            return LogLevel::Warn;
        case LogLevelOption::Info:
            return LogLevel::Info;
        case LogLevelOption::Debug:
            return LogLevel::Debug;
    }
    return LogLevel::Info;
}

cluster::NodeOptions node_options(const Config& config) {
    const ClusterConfig& from = config.cluster;
    cluster::NodeOptions options;
    options.clustered = from.clustered();
    options.name = node_name(config);
    options.zone = config.node.zone;
    options.listen = from.listens_at().text();
    options.advertise = from.reached_at().text();
    options.seeds = from.seeds;
    options.expect = from.bootstrap_expect;
    options.replication_factor = from.replication_factor;
    if (from.feature_level != 0)
        options.feature_level = std::min(from.feature_level, cluster::kFeatureLevel);
    if (!from.tls.cert.empty()) options.tls = {from.tls.cert, from.tls.key, from.tls.ca};
    options.allow_plaintext = from.allow_plaintext;
    options.abandoned = from.abandon;
    return options;
}

QueueFull memory_queue_policy(QueueFullOption option) {
    if (option == QueueFullOption::Reject) return QueueFull::Reject;
    if (option == QueueFullOption::Pace) return QueueFull::Pace;
    return option == QueueFullOption::DropOldest ? QueueFull::DropOldest : QueueFull::DropNewest;
}

void set_queues(ChannelLimits& limits, const Config& config) {
    limits.max_queued_messages = config.mqtt.max_queued_messages;
    limits.max_queued_bytes = config.mqtt.max_queued_bytes.value;
    limits.queue_full = memory_queue_policy(config.mqtt.queue_full);
    limits.max_pace_delay = config.mqtt.max_pace_delay;
    limits.max_output_bytes = config.limits.output_buffer.value;
    limits.max_burst_bytes = config.limits.output_burst.value;
    limits.queue_memory_bytes = memory_budget(config, config.limits.queue_memory_bytes);
}

SharedLimits shared_limits(const LimitsConfig& limits) {
    const auto pace = [](const Rate& rate) { return SharedLimits::Pace{count_of(rate), rate.per}; };
    SharedLimits shared;
    shared.user = {pace(limits.connect_rate_per_user), pace(limits.publish_rate_per_user),
                   limits.publish_bytes_per_user.per_second};
    shared.listener = {pace(limits.connect_rate_per_listener),
                       pace(limits.publish_rate_per_listener),
                       limits.publish_bytes_per_listener.per_second};
    shared.address_connections_max = limits.max_connections_per_address;
    return shared;
}

void set_rates(FrontEndOptions& options, const LimitsConfig& limits) {
    options.takeovers = static_cast<uint32_t>(limits.takeover_rate.count);
    options.takeover_period = limits.takeover_rate.per;
    options.connects = static_cast<uint32_t>(limits.flapping_rate.count);
    options.connects_period = limits.flapping_rate.per;
    options.publish_rate = count_of(limits.publish_rate);
    options.publish_period = limits.publish_rate.per;
    options.publish_rate_ends = limits.publish_rate_exceeded == RateExceeded::Disconnect;
    options.publish_bytes_rate = limits.publish_bytes.per_second;
    options.shared = shared_limits(limits);
}

void set_hook_listeners(const Config& config, FrontEndOptions& options) {
    std::vector<bool> asked;
    for (const ListenerConfig& listener : config.listeners)
        asked.push_back(std::ranges::count(config.auth_methods(listener), AuthMethodOption::Hook) >
                        0);
    if (config.auth.hook.checks_access()) options.hook_acl_at = asked;
    if (config.auth.go_auth_files && !config.auth.hook.url.empty()) options.hook_follows_at = asked;
}

ChannelLimits channel_limits(const Config& config) {
    const MqttConfig& mqtt = config.mqtt;
    ChannelLimits limits;
    limits.max_packet_size = static_cast<uint32_t>(packet_size_limit(config));
    limits.max_connect_size = static_cast<uint32_t>(mqtt.max_connect_packet_size.value);
    limits.decode.client_id_bytes_max = static_cast<uint32_t>(mqtt.max_client_id_bytes.value);
    limits.decode.topics.bytes_max = static_cast<uint32_t>(mqtt.max_topic_bytes.value);
    limits.decode.topics.levels_max = mqtt.max_topic_levels;
    limits.decode.allow_control_characters = mqtt.allow_control_characters;
    limits.decode.filters_per_packet_max = std::clamp(mqtt.max_subscriptions, 64U, 1U << 20U);
    limits.decode.properties.user_properties_max = mqtt.max_user_properties;
    limits.decode.properties.user_property_bytes_max =
        static_cast<uint32_t>(mqtt.max_user_property_bytes.value);
    limits.decode.topic_alias_maximum = static_cast<uint16_t>(mqtt.topic_alias_maximum);
    limits.max_qos = static_cast<mqtt::QoS>(mqtt.max_qos);
    limits.retain_available = mqtt.retain;
    limits.wildcard_available = mqtt.wildcard;
    limits.shared_available = mqtt.shared;
    limits.delayed_publish = mqtt.delayed_publish;
    limits.receive_maximum = static_cast<uint16_t>(mqtt.receive_maximum);
    limits.max_inflight_out = static_cast<uint16_t>(mqtt.max_inflight);
    limits.adaptive_window = !config.max_inflight_given;
    limits.topic_alias_maximum_out = static_cast<uint16_t>(mqtt.topic_alias_maximum_out);
    limits.max_keep_alive =
        mqtt.max_keep_alive == kNever
            ? std::chrono::seconds(0)
            : std::chrono::duration_cast<std::chrono::seconds>(mqtt.max_keep_alive);
    if (mqtt.server_keep_alive != kNever) {
        limits.server_keep_alive = std::chrono::floor<std::chrono::seconds>(mqtt.server_keep_alive);
    }
    limits.tcp_keep_alive = std::chrono::ceil<std::chrono::seconds>(config.limits.tcp_keep_alive);
    limits.session_expiry_max = seconds_or_never(mqtt.session_expiry_max);
    limits.connect_timeout = config.limits.connect_timeout;
    set_queues(limits, config);
    limits.response_topic_prefix = mqtt.response_information;
    return limits;
}

}  // namespace

std::string node_name(const Config& config) {
    if (!config.node.name.empty()) return config.node.name;
    std::array<char, HOST_NAME_MAX + 1> host{};
    std::string name = "quorate";
    if (::gethostname(host.data(), host.size() - 1) == 0 && host[0] != '\0') name = host.data();
    const HostPort listen = config.cluster.listens_at();
    if (!config.cluster.clustered() || !listen.local()) return name;
    return name + "-" + std::to_string(listen.port);
}

FrontEndOptions front_end_options(const Config& config, const MemoryPlan& plan) {
    const uint16_t loops = plan.loops;
    const MqttConfig& mqtt = config.mqtt;
    FrontEndOptions options;
    options.limits = channel_limits(config);
    options.subscriptions.subscriptions_max = mqtt.max_subscriptions;
    options.subscriptions.shared_max = mqtt.max_shared_groups;
    options.subscriptions.scan_levels_min = mqtt.retained_scan_min_levels;
    options.subscriptions.copy_per_identifier = mqtt.copy_per_identifier;
    options.subscriptions.history_readers_max = config.limits.history_readers;
    options.subscriptions.scans_max = std::max<uint32_t>(1, mqtt.retained_scans / loops);
    for (const ListenerConfig& listener : config.listeners)
        options.anonymous_at.push_back(config.allow_anonymous(listener));
    for (const ListenerConfig& listener : config.listeners) {
        options.client_id_needed_at.push_back(!config.auth.allow_empty_client_id ||
                                              !listener.auth.allow_empty_client_id);
        options.tenant_at.push_back(listener.tenant);
        options.mount_at.push_back(listener.mount_point.empty()
                                       ? nullptr
                                       : std::make_shared<const mqtt::Mount>(
                                             mqtt::Mount::of_listener(listener.mount_point)));
    }
    set_hook_listeners(config, options);
    auto client_ids = ClientIdRule::parse(config.auth.client_ids);
    ASSERT(client_ids.ok(), "the configuration was checked");
    options.client_ids = std::move(client_ids).value();
    options.denied_ends = config.auth.deny_action == DenyAction::Disconnect;
    options.acknowledges_denied = config.auth.deny_action == DenyAction::Ignore;
    options.ignores_denied_will = config.auth.ignore_denied_will;
    options.suspend_for = config.auth.suspend_for;
    options.replaces_anonymous = config.auth.replace_anonymous_sessions;
    options.log_connections = config.log.connections;
    options.log_subscriptions = config.log.subscriptions;
    options.ordered_topics = mqtt.ordered_topics;
    options.sparkplug_aware = config.sparkplug.aware;
    options.sparkplug_death_time = config.sparkplug.replace_death_time;
    options.events = {config.events.any(), config.events.clients, config.events.notices,
                      node_name(config)};
    options.server_reference = config.node.server_reference;
    set_rates(options, config.limits);
    options.retained_bytes_max = config.mqtt.retained_max_bytes.value;
    options.publish_timeout = mqtt.publish_timeout;
    options.unauthenticated_max = config.limits.max_unauthenticated;
    options.unauthenticated_bytes_max = plan.unauthenticated_bytes_max(config);
    options.birth_cache_bytes = plan.birth_cache_bytes;
    options.sessions_max = config.limits.max_sessions;
    options.user_sessions_max = config.limits.max_sessions_per_user;
    options.message_expiry_max_s = seconds_or_never(mqtt.message_expiry_max);
    options.expire_qos0 = mqtt.queue_qos0;
    // Sleeping MQTT-SN clients queue QoS 0 as well.
    options.origins_at_qos0 =
        mqtt.queue_qos0 ||
        std::ranges::any_of(config.listeners, [](const auto& each) { return each.url.mqttsn(); });
    options.write_stall_timeout = bounded(config.limits.slow_reader_timeout);
    // quoratectl config set changes only the value.
    options.spares_unreachable =
        config.limits.slow_reader_timeout == LimitsConfig().slow_reader_timeout &&
        std::ranges::count(config.given, "limits.slow_reader_timeout") == 0;
    options.handshakes_open_max = handshakes_open_max(config, loops);
    options.connect_limits = connect_limits(config);
    options.reserved_descriptors = config.limits.fd_reserve;
    options.traces.one_in = config.tracing.one_in;
    options.traces.begin_one_in = config.tracing.begin_one_in;
    return options;
}

storage::DiskMarks disk_marks(const Config& config) {
    const StorageConfig& from = config.storage;
    const StorageConfig defaults;
    // quoratectl config set changes only the value.
    return {from.disk_high_water, from.disk_stop,
            from.disk_high_water_given || from.disk_high_water != defaults.disk_high_water,
            from.disk_stop_given || from.disk_stop != defaults.disk_stop};
}

cluster::ClusterOptions cluster_options(const Config& config) {
    return cluster_options(config, memory_plan(config));
}

cluster::ClusterOptions cluster_options(const Config& config, const MemoryPlan& plan) {
    cluster::ClusterOptions options;
    options.host.storage.data_dir = config.node.data_dir;
    options.host.storage.flush_log_at_close = true;
    options.host.storage.state_memtable_bytes = plan.write_buffer_bytes;
    options.host.storage.log_memtable_bytes = plan.write_buffer_bytes;
    options.host.storage.block_cache_bytes = plan.block_cache_bytes;
    options.host.disk_marks = disk_marks(config);
    options.host.flush_log_bytes = config.storage.flush_log_bytes.value;
    options.host.flush_age = config.storage.flush_interval;
    options.scrub_rate = config.storage.scrub_rate.value;
    if (config.storage.sync.interval) {
        options.host.storage.log_sync_interval = true;
        options.host.sync_interval = *config.storage.sync.interval;
    }
    options.host.workers = plan.workers;
    if (config.cluster.clustered()) options.host.linger = longest_linger(config);
    options.loops = plan.loops;
    options.unread_bytes_max = plan.unread_bytes;
    options.tail_cache_bytes = plan.tail_cache_bytes;
    options.qos0_bytes = plan.qos0_bytes;
    options.log_cache_bytes = plan.log_cache_bytes;
    options.publish_bytes_max = plan.publish_bytes;
    options.node = node_options(config);
    options.node.link_threads = plan.link_threads;
    options.node.write_pace = {config.cluster.link_interval, longest_linger(config)};
    options.layout = {config.cluster.shards, config.cluster.topic_hash_levels};
    cluster::ShardOptions& shard = options.shard;
    shard.queue_messages_max = config.mqtt.max_queued_messages;
    shard.queue_bytes_max = config.mqtt.max_queued_bytes.value;
    shard.queue_full = default_queue_limits(config).policy;
    shard.client_events = config.events.clients;
    shard.online_events = config.events.online;
    shard.pace_delay_max = config.mqtt.max_pace_delay;
    shard.timeline = system_seed();
    options.queue_disk_bytes = config.limits.queue_disk_bytes.value;
    options.queue_index_bytes = memory_budget(config, config.limits.queue_index_bytes);
    options.group_memory_bytes = memory_budget(config, config.limits.queue_memory_bytes) / 4;
    shard.queue_qos0 = config.mqtt.queue_qos0;
    shard.kept_qos0_max = config.mqtt.max_qos0_queue;
    // Four full queues of at most 64 MiB over all shards, so that many sessions that are away
    // cannot fill memory.
    const uint64_t kept_queue = std::min<uint64_t>(config.mqtt.max_queued_bytes.value, 64U << 20U);
    shard.kept_qos0_bytes_max =
        std::max<uint64_t>(1U << 20U, 4 * kept_queue / config.cluster.shards);
    shard.subscriptions_max = config.mqtt.max_subscriptions;
    shard.outbox_entries_max = config.mqtt.max_outbox_messages;
    options.delayed_max = config.mqtt.max_delayed_messages;
    options.delayed_rate = config.mqtt.delayed_rate;
    shard.retained_max = config.mqtt.retained_max;
    options.retained_max = config.mqtt.retained_max;
    options.retained_user_max = config.mqtt.retained_max_per_user;
    options.count_users = config.limits.max_sessions_per_user != 0;
    shard.shared_handover_on_disconnect = config.shared.handover == SharedHandover::Disconnect;
    if (config.shared.handover == SharedHandover::Delayed)
        options.shared_handover_delay_ms = 20'000;
    options.shared_member_window = config.mqtt.max_inflight;
    options.shared_strategy = strategy(config.shared.strategy);
    options.shared_spread_rate = config.shared.spread_rate;
    options.seed = system_seed();
    return options;
}

EventLoopOptions event_loop_options(const Config& config, const MemoryPlan& plan) {
    EventLoopOptions options;
    options.chunk_pool_bytes_max = plan.chunk_pool_bytes;
    options.input_bytes_max = std::max<std::size_t>(config.mqtt.max_packet_size.value,
                                                    config.mqtt.max_connect_packet_size.value) +
                              131'072 + ChannelLimits::kPacedLookAheadBytes;
    options.write_stall_timeout = bounded(config.limits.slow_reader_timeout);
    options.handshakes_open_max = handshakes_open_max(config, plan.loops);
    options.linger.standalone = !config.cluster.clustered();
    // A standalone node that does not sync each commit has too little to save.
    if (config.cluster.clustered() || !config.storage.sync.interval)
        options.linger.period_max = longest_linger(config);
    return options;
}

std::optional<TrustedProxies> trusted_proxies(const std::vector<std::string>& ranges,
                                              ForwardedHeader header) {
    if (ranges.empty()) return std::nullopt;
    return TrustedProxies(ranges, header == ForwardedHeader::Forwarded
                                      ? TrustedProxies::Header::Forwarded
                                      : TrustedProxies::Header::XForwardedFor);
}

ListenerOptions listener_options(const Config& config, const ListenerConfig& listener,
                                 uint16_t index) {
    ListenerOptions options;
    options.index = index;
    options.address.kind = transport_kind(listener.url.transport);
    options.address.host = listener.url.host == "localhost" ? "127.0.0.1" : listener.url.host;
    options.address.port = listener.url.port;
    options.address.path = listener.url.path;
    options.proxy_protocol = listener.proxy_protocol;
    options.socket_mode = listener.socket_mode;
    options.connections_max = listener.max_connections;
    options.connect_limits = connect_limits(config);
    options.publish_api = listener.url.http() || listener.url.grpc();
    options.frames_packets = !options.publish_api && !listener.coalesce_packets;
    options.websocket.proxies =
        trusted_proxies(listener.trusted_proxies, listener.forwarded_header);
    options.websocket.origins = listener.origins;
    options.websocket.local = listener.url.local();
    options.websocket.header_bytes_max = config.limits.http_header.value;
    options.websocket.frame_bytes_max =
        std::max(config.mqtt.max_packet_size.value, config.mqtt.max_connect_packet_size.value);
    options.reserved_descriptors = config.limits.fd_reserve;
    return options;
}

LogOptions log_options(const LogConfig& log) {
    LogOptions options;
    options.level = log_level(log.level);
    options.format = log.format == LogFormatOption::Json ? LogFormat::Json : LogFormat::Text;
    // Opening /dev/stdout fails when it is a socket, as under systemd.
    options.to_stderr = log.file == "stderr" || log.file == "/dev/stderr";
    const bool to_stdout = log.file == "stdout" || log.file == "/dev/stdout";
    if (!options.to_stderr && !to_stdout) options.file = log.file;
    options.lines_per_second = log.lines_per_second;
    return options;
}

AuditOptions audit_options(const Config& config) {
    const AuditConfig& from = config.audit;
    AuditOptions options;
    options.files.file = from.file.empty() ? config.node.data_dir + "/audit.log" : from.file;
    options.files.bytes_max = from.max_file_size.value;
    options.files.older_max = from.max_files;
    // By default both audit logs together take at most a 16th of the data directory's volume.
    if (from.file.empty() && from.max_files != 0 &&
        from.max_file_size == AuditConfig().max_file_size) {
        constexpr uint64_t kFileBytesMin = 64U << 10U;
        const uint64_t volume = storage::volume_of(config.node.data_dir).bytes;
        const uint64_t share = volume / 16 / (2 * (uint64_t{from.max_files} + 1));
        if (volume != 0)
            options.files.bytes_max = std::clamp(share, kFileBytesMin, from.max_file_size.value);
    }
    options.client_files = options.files;
    std::filesystem::path beside(options.files.file);
    beside.replace_filename(beside.stem().string() + "-clients" + beside.extension().string());
    options.client_files.file = beside.string();
    options.client_lines = from.client_rate.count;
    options.client_period = from.client_rate.per;
    return options;
}

Milliseconds bounded(Milliseconds time) {
    return std::min<Milliseconds>(time, std::chrono::hours(24 * 365 * 100));
}

uint64_t packet_size_limit(const Config& config) {
    const uint64_t asked = config.mqtt.max_packet_size.value;
    if (!config.cluster.clustered() || asked <= cluster::kUnfragmentedPacketMax) return asked;
    // The copies of one message may take half of the memory. The fixed header is not counted.
    constexpr uint64_t kFixedHeaderBytes = 5;
    const uint64_t fits = memory_high_water(config) / (2 * cluster::kLargeMessageCopies);
    if (asked <= fits + kFixedHeaderBytes) return asked;
    return std::max<uint64_t>(fits, cluster::kUnfragmentedPacketMax);
}

TlsOptions tls_options(const TlsFiles& files) {
    TlsOptions options;
    static_cast<TlsIdentityFiles&>(options) = {files.cert, files.key, files.key_password_file,
                                               files.ocsp};
    for (const TlsCertificate& each : files.sni)
        options.others.push_back({each.cert, each.key, each.key_password_file, each.ocsp});
    options.psk_file = files.psk_file;
    options.ca_file = files.ca;
    options.ca_dir = files.ca_dir;
    options.crl_file = files.crl;
    options.psk_hint = files.psk_hint;
    options.min_version = tls_version(files.min_version);
    options.max_version = tls_version(files.max_version);
    options.ciphers = files.ciphers;
    options.ciphersuites = files.ciphersuites;
    options.groups = files.groups;
    switch (files.verify_client) {
        case VerifyClient::None:
            options.verify_client = ClientCertificate::None;
            break;
        case VerifyClient::Optional:
            options.verify_client = ClientCertificate::Optional;
            break;
        case VerifyClient::Require:
            options.verify_client = ClientCertificate::Require;
            break;
    }
    return options;
}

}  // namespace quorate::broker
