// Users, keys of tokens, bans, content rules and queue rules, read from their files.
#include <string>
#include <utility>

#include "broker/auth/secret.h"
#include "broker/content/content_text.h"
#include "broker/server/settings.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kBanBytesMax = 16U << 20;
constexpr std::size_t kContentBytesMax = 16U << 20;  // rules, a schema, a descriptor set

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

Result<BanList> read_bans(const std::string& file) {
    const Result<std::string> text = read_secret_file(file, kBanBytesMax);
    if (!text) return text.error();
    return BanList::parse(*text, file);
}

}  // namespace

AuthFiles read_auth_files(const Config& config, const AuthSecrets& secrets,
                          std::vector<ConfigProblem>& problems) {
    AuthFiles files;
    if (!config.auth.configured().empty()) {
        std::vector<AuthFault> faults;
        AuthOptions options = auth_options(config, secrets.seed);
        options.scram_key = secrets.scram_key;
        files.chain = AuthChain::load(options, faults);
        for (const AuthFault& fault : faults)
            problems.push_back({option_of(fault.method), fault.expected});
    }
    if (config.auth.ban_file.empty()) return files;
    Result<BanList> bans = read_bans(config.auth.ban_file);
    if (bans) {
        files.bans = std::make_shared<const BanList>(std::move(bans).value());
    } else {
        problems.push_back({"auth.ban_file", bans.error().message});
    }
    return files;
}

Result<std::shared_ptr<const ContentRules>> read_content_rules(const Config& config) {
    const std::string& file = config.mqtt.content_rules;
    if (file.empty()) return std::shared_ptr<const ContentRules>();
    const auto read = [](const std::string& name) {
        return read_secret_file(name, kContentBytesMax);
    };
    const Result<std::string> text = read(file);
    if (!text) return text.error();
    Result<ContentRules> rules = parse_content_rules({*text, file, read});
    if (!rules) return rules.error();
    return std::make_shared<const ContentRules>(std::move(rules).value());
}

Result<std::shared_ptr<const QueueRules>> read_queue_rules(const Config& config) {
    const std::string& file = config.mqtt.queue_rules;
    if (file.empty()) return std::shared_ptr<const QueueRules>();
    const Result<std::string> text = read_secret_file(file, kContentBytesMax);
    if (!text) return text.error();
    Result<QueueRules> rules = QueueRules::parse(*text, file, default_queue_limits(config));
    if (!rules) return rules.error();
    return std::make_shared<const QueueRules>(std::move(rules).value());
}

}  // namespace quorate::broker
