#include "broker/config/checks.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <set>
#include <string_view>

#include <fmt/format.h>

#include "broker/config/address.h"
#include "broker/config/option_list.h"
#include "broker/config/udp_checks.h"
#include "cluster/meta/features.h"
#include "proto/base/ascii.h"
#include "proto/mqtt/tenant_record.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// What can be bound to without asking anybody for an address.
bool can_listen(const HostPort& at) {
    return at.numeric() || at.host == "localhost";
}

// The same for MQTT and metrics, whose IPv6 sockets take IPv4 only when they are told to.
bool can_serve(const HostPort& at) {
    return can_listen(at) || at.host == kDualStackHost;
}

// A dual-stack socket holds its port on every address.
void check_dual_stack(const Config& config, const ListenerConfig& listener,
                      const std::string& option, std::vector<ConfigProblem>& problems) {
    if (listener.url.host != kDualStackHost || listener.url.port == 0) return;
    for (const ListenerConfig& other : config.listeners) {
        if (other.url.port != listener.url.port || other.url.host == kDualStackHost) continue;
        if (other.url.udp() != listener.url.udp()) continue;
        problems.push_back({option, "expected a different port, because the host * overlaps with " +
                                        other.url.text()});
    }
}

void check_mount(const ListenerConfig& listener, const std::string& option,
                 std::vector<ConfigProblem>& problems) {
    if (const char* const fault = mqtt::tenant_name_fault(listener.tenant);
        fault != nullptr && !listener.tenant.empty())
        problems.push_back({option + ".tenant", std::string("expected ") + fault});
    if (listener.mount_point.empty()) return;
    if (!mqtt::valid_topic_name(listener.mount_point))
        problems.push_back({option + ".mount_point", "expected a topic prefix without wildcards"});
    if (mqtt::has_placeholder(listener.mount_point)) {
        problems.push_back(
            {option + ".mount_point",
             "a placeholder is not filled in, so all clients would share this "
             "prefix; separate them with tenants, or with ACL rules for ${username}"});
    }
    if (!listener.tenant.empty())
        problems.push_back({option, "expected either tenant or mount_point"});
}

void check_listener(const ListenerConfig& listener, const std::string& option,
                    std::vector<ConfigProblem>& problems) {
    const ListenerUrl& url = listener.url;
    if (url.transport != Transport::Unix && !can_serve({url.host, url.port})) {
        problems.push_back({option, "expected an IP address or localhost, got " + url.text()});
    }
    if (url.transport == Transport::Unix && !valid_socket_path(url.path)) {
        problems.push_back(
            {option, "expected an absolute path of at most 107 bytes, got " + url.text()});
    }
    check_mount(listener, option, problems);
    const TlsFiles& tls = listener.tls;
    const bool complete = !tls.cert.empty() && !tls.key.empty();
    const bool needs_none = !tls.psk_file.empty() && tls.cert.empty() && tls.key.empty() &&
                            tls.sni.empty() && tls.ocsp.empty();
    if (listener.url.secure() && !complete && !needs_none) {
        problems.push_back({option, "expected tls.cert and tls.key for " + listener.url.text()});
    }
    if (!listener.url.secure() && tls != TlsFiles{}) {
        const std::string secure = url.mqttsn()               ? "mqttsns://"
                                   : url.http() || url.grpc() ? "https:// or grpcs://"
                                                              : "tls:// or wss://";
        problems.push_back(
            {option, "expected " + secure + ", because tls is set, got " + url.text()});
    }
    if (!url.web_socket() && !url.http() && !listener.origins.empty()) {
        const std::string web = url.grpc() ? "http:// or https://" : "ws:// or wss://";
        problems.push_back(
            {option, "expected " + web + ", because origins is set, got " + url.text()});
    }
    if (tls.verify_client != VerifyClient::None && tls.ca.empty() && tls.ca_dir.empty()) {
        problems.push_back(
            {option, "expected tls.ca or tls.ca_dir, because tls.verify_client is set"});
    }
    if (tls.min_version > tls.max_version) {
        problems.push_back({option + ".tls.min_version", "expected at most tls.max_version"});
    }
    if (!tls.psk_hint.empty() && tls.psk_file.empty()) {
        problems.push_back({option, "expected tls.psk_file, because tls.psk_hint is set"});
    }
    if (tls.verify_client == VerifyClient::None &&
        listener.auth.certificate_name != CertificateNameOption::None) {
        problems.push_back(
            {option, "expected tls.verify_client, because auth.certificate_name is set"});
    }
    if (url.transport != Transport::Unix && listener.socket_mode != ListenerConfig{}.socket_mode) {
        problems.push_back(
            {option, "expected unix://, because socket_mode is set, got " + url.text()});
    }
    if (url.transport == Transport::Unix && !listener.allow_from.empty()) {
        problems.push_back({option + ".allow_from",
                            "does not apply to a Unix socket; use socket_mode to restrict it"});
    }
    if (tls.verify_client == VerifyClient::None && !tls.crl.empty()) {
        problems.push_back({option, "expected tls.verify_client, because tls.crl is set"});
    }
}

