#include "broker/security/settings_auth.h"

#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/auth/jwks_download.h"
#include "broker/auth/key_url.h"
#include "broker/content/content_text.h"
#include "broker/security/public_issuer.h"
#include "broker/security/settings_hook.h"
#include "proto/base/environment.h"
#include "proto/base/text_file.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kBanBytesMax = 16U << 20;
constexpr std::size_t kContentBytesMax = 16U << 20;  // rules, a schema, a descriptor set

AuthMethod auth_method(AuthMethodOption method) {
    switch (method) {
        case AuthMethodOption::Certificate:
            return AuthMethod::Certificate;
        case AuthMethodOption::Jwt:
            return AuthMethod::Jwt;
        case AuthMethodOption::ClusterUsers:
            return AuthMethod::ClusterUsers;
        case AuthMethodOption::PasswordFile:
            return AuthMethod::PasswordFile;
        case AuthMethodOption::Hook:
            return AuthMethod::Hook;
    }
    return AuthMethod::PasswordFile;
}

CertificateName certificate_name(CertificateNameOption name) {
    switch (name) {
        case CertificateNameOption::None:
            return CertificateName::None;
        case CertificateNameOption::CommonName:
            return CertificateName::CommonName;
        case CertificateNameOption::Dns:
            return CertificateName::Dns;
        case CertificateNameOption::Uri:
            return CertificateName::Uri;
        case CertificateNameOption::Email:
            return CertificateName::Email;
        case CertificateNameOption::Subject:
            return CertificateName::Subject;
    }
    return CertificateName::None;
}

cluster::QueuePolicy queue_policy(QueueFullOption option) {
    switch (option) {
        case QueueFullOption::DropOldest:
            return cluster::QueuePolicy::DropOldest;
        case QueueFullOption::DropNewest:
            return cluster::QueuePolicy::DropNewest;
        case QueueFullOption::Reject:
            return cluster::QueuePolicy::Reject;
        case QueueFullOption::Pace:
            return cluster::QueuePolicy::Pace;
    }
    return cluster::QueuePolicy::DropOldest;
}

std::vector<Login> other_logins(const Config& config) {
    std::vector<Login> logins;
    const auto add = [&logins](bool is_on, Login login) {
        if (is_on && std::ranges::count(logins, login) == 0) logins.push_back(login);
    };
    for (const ListenerConfig& listener : config.listeners) {
        for (const AuthMethodOption method : config.auth_methods(listener)) {
            add(method == AuthMethodOption::Certificate, Login::Certificate);
            add(method == AuthMethodOption::Jwt, Login::Jwt);
            add(method == AuthMethodOption::Hook, Login::Hook);
        }
        add(!listener.tls.psk_file.empty(), Login::Psk);
        add(!listener.mqttsn.qos_minus_one_user.empty(), Login::Configured);
    }
    return logins;
}

AuthOptions auth_options(const Config& config, uint64_t seed) {
    AuthOptions options;
    for (const ListenerConfig& listener : config.listeners) {
        std::vector<AuthMethod>& chain = options.chains.emplace_back();
        for (const AuthMethodOption method : config.auth_methods(listener))
            chain.push_back(auth_method(method));
        options.listeners.push_back({listener.url.text(),
                                     certificate_name(listener.auth.certificate_name),
                                     listener.auth.password_file});
    }
    options.certificate_name = certificate_name(config.auth.certificate_name);
    options.password_file = config.auth.password_file;
    options.password_dir = config.auth.password_dir;
    const JwtConfig& jwt = config.auth.jwt;
    options.tokens = {jwt.keys,           jwt.issuer,          jwt.audience,
                      jwt.username_claim, jwt.client_id_claim, jwt.groups_claim,
                      jwt.access_claim,   jwt.split_groups,    jwt.required_claims};
    options.tokens.tenant_claim = jwt.tenant_claim;
    options.seed = seed;
    options.stored_groups_allow = config.auth.stored_groups_allow;
    options.password_users_may_use = config.auth.password_users_may_use;
    // In mosquitto-go-auth, any back end may let a client in.
    if (config.auth.go_auth_files) options.password_users_may_use.emplace_back("hook");
    options.other_logins = other_logins(config);
    options.ignore_acl_claim = jwt.ignore_acl_claim;
    return options;
}

