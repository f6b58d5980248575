#include "broker/auth/auth_chain.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "broker/auth/key_url.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kNameBytesMax = 1024;
// In the order of Login. Wills store them.
constexpr std::array<std::string_view, 7> kLoginNames{
    "cluster_users", "password_file", "certificate", "psk", "jwt", "hook", "configured"};

AuthDecision accepted(std::unique_ptr<const Proof> proof) {
    AuthDecision decision;
    decision.kind = AuthDecision::Kind::Accepted;
    decision.method = proof->method;
    decision.proof = std::move(proof);
    return decision;
}

AuthDecision refused(std::optional<AuthMethod> method, const char* why) {
    AuthDecision decision;
    decision.kind = AuthDecision::Kind::Refused;
    decision.method = method;
    decision.why = why;
    return decision;
}

AuthDecision to_check(std::string_view password, const PasswordHash& hash,
                      std::unique_ptr<const Proof> proof) {
    AuthDecision decision;
    decision.kind = AuthDecision::Kind::Check;
    decision.method = proof != nullptr ? proof->method : AuthMethod::PasswordFile;
    decision.why = proof != nullptr ? "wrong password" : "no such user";
    decision.check.emplace(password, hash, std::move(proof));
    return decision;
}

// The one name of a kind; empty when there is none, or several: which one counts would be anybody's
// guess.
std::string_view only(const std::vector<std::string>& names) {
    return names.size() == 1 ? std::string_view(names.front()) : std::string_view();
}

std::string_view name_of(const TlsPeer& peer, CertificateName which) {
    switch (which) {
        case CertificateName::None:
            return {};
        case CertificateName::CommonName:
            return peer.common_name;
        case CertificateName::Dns:
            return only(peer.dns_names);
        case CertificateName::Uri:
            return only(peer.uris);
        case CertificateName::Email:
            return only(peer.emails);
        case CertificateName::Subject:
            return peer.subject;
    }
    return {};
}

bool names_login(std::span<const std::string> groups, Login login) {
    return std::ranges::count(groups, std::string(kLoginGroup).append(login_name(login))) > 0;
}

std::string_view tenant_named_by(const PasswordUser& line) {
    for (const std::string_view group : line.groups) {
        if (group.starts_with(kTenantGroup)) return group.substr(kTenantGroup.size());
    }
    return {};
}

bool is_in_tenant(const PasswordUser& line) {
    return !tenant_named_by(line).empty();
}

}  // namespace

std::vector<std::string> tenants_among(std::span<const std::string> groups) {
    std::vector<std::string> tenants;
    for (const std::string& group : groups) {
        if (lacks_value(group)) {
            tenants.push_back(group);  // no tenant has such a name, so the user gets in nowhere
        } else if (group.starts_with(kTenantGroup)) {
            tenants.push_back(group.substr(kTenantGroup.size()));
        }
    }
    return tenants;
}

Login login_of(const Proof& proof) {
    if (proof.method == AuthMethod::Jwt) return Login::Jwt;
    if (proof.method == AuthMethod::Hook) return Login::Hook;
    if (proof.method != AuthMethod::Certificate)
        return proof.of_cluster ? Login::ClusterUsers : Login::PasswordFile;
    if (proof.entry == kConfiguredEntry) return Login::Configured;
    return proof.entry == kSharedKeyEntry ? Login::Psk : Login::Certificate;
}

std::string_view login_name(Login login) {
    return kLoginNames.at(static_cast<std::size_t>(login));
}

std::optional<Login> login_named(std::string_view name) {
    const auto* const found = std::ranges::find(kLoginNames, name);
    if (found == kLoginNames.end()) return std::nullopt;
    return static_cast<Login>(found - kLoginNames.begin());
}