void check_proxies(const ListenerConfig& listener, const std::string& option,
                   std::vector<ConfigProblem>& problems) {
    const ListenerUrl& url = listener.url;
    if (listener.trusted_proxies.empty()) {
        if (listener.forwarded_header == ListenerConfig().forwarded_header) return;
        problems.push_back({option, "expected trusted_proxies, because forwarded_header is set"});
    } else if (!url.web_socket() && !url.http() && !url.grpc()) {
        problems.push_back({option + ".trusted_proxies",
                            "applies only to WebSocket and the publish API; use proxy_protocol "
                            "behind a TCP proxy"});
    } else if (listener.proxy_protocol) {
        problems.push_back({option, "expected proxy_protocol or trusted_proxies, not both"});
    }
}

void check_listeners(const Config& config, std::vector<ConfigProblem>& problems) {
    if (config.listeners.empty()) {
        problems.push_back({"listeners", "expected at least one listener"});
    }
    std::set<std::pair<std::string, bool>> seen;  // UDP has its own ports
    for (size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerConfig& listener = config.listeners[i];
        const std::string option = "listeners[" + std::to_string(i) + "]";
        check_listener(listener, option, problems);
        check_proxies(listener, option, problems);
        check_dual_stack(config, listener, option, problems);
        check_udp_listener(config, listener, option, problems);
        const ListenerUrl& url = listener.url;
        const bool chosen_by_system = url.transport != Transport::Unix && url.port == 0;
        const std::string place =
            url.transport == Transport::Unix ? url.path : url.host + ":" + std::to_string(url.port);
        if (!chosen_by_system && !seen.emplace(place, url.udp()).second) {
            problems.push_back({option, place + " is already used by another listener"});
        }
    }
}

// A part of topics ($SYS) and of a certificate's URI.
bool is_name(const std::string& text) {
    constexpr std::string_view kOthers = "-._";
    return text.size() <= 128 && std::ranges::all_of(text, [&](char c) {
               return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                      kOthers.find(c) != std::string_view::npos;
           });
}

void check_links(const ClusterConfig& cluster, std::vector<ConfigProblem>& problems) {
    const HostPort listen = cluster.listens_at();
    if (!listen.numeric() || listen.port == 0) {
        problems.push_back({"cluster.listen", "expected an IP address and a port other than 0"});
    }
    const bool everywhere = listen.host == "0.0.0.0" || listen.host == "::";
    if (everywhere && cluster.advertise.empty()) {
        problems.push_back({"cluster.advertise",
                            "must be set to the host:port at which other nodes reach this one, "
                            "because cluster.listen is a wildcard address",
                            "cluster.listen"});
    } else if (!cluster.advertise.empty() && cluster.advertise.port == 0) {
        problems.push_back({"cluster.advertise", "expected a port other than 0"});
    } else if (cluster.advertise.host == kDualStackHost) {
        problems.push_back({"cluster.advertise", "expected a host name or an IP address, got *"});
    }
    const TlsFiles& tls = cluster.tls;
    const auto unset = std::ranges::count(std::array{tls.cert, tls.key, tls.ca}, std::string());
    if (unset == 1 || unset == 2) {
        problems.push_back({"cluster.tls", "expected cert, key and ca, or none of them",
                            tls.ca.empty() ? "cluster.tls.cert" : "cluster.tls.ca"});
    }
    if (unset == 3 && !listen.local() && !cluster.allow_plaintext) {
        problems.push_back({"cluster.tls",
                            "expected cert, key and ca (or cluster.allow_plaintext: true), because "
                            "cluster.listen can be reached from other machines",
                            "cluster.listen"});
    }
}

