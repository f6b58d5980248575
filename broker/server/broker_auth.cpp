// The broker's part of authentication: files that are read at the start and on SIGHUP.
#include <algorithm>
#include <utility>

#include "broker/security/cluster_tokens.h"
#include "broker/server/broker.h"
#include "broker/server/settings.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kWaitingMax = 128;  // hashes that wait to be renewed

}  // namespace

std::optional<Broker::Failure> Broker::open_auth() {
    std::vector<ConfigProblem> problems;
    if (!carried_) auth_ = read_auth_files(config_, auth_secrets(), problems);
    if (!problems.empty()) {
        return Failure{2, problems.front().option + ": " + problems.front().expected};
    }
    if (!config_.auth.hook.target.empty()) {
        auto opened = AuthHook::open(hook_options(config_.auth.hook), log_.as("hook"));
        if (!opened.ok()) return Failure{2, "auth.hook: " + opened.error().message};
        hook_ = std::move(opened).value();
    }
    start_passwords(config_);
    use_cluster_users();
    if (!use_cluster_bans()) join_bans();
    watch_token_keys(config_);
    if (key_url_ != nullptr && !carried_) key_url_->await_first();
    use_token_keys();
    return std::nullopt;
}

// What the data directory is called is known to all nodes of the cluster, and to nobody else.
AuthSecrets Broker::auth_secrets() const {
    return {auth_seed_, cluster_->host().engine().cluster_id()};
}

void Broker::watch_token_keys(const Config& config) {
    const std::string& keys = config.auth.jwt.keys;
    const bool wanted = KeyUrl::is_url(keys);
    if (wanted && key_url_ == nullptr)
        key_url_ = std::make_unique<KeyUrl>([this] { wake_for_rights(); });
    if (key_url_ != nullptr) key_url_->watch(wanted ? keys : std::string());
}

bool Broker::use_token_keys() {
    if (!KeyUrl::is_url(config_.auth.jwt.keys) || auth_.chain == nullptr) return false;
    const std::string failure = key_url_->failure();
    own_metrics_.set<Metric::SecurityFileStale>(SecurityFile::TokenKeys, failure.empty() ? 0 : 1);
    if (std::exchange(key_url_failure_, failure) != failure && !failure.empty()) {
        log_.error("keys of tokens could not be fetched; those of before stay",
                   {{"error", failure}});
    }
    const auto keys = key_url_->keys();
    if (keys == nullptr || keys == token_keys_) return false;
    token_keys_ = keys;
    auth_.chain = auth_.chain->with_token_keys(*keys);
    return true;
}

// Null until this node's copy of `meta` has reached this start of the node. From then on the users
// never go back to an earlier state, also not while the copy is renewed.
std::shared_ptr<const cluster::MetaUsers> Broker::whole_cluster_users() const {
    return cluster_->rules() != nullptr ? cluster_->users() : nullptr;
}

// False: they are those of before. `meta` has what was read here once, so it can be read again.
bool Broker::use_cluster_users() {
    if (!config_.auth.cluster_users || auth_.chain == nullptr) return false;
    const auto users = whole_cluster_users();
    if (users == nullptr || users == cluster_users_) return false;
    std::string lines;
    for (const auto& [name, text] : *users) {
        if (is_user(name)) lines += name + ":" + text + "\n";
    }
    std::shared_ptr<const PasswordFile> table;
    if (!lines.empty()) {
        auto parsed = PasswordFile::parse(lines, "users of the cluster", auth_seed_);
        if (!parsed) {
            log_.error("users of the cluster cannot be read; those of before stay",
                       {{"error", parsed.error().message}});
            return false;
        }
        table = std::make_shared<const PasswordFile>(std::move(parsed).value());
    }
    cluster_users_ = users;
    auth_.chain = auth_.chain->with_cluster_users(std::move(table));
    return true;
}

Result<cluster::MetaCode> Broker::change_user(const UserOrder& order) {
    if (!is_user(order.name)) return Error{ErrorCode::InvalidArgument, "expected a user's name"};
    if (order.text) {
        const auto read = PasswordFile::parse(order.name + ":" + *order.text, "user", auth_seed_);
        if (!read) return read.error();
        if (read->size() != 1 || read->find(order.name) == nullptr) {
            return Error{ErrorCode::InvalidArgument, "expected one line for one user"};
        }
    }
    if (order.dry_run) {
        return order.text || cluster_->users()->contains(order.name) ? cluster::MetaCode::Applied
                                                                     : cluster::MetaCode::NotFound;
    }
    return cluster_->change_user(order.name, order.text);
}