std::shared_ptr<const AuthChain> AuthChain::load(const AuthOptions& options,
                                                 std::vector<AuthFault>& faults) {
    auto made = std::make_shared<AuthChain>();
    made->verified_ = std::make_shared<VerifiedPasswords>();
    made->scram_key_ =
        options.scram_key.empty() ? fmt::format("{:x}", options.seed) : options.scram_key;
    made->stored_groups_allow_ = options.stored_groups_allow;
    made->password_users_may_use_ = options.password_users_may_use;
    made->other_logins_ = options.other_logins;
    made->ignore_acl_claim_ = options.ignore_acl_claim;
    made->load_listeners(options, faults);
    made->lines_name_tenants_ = std::ranges::any_of(made->listeners_, [](const Listener& each) {
        return each.passwords != nullptr &&
               std::ranges::any_of(each.passwords->all(), is_in_tenant);
    });
    made->load_tokens(options.tokens, faults);
    return std::ranges::all_of(faults, &AuthFault::warning) ? made : nullptr;
}

void AuthChain::load_listeners(const AuthOptions& options, std::vector<AuthFault>& faults) {
    // A file that several options name is read once, and its faults are those of the first.
    std::map<std::string, std::shared_ptr<const PasswordFile>> files;
    const auto read = [&](const std::string& file, std::optional<std::size_t> listener) {
        const auto [place, first] = files.try_emplace(file);
        if (!first || file.empty()) return place->second;
        auto users = PasswordFile::load(file, options.seed);
        // The directory has the users then.
        if (users && users->size() == 0 && !listener && !options.password_dir.empty())
            return place->second;
        if (users) {
            for (const std::string& warning : users->warnings())
                faults.push_back({AuthMethod::PasswordFile, warning, listener, true});
            place->second = std::make_shared<const PasswordFile>(std::move(users).value());
        } else {
            faults.push_back({AuthMethod::PasswordFile, users.error().message, listener});
        }
        return place->second;
    };
    auto common = read(options.password_file, std::nullopt);
    if (!options.password_dir.empty()) {
        auto users = PasswordFile::load_directory(options.password_dir, common.get(), options.seed);
        for (const std::string& text :
             users ? users->warnings() : std::vector{users.error().message})
            faults.push_back({.expected = text, .warning = users.ok(), .of_directory = true});
        if (users) common = std::make_shared<const PasswordFile>(std::move(users).value());
    }
    for (std::size_t i = 0; i < options.chains.size(); ++i) {
        const auto own =
            i < options.listeners.size() ? options.listeners[i] : ListenerAuthOptions();
        const bool own_name = own.certificate_name != CertificateName::None;
        listeners_.push_back({own.url, options.chains[i],
                              own_name ? own.certificate_name : options.certificate_name,
                              own.password_file.empty() ? common : read(own.password_file, i)});
    }
}

void AuthChain::load_tokens(const TokenOptions& options, std::vector<AuthFault>& faults) {
    if (options.keys_file.empty()) return;
    if (KeyUrl::is_url(options.keys_file)) {
        tokens_ = TokenVerifier(options);  // refuses all until keys have come
        if (KeyUrl::is_safe(options.keys_file)) return;
        faults.push_back({AuthMethod::Jwt,
                          "expected a file, or an https JWKS URL without a user name or password"});
        return;
    }
    auto tokens = TokenVerifier::load(options);
    if (!tokens) {
        faults.push_back({AuthMethod::Jwt, tokens.error().message});
        return;
    }
    tokens_ = std::move(tokens).value();
    for (const std::string& skipped : tokens_.keys().skipped())
        faults.push_back({AuthMethod::Jwt, skipped, std::nullopt, true});
}

std::shared_ptr<const AuthChain> AuthChain::with_cluster_users(
    std::shared_ptr<const UserDirectory> users) const {
    auto made = std::make_shared<AuthChain>(*this);
    made->cluster_users_ = std::move(users);
    return made;
}

std::shared_ptr<const AuthChain> AuthChain::with_token_keys(const TokenKeys& keys) const {
    auto made = std::make_shared<AuthChain>(*this);
    made->tokens_ = tokens_.with(keys);
    ++made->key_changes_;
    return made;
}

const UserDirectory* AuthChain::users_of(AuthMethod method, uint16_t listener) const {
    if (method == AuthMethod::PasswordFile) return listeners_[listener].passwords.get();
    return method == AuthMethod::ClusterUsers ? cluster_users_.get() : nullptr;
}