void check_admin(const AdminConfig& admin, std::vector<ConfigProblem>& problems) {
    if (admin.listen.empty()) return;
    if (!can_listen(admin.listen)) {
        problems.push_back({"admin.listen", "expected an IP address and a port"});
    }
    if (admin.tls.cert.empty() != admin.tls.key.empty()) {
        problems.push_back({"admin.tls", "expected both cert and key, or neither"});
    }
    const bool certificates =
        !admin.tls.ca.empty() && admin.tls.verify_client == VerifyClient::Require;
    const bool tokens = !admin.tokens_file.empty() || !admin.jwt.keys.empty();
    const bool proven = !admin.tls.cert.empty() && (certificates || tokens);
    if (admin.listen.local() || proven) return;
    problems.push_back({"admin.tls",
                        "admin.listen can be reached from other machines; set cert and key, and "
                        "admin.tokens_file, admin.jwt.keys or ca with verify_client: require",
                        "admin.listen"});
}

void check_admin_jwt(const Config& config, std::vector<ConfigProblem>& problems) {
    const JwtConfig& jwt = config.admin.jwt;
    const bool roles = !config.admin.jwt_roles.empty();
    const auto require = [&problems](bool met, const char* option, const char* expected) {
        if (!met) problems.push_back({option, expected, "admin.jwt.keys"});
    };
    if (jwt.keys.empty() && jwt.audience.empty() && jwt.issuer.empty() && !roles) return;
    require(!jwt.keys.empty(), "admin.jwt.keys", "expected a file or URL with the issuer's keys");
    require(!jwt.audience.empty(), "admin.jwt.audience",
            "expected the audience that the issuer puts in administrators' tokens");
    require(jwt.audience.empty() || jwt.audience != config.auth.jwt.audience, "admin.jwt.audience",
            "expected a value other than auth.jwt.audience, which is that of devices");
    require(roles, "admin.jwt.roles", "expected at least one, such as [admin=platform-team]");
    require(!jwt.username_claim.empty(), "admin.jwt.username_claim", "expected a claim name");
    require(!jwt.groups_claim.empty(), "admin.jwt.groups_claim", "expected a claim name");
}

void check_cluster(const Config& config, std::vector<ConfigProblem>& problems) {
    check_links(config.cluster, problems);
    if (!is_name(config.node.name)) {
        problems.push_back(
            {"node.name", "expected at most 128 letters, digits, dots, hyphens and underscores"});
    }
    if (config.storage.sync.interval) {
        problems.push_back({"storage.sync",
                            "expected always in a cluster, because replication relies on "
                            "acknowledged writes being on disk",
                            "cluster.seeds"});
    }
}

bool holds(const std::vector<AuthMethodOption>& methods, AuthMethodOption method) {
    return std::ranges::find(methods, method) != methods.end();
}

void check_chain(const std::string& option, const std::vector<AuthMethodOption>& chain,
                 const std::vector<AuthMethodOption>& configured,
                 std::vector<ConfigProblem>& problems) {
    for (const AuthMethodOption method : chain) {
        if (holds(configured, method)) continue;
        problems.push_back(
            {option, fmt::format("the method {} is not configured; set its options or remove it",
                                 auth_method_name(method))});
    }
    const auto hook = std::ranges::find(chain, AuthMethodOption::Hook);
    if (hook != chain.end() && hook + 1 != chain.end()) {
        problems.push_back({option, "hook must be last, because it always decides"});
    }
}

