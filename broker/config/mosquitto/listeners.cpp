#include "broker/config/mosquitto/listeners.h"

#include <algorithm>
#include <charconv>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/address.h"
#include "broker/config/mosquitto/go_auth.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/pem/cipher_list.h"

namespace quorate::broker::mosquitto_conf {
namespace {

constexpr uint16_t kMqttPort = 1883;
constexpr int64_t kListenerConnectionsMax = 10'000'000;
constexpr std::size_t kListenerSectionsMax = 64;
// mosquitto accepts what OpenSSL does by default. Quorate's own suites come first.
constexpr std::string_view kMosquittoCiphers =
    "ECDHE+AESGCM:ECDHE+CHACHA20:ALL:!COMPLEMENTOFDEFAULT";
constexpr std::string_view kMosquittoPskCiphers = "kECDHEPSK:kPSK:kDHEPSK:!ARIA:!CAMELLIA";

// Where a listener is asked to listen.
struct Endpoint {
    const Section* section = nullptr;
    const Setting* from = nullptr;  // null for the listener of a file that names none
    uint16_t port = 0;              // 0: `host` is the path of a Unix socket
    std::string host{};             // empty: all addresses
};

bool is_ipv6(const std::string& address) {
    return address.find(':') != std::string::npos;
}

// Whether mosquitto 2.0 opens its default listener because of this line.
bool opens_default_listener(const Setting& setting) {
    const std::string_view name = setting.directive->name;
    if (name == "max_connections") return setting.number >= 0;
    if (name == "max_qos") return setting.number != 2;
    if (name == "protocol") return setting.text != "mqtt";
    if (name == "require_certificate" || name.starts_with("use_")) return setting.number != 0;
    return name == "cafile" || name == "capath" || name == "certfile" || name == "keyfile" ||
           name == "crlfile" || name == "ciphers" || name == "psk_hint" || name == "psk_file" ||
           name == "socket_domain" || name == "bind_interface" || name == "password_file" ||
           name == "plugin" || name == "auth_plugin";
}

// Owner: write_listeners().
class ListenerWriter {
  public:
    ListenerWriter(const ConfFile& conf, const Machine& machine, YamlWriter& out,
                   Findings& findings)
        : conf_(conf), machine_(machine), out_(out), findings_(findings) {}

    WrittenListeners write(const std::vector<uint16_t>& ports) {
        std::vector<const Section*> written;
        out_.section("listeners");
        for (const Endpoint& endpoint : endpoints(ports)) {
            if (!serves_mqtt(*endpoint.section)) continue;
            check_tls(*endpoint.section);
            check_access(endpoint);
            for (const ListenerUrl& url : urls(endpoint))
                write_listener(url, endpoint);
            written.push_back(endpoint.section);
        }
        const Setting* const total = conf_.global.find("global_max_connections");
        if (total != nullptr && total->number > 0 && written.size() > 1) {
            findings_.warn(*total, "applies to each listener, not to their sum");
        }
        write_global_auth(written);
        if (std::ranges::any_of(written,
                                [this](const Section* each) { return uses_go_auth(*each); }))
            go_auth_.write(out_);
        const bool restricted =
            std::ranges::any_of(written, [this](const Section* each) { return restricts(*each); });
        return {std::move(written), local_only_, restricted};
    }

  private:
    std::vector<Endpoint> endpoints(const std::vector<uint16_t>& ports) {
        std::vector<Endpoint> out;
        for (const Section& section : conf_.listeners) {
            if (out.size() == kListenerSectionsMax) {
                findings_.error(section.settings.front(), "more than the limit of 64 listeners");
                break;
            }
            out.push_back(named_endpoint(section));
        }
        if (const Endpoint other = default_endpoint(); other.from != nullptr) {
            out.push_back(other);
        } else if (!out.empty()) {
            for (const Setting& each : conf_.default_listener.settings) {
                findings_.warn(each,
                               "has no effect, as in mosquitto, because no listener line "
                               "comes before it in its file");
            }
        }
        if (!out.empty()) {
            if (!ports.empty()) findings_.warn(*out.front().from, "-p is ignored because of it");
            return out;
        }
        local_only_ = true;
        for (const uint16_t port : ports.empty() ? std::vector{kMqttPort} : ports)
            out.push_back({&conf_.default_listener, nullptr, port, "localhost"});
        return out;
    }

