#include "broker/security/credential_store.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/security/affected_by.h"
#include "broker/security/cluster_bans.h"
#include "broker/security/settings_hook.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kWaitingMax = 128;  // hashes that wait to be renewed

}  // namespace

Status CredentialStore::open(const CredentialState* carried) {
    const Config& config = parts_.config;
    std::vector<ConfigProblem> problems;
    auth_ = carried != nullptr
                ? *carried
                : CredentialState{read_auth_files(config, auth_secrets(), problems), nullptr};
    std::erase_if(problems, std::mem_fn(&ConfigProblem::warning));  // the start has reported them
    if (!problems.empty()) {
        return Error{ErrorCode::InvalidArgument,
                     problems.front().option + ": " + problems.front().expected};
    }
    if (const HookConfig& from = config.auth.hook; !from.target.empty() || from.over_http()) {
        HookOptions options = hook_options(from);
        options.acl_cache_bytes = parts_.acl_cache_bytes;
        options.http.headers = auth_.files.hook_headers;
        auto opened = AuthHook::open(options, parts_.log.as("hook"));
        if (!opened.ok()) return Error{opened.error().code, "auth.hook: " + opened.error().message};
        hook_ = std::move(opened).value();
    }
    start_passwords(config);
    use_cluster_users();
    watch_token_keys(config);
    if (key_url_ != nullptr && carried == nullptr) key_url_->await_first();
    AffectedClients nobody_yet;
    refresh(parts_.cluster.records(), nobody_yet);
    return {};
}

bool CredentialStore::refresh(const cluster::BrokerRecords& records, AffectedClients& affected) {
    const bool changed = records.rules != nullptr && records.users != taken_users_;
    if (changed) {
        if (taken_users_ != nullptr) {
            add_affected_logins(*taken_users_, *records.users, affected);
        } else {
            affected.add_everybody();
        }
        taken_users_ = records.users;
        tenants_ = taken_users_->tenants();
        queues_ = taken_users_->queues();
        use_cluster_users();
    }
    lines_.follow(auth_.files.chain);
    login_mark_.follow(parts_.config);
    if (!use_token_keys()) return changed;
    affected.add_everybody();
    return true;
}

void CredentialStore::resume_clients() {
    for (const KeyUrl::Waiter& waiter : std::exchange(served_, {}))
        waiter.resume(waiter.answered);
}

KeyUrl* CredentialStore::key_url() const {
    return KeyUrl::is_url(parts_.config.auth.jwt.keys) ? key_url_.get() : nullptr;
}

void CredentialStore::stop() {
    if (passwords_ != nullptr) passwords_->stop();
    if (rehashes_ != nullptr) rehashes_->stop();
    lines_.stop();
    login_mark_.stop();
    if (hook_ != nullptr) hook_->stop();
}

std::function<void(const std::string&, SecretText)> CredentialStore::rehasher() const {
    if (rehashes_ == nullptr) return {};
    return [this](const std::string& user, SecretText shown) {
        // Refused, it is tried at his next login.
        (void)rehashes_->submit(
            [this, user, password = std::move(shown)] { rehash(user, password.view()); });
    };
}

// What the data directory is called is known to all nodes of the cluster, and to nobody else.
AuthSecrets CredentialStore::auth_secrets() const {
    return {parts_.seed, parts_.cluster.disk_name()};
}

void CredentialStore::watch_token_keys(const Config& config) {
    const std::string& keys = config.auth.jwt.keys;
    const bool wanted = KeyUrl::is_url(keys);
    if (wanted && key_url_ == nullptr) key_url_ = std::make_unique<KeyUrl>(parts_.fetched);
    if (key_url_ != nullptr)
        key_url_->watch(
            {wanted ? keys : std::string(), auth_.files.jwks_ca, config.auth.jwt.bearer_file});
}

bool CredentialStore::use_token_keys() {
    if (key_url_ == nullptr) return false;
    // Before the keys are taken, so that these are at least as new as what they waited for.
    std::ranges::move(key_url_->take_served(), std::back_inserter(served_));
    if (!KeyUrl::is_url(parts_.config.auth.jwt.keys) || auth_.files.chain == nullptr) return false;
    const std::string failure = key_url_->failure();
    parts_.metrics.set<Metric::SecurityFileStale>(SecurityFile::TokenKeys,
                                                  failure.empty() && !ca_stale_ ? 0 : 1);
    if (std::exchange(key_url_failure_, failure) != failure && !failure.empty()) {
        parts_.log.error({"jwks_fetch_failed", "JWKS fetch failed; keeping the previous keys"},
                         {{"error", failure}});
    }
    const auto keys = key_url_->keys();
    if (keys == nullptr || keys == auth_.token_keys) return false;
    if (auth_.token_keys == nullptr || auth_.token_keys->skipped() != keys->skipped()) {
        for (const std::string& skipped : keys->skipped()) {
            parts_.log.warn({"jwks_key_skipped", "a key of the JWKS cannot be used"},
                            {{"detail", skipped}});
        }
    }
    auth_.token_keys = keys;
    auth_.files.chain = auth_.files.chain->with_token_keys(*keys);
    return true;
}