void Broker::rehash(const std::string& user, std::string_view password) const {
    // PBKDF2 takes a password with NULs behind it for the same, and Argon2 does not.
    if (password.ends_with('\0')) return;
    const auto users = cluster_->users();
    const auto found = users->find(user);
    if (found == users->end()) return;
    const std::string& was = found->second;
    const std::size_t groups = std::min(was.find(':'), was.size());
    const auto hash = PasswordHash::parse(was.substr(0, groups));
    if (!hash || !hash->outdated() || !hash->matches(password)) return;
    const std::string text = hash->renewed(password) + was.substr(groups);
    const auto code = cluster_->replace_user({user, text, hash64(was)});
    if (!code.ok() || *code != cluster::MetaCode::Applied) return;
    log_.info("the hash of a password was renewed", {{"user", user}});
    note_act("rehash", user, "done");
}

void Broker::start_passwords(const Config& config) {
    if (rehashes_ == nullptr && config.auth.cluster_users) {
        rehashes_ = std::make_unique<WorkPool>(1, kWaitingMax);
    }
    if (passwords_ != nullptr || !config.auth.passwords()) return;
    // Every client that may be without a session may wait for its password check.
    passwords_ =
        std::make_unique<WorkPool>(password_workers(config), config.limits.max_unauthenticated);
}

FrontEndOptions Broker::loop_options() const {
    FrontEndOptions options = front_end_options(config_, loop_count(config_));
    options.stamps = true;
    options.auth = auth_.chain;
    options.bans = bans_;
    for (const ScramHash hash : kScramHashes) {
        if (options.auth != nullptr && options.auth->offers(hash))
            options.limits.auth_methods.emplace_back(scram_method(hash));
    }
    options.passwords = passwords_.get();
    if (rehashes_ != nullptr) {
        options.rehash = [this](const std::string& user, SecretText shown) {
            // Refused, it is tried at his next login.
            (void)rehashes_->submit(
                [this, user, password = std::move(shown)] { rehash(user, password.view()); });
        };
    }
    options.audit = audit_.get();
    options.hook = hook_.get();
    options.content = content_;
    options.queue_rules = queue_rules_;
    options.retained = {&cluster_->retained(), config_.mqtt.retained_max, status_.users,
                        config_.mqtt.retained_max_per_user};
    options.traces.exporter = spans_.get();
    options.listener_urls = listener_urls_;
    for (const auto& slot : tls_)
        options.tls.push_back(slot != nullptr ? slot->get() : nullptr);
    return options;
}

bool Broker::reload_auth(Config& config) {
    std::vector<ConfigProblem> problems;
    AuthFiles fresh = read_auth_files(config, auth_secrets(), problems);
    const auto note = [&](SecurityFile file, const char* option) {
        const bool stale = std::ranges::any_of(
            problems, [&](const ConfigProblem& problem) { return problem.option == option; });
        own_metrics_.set<Metric::SecurityFileStale>(file, stale ? 1 : 0);
    };
    note(SecurityFile::Passwords, "auth.password_file");
    // Of a URL that is fetched, use_token_keys() says it.
    if (!KeyUrl::is_safe(config.auth.jwt.keys)) note(SecurityFile::TokenKeys, "auth.jwt.keys");
    note(SecurityFile::Bans, "auth.ban_file");
    for (const ConfigProblem& problem : problems) {
        log_.error("who may connect was not reloaded; what it was stays",
                   {{"option", problem.option}, {"error", problem.expected}});
    }
    if (!problems.empty()) {
        AuthConfig before = config_.auth;
        before.acl = config.auth.acl;  // reload_access has seen to these
        before.deny_action = config.auth.deny_action;
        config.auth = std::move(before);
        for (std::size_t i = 0; i < config.listeners.size(); ++i)
            config.listeners[i].auth = config_.listeners[i].auth;
        return false;
    }
    // Until the URL has answered, the keys of before count, for the issuer of before.
    if (KeyUrl::is_url(config.auth.jwt.keys) && config.auth.jwt.issuer == config_.auth.jwt.issuer &&
        auth_.chain != nullptr && fresh.chain != nullptr)
        fresh.chain = fresh.chain->with_token_keys(auth_.chain->token_keys());
    if (config.auth.jwt.issuer != config_.auth.jwt.issuer) token_keys_ = nullptr;
    auth_ = std::move(fresh);
    join_bans();
    if (hook_ != nullptr) hook_->forget();
    cluster_users_ = nullptr;  // to be put into the new chain
    start_passwords(config);
    use_cluster_users();
    watch_token_keys(config);
    return true;
}

}  // namespace quorate::broker