template <typename Visit>
void AuthChain::each_users(uint16_t listener, Visit visit) const {
    if (listener >= listeners_.size()) return;
    for (const AuthMethod method : listeners_[listener].chain) {
        if (const UserDirectory* const users = users_of(method, listener)) visit(method, *users);
    }
}

std::optional<PasswordUser> AuthChain::user_of(std::string_view name, uint16_t listener) const {
    if (has_no_password(name)) return std::nullopt;
    std::optional<PasswordUser> user;
    each_users(listener, [&](AuthMethod, const UserDirectory& users) {
        if (!user) user = users.lookup(name);
    });
    return user;
}

std::optional<PasswordUser> AuthChain::user(AuthMethod list, std::string_view name,
                                            std::string_view listener_url, uint64_t mark) const {
    if (list == AuthMethod::ClusterUsers)
        return cluster_users_ != nullptr ? cluster_users_->lookup(name) : std::nullopt;
    return has_no_password(name) ? std::nullopt : line_of(name, listener_url, mark);
}

std::optional<PasswordUser> AuthChain::line_of(std::string_view name, std::string_view listener_url,
                                               uint64_t mark) const {
    const auto among = [name](const auto& users) {
        return users != nullptr ? users->lookup(name) : std::nullopt;
    };
    const auto own = std::ranges::find(listeners_, listener_url, &Listener::url);
    if (own != listeners_.end()) return among(own->passwords);
    std::optional<PasswordUser> first;
    for (const Listener& listener : listeners_) {
        auto found = among(listener.passwords);
        if (found && found->hash.may_have(mark)) return found;
        if (!first) first = std::move(found);
    }
    return first;
}

bool AuthChain::has_no_password(std::string_view name) const {
    return cluster_users_ != nullptr && cluster_users_->has_without_password(name);
}

std::vector<std::string> AuthChain::stored_groups(std::string_view name,
                                                  std::string_view listener_url) const {
    if (auto groups = cluster_users_ != nullptr ? cluster_users_->groups_of(name) : std::nullopt)
        return std::move(*groups);
    auto of_file = user(AuthMethod::PasswordFile, name, listener_url);
    return of_file ? std::move(of_file->groups) : std::vector<std::string>();
}

std::vector<std::string> AuthChain::limits_of_line(std::string_view name,
                                                   std::string_view listener_url) const {
    auto line = line_of(name, listener_url);
    const auto record =
        line && cluster_users_ != nullptr ? cluster_users_->groups_of(name) : std::nullopt;
    if (!record) return {};
    // A record that names a tenant or client IDs itself means to replace those of the line.
    const auto replaces = [&record](const std::string& group, std::string_view kind) {
        const auto is_of_kind = [kind](const std::string& each) { return each.starts_with(kind); };
        return is_of_kind(group) && std::ranges::any_of(*record, is_of_kind);
    };
    std::erase_if(line->groups, [&](const std::string& group) {
        return group.starts_with(kLoginGroup) || std::ranges::contains(*record, group) ||
               replaces(group, kTenantGroup) || replaces(group, client_id_group(""));
    });
    return std::move(line->groups);
}

bool AuthChain::groups_allow(Login login, std::span<const std::string> stored) const {
    return login == Login::Configured ||
           std::ranges::count(stored_groups_allow_, login_name(login)) > 0 ||
           names_login(stored, login);
}

bool AuthChain::open_to_password_users(Login login) const {
    return login == Login::Configured ||
           std::ranges::count(password_users_may_use_, login_name(login)) > 0;
}

bool AuthChain::in_password_file(std::string_view name) const {
    return std::ranges::any_of(listeners_, [name](const Listener& each) {
        return each.passwords != nullptr && each.passwords->find(name) != nullptr;
    });
}

std::string_view AuthChain::tenant_of_line(std::string_view name) const {
    for (const Listener& each : listeners_) {
        const PasswordUser* const line =
            each.passwords != nullptr ? each.passwords->find(name) : nullptr;
        if (line != nullptr && is_in_tenant(*line)) return tenant_named_by(*line);
    }
    return {};
}