    // listener PORT [ADDRESS]
    Endpoint named_endpoint(const Section& section) {
        const Setting& from = section.settings.front();
        const std::string_view digits = std::string_view(from.text).substr(0, from.text.find(' '));
        Endpoint out{&section, &from};
        const auto [stop, failure] = std::from_chars(digits.begin(), digits.end(), out.port);
        out.host = trim_blanks(std::string_view(from.text).substr(digits.size()));
        if (out.host.size() > 2 && out.host.starts_with('"') && out.host.ends_with('"')) {
            out.host = out.host.substr(1, out.host.size() - 2);
        }
        if (failure != std::errc() || stop != digits.end() || (out.port == 0 && out.host.empty())) {
            findings_.error(from, fmt::format("expected a port from 1 to 65535 and an optional "
                                              "address, or 0 and a socket path, got \"{}\"",
                                              from.text));
            return {&section, &from, kMqttPort};
        }
        return out;
    }

    // Without `from` if the file does not use it.
    Endpoint default_endpoint() {
        Endpoint out{&conf_.default_listener, nullptr, kMqttPort};
        if (const Setting* const address = conf_.global.find("bind_address")) {
            out.from = address;
            out.host = address->text;
        }
        if (const Setting* const port = conf_.global.find("port")) {
            out.from = port;
            out.port = static_cast<uint16_t>(std::clamp<int64_t>(port->number, 1, 65'535));
            if (out.port != port->number) findings_.error(*port, "expected 1 to 65535");
        }
        const std::vector<Setting>& settings = conf_.default_listener.settings;
        const auto cause = std::ranges::find_if(settings, opens_default_listener);
        if (out.from == nullptr && cause != settings.end()) {
            out.from = &*cause;
            findings_.warn(
                *cause,
                fmt::format(
                    "opens port 1883 on all addresses{}, as in mosquitto, because "
                    "no listener line comes before it in its file",
                    out.section->find("bind_interface") != nullptr ? " of the interface" : ""));
        }
        return out;
    }

    bool serves_mqtt(const Section& section) {
        const Setting* const protocol = section.find("protocol");
        if (protocol == nullptr || protocol->text == "mqtt" || protocol->text == "websockets")
            return true;
        if (protocol->text == "http_api") {
            findings_.warn(*protocol,
                           "the listener is left out because there is no HTTP API; use "
                           "quoratectl or metrics.listen");
        } else {
            findings_.error(*protocol, "expected mqtt, websockets or http_api");
        }
        return false;
    }

    static bool is_secure(const Section& section) {
        return section.find("certfile") != nullptr || section.find("psk_hint") != nullptr;
    }

    // The line that makes the client's certificate or key its user name.
    static const Setting* identity_of(const Section& section) {
        for (const char* name : {"use_identity_as_username", "use_subject_as_username"}) {
            if (section.enabled(name)) return section.find(name);
        }
        return nullptr;
    }

    [[nodiscard]] const Section& security_of(const Section& section) const {
        return conf_.per_listener() ? section : conf_.global;
    }

    [[nodiscard]] const Setting* anonymous_setting(const Section& section) const {
        const Setting* const own = section.find("listener_allow_anonymous");
        return own != nullptr ? own : security_of(section).find("allow_anonymous");
    }

    [[nodiscard]] bool allows(const Setting* anonymous) const {
        return anonymous != nullptr ? anonymous->number != 0 : local_only_;
    }

    [[nodiscard]] bool uses_go_auth(const Section& section) const {
        return GoAuth::plugin_of(security_of(section)) != nullptr;
    }

    // go-auth denies every topic to a client without a user name.
    [[nodiscard]] bool accepts_anonymous(const Section& section) const {
        return allows(anonymous_setting(section)) && !uses_go_auth(section);
    }

    [[nodiscard]] bool restricts(const Section& section) const {
        const Section& security = security_of(section);
        return !accepts_anonymous(section) || security.find("password_file") != nullptr ||
               security.find("acl_file") != nullptr || section.find("psk_hint") != nullptr ||
               section.enabled("require_certificate");
    }

    void check_tls(const Section& section) {
        const Setting* const cert = section.find("certfile");
        const Setting* const key = section.find("keyfile");
        const Setting* const hint = section.find("psk_hint");
        const bool verifies = section.enabled("require_certificate");
        if ((cert == nullptr) != (key == nullptr)) {
            findings_.error(cert != nullptr ? *cert : *key, "expected both certfile and keyfile");
        }
        if (verifies && (cert == nullptr || (section.find("cafile") == nullptr &&
                                             section.find("capath") == nullptr))) {
            findings_.error(*section.find("require_certificate"),
                            "expected certfile, keyfile and cafile or capath for this listener");
        }
        if (hint != nullptr && security_of(section).find("psk_file") == nullptr) {
            findings_.error(*hint, "expected psk_file as well");
        }
        if (hint != nullptr && cert != nullptr) {
            findings_.error(*hint, "expected certfile or psk_hint on a listener, not both");
        }
        for (const char* name : {"cafile", "capath", "ciphers", "ciphers_tls1.3", "tls_version"}) {
            if (const Setting* const unused = section.find(name); unused && !is_secure(section)) {
                findings_.warn(*unused, "has no effect: without certfile, the listener has no TLS");
            }
        }
        if (const Setting* const crl = section.find("crlfile"); crl != nullptr && !verifies) {
            findings_.warn(*crl, "has no effect without require_certificate true");
        }
        const Setting* const version = section.find("tls_version");
        if (version == nullptr || version->text == "tlsv1.2" || version->text == "tlsv1.3") return;
        if (version->text == "tlsv1.1" || version->text == "tlsv1") {
            findings_.warn(*version, "clients need TLS 1.2 or later");
        } else {
            findings_.error(*version, "expected tlsv1.2 or tlsv1.3");
        }
    }

    void check_access(const Endpoint& endpoint) {
        const Section& section = *endpoint.section;
        const Setting* const hint = section.find("psk_hint");
        if (const Setting* const identity = identity_of(section)) {
            if (hint == nullptr && !section.enabled("require_certificate")) {
                findings_.error(*identity, "expected require_certificate true or psk_hint");
            }
            return;
        }
        const bool passwords = security_of(section).find("password_file") != nullptr;
        const Setting* const acl = security_of(section).find("acl_file");
        const Setting* const anonymous = anonymous_setting(section);
        if (hint != nullptr && (passwords || acl != nullptr || !accepts_anonymous(section))) {
            findings_.error(*hint,
                            "not supported without use_identity_as_username true, and it "
                            "affects access: the PSK identity is always the user name, and "
                            "no password is checked");
        } else if (uses_go_auth(section)) {
            if (anonymous == nullptr || !allows(anonymous)) return;
            findings_.warn(*anonymous,
                           "clients without a user name are refused, since go-auth would deny "
                           "them every topic");
        } else if (!passwords && allows(anonymous) && acl != nullptr) {
            findings_.warn(*acl,
                           "without password_file, all clients count as anonymous, whatever user "
                           "name they send");
        } else if (passwords && anonymous == nullptr && local_only_) {
            findings_.warn(*security_of(section).find("password_file"),
                           "clients without a user name are accepted too, because the file has no "
                           "listener; add allow_anonymous false");
        } else if (!passwords && !allows(anonymous)) {
            findings_.warn(endpoint.from != nullptr ? *endpoint.from : *anonymous,
                           "no client can connect, as in mosquitto 2; add password_file or "
                           "allow_anonymous true");
        }
    }

    std::vector<ListenerUrl> urls(const Endpoint& endpoint) {
        const Section& section = *endpoint.section;
        const Setting* const protocol = section.find("protocol");
        const bool web = protocol != nullptr && protocol->text == "websockets";
        if (endpoint.port == 0) {
            const std::string path = endpoint.host.starts_with('/')
                                         ? endpoint.host
                                         : machine_.working_directory + "/" + endpoint.host;
            if (web || is_secure(section)) {
                findings_.error(*endpoint.from, "a Unix socket cannot use TLS or WebSockets");
            } else if (!is_printable_name(path, path.size())) {
                findings_.error(*endpoint.from, "expected an absolute path");
            }
            return {{Transport::Unix, "", 0, path}};
        }
        const Transport plain = web ? Transport::WebSocket : Transport::Tcp;
        const Transport secure = web ? Transport::SecureWebSocket : Transport::Tls;
        std::vector<ListenerUrl> out;
        for (const std::string& host : addresses(endpoint))
            out.push_back(
                {is_secure(section) ? secure : plain, host, endpoint.port, web ? "/*" : ""});
        return out;
    }

    Names addresses(const Endpoint& endpoint) {
        const Setting* const domain = endpoint.section->find("socket_domain");
        const Setting* const interface = endpoint.section->find("bind_interface");
        if (endpoint.host.empty() && domain == nullptr && interface == nullptr) {
            return {std::string(kDualStackHost)};
        }
        Result<Names> found = Names{"0.0.0.0", "::"};
        if (endpoint.host == "localhost") {
            found = machine_.loopback();
        } else if (HostPort{endpoint.host, 0}.numeric()) {
            found = Names{endpoint.host};
        } else if (!endpoint.host.empty()) {
            found = machine_.addresses_of(endpoint.host);
            if (found->empty()) found = machine_.resolve(endpoint.host);
        }
        if (!found) {
            findings_.error(*endpoint.from, fmt::format("cannot resolve \"{}\": {}", endpoint.host,
                                                        found.error().message));
            return {};
        }
        Names out = interface != nullptr ? on_interface(*found, interface->text) : *found;
        if (domain != nullptr) {
            if (domain->text != "ipv4" && domain->text != "ipv6") {
                findings_.error(*domain, "expected ipv4 or ipv6");
            }
            std::erase_if(out, [&](const std::string& each) {
                return is_ipv6(each) != (domain->text == "ipv6");
            });
        }
        if (out.empty()) {
            const Setting* const limit = interface != nullptr ? interface : domain;
            findings_.error(limit != nullptr ? *limit : *endpoint.from,
                            "leaves the listener without an address on this machine");
        }
        return out;
    }

    [[nodiscard]] Names on_interface(const Names& wanted, const std::string& interface) const {
        Names out = machine_.addresses_of(interface);
        std::erase_if(out, [&](const std::string& each) {
            return std::ranges::count(wanted, each) == 0 &&
                   std::ranges::count(wanted, is_ipv6(each) ? "::" : "0.0.0.0") == 0;
        });
        return out;
    }

    void write_listener(const ListenerUrl& url, const Endpoint& endpoint) {
        const Section& section = *endpoint.section;
        out_.item("url", yaml_path(url.text()), endpoint.from);
        if (url.transport == Transport::Unix) out_.put("socket_mode", "\"0770\"");
        if (url.web_socket()) write_origins(section);
        if (const Setting* const proxy = section.find("enable_proxy_protocol")) {
            if (proxy->number != 1 && proxy->number != 2)
                findings_.error(*proxy, "expected 1 or 2");
            out_.put("proxy_protocol", "true", proxy);
        }
        write_max_connections(section);
        put_text("mount_point", section.find("mount_point"));
        if (url.secure()) write_tls(section);
        write_auth(section);
    }

    void write_origins(const Section& section) {
        Names origins;
        for (const Setting* each : section.all("websockets_origin"))
            origins.push_back(yaml_string(each->text));
        if (origins.empty()) origins.push_back(yaml_string("*"));
        out_.put("origins", fmt::format("[{}]", fmt::join(origins, ", ")),
                 section.find("websockets_origin"));
    }

    void write_max_connections(const Section& section) {
        const Setting* from = nullptr;
        int64_t limit = kListenerConnectionsMax;
        for (const Setting* each :
             {section.find("max_connections"), conf_.global.find("global_max_connections")}) {
            if (each == nullptr) continue;
            const bool lower = each->number > 0 && each->number < limit;
            if (lower) limit = each->number;
            if (lower || from == nullptr) from = each;
        }
        if (from != nullptr) out_.put("max_connections", std::to_string(limit), from);
    }

    void put_path(std::string_view key, const Setting* from) {
        if (from != nullptr) out_.put(key, yaml_path(from->text), from);
    }

    void put_text(std::string_view key, const Setting* from) {
        if (from != nullptr) out_.put(key, yaml_string(from->text), from);
    }

    void write_tls(const Section& section) {
        if (const Setting* const hint = section.find("psk_hint")) {
            put_path("tls.psk_file", security_of(section).find("psk_file"));
            put_text("tls.psk_hint", hint);
        } else {
            put_path("tls.cert", section.find("certfile"));
            put_path("tls.key", section.find("keyfile"));
            put_path("tls.ca", section.find("cafile"));
            put_path("tls.ca_dir", section.find("capath"));
        }
        if (section.enabled("require_certificate")) {
            put_path("tls.crl", section.find("crlfile"));
            out_.put("tls.verify_client", "require", section.find("require_certificate"));
        }
        const Setting* const version = section.find("tls_version");
        if (version != nullptr && version->text == "tlsv1.3") {
            out_.put("tls.min_version", "\"1.3\"", version);
        }
        put_ciphers("tls.ciphers", pem::TlsList::Ciphers, section.find("ciphers"));
        if (section.find("ciphers") == nullptr) {
            const bool psk = section.find("psk_hint") != nullptr;
            out_.put("tls.ciphers", yaml_string(psk ? kMosquittoPskCiphers : kMosquittoCiphers));
        }
        put_ciphers("tls.ciphersuites", pem::TlsList::Ciphersuites, section.find("ciphers_tls1.3"));
    }

    // mosquitto skips unknown names. A list that is of no use without them is refused later.
    void put_ciphers(std::string_view key, pem::TlsList kind, const Setting* from) {
        if (from == nullptr) return;
        const pem::UsableCiphers usable = pem::usable_ciphers(kind, from->text);
        if (usable.faults.empty() || !pem::check_tls_list(kind, usable.list).empty())
            return put_text(key, from);
        for (const std::string& fault : usable.faults)
            findings_.warn(*from, "a name is ignored: " + fault);
        out_.put(key, yaml_string(usable.list), from);
    }

    void write_auth(const Section& section) {
        const Setting* const identity = identity_of(section);
        if (identity != nullptr && section.find("psk_hint") == nullptr) {
            const bool subject = identity->directive->name == "use_subject_as_username";
            out_.put("auth.certificate_name", subject ? "subject" : "common_name", identity);
            // The hook is in the chain for its ACL checks.
            const bool hook = go_auth_.has_hook() && !go_auth_.excludes(security_of(section));
            out_.put("auth.chain", hook ? "[certificate, hook]" : "[certificate]");
        }
        if (conf_.per_listener() || section.find("listener_allow_anonymous") != nullptr) {
            out_.put("auth.allow_anonymous", accepts_anonymous(section) ? "true" : "false",
                     anonymous_setting(section));
        }
        if (!conf_.per_listener()) return;
        if (identity == nullptr) put_path("auth.password_file", go_auth_.password_file(section));
        put_path("auth.acl", go_auth_.acl_file(section));
        if (go_auth_.excludes(section)) out_.put("auth.hook", "false");
        put_empty_client_id("auth.allow_empty_client_id", section);
    }

    void put_empty_client_id(std::string_view key, const Section& security) {
        const Setting* const from = security.find("allow_zero_length_clientid");
        if (from != nullptr && from->number == 0) out_.put(key, "false", from);
    }

    // mosquitto gives a name to whoever proves it, whether or not a password file has it too.
    void write_shared_names(const std::vector<const Section*>& listeners) {
        const auto has_identity = [](const Section* each) { return identity_of(*each) != nullptr; };
        const auto has_passwords = [&](const Section* each) {
            return !has_identity(each) && go_auth_.password_file(security_of(*each)) != nullptr;
        };
        if (std::ranges::any_of(listeners, has_passwords) &&
            (go_auth_.has_hook() || std::ranges::any_of(listeners, has_identity)))
            out_.put("password_users_may_use", "[certificate, psk, hook]");
    }

    void write_global_auth(const std::vector<const Section*>& listeners) {
        out_.section("auth");
        out_.put("ignore_denied_will", "true");
        out_.put("deny_action", "ignore");
        write_shared_names(listeners);
        if (conf_.per_listener()) return;
        const Setting* const anonymous = conf_.global.find("allow_anonymous");
        const bool open = allows(anonymous) && GoAuth::plugin_of(conf_.global) == nullptr;
        out_.put("allow_anonymous", open ? "true" : "false", anonymous);
        // A password file that no listener asks would be refused.
        if (std::ranges::any_of(
                listeners, [](const Section* each) { return identity_of(*each) == nullptr; })) {
            put_path("password_file", go_auth_.password_file(conf_.global));
        }
        put_path("acl", go_auth_.acl_file(conf_.global));
        put_empty_client_id("allow_empty_client_id", conf_.global);
    }

    const ConfFile& conf_;
    const Machine& machine_;
    YamlWriter& out_;
    Findings& findings_;
    const GoAuth go_auth_{conf_, findings_};
    bool local_only_ = false;  // the file names no listener
};

}  // namespace

WrittenListeners write_listeners(const ConfFile& conf, const std::vector<uint16_t>& ports,
                                 const Machine& machine, YamlWriter& out, Findings& findings) {
    return ListenerWriter(conf, machine, out, findings).write(ports);
}

}  // namespace quorate::broker::mosquitto_conf
