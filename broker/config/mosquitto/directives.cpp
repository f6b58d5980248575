#include "broker/config/mosquitto/directives.h"

#include <array>

namespace quorate::broker::mosquitto_conf {
namespace {

using enum Scope;
using enum Syntax;
using enum Support;

constexpr std::string_view kNoPlugins =
    "plugins cannot be loaded; use auth.password_file, auth.acl, auth.jwt or auth.hook";
constexpr std::string_view kNoEngines =
    "OpenSSL engines are not supported; give keyfile a PEM file";
constexpr std::string_view kObsolete = "obsolete in mosquitto";

constexpr Directive of_bridge(std::string_view name) {
    return {name, Bridge, Unread, Ignored,
            "outgoing bridges are not supported; let the other broker connect to this one"};
}

constexpr auto kDirectives = std::to_array<Directive>({
    // Listeners
    {"listener", Listener, Text, Honoured,
     "an entry of listeners for each address; a Unix socket gets mode 0770"},
    {"port", Global, Number, Honoured, "port of the default listener"},
    {"bind_address", Global, Word, Honoured, "address of the default listener"},
    {"bind_interface", Listener, Word, Honoured,
     "listens on the addresses that the interface has at the start"},
    {"socket_domain", Listener, Word, Honoured, "limits the listener to IPv4 or IPv6"},
    {"protocol", Listener, Word, Honoured,
     "websockets accepts any path; an http_api listener is left out with a warning"},
    {"websockets_origin", Listener, Word, Honoured, "origins; any origin if there is none"},
    {"websockets_headers_size", Global, Number, Honoured, "limits.http_header, if above 8 KiB"},
    {"packet_buffer_size", Global, Number, Honoured, "like websockets_headers_size"},
    {"enable_proxy_protocol", Listener, Number, Honoured,
     "proxy_protocol, which accepts both versions"},
    {"max_connections", Listener, Number, Honoured, "max_connections; 0 and -1 give the maximum"},
    {"http_dir", Listener, Text, Ignored, "files are not served; use a web server"},
    {"mount_point", Listener, Text, Refused,
     "topics cannot be prefixed; separate the clients with an ACL"},
    {"accept_protocol_versions", Listener, Text, Refused,
     "every listener accepts MQTT 3.1, 3.1.1 and 5; remove the line to allow that", "3,4,5"},
    {"proxy_protocol_v2_require_tls", Listener, Flag, Refused,
     "the TLS fields of a PROXY header are not checked; require TLS in the proxy", "false"},
    // TLS
    {"certfile", Listener, Text, Honoured, "tls.cert"},
    {"keyfile", Listener, Text, Honoured, "tls.key"},
    {"cafile", Listener, Text, Honoured, "tls.ca"},
    {"capath", Listener, Text, Honoured, "tls.ca_dir, with require_certificate"},
    {"crlfile", Listener, Text, Honoured, "tls.crl, with require_certificate"},
    {"require_certificate", Listener, Flag, Honoured, "tls.verify_client"},
    {"use_identity_as_username", Listener, Flag, Honoured,
     "auth.certificate_name of the listener, or the PSK identity"},
    {"use_subject_as_username", Listener, Flag, Honoured, "auth.certificate_name of the listener"},
    {"tls_version", Listener, Word, Honoured,
     "tls.min_version; versions before 1.2 give 1.2 with a warning"},
    {"ciphers", Listener, Text, Honoured, "tls.ciphers"},
    {"ciphers_tls1.3", Listener, Text, Honoured, "tls.ciphersuites"},
    {"psk_hint", Listener, Text, Honoured,
     "tls.psk_hint; needs use_identity_as_username unless the listener is open to all"},
    {"psk_file", Security, Text, Honoured, "tls.psk_file of the listeners with psk_hint"},
    {"dhparamfile", Listener, Text, NotNeeded, "OpenSSL selects the parameters"},
    {"tls_engine", Listener, Unread, Refused, kNoEngines},
    {"tls_engine_kpass_sha1", Listener, Unread, Refused, kNoEngines},
    {"tls_keyform", Listener, Word, Refused, kNoEngines, "pem"},
    {"disable_client_cert_date_checks", Listener, Flag, Refused,
     "expired certificates are always refused; renew them and remove the line", "false"},
    // Access
    {"per_listener_settings", Global, Flag, Honoured,
     "moves the next three directives and psk_file to the listener"},
    {"allow_anonymous", Security, Flag, Honoured,
     "auth.allow_anonymous; false by default, unless the file has no listener"},
    {"password_file", Security, Text, Honoured, "auth.password_file, the same file"},
    {"acl_file", Security, Text, Honoured, "auth.acl, the same file"},
    {"listener_allow_anonymous", Listener, Flag, Honoured, "auth.allow_anonymous of the listener"},
    {"user", Global, Word, Honoured,
     "a broker started as root switches to this user; there is no YAML option"},
    {"check_retain_source", Global, Flag, Ignored,
     "the ACL is checked when a retained message is published, not again later; delete the "
     "retained messages of users who lose access",
     "false"},
    {"auto_id_prefix", Security, Text, Ignored,
     "assigned client IDs have a fixed form; remove the line"},
    {"listener_auto_id_prefix", Listener, Text, Ignored,
     "assigned client IDs have a fixed form; remove the line"},
    {"allow_zero_length_clientid", Security, Flag, Refused,
     "a client without an ID is assigned one; remove the line to allow that", "true"},
    {"clientid_prefixes", Global, Text, Refused,
     "client IDs cannot be limited to a prefix; auth.client_ids binds them to user names"},
    {"use_username_as_clientid", Listener, Flag, Refused,
     "client IDs are never replaced; auth.client_ids can require that they equal the user name",
     "false"},
    {"plugin", Security, Unread, Refused, kNoPlugins},
    {"auth_plugin", Security, Unread, Refused, kNoPlugins},
    {"global_plugin", Global, Unread, Refused, kNoPlugins},
    {"plugin_load", Global, Unread, Refused, kNoPlugins},
    {"plugin_use", Listener, Unread, Refused, kNoPlugins},
    {"plugin_opt_*", Global, Unread, NotNeeded, "belongs to a plugin"},
    {"auth_opt_*", Global, Unread, NotNeeded, "belongs to a plugin"},
    {"auth_plugin_deny_special_chars", Global, Flag, NotNeeded, "belongs to a plugin"},
    {"enable_control_api", Global, Flag, Ignored, "there are no $CONTROL topics; use quoratectl",
     "false"},
    // Limits
    {"max_packet_size", Global, Number, Honoured, "mqtt.max_packet_size; 0 gives the maximum"},
    {"message_size_limit", Global, Number, Honoured,
     "mqtt.max_packet_size, with 1 KiB added for the topic; 0 gives the maximum"},
    {"max_inflight_messages", Global, Number, Honoured, "mqtt.max_inflight; 0 gives the maximum"},
    {"max_queued_messages", Global, Number, Honoured,
     "mqtt.max_queued_messages; a full queue drops new messages; 0 gives the maximum"},
    {"max_queued_bytes", Global, Number, Honoured, "mqtt.max_queued_bytes, in the same way"},
    {"queue_qos0_messages", Global, Flag, Honoured, "mqtt.queue_qos0"},
    {"max_keepalive", Global, Number, Honoured,
     "mqtt.server_keep_alive, for MQTT 5 clients; 0 is no limit"},
    {"persistent_client_expiration", Global, Word, Honoured,
     "mqtt.session_expiry_max; m is a month of 30 days"},
    {"retain_available", Global, Flag, Honoured, "mqtt.retain"},
    {"sys_interval", Global, Number, Honoured, "mqtt.sys_interval; 0 turns $SYS off"},
    {"max_qos", Listener, Number, Honoured,
     "mqtt.max_qos; the highest value applies to all listeners"},
    {"max_topic_alias", Listener, Number, Honoured, "mqtt.topic_alias_maximum, in the same way"},
    {"max_topic_alias_broker", Listener, Number, Honoured,
     "mqtt.topic_alias_maximum_out, in the same way"},
    {"global_max_clients", Global, Number, Honoured, "limits.max_sessions"},
    {"global_max_connections", Global, Number, Honoured, "max_connections of each listener"},
    {"max_inflight_bytes", Global, Number, Ignored,
     "messages in flight are limited by number; use max_inflight_messages", "0"},
    {"memory_limit", Global, Number, Ignored,
     "Quorate needs more memory than mosquitto; set limits.memory_high_water", "0"},
    {"upgrade_outgoing_qos", Global, Flag, Ignored,
     "the QoS of a message is never raised; publish with the QoS that subscribers need", "false"},
    {"allow_duplicate_messages", Global, Flag, Ignored,
     "overlapping subscriptions get one copy of a message; remove the line", "false"},
    {"retain_expiry_interval", Global, Number, NotNeeded,
     "expired retained messages are removed without it"},
    {"set_tcp_nodelay", Global, Flag, NotNeeded, "always on"},
    // Files and logging
    {"include_dir", Global, Text, Honoured,
     "reads the files that end in .conf, in mosquitto's order"},
    {"persistence", Global, Flag, Honoured, "always on; false gives a warning"},
    {"persistence_location", Global, Text, Honoured,
     "node.data_dir is quorate-data in this directory"},
    {"persistence_file", Global, Text, Honoured,
     "a name other than mosquitto.db is appended to that of the data directory"},
    {"autosave_interval", Global, Number, NotNeeded, "acknowledged messages are always on disk"},
    {"autosave_on_changes", Global, Flag, NotNeeded, "acknowledged messages are always on disk"},
    {"log_dest", Global, Text, Honoured,
     "log.file; one destination: the file, else stdout or stderr"},
    {"log_type", Global, Word, Honoured, "log.level, from the most detailed type"},
    {"connection_messages", Global, Flag, Ignored,
     "connections are logged at debug level only; use -v or quoratectl client list", "false"},
    {"log_timestamp", Global, Flag, Ignored, "log lines always have a timestamp; remove the line",
     "true"},
    {"log_timestamp_format", Global, Text, Ignored,
     "timestamps are always in ISO 8601 format; remove the line"},
    {"log_facility", Global, Number, Ignored,
     "there is no syslog output; let the service manager collect the log"},
    {"pid_file", Global, Text, Honoured,
     "written when the node is ready, with a warning if that fails; there is no YAML option"},
    {"websockets_log_level", Global, Number, NotNeeded, "log.level covers WebSocket listeners"},
    {"retry_interval", Global, Unread, NotNeeded, kObsolete},
    {"store_clean_interval", Global, Unread, NotNeeded, kObsolete},
    {"max_log_entries", Global, Unread, NotNeeded, kObsolete},
    {"trace_level", Global, Unread, NotNeeded, kObsolete},
    {"trace_output", Global, Unread, NotNeeded, kObsolete},
    {"ffdc_output", Global, Unread, NotNeeded, kObsolete},
    // Bridges
    of_bridge("connection"),
    of_bridge("address"),
    of_bridge("addresses"),
    of_bridge("bridge_alpn"),
    of_bridge("bridge_attempt_unsubscribe"),
    of_bridge("bridge_bind_address"),
    of_bridge("bridge_cafile"),
    of_bridge("bridge_capath"),
    of_bridge("bridge_certfile"),
    of_bridge("bridge_ciphers"),
    of_bridge("bridge_ciphers_tls1.3"),
    of_bridge("bridge_fatal_sub_errors"),
    of_bridge("bridge_identity"),
    of_bridge("bridge_insecure"),
    of_bridge("bridge_keyfile"),
    of_bridge("bridge_max_packet_size"),
    of_bridge("bridge_max_topic_alias"),
    of_bridge("bridge_outgoing_retain"),
    of_bridge("bridge_protocol_version"),
    of_bridge("bridge_psk"),
    of_bridge("bridge_receive_maximum"),
    of_bridge("bridge_reload_type"),
    of_bridge("bridge_require_ocsp"),
    of_bridge("bridge_session_expiry_interval"),
    of_bridge("bridge_tcp_keepalive"),
    of_bridge("bridge_tcp_user_timeout"),
    of_bridge("bridge_tls_use_os_certs"),
    of_bridge("bridge_tls_version"),
    of_bridge("cleansession"),
    of_bridge("clientid"),
    of_bridge("idle_timeout"),
    of_bridge("keepalive_interval"),
    of_bridge("local_cleansession"),
    of_bridge("local_clientid"),
    of_bridge("local_password"),
    of_bridge("local_username"),
    of_bridge("notification_topic"),
    of_bridge("notifications"),
    of_bridge("notifications_local_only"),
    of_bridge("password"),
    of_bridge("remote_clientid"),
    of_bridge("remote_password"),
    of_bridge("remote_username"),
    of_bridge("restart_timeout"),
    of_bridge("round_robin"),
    of_bridge("start_type"),
    of_bridge("threshold"),
    of_bridge("topic"),
    of_bridge("try_private"),
    of_bridge("username"),
});

}  // namespace

std::span<const Directive> directives() {
    return kDirectives;
}

const Directive* find_directive(std::string_view name) {
    if (name == "maximum_qos") name = "max_qos";
    if (name == "retained_persistence") name = "persistence";
    for (const Directive& each : kDirectives) {
        const std::string_view stem = each.name.substr(0, each.name.size() - 1);
        if (each.name.ends_with('*') ? name.starts_with(stem) : name == each.name) return &each;
    }
    return nullptr;
}

}  // namespace quorate::broker::mosquitto_conf