const char* AuthChain::refusal_outside_tenants(std::string_view name,
                                               std::string_view listener_url) const {
    if (cluster_users_ == nullptr || !cluster_users_->line_had_tenant(name)) return nullptr;
    const auto line = line_of(name, listener_url).or_else([&] { return line_of(name, {}); });
    if (line && std::ranges::contains(line->groups, kNoTenantGroup)) return nullptr;
    return "a password file has put the user into a tenant, but this login names none; restore the "
           "$tenant: group of its line, or give the line the group $no-tenant";
}

bool AuthChain::knows(std::string_view name) const {
    return (cluster_users_ != nullptr && cluster_users_->groups_of(name)) || in_password_file(name);
}

bool AuthChain::was_removed(std::string_view name) const {
    const Tombstone left =
        cluster_users_ != nullptr ? cluster_users_->tombstone(name) : Tombstone::None;
    return left == Tombstone::OfUser || (left == Tombstone::OfLine && !in_password_file(name));
}

// A name is one identity on all listeners, so a line counts whichever listener reads its file.
const char* AuthChain::refusal(std::string_view name, Login login) const {
    if (login == Login::ClusterUsers) return nullptr;
    if (was_removed(name)) {
        if (cluster_users_->tombstone(name) == Tombstone::OfLine) {
            return "the user's line has left the password files of this node, or of all nodes; "
                   "restore it, or run quoratectl user forget to let other login methods use its "
                   "name";
        }
        return "the user was removed; put it again, or run quoratectl user forget to let other "
               "login methods use its name";
    }
    if (open_to_password_users(login) || has_no_password(name)) return nullptr;
    const auto line_forbids = [&](const Listener& each) {
        const PasswordUser* const line =
            each.passwords != nullptr ? each.passwords->find(name) : nullptr;
        return line != nullptr && !names_login(line->groups, login);
    };
    const auto stored = cluster_users_ != nullptr ? cluster_users_->groups_of(name) : std::nullopt;
    const bool forbidden =
        stored ? !names_login(*stored, login)
               : login != Login::PasswordFile && std::ranges::any_of(listeners_, line_forbids);
    if (!forbidden) return nullptr;
    return "the user has a password, and may not use this login method; give it the group "
           "$login:METHOD, or see auth.password_users_may_use";
}

bool AuthChain::may_guard_lines() const {
    if (lines_name_tenants_) return true;
    return !other_logins_.empty() && std::ranges::any_of(listeners_, [](const Listener& each) {
        return each.passwords != nullptr;
    });
}

bool AuthChain::needs_tombstone(const PasswordUser& line) const {
    if (other_logins_.empty()) return is_in_tenant(line);
    return !line.groups.empty() || !std::ranges::all_of(other_logins_, [this](Login each) {
        return open_to_password_users(each);
    });
}

bool AuthChain::guards_line(std::string_view name) const {
    return may_guard_lines() && std::ranges::any_of(listeners_, [&](const Listener& each) {
               const PasswordUser* const line =
                   each.passwords != nullptr ? each.passwords->find(name) : nullptr;
               return line != nullptr && needs_tombstone(*line);
           });
}

std::vector<std::string_view> AuthChain::guarded_lines() const {
    std::vector<std::string_view> names;
    if (!may_guard_lines()) return names;
    std::vector<const PasswordFile*> read{nullptr};
    for (const Listener& each : listeners_) {
        if (std::ranges::count(read, each.passwords.get()) > 0) continue;
        read.push_back(each.passwords.get());
        for (const PasswordUser& line : each.passwords->all()) {
            if (needs_tombstone(line)) names.push_back(line.name);
        }
    }
    return names;
}

