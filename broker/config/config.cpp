#include "broker/config/config.h"

#include <algorithm>

#include "broker/config/checks.h"

namespace quorate::broker {

std::vector<AuthMethodOption> AuthConfig::configured() const {
    return configured_methods(*this, {});
}

std::vector<AuthMethodOption> configured_methods(const AuthConfig& auth, const ListenerAuth& own) {
    std::vector<AuthMethodOption> out;
    if (auth.certificate_name != CertificateNameOption::None ||
        own.certificate_name != CertificateNameOption::None) {
        out.push_back(AuthMethodOption::Certificate);
    }
    if (!auth.jwt.keys.empty()) out.push_back(AuthMethodOption::Jwt);
    if (auth.cluster_users) out.push_back(AuthMethodOption::ClusterUsers);
    if (!auth.password_file.empty() || !auth.password_dir.empty() || !own.password_file.empty()) {
        out.push_back(AuthMethodOption::PasswordFile);
    }
    if (own.hook && (!auth.hook.target.empty() || auth.hook.over_http()))
        out.push_back(AuthMethodOption::Hook);
    return out;
}

bool Config::has_logins() const {
    const auto identifies = [](const TlsFiles& tls) {
        return tls.verify_client != VerifyClient::None || !tls.psk_file.empty();
    };
    return !auth.configured().empty() || identifies(admin.tls) ||
           std::ranges::any_of(listeners, [&](const ListenerConfig& each) {
               return identifies(each.tls) || !configured_methods(auth, each.auth).empty();
           });
}

std::vector<AuthMethodOption> Config::auth_methods(const ListenerConfig& listener) const {
    if (!listener.auth.chain.empty()) return listener.auth.chain;
    std::vector<AuthMethodOption> configured = configured_methods(auth, listener.auth);
    if (auth.chain.empty()) return configured;
    std::vector<AuthMethodOption> out = auth.chain;
    std::erase_if(out, [&](AuthMethodOption method) {
        return std::ranges::find(configured, method) == configured.end();
    });
    return out;
}

bool Config::allow_anonymous() const {
    if (auth.allow_anonymous != AllowAnonymous::Auto) {
        return auth.allow_anonymous == AllowAnonymous::Yes;
    }
    return auth.configured().empty() &&
           std::ranges::all_of(listeners, [this](const ListenerConfig& each) {
               return each.auth.allow_anonymous != AllowAnonymous::Auto || each.url.local() ||
                      !configured_methods(auth, each.auth).empty();
           });
}

bool Config::allow_anonymous(const ListenerConfig& listener) const {
    if (listener.auth.allow_anonymous != AllowAnonymous::Auto) {
        return listener.auth.allow_anonymous == AllowAnonymous::Yes;
    }
    const bool has_method = !configured_methods(auth, listener.auth).empty();
    if (auth.allow_anonymous == AllowAnonymous::Auto && has_method) return false;
    return allow_anonymous();
}

}  // namespace quorate::broker