std::string option_of(AuthMethod method) {
    switch (method) {
        case AuthMethod::Certificate:
            return "auth.certificate_name";
        case AuthMethod::ClusterUsers:
            return "auth.cluster_users";
        case AuthMethod::PasswordFile:
        case AuthMethod::Scram:
            return "auth.password_file";
        case AuthMethod::Jwt:
            return "auth.jwt.keys";
        case AuthMethod::Hook:
            return "auth.hook.target";
    }
    return "auth";
}

std::shared_ptr<const AuthChain> read_chain(const Config& config, const AuthSecrets& secrets,
                                            std::vector<ConfigProblem>& problems) {
    AuthOptions options = auth_options(config, secrets.seed);
    // A pre-shared key needs no chain to log in, but the chain knows the removed names.
    if (options.other_logins.empty() &&
        std::ranges::all_of(options.chains, [](const auto& chain) { return chain.empty(); }))
        return nullptr;
    options.scram_key = secrets.scram_key;
    std::vector<AuthFault> faults;
    auto chain = AuthChain::load(options, faults);
    for (const AuthFault& fault : faults) {
        const std::string section =
            fault.listener ? "listeners[" + std::to_string(*fault.listener) + "]." : "";
        problems.push_back(
            {fault.of_directory ? "auth.password_dir" : section + option_of(fault.method),
             fault.expected, "", fault.warning});
    }
    return chain;
}

std::string read_jwt_ca(const JwtConfig& jwt, std::vector<ConfigProblem>& problems) {
    if (jwt.ca.empty()) return {};
    if (!KeyUrl::is_url(jwt.keys)) {
        problems.push_back(
            {"auth.jwt.ca", "has no effect, because auth.jwt.keys is not a URL", "", true});
    }
    Result<std::string> ca = read_jwks_ca(jwt.ca);
    if (ca) return std::move(ca).value();
    problems.push_back({"auth.jwt.ca", ca.error().message});
    return {};
}

// Only warnings, since each fetch reads the file again and its writer may come later.
void check_jwt_bearer(const JwtConfig& jwt, std::vector<ConfigProblem>& problems) {
    if (jwt.bearer_file.empty()) return;
    if (!KeyUrl::is_url(jwt.keys)) {
        problems.push_back({"auth.jwt.bearer_file",
                            "has no effect, because auth.jwt.keys is not a URL", "", true});
    } else if (const Result<std::string> token = read_jwks_bearer(jwt.bearer_file); !token) {
        problems.push_back({"auth.jwt.bearer_file", token.error().message, "", true});
    }
}

// The faults of these files are reported with those of their listeners.
std::set<std::string, std::less<>> key_identities(const Config& config) {
    std::set<std::string, std::less<>> identities;
    for (const ListenerConfig& listener : config.listeners) {
        const std::string& file = listener.tls.psk_file;
        const Result<std::string> bytes =
            file.empty() ? std::string() : read_file_bytes(file, kPasswordFileBytesMax);
        if (!bytes) continue;
        for_each_line(*bytes, file, [&identities](const TextLine& line) -> Status {
            identities.emplace(trim_blanks(line.text.substr(0, line.text.rfind(':'))));
            return {};
        }).ignore_because("the listener's check reads the file too");
    }
    return identities;
}

// Whether some listener checks a line's password before the cluster user of that name is asked.
bool asks_file_first(const Config& config) {
    return std::ranges::any_of(config.listeners, [&config](const ListenerConfig& listener) {
        const std::vector<AuthMethodOption> methods = config.auth_methods(listener);
        return std::ranges::find(methods, AuthMethodOption::PasswordFile) <
               std::ranges::find(methods, AuthMethodOption::ClusterUsers);
    });
}

// The cluster's users are not known before the start, so only the methods can be named.
void note_cluster_passwords(const Config& config, std::vector<ConfigProblem>& problems) {
    if (!config.auth.cluster_users) return;
    const AuthOptions options = auth_options(config, 0);
    std::vector<Login> logins = options.other_logins;
    if (asks_file_first(config)) logins.push_back(Login::PasswordFile);
    std::vector<std::string_view> methods;
    for (const Login login : logins) {
        if (login != Login::Configured &&
            !std::ranges::contains(options.password_users_may_use, login_name(login)))
            methods.push_back(login_name(login));
    }
    if (methods.empty()) return;
    problems.push_back(
        {"auth.password_users_may_use",
         fmt::format("a cluster user who has a password cannot log in by {}; if one "
                     "needs that, give it the group $login:{}",
                     fmt::join(methods, " or "), methods.size() == 1 ? methods.front() : "METHOD"),
         "", true});
}