Identity AuthChain::identify(std::string_view name, std::optional<Login> login,
                             std::span<const std::string> own,
                             std::string_view listener_url) const {
    Identity out{{own.begin(), own.end()}, {}, login};
    if (name.empty() || login == Login::ClusterUsers) return out;
    const std::vector<std::string> stored = stored_groups(name, listener_url);
    // A login by the line has its groups as its own.
    const std::vector<std::string> limits = login != Login::PasswordFile
                                                ? limits_of_line(name, listener_url)
                                                : std::vector<std::string>();
    if (limits.empty() && std::ranges::equal(stored, own)) return out;
    const auto add = [&](const std::vector<std::string>& groups) {
        const std::size_t before = out.groups.size();
        for (const std::string& group : groups) {
            // Each side's client IDs bind by themselves, so the reserved groups are kept on both.
            if (group.starts_with('$') || std::ranges::count(own, group) == 0)
                out.groups.push_back(group);
        }
        return static_cast<uint16_t>(out.groups.size() - before);
    };
    add(stored);
    out.stored.only_deny = add(limits);
    out.stored.count = static_cast<uint16_t>(out.groups.size() - own.size());
    out.stored.allow = out.stored.count > 0 && login && groups_allow(*login, stored);
    return out;
}

std::vector<std::string> AuthChain::stored_tenants(const Proof& proof,
                                                   std::string_view listener_url) const {
    const Login login = login_of(proof);
    std::vector<std::string> tenants;
    if (login == Login::ClusterUsers || login == Login::PasswordFile)
        tenants = tenants_among(proof.groups);
    if (login == Login::ClusterUsers) return tenants;
    for (std::string& each : tenants_among(stored_groups(proof.username, listener_url)))
        tenants.push_back(std::move(each));
    if (tenants.empty()) tenants = tenants_among(limits_of_line(proof.username, listener_url));
    return tenants;
}

Login AuthChain::likeliest_login(std::string_view name, std::string_view listener_url) const {
    std::vector<Login> others;
    for (std::size_t i = 0; i < listeners_.size(); ++i) {
        if (!listener_url.empty() && listeners_[i].url != listener_url) continue;
        for (const AuthMethod method : listeners_[i].chain) {
            const UserDirectory* const users = users_of(method, static_cast<uint16_t>(i));
            if (users != nullptr && users->lookup(name) && !has_no_password(name))
                return method == AuthMethod::ClusterUsers ? Login::ClusterUsers
                                                          : Login::PasswordFile;
            if (method == AuthMethod::Certificate) others.push_back(Login::Certificate);
            if (method == AuthMethod::Jwt) others.push_back(Login::Jwt);
            if (method == AuthMethod::Hook) others.push_back(Login::Hook);
        }
    }
    others.push_back(Login::Psk);  // which is in no chain
    const std::vector<std::string> stored = stored_groups(name, listener_url);
    const auto named =
        std::ranges::find_if(others, [&](Login each) { return groups_allow(each, stored); });
    return named != others.end() ? *named : others.front();
}

Identity AuthChain::preview(std::string_view name, std::optional<Login> login,
                            std::vector<std::string> own, std::string_view listener_url) const {
    if (!login) login = likeliest_login(name, listener_url);
    if (login == Login::ClusterUsers || login == Login::PasswordFile) {
        const auto list =
            login == Login::ClusterUsers ? AuthMethod::ClusterUsers : AuthMethod::PasswordFile;
        for (std::string& group : user(list, name, listener_url).value_or(PasswordUser()).groups) {
            if (std::ranges::count(own, group) == 0) own.push_back(std::move(group));
        }
    }
    return identify(name, login, own, listener_url);
}

std::vector<Login> AuthChain::possible_logins(std::string_view name, uint16_t listener) const {
    std::vector<Login> logins;
    if (const auto user = user_of(name, listener))
        logins.push_back(user->stored_hash != 0 ? Login::ClusterUsers : Login::PasswordFile);
    if (asks(AuthMethod::Certificate, listener)) logins.push_back(Login::Certificate);
    if (asks(AuthMethod::Jwt, listener)) logins.push_back(Login::Jwt);
    if (asks(AuthMethod::Hook, listener)) logins.push_back(Login::Hook);
    std::erase_if(logins, [&](Login each) { return refusal(name, each) != nullptr; });
    return logins;
}

