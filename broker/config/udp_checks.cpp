#include "broker/config/udp_checks.h"

#include <algorithm>

#include "broker/net/address_range.h"

namespace quorate::broker {
namespace {

void check_udp_tls(const ListenerConfig& listener, const std::string& option,
                   std::vector<ConfigProblem>& problems) {
    const TlsFiles& tls = listener.tls;
    const auto refuse = [&](bool wrong, const char* key, const char* text) {
        if (wrong) problems.push_back({option + ".tls." + key, text});
    };
    if (listener.url.transport == Transport::Quic) {
        refuse(tls.max_version != TlsVersionOption::Tls13, "max_version",
               "expected 1.3, because QUIC needs TLS 1.3");
        refuse(!tls.ciphers.empty(), "ciphers",
               "does not apply to QUIC, which uses only TLS 1.3; use tls.ciphersuites");
        refuse(!tls.psk_file.empty(), "psk_file", "is not supported with QUIC; use certificates");
    } else if (listener.url.transport == Transport::SecureMqttSn) {
        refuse(tls.min_version != TlsVersionOption::Tls12, "min_version",
               "expected 1.2, because mqttsns:// uses only DTLS 1.2");
        refuse(!tls.ciphersuites.empty(), "ciphersuites",
               "does not apply to mqttsns://, which uses only DTLS 1.2; use tls.ciphers");
    }
}

bool allows_all_addresses(const ListenerConfig& listener) {
    return listener.allow_from.empty() ||
           std::ranges::any_of(listener.allow_from, [](const std::string& text) {
               const auto range = AddressRange::parse(text);
               return range && range->bits == 0;
           });
}

// Source addresses of UDP can be forged, and MQTT-SN has no credentials.
void check_exposure(const Config& config, const ListenerConfig& listener, const std::string& option,
                    std::vector<ConfigProblem>& problems) {
    if (listener.url.local() || !allows_all_addresses(listener)) return;
    const std::string url = listener.url.text();
    if (listener.url.secure()) {
        const TlsFiles& tls = listener.tls;
        if (tls.cert.empty() || tls.verify_client == VerifyClient::Require) return;
        if (!config.allow_anonymous(listener) && listener.mqttsn.qos_minus_one_user.empty()) return;
        problems.push_back({option,
                            "anyone who can reach " + url +
                                " can use it, because its DTLS does not authenticate clients; set "
                                "tls.verify_client: require, tls.psk_file without tls.cert, or "
                                "allow_from",
                            "", true});
    } else if (listener.allow_from.empty()) {
        problems.push_back(
            {option, url + " can be reached from other machines, and MQTT-SN has no "
                           "credentials. Set allow_from to the networks of your "
                           "devices, such as [192.0.2.0/24], or use DTLS (mqttsns://)"});
    } else {
        problems.push_back({option + ".allow_from",
                            "allows every address, so anyone who can reach " + url +
                                " can use it and can act as any of its clients",
                            "", true});
    }
}

void check_somebody_connects(const Config& config, const ListenerConfig& listener,
                             const std::string& option, std::vector<ConfigProblem>& problems) {
    const std::vector<AuthMethodOption> methods = config.auth_methods(listener);
    const bool certificates = listener.tls.verify_client != VerifyClient::None &&
                              std::ranges::count(methods, AuthMethodOption::Certificate) > 0;
    if (config.allow_anonymous(listener) || certificates || !listener.tls.psk_file.empty() ||
        std::ranges::count(methods, AuthMethodOption::Hook) > 0) {
        return;
    }
    // An explicit `false` is obeyed, so that a reload can always lock anonymous clients out.
    const bool intended = listener.auth.allow_anonymous == AllowAnonymous::No ||
                          config.auth.allow_anonymous == AllowAnonymous::No ||
                          !listener.mqttsn.qos_minus_one_user.empty();
    problems.push_back({option,
                        "no client can connect to " + listener.url.text() +
                            ", because MQTT-SN has no user names or passwords. Add `auth: "
                            "{allow_anonymous: true}` to this listener, or use mqttsns:// with "
                            "tls.psk_file, or with tls.verify_client and auth.certificate_name",
                        "", intended});
}

}  // namespace

void check_udp_listener(const Config& config, const ListenerConfig& listener,
                        const std::string& option, std::vector<ConfigProblem>& problems) {
    const ListenerUrl& url = listener.url;
    if (!url.mqttsn() && listener.mqttsn != MqttSnConfig{}) {
        problems.push_back(
            {option, "expected mqttsn:// or mqttsns://, because mqttsn is set, got " + url.text()});
    }
    if (url.transport != Transport::Quic && listener.quic != QuicConfig{})
        problems.push_back({option, "expected quic://, because quic is set, got " + url.text()});
    if (url.udp() && listener.proxy_protocol) {
        problems.push_back(
            {option + ".proxy_protocol",
             "does not apply to " + url.text() +
                 ", which uses UDP; use a load balancer that keeps source addresses"});
    }
    check_udp_tls(listener, option, problems);
    if (!url.mqttsn()) return;
    check_exposure(config, listener, option, problems);
    check_somebody_connects(config, listener, option, problems);
}

}  // namespace quorate::broker