// A method without its option, or an option whose method is asked nowhere, would let in somebody
// else than was meant.
void check_chains(const Config& config, std::vector<ConfigProblem>& problems) {
    const std::vector<AuthMethodOption> configured = config.auth.configured();
    std::vector<AuthMethodOption> anywhere = configured;
    for (const ListenerConfig& each : config.listeners)
        std::ranges::copy(configured_methods({}, each.auth), std::back_inserter(anywhere));
    check_chain("auth.chain", config.auth.chain, anywhere, problems);
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerConfig& listener = config.listeners[i];
        const std::string option = fmt::format("listeners[{}].auth.chain", i);
        check_chain(option, listener.auth.chain, configured_methods(config.auth, listener.auth),
                    problems);
        for (const AuthMethodOption method : configured_methods({}, listener.auth)) {
            if (holds(config.auth_methods(listener), method)) continue;
            problems.push_back(
                {option, fmt::format("the method {} is configured on this listener but is not in "
                                     "its chain; add it or remove its option",
                                     auth_method_name(method))});
        }
    }
    for (const AuthMethodOption method : configured) {
        const bool asked = std::ranges::any_of(config.listeners, [&](const ListenerConfig& each) {
            return holds(config.auth_methods(each), method);
        });
        if (asked) continue;
        problems.push_back(
            {"auth.chain", fmt::format("the method {} is configured but no listener uses it; add "
                                       "it to a chain or remove its options",
                                       auth_method_name(method))});
    }
}

void check_pair(const std::string& cert, const std::string& key, const std::string& section,
                std::vector<ConfigProblem>& problems) {
    if (cert.empty() == key.empty()) return;
    problems.push_back({section + ".cert", "expected both cert and key, or neither",
                        section + (cert.empty() ? ".key" : ".cert")});
}

void check_jwt_header(const Config& config, std::vector<ConfigProblem>& problems) {
    constexpr auto kTaken = std::to_array<std::string_view>(
        {"host", "origin", "cookie", "connection", "content-length", "content-type",
         "transfer-encoding", "forwarded", "x-forwarded-for"});
    const std::string name = lower_case(config.console.jwt_header);
    if (name.empty()) return;
    if (name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") != std::string::npos ||
        std::ranges::count(kTaken, name) > 0) {
        problems.push_back({"console.jwt_header", "expected the name of a header for the JWT"});
    }
    if (config.admin.jwt.keys.empty())
        problems.push_back({"console.jwt_header", "expected admin.jwt.keys to be set as well"});
}

void check_console(const ConsoleConfig& console, std::vector<ConfigProblem>& problems) {
    const char* const needs_it = console.rest ? "console.rest" : "console.jwt_header";
    if (console.listen.empty() && (console.rest || !console.jwt_header.empty()))
        problems.push_back({needs_it, "expected console.listen to be set as well"});
    if (console.listen.empty()) return;
    check_pair(console.tls.cert, console.tls.key, "console.tls", problems);
    if (!can_serve(console.listen)) {
        problems.push_back({"console.listen", "expected an IP address and a port"});
    } else if (!console.listen.local() && console.tls.cert.empty() && console.tls.key.empty()) {
        problems.push_back({"console.tls",
                            "console.listen can be reached from other machines, and tokens must "
                            "not be sent unencrypted; set cert and key, or listen on 127.0.0.1",
                            "console.listen"});
    }
}

void check_hook(const HookConfig& hook, std::vector<ConfigProblem>& problems) {
    constexpr std::array<std::string_view, 4> kOwn = {
        "unix:", "127.0.0.1:", "[::1]:", "localhost:"};
    const bool own = std::ranges::any_of(
        kOwn, [&](std::string_view each) { return hook.target.starts_with(each); });
    if (!hook.target.empty() && !own && hook.ca.empty()) {
        problems.push_back(
            {"auth.hook.ca",
             "must be set to a CA file, because passwords sent to a remote auth hook require TLS",
             "auth.hook.target"});
    }
    check_pair(hook.cert, hook.key, "auth.hook", problems);
}