std::unique_ptr<const Proof> AuthChain::proof_of(const PasswordUser& known,
                                                 AuthMethod method) const {
    auto proof = std::make_unique<Proof>();
    proof->username = known.name;
    proof->groups = known.groups;
    proof->method = method;
    proof->entry = known.entry;
    proof->stored_hash = known.stored_hash;
    proof->of_cluster = method == AuthMethod::ClusterUsers || known.stored_hash != 0;
    proof->password_mark = known.hash.stored_mark();
    return proof;
}

std::optional<PasswordHash> AuthChain::stand_in(std::string_view name, uint16_t listener) const {
    std::size_t all = 0;
    each_users(listener, [&](AuthMethod, const UserDirectory& users) { all += users.size(); });
    if (all == 0) return std::nullopt;
    std::size_t place = hash64(name, hash64(scram_key_)) % all;
    std::optional<PasswordHash> found;
    each_users(listener, [&](AuthMethod, const UserDirectory& users) {
        if (!found && place < users.size()) found = users.stand_in(name).hash;
        place -= std::min(place, users.size());
    });
    return found;
}

bool AuthChain::offers(ScramHash hash) const {
    const auto has = [hash](const auto& users) { return users != nullptr && users->offers(hash); };
    return has(cluster_users_) || std::ranges::any_of(listeners_, has, &Listener::passwords);
}

std::string AuthChain::challenge(ScramExchange& exchange, uint16_t listener) const {
    const std::string& name = exchange.username();
    const auto user = user_of(name, listener);
    auto secret = user ? user->hash.scram(exchange.hash()) : std::nullopt;
    auto proof = secret ? proof_of(*user, AuthMethod::Scram) : nullptr;
    if (!secret) secret = ScramSecret::stand_in(exchange.hash(), name, scram_key_);
    return exchange.challenge(std::move(*secret), std::move(proof), ScramExchange::make_nonce());
}

bool AuthChain::asks(AuthMethod method, uint16_t listener) const {
    if (listener >= listeners_.size()) return false;
    const std::vector<AuthMethod>& chain = listeners_[listener].chain;
    return std::ranges::find(chain, method) != chain.end();
}

AuthDecision AuthChain::judge_token(const Credentials& shown) const {
    auto decided = ask_tokens(shown);
    return decided ? std::move(*decided) : refused(AuthMethod::Jwt, TokenVerifier::kUnknownSigner);
}

AuthDecision AuthChain::judge(const Credentials& shown) const {
    if (shown.listener < listeners_.size()) {
        // As on a broker without any method, whatever other listeners have.
        if (listeners_[shown.listener].chain.empty()) return {};
        for (const AuthMethod method : listeners_[shown.listener].chain) {
            if (auto decided = ask(method, shown)) return std::move(*decided);
        }
    }
    if (!shown.username && !shown.password) return {};
    const auto other =
        shown.username && shown.password ? stand_in(*shown.username, shown.listener) : std::nullopt;
    if (!other) return refused(std::nullopt, "no authentication method accepts the credentials");
    // As slow as for a user that there is.
    return to_check(*shown.password, *other, nullptr);
}

std::optional<AuthDecision> AuthChain::ask(AuthMethod method, const Credentials& shown) const {
    switch (method) {
        case AuthMethod::Certificate:
            return ask_certificate(shown);
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
            return ask_passwords(method, shown);
        case AuthMethod::Jwt:
            return ask_tokens(shown);
        case AuthMethod::Hook:
            return ask_hook(shown);
        case AuthMethod::Scram:  // has packets of its own
            return std::nullopt;
    }
    return std::nullopt;
}

std::unique_ptr<const Proof> AuthChain::proof_of_key(const TlsPeer* peer) {
    if (peer == nullptr || peer->psk_identity.empty()) return nullptr;
    auto proof = std::make_unique<Proof>();
    proof->username = peer->psk_identity;
    proof->method = AuthMethod::Certificate;
    proof->entry = kSharedKeyEntry;
    return proof;
}