Result<BanList> read_bans(const std::string& file) {
    const Result<std::string> text = read_file_bytes(file, kBanBytesMax);
    if (!text) return text.error();
    return BanList::parse(*text, file);
}

}  // namespace

bool checks_passwords(const Config& config) {
    return config.auth.passwords() ||
           std::ranges::any_of(config.listeners, [](const ListenerConfig& each) {
               return !each.auth.password_file.empty();
           });
}

AuthFiles read_auth_files(const Config& config, const AuthSecrets& secrets,
                          std::vector<ConfigProblem>& problems) {
    AuthFiles files;
    files.chain = read_chain(config, secrets, problems);
    files.jwks_ca = read_jwt_ca(config.auth.jwt, problems);
    check_jwt_bearer(config.auth.jwt, problems);
    check_public_issuer(config, problems);
    files.hook_headers = check_http_hook(config.auth.hook, problems);
    if (config.auth.ban_file.empty()) return files;
    Result<BanList> bans = read_bans(config.auth.ban_file);
    if (bans) {
        for (const std::string& warning : bans->warnings(SystemClock().wall()))
            problems.push_back({"auth.ban_file", warning, "", true});
        files.bans = std::make_shared<const BanList>(std::move(bans).value());
    } else {
        problems.push_back({"auth.ban_file", bans.error().message});
    }
    return files;
}

void note_password_logins(const Config& config, std::vector<ConfigProblem>& problems) {
    constexpr std::size_t kNamedMax = 5;
    note_cluster_passwords(config, problems);
    const std::vector<Login> logins = other_logins(config);
    if (logins.empty() || !checks_passwords(config)) return;
    std::vector<ConfigProblem> reported_elsewhere;
    const auto chain = read_chain(config, {}, reported_elsewhere);
    if (chain == nullptr) return;
    for (const Login login : logins) {
        std::vector<std::string_view> names = chain->guarded_lines();
        std::erase_if(names, [&](auto name) { return chain->refusal(name, login) == nullptr; });
        if (login == Login::Psk) {
            const std::set<std::string, std::less<>> keys = key_identities(config);
            std::erase_if(names, [&keys](auto name) { return !keys.contains(name); });
        }
        if (names.empty()) continue;
        const std::size_t named = std::min(names.size(), kNamedMax);
        problems.push_back(
            {"auth.password_users_may_use",
             fmt::format(
                 "these users have a password, so a login by {0} cannot use their names: "
                 "{1}{2}; if one needs that, add the group $login:{0} to its line",
                 login_name(login), fmt::join(std::span(names).first(named), ", "),
                 named < names.size() ? fmt::format(" and {} more", names.size() - named) : ""),
             "", true});
    }
}

Result<std::shared_ptr<const ContentRules>> read_content_rules(const Config& config) {
    const std::string& file = config.mqtt.content_rules;
    if (file.empty()) return std::shared_ptr<const ContentRules>();
    const auto read = [](const std::string& name) {
        return read_file_bytes(name, kContentBytesMax);
    };
    const Result<std::string> text = read(file);
    if (!text) return text.error();
    Result<ContentRules> rules = parse_content_rules({*text, file, read});
    if (!rules) return rules.error();
    return std::make_shared<const ContentRules>(std::move(rules).value());
}

cluster::QueueLimits default_queue_limits(const Config& config) {
    return {config.mqtt.max_queued_messages, config.mqtt.max_queued_bytes.value,
            queue_policy(config.mqtt.queue_full)};
}

Result<std::shared_ptr<const QueueRules>> read_queue_rules(const Config& config) {
    const std::string& file = config.mqtt.queue_rules;
    if (file.empty()) return std::shared_ptr<const QueueRules>();
    const Result<std::string> text = read_file_bytes(file, kContentBytesMax);
    if (!text) return text.error();
    Result<QueueRules> rules = QueueRules::parse(*text, file, default_queue_limits(config));
    if (!rules) return rules.error();
    return std::make_shared<const QueueRules>(std::move(rules).value());
}

}  // namespace quorate::broker