void check_auth(const Config& config, std::vector<ConfigProblem>& problems) {
    check_chains(config, problems);
    check_hook(config.auth.hook, problems);
    if (config.auth.certificate_name != CertificateNameOption::None &&
        std::ranges::none_of(config.listeners, [](const ListenerConfig& each) {
            return each.tls.verify_client != VerifyClient::None;
        })) {
        problems.push_back({"auth.certificate_name",
                            "expected a listener with tls.verify_client: require or optional"});
    }
    const bool decided = config.auth.allow_anonymous != AllowAnonymous::Auto ||
                         !config.auth.configured().empty() || config.allow_anonymous();
    if (decided) return;
    const auto open = std::ranges::find_if(config.listeners, [](const ListenerConfig& each) {
        return each.auth.allow_anonymous == AllowAnonymous::Auto && !each.url.local() &&
               configured_methods({}, each.auth).empty();
    });
    problems.push_back(
        {"auth.allow_anonymous",
         "must be set, because the listener " + open->url.text() +
             " can be reached from other machines and no authentication is configured. To accept "
             "clients without credentials, add `auth: {allow_anonymous: true}` to the "
             "configuration file or pass --set auth.allow_anonymous=true. To require credentials, "
             "set auth.password_file or another authentication method",
         fmt::format("listeners[{}]", open - config.listeners.begin())});
}

// Other brokers write 0 for no limit.
void warn_of_zeros(const MqttConfig& mqtt, std::vector<ConfigProblem>& problems) {
    const auto warn = [&problems](bool zero, const char* option, std::string_view effect) {
        if (!zero) return;
        problems.push_back(
            {option, fmt::format("0 does not turn the limit off: {}", effect), "", true});
    };
    warn(mqtt.session_expiry_max.count() == 0, "mqtt.session_expiry_max",
         "sessions end with their connection; never is no limit");
    warn(mqtt.retain && mqtt.retained_max == 0, "mqtt.retained_max", "no message can be retained");
    warn(mqtt.retain && mqtt.retained_max_bytes.value == 0, "mqtt.retained_max_bytes",
         "no message can be retained");
    warn(mqtt.queue_qos0 && mqtt.max_qos0_queue == 0, "mqtt.max_qos0_queue",
         "no QoS 0 message is queued");
    warn(mqtt.shared && mqtt.max_shared_groups == 0, "mqtt.max_shared_groups",
         "shared subscriptions are refused");
}

}  // namespace

std::vector<ConfigProblem> check_rules(const Config& config) {
    std::vector<ConfigProblem> problems;
    check_listeners(config, problems);
    check_auth(config, problems);
    if (config.storage.disk_stop < config.storage.disk_high_water) {
        problems.push_back({"storage.disk_stop", "expected at least storage.disk_high_water",
                            "storage.disk_high_water"});
    }
    if (!config.metrics.listen.empty() && !can_serve(config.metrics.listen)) {
        problems.push_back({"metrics.listen", "expected an IP address and a port"});
    }
    if (!config.metrics.grpc_health.empty() && !can_listen(config.metrics.grpc_health)) {
        problems.push_back({"metrics.grpc_health", "expected an IP address and a port"});
    }
    if (!is_name(config.node.zone)) {
        problems.push_back(
            {"node.zone", "expected at most 128 letters, digits, dots, hyphens and underscores"});
    }
    if (const uint32_t level = config.cluster.feature_level;
        level != 0 && level < cluster::kFeatureFloor) {
        problems.push_back({"cluster.feature_level",
                            fmt::format("expected 0 or at least {}, got {}, because this release "
                                        "cannot serve at a lower level; see docs/upgrading.md",
                                        cluster::kFeatureFloor, level)});
    }
    if (config.events.online && !config.events.clients) {
        problems.push_back(
            {"events.online", "expected events.clients to be true as well", "events.clients"});
    }
    check_admin(config.admin, problems);
    check_admin_jwt(config, problems);
    check_console(config.console, problems);
    check_jwt_header(config, problems);
    check_pair(config.tracing.cert, config.tracing.key, "tracing", problems);
    if (config.cluster.clustered()) check_cluster(config, problems);
    warn_of_zeros(config.mqtt, problems);
    return problems;
}

}  // namespace quorate::broker
