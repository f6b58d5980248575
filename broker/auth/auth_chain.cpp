#include "broker/auth/auth_chain.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/auth/key_url.h"
#include "proto/base/hash.h"
#include "proto/base/text.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kNameBytesMax = 1024;
constexpr uint64_t kSharedKey = 0xFF;  // as an entry: no CertificateName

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
    }
    return {};
}

}  // namespace

std::shared_ptr<const AuthChain> AuthChain::load(const AuthOptions& options,
                                                 std::vector<AuthFault>& faults) {
    auto made = std::make_shared<AuthChain>();
    made->chains_ = options.chains;
    made->verified_ = std::make_shared<VerifiedPasswords>();
    made->certificate_name_ = options.certificate_name;
    made->scram_key_ =
        options.scram_key.empty() ? fmt::format("{:x}", options.seed) : options.scram_key;
    if (!options.password_file.empty()) {
        auto users = PasswordFile::load(options.password_file, options.seed);
        if (users) {
            made->passwords_ = std::make_shared<const PasswordFile>(std::move(users).value());
        } else {
            faults.push_back({AuthMethod::PasswordFile, users.error().message});
        }
    }
    const std::string& keys = options.tokens.keys_file;
    if (KeyUrl::is_url(keys)) {
        made->tokens_ = TokenVerifier(options.tokens);  // refuses all until keys have come
        if (!KeyUrl::is_safe(keys)) {
            faults.push_back(
                {AuthMethod::Jwt,
                 "expected a file, or an https JWKS URL without a user name or password"});
        }
    } else if (!keys.empty()) {
        auto tokens = TokenVerifier::load(options.tokens);
        if (tokens) {
            made->tokens_ = std::move(tokens).value();
        } else {
            faults.push_back({AuthMethod::Jwt, tokens.error().message});
        }
    }
    return faults.empty() ? made : nullptr;
}

std::shared_ptr<const AuthChain> AuthChain::with_cluster_users(
    std::shared_ptr<const PasswordFile> users) const {
    auto made = std::make_shared<AuthChain>(*this);
    made->cluster_users_ = std::move(users);
    return made;
}

std::shared_ptr<const AuthChain> AuthChain::with_token_keys(const TokenKeys& keys) const {
    auto made = std::make_shared<AuthChain>(*this);
    made->tokens_ = tokens_.with(keys);
    return made;
}

const PasswordFile* AuthChain::users_of(AuthMethod method) const {
    if (method == AuthMethod::PasswordFile) return passwords_.get();
    return method == AuthMethod::ClusterUsers ? cluster_users_.get() : nullptr;
}

template <typename Visit>
void AuthChain::each_users(uint16_t listener, Visit visit) const {
    if (listener >= chains_.size()) return;
    for (const AuthMethod method : chains_[listener]) {
        if (const PasswordFile* const users = users_of(method)) visit(method, *users);
    }
}

const PasswordUser* AuthChain::user_of(std::string_view name, uint16_t listener) const {
    const PasswordUser* user = nullptr;
    each_users(listener, [&](AuthMethod, const PasswordFile& users) {
        if (user == nullptr) user = users.find(name);
    });
    return user;
}

const PasswordUser* AuthChain::user(AuthMethod list, std::string_view name) const {
    const PasswordFile* const users = users_of(list);
    return users != nullptr ? users->find(name) : nullptr;
}

std::unique_ptr<const Proof> AuthChain::proof_of(const PasswordUser& known,
                                                 AuthMethod method) const {
    auto proof = std::make_unique<Proof>();
    proof->username = known.name;
    proof->groups = known.groups;
    proof->method = method;
    proof->entry = known.entry;
    proof->of_cluster = user(AuthMethod::ClusterUsers, known.name) == &known;
    proof->password_mark = known.hash.mark();
    return proof;
}