std::optional<AuthDecision> AuthChain::ask_certificate(const Credentials& shown) const {
    if (shown.peer == nullptr || !shown.peer->verified) return std::nullopt;
    const CertificateName which = listeners_[shown.listener].certificate_name;
    const std::string_view name = name_of(*shown.peer, which);
    if (!is_printable_name(name, kNameBytesMax)) {
        return refused(AuthMethod::Certificate,
                       "the client certificate does not have exactly one valid identity of the "
                       "configured kind");
    }
    auto proof = std::make_unique<Proof>();
    proof->username = name;
    proof->method = AuthMethod::Certificate;
    proof->entry = static_cast<uint64_t>(which);
    return accepted(std::move(proof));
}

std::optional<AuthDecision> AuthChain::ask_passwords(AuthMethod method,
                                                     const Credentials& shown) const {
    const UserDirectory* const users = users_of(method, shown.listener);
    if (users == nullptr || !shown.username || !shown.password || shows_token(shown))
        return std::nullopt;
    const auto user = users->lookup(*shown.username);
    if (!user || has_no_password(user->name)) return std::nullopt;
    AuthDecision decision = to_check(*shown.password, user->hash, proof_of(*user, method));
    if (decision.check) decision.check->use(verified_, shown.now.loop);
    return decision;
}

bool AuthChain::shows_token(const Credentials& shown) const {
    return shown.password && asks(AuthMethod::Jwt, shown.listener) &&
           TokenVerifier::is_token(*shown.password);
}

std::optional<AuthDecision> AuthChain::ask_tokens(const Credentials& shown) const {
    if (!shows_token(shown)) return std::nullopt;
    const char* why = "";
    auto proof = tokens_.verify(*shown.password, shown.client_id, shown.now, why);
    if (proof != nullptr && proof->unused_acl_claim && !ignore_acl_claim_) {
        return refused(AuthMethod::Jwt,
                       "the JWT has an acl claim that would be ignored; set auth.jwt.access_claim: "
                       "acl to enforce it, or auth.jwt.ignore_acl_claim: true");
    }
    if (proof != nullptr) return accepted(std::move(proof));
    AuthDecision decision = refused(AuthMethod::Jwt, why);
    if (std::string_view(why) == TokenVerifier::kUnknownSigner)
        decision.unknown_key_id = tokens_.unknown_key_id(*shown.password);
    return decision;
}

std::optional<AuthDecision> AuthChain::ask_hook(const Credentials& shown) {
    const bool verified = shown.peer != nullptr && shown.peer->verified;
    if (!shown.username && !shown.password && !verified) return std::nullopt;
    AuthDecision decision;
    decision.kind = AuthDecision::Kind::Ask;
    decision.method = AuthMethod::Hook;
    decision.why = "denied by the auth hook";
    return decision;
}

std::unique_ptr<const Proof> AuthChain::renewed(const Proof& proof, uint16_t listener) const {
    std::optional<PasswordUser> known;
    each_users(listener, [&](AuthMethod, const UserDirectory& users) {
        if (!known) known = users.lookup(proof.username);
    });
    const bool same_password = known && proof.of_cluster && known->stored_hash != 0 &&
                               known->hash.stored_mark() == proof.password_mark;
    return same_password ? proof_of(*known, proof.method) : nullptr;
}

bool AuthChain::holds(const Proof& proof, uint16_t listener) const {
    switch (proof.method) {
        case AuthMethod::Certificate:
            return proof.entry == kSharedKeyEntry || proof.entry == kConfiguredEntry ||
                   (asks(proof.method, listener) &&
                    proof.entry == static_cast<uint64_t>(listeners_[listener].certificate_name));
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
        case AuthMethod::Scram: {
            if (!proof.of_cluster && has_no_password(proof.username)) return false;
            std::optional<bool> same;
            each_users(listener, [&](AuthMethod, const UserDirectory& users) {
                if (!same.has_value()) same = users.holds(proof);
            });
            return same.value_or(false);
        }
        case AuthMethod::Jwt:
            return asks(proof.method, listener) && tokens_.holds(proof.entry) &&
                   (ignore_acl_claim_ || !proof.unused_acl_claim);
        case AuthMethod::Hook:
            return asks(proof.method, listener);
    }
    return false;
}

}  // namespace quorate::broker