void CredentialStore::use_cluster_users() {
    bans_ = joined_bans(auth_.files.bans, taken_users_);
    if (auth_.files.chain == nullptr || taken_users_ == nullptr) return;
    cluster_users_ = std::make_shared<const ClusterUsers>(
        taken_users_, parts_.seed, cluster_users_.get(), !parts_.config.auth.cluster_users,
        node_of(parts_.cluster.incarnation()));
    auth_.files.chain = auth_.files.chain->with_cluster_users(cluster_users_);
}

void CredentialStore::rehash(const std::string& user, std::string_view password) const {
    // PBKDF2 takes a password with NULs behind it for the same, and Argon2 does not.
    if (password.ends_with('\0')) return;
    const cluster::BrokerRecords records = parts_.cluster.records();
    // It would outdate what an apply has read, and the next login does as well.
    if (!records.staging->stages().empty()) return;
    const std::string* const found = records.users->find(user);
    if (found == nullptr) return;
    const std::string& was = *found;
    const std::size_t groups = std::min(was.find(':'), was.size());
    const auto hash = PasswordHash::parse(was.substr(0, groups));
    if (!hash || !hash->outdated() || !hash->matches(password)) return;
    const std::string text = hash->renewed(password) + was.substr(groups);
    const auto plan = [&](cluster::ChangeList& list) -> Status {
        if (list.read().text_of(cluster::RecordKind::User, user) != was)
            return Error{ErrorCode::Stale, {}};
        list.add(
            {.name = user, .writer = {}, .text = text, .was = hash64(was), .same_revision = true});
        return {};
    };
    if (!parts_.cluster.change(plan, cluster::ChangeMode::Brief).ok()) return;
    parts_.log.info({"password_rehashed", "outdated password hash was upgraded"}, {{"user", user}});
    parts_.audit.note_act("rehash", user, "done");
}

void CredentialStore::start_passwords(const Config& config) {
    if (rehashes_ == nullptr && config.auth.rehash_passwords) {
        rehashes_ = std::make_unique<WorkPool>("rehash", 1, kWaitingMax);
    }
    if (passwords_ != nullptr || !checks_passwords(config)) return;
    // Every client that may be without a session may wait for its password check.
    passwords_ = std::make_unique<WorkPool>("passwords", parts_.password_workers,
                                            config.limits.max_unauthenticated);
}

bool CredentialStore::reload_auth(Config& config) {
    std::vector<ConfigProblem> problems;
    AuthFiles fresh = read_auth_files(config, auth_secrets(), problems);
    for (const ConfigProblem& problem : problems) {
        if (!problem.warning) continue;
        parts_.log.warn({"config_warning", "configuration warning"},
                        {{"detail", problem.option + ": " + problem.expected}});
    }
    std::erase_if(problems, std::mem_fn(&ConfigProblem::warning));
    const auto note = [&](SecurityFile file, const char* option) {
        const bool stale = std::ranges::any_of(problems, [&](const ConfigProblem& problem) {
            return problem.option.find(option) != std::string::npos;  // also a listener's
        });
        parts_.metrics.set<Metric::SecurityFileStale>(file, stale ? 1 : 0);
    };
    note(SecurityFile::Passwords, "auth.password_");  // the file or the directory
    // Of a URL that is fetched, use_token_keys() says it.
    if (!KeyUrl::is_safe(config.auth.jwt.keys)) note(SecurityFile::TokenKeys, "auth.jwt.keys");
    note(SecurityFile::Bans, "auth.ban_file");
    ca_stale_ =
        std::ranges::find(problems, "auth.jwt.ca", &ConfigProblem::option) != problems.end();
    for (const ConfigProblem& problem : problems) {
        parts_.log.error(
            {"auth_reload_failed", "authentication reload failed; keeping the previous settings"},
            {{"option", problem.option}, {"error", problem.expected}});
    }
    if (!problems.empty()) {
        AuthConfig before = parts_.config.auth;
        before.acl = config.auth.acl;  // AclStore has seen to these
        before.deny_action = config.auth.deny_action;
        config.auth = std::move(before);
        for (std::size_t i = 0; i < config.listeners.size(); ++i) {
            ListenerAuth own = parts_.config.listeners[i].auth;
            own.acl = config.listeners[i].auth.acl;
            config.listeners[i].auth = std::move(own);
        }
        return false;
    }
    // Until the URL has answered, the keys of before count, for the issuer of before.
    if (KeyUrl::is_url(config.auth.jwt.keys) &&
        config.auth.jwt.issuer == parts_.config.auth.jwt.issuer && auth_.files.chain != nullptr &&
        fresh.chain != nullptr)
        fresh.chain = fresh.chain->with_token_keys(auth_.files.chain->token_keys());
    if (config.auth.jwt.issuer != parts_.config.auth.jwt.issuer) auth_.token_keys = nullptr;
    auth_.files = std::move(fresh);
    if (hook_ != nullptr) {
        hook_->set_headers(auth_.files.hook_headers).ignore_because("they were checked when read");
        hook_->forget();
    }
    cluster_users_ = nullptr;  // to be put into the new chain
    start_passwords(config);
    use_cluster_users();
    lines_.follow(auth_.files.chain);
    watch_token_keys(config);
    return true;
}

}  // namespace quorate::broker