const PasswordUser* AuthChain::stand_in(std::string_view name, uint16_t listener) const {
    std::size_t all = 0;
    each_users(listener, [&](AuthMethod, const PasswordFile& users) { all += users.size(); });
    if (all == 0) return nullptr;
    std::size_t place = hash64(name, hash64(scram_key_)) % all;
    const PasswordUser* found = nullptr;
    each_users(listener, [&](AuthMethod, const PasswordFile& users) {
        if (found == nullptr && place < users.size()) found = &users.stand_in(name);
        place -= std::min(place, users.size());
    });
    return found;
}

bool AuthChain::offers(ScramHash hash) const {
    return (passwords_ != nullptr && passwords_->offers(hash)) ||
           (cluster_users_ != nullptr && cluster_users_->offers(hash));
}

std::string AuthChain::challenge(ScramExchange& exchange, uint16_t listener) const {
    const std::string& name = exchange.username();
    const PasswordUser* const user = user_of(name, listener);
    auto secret = user != nullptr ? user->hash.scram(exchange.hash()) : std::nullopt;
    auto proof = secret ? proof_of(*user, AuthMethod::Scram) : nullptr;
    if (!secret) secret = ScramSecret::stand_in(exchange.hash(), name, scram_key_);
    return exchange.challenge(std::move(*secret), std::move(proof), ScramExchange::make_nonce());
}

bool AuthChain::asks(AuthMethod method, uint16_t listener) const {
    return listener < chains_.size() &&
           std::ranges::find(chains_[listener], method) != chains_[listener].end();
}

AuthDecision AuthChain::judge(const Credentials& shown) const {
    if (shown.listener < chains_.size()) {
        for (const AuthMethod method : chains_[shown.listener]) {
            if (auto decided = ask(method, shown)) return std::move(*decided);
        }
    }
    if (!shown.username && !shown.password) return {};
    const PasswordUser* const other =
        shown.username && shown.password ? stand_in(*shown.username, shown.listener) : nullptr;
    if (other == nullptr)
        return refused(std::nullopt, "no authentication method accepts the credentials");
    // As slow as for a user that there is.
    return to_check(*shown.password, other->hash, nullptr);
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
    proof->entry = kSharedKey;
    return proof;
}

std::optional<AuthDecision> AuthChain::ask_certificate(const Credentials& shown) const {
    if (shown.peer == nullptr || !shown.peer->verified) return std::nullopt;
    const std::string_view name = name_of(*shown.peer, certificate_name_);
    if (!is_printable_name(name, kNameBytesMax)) {
        return refused(AuthMethod::Certificate,
                       "the client certificate does not have exactly one valid identity of the "
                       "configured kind");
    }
    auto proof = std::make_unique<Proof>();
    proof->username = name;
    proof->method = AuthMethod::Certificate;
    proof->entry = static_cast<uint64_t>(certificate_name_);
    return accepted(std::move(proof));
}

std::optional<AuthDecision> AuthChain::ask_passwords(AuthMethod method,
                                                     const Credentials& shown) const {
    const PasswordFile* const users = users_of(method);
    if (users == nullptr || !shown.username || !shown.password || shows_token(shown))
        return std::nullopt;
    const PasswordUser* const user = users->find(*shown.username);
    if (user == nullptr) return std::nullopt;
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
    return proof != nullptr ? accepted(std::move(proof)) : refused(AuthMethod::Jwt, why);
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

bool AuthChain::holds(const Proof& proof, uint16_t listener) const {
    switch (proof.method) {
        case AuthMethod::Certificate:
            return proof.entry == kSharedKey ||
                   (asks(proof.method, listener) &&
                    proof.entry == static_cast<uint64_t>(certificate_name_));
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
        case AuthMethod::Scram: {
            const PasswordUser* const user = user_of(proof.username, listener);
            return user != nullptr && user->entry == proof.entry;
        }
        case AuthMethod::Jwt:
            return asks(proof.method, listener) && tokens_.holds(proof.entry);
        case AuthMethod::Hook:
            return asks(proof.method, listener);
    }
    return false;
}

}  // namespace quorate::broker
