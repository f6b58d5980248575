#include "broker/frontend/authenticator.h"

#include <utility>

#include <fmt/format.h>

#include "broker/auth/key_url.h"
#include "broker/frontend/access_desk.h"
#include "broker/frontend/internal_client.h"
#include "broker/frontend/limit_events.h"
#include "broker/frontend/mqttsn_handler.h"
#include "broker/frontend/tenant_login.h"
#include "broker/hook/auth_hook.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "proto/base/user_line.h"

namespace quorate::broker {
namespace {

AuthOutcome refused(mqtt::ReasonCode reason, const char* text) {
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Refused;
    outcome.reason = reason;
    outcome.text = text;
    return outcome;
}

AuthOutcome pending_outcome() {
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Pending;
    return outcome;
}

// Clients that a review looks at in one turn, about a millisecond. Ending one counts as several.
// Smaller slices would let a busy loop take longer than the node's lease allows for a change
//
constexpr std::size_t kReviewedATurn = 2048;
constexpr std::size_t kWorkOfAnEnd = 8;

constexpr const char* kOnBanList = "the client is banned: it matches an entry of the ban list";
constexpr const char* kFailedTooOften =
    "too many failed authentication attempts; see limits.auth_failure_rate";

AuthResult accepted_by(AuthMethod method) {
    switch (method) {
        case AuthMethod::Certificate:
            return AuthResult::CertificateAccepted;
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
            return AuthResult::PasswordAccepted;
        case AuthMethod::Jwt:
            return AuthResult::JwtAccepted;
        case AuthMethod::Scram:
            return AuthResult::ScramAccepted;
        case AuthMethod::Hook:
            return AuthResult::HookAccepted;
    }
    return AuthResult::PasswordAccepted;
}

AuthResult refused_by(std::optional<AuthMethod> method) {
    if (!method) return AuthResult::Refused;
    switch (*method) {
        case AuthMethod::Certificate:
            return AuthResult::CertificateRefused;
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
            return AuthResult::PasswordRefused;
        case AuthMethod::Jwt:
            return AuthResult::JwtRefused;
        case AuthMethod::Scram:
            return AuthResult::ScramRefused;
        case AuthMethod::Hook:
            return AuthResult::HookRefused;
    }
    return AuthResult::Refused;
}

// By the users that are in force on this loop.
Identity identity_of(const LoopContext& loop, const Proof& proof, uint16_t listener) {
    const auto own = proof.stored.own(proof.groups);
    if (loop.options.auth == nullptr) return {{own.begin(), own.end()}};
    return loop.options.auth->identify(proof.username, login_of(proof), own,
                                       loop.listener_url(listener));
}

// Only at the end of a login, so that one in progress cannot keep old groups.
std::unique_ptr<const Proof> with_stored_groups(const LoopContext& loop,
                                                std::unique_ptr<const Proof> proof,
                                                uint16_t listener) {
    if (proof == nullptr) return proof;
    Identity identity = identity_of(loop, *proof, listener);
    if (identity.stored.count == 0) return proof;
    auto whole = std::make_unique<Proof>(*proof);
    whole->groups = std::move(identity.groups);
    whole->stored = identity.stored;
    return whole;
}

bool has_current_groups(const LoopContext& loop, const Proof& proof, uint16_t listener) {
    if (login_of(proof) == Login::ClusterUsers) return true;  // AuthChain::holds() compares them
    const Identity now = identity_of(loop, proof, listener);
    return now.stored == proof.stored && now.groups == proof.groups;
}

bool fits_client_id(const Proof& proof, std::string_view client_id) {
    const std::span<const std::string> groups = proof.groups;
    return may_use_client_id(proof.stored.own(groups), client_id) &&
           may_use_client_id(groups.last(proof.stored.count), client_id);
}

// Accepts a client whose owner names its user. No other client may take the ID of an internal one.
std::optional<AuthOutcome> judge_reserved_id(Client& client, std::string_view client_id) {
    if (!client.policy().authenticates) {
        if (const InternalClient* internal = client.internal_transport()) {
            auto proof = std::make_unique<Proof>();
            proof->username = internal->user();
            client.auth.proof = std::move(proof);
        }
        AuthOutcome outcome;
        outcome.identity = client.auth.proof->username;
        return outcome;
    }
    if (!client_id.starts_with(kInternalClientPrefix)) return std::nullopt;
    return refused(mqtt::ReasonCode::ClientIdentifierNotValid,
                   "client IDs that begin with $connector/ are reserved for connectors");
}

// Whoever the client is.
std::optional<AuthOutcome> refusal_of_node(LoopContext& loop, const Client& client) {
    if (const uint8_t away = loop.status.sends_away.load(std::memory_order_relaxed); away != 0) {
        AuthOutcome outcome = refused(static_cast<mqtt::ReasonCode>(away), "this node is draining");
        outcome.server_reference = loop.options.server_reference;
        return outcome;
    }
    if (client.policy().has_session && loop.status.disk_stopped()) {
        loop.metrics.add<Metric::Throttled>(LimitLabel::Disk);
        AuthOutcome outcome = refused(mqtt::ReasonCode::ServerUnavailable, kDiskIsFull);
        outcome.reason_string = kDiskIsFull;
        return outcome;
    }
    return std::nullopt;
}

std::optional<AuthOutcome> refusal_of_move(LoopContext& loop, std::string_view stored_id) {
    if (!loop.status.moved.turns_away(stored_id, loop.now)) return std::nullopt;
    loop.metrics.add<Metric::ClientsTurnedAway>();
    AuthOutcome outcome = refused(mqtt::ReasonCode::UseAnotherServer,
                                  "a rebalance is moving this client to another node");
    outcome.hangs_up = true;
    return outcome;
}

// Where there are tenants, an ID names nobody until the login has shown whose it is.
std::string_view claimed_id(const LoopContext& loop, std::string_view client_id) {
    return loop.options.tenants == nullptr ? client_id : std::string_view();
}

// The client's tenant is still the one that it would get at a login.
bool has_current_tenant(const FrontEndOptions& options, const Client& client, uint16_t listener) {
    const auto [tenant, refusal] = choose_tenant(options, client.auth.proof.get(), listener);
    if (tenant == nullptr) return refusal == nullptr && client.tenant() == nullptr;
    return client.tenant() != nullptr && *client.tenant() == *tenant->mount;
}

// Every login passes here, whatever its method. Null: the name may be used.
const char* refusal_of_name(const FrontEndOptions& options, const Proof* proof) {
    if (proof == nullptr || options.auth == nullptr) return nullptr;
    return options.auth->refusal(proof->username, login_of(*proof));
}

constexpr const char* kEmptyClientId = "the client ID is empty; see auth.allow_empty_client_id";

bool needs_client_id(const FrontEndOptions& options, uint16_t listener) {
    return listener < options.client_id_needed_at.size() && options.client_id_needed_at[listener];
}

// Of a refusal by Admission::admit().
const char* admission_option(mqtt::ReasonCode reason) {
    return reason == mqtt::ReasonCode::QuotaExceeded ? "limits.max_connections_per_address"
                                                     : "limits.connect_rate_per_listener";
}

}  // namespace

Authenticator::Authenticator(LoopContext& loop, Admission& admission)
    : loop_(loop), admission_(admission), slowed_(loop, [this](ClientKey who) {
          settle(who, refused(mqtt::ReasonCode::ServerBusy, kFailedTooOften));
      }) {}

template <typename Resume>
AuthOutcome Authenticator::slow_down(ClientKey who, const Attempt& attempt,
                                     SlowedLogins::Awaits awaits, Resume resume) {
    loop_.metrics.add<Metric::Throttled>(LimitLabel::AuthFailures);
    loop_.log_limit({{"login_slowed", "login delayed: too many failed logins from this address"},
                     attempt.peer.host(),
                     "limits.auth_failure_rate"});
    slowed_.add(who, attempt.keys, awaits,
                [this, who, next = std::move(resume)]() mutable { settle(who, next()); });
    return pending_outcome();
}

// Nothing that others see may lead to it: whoever knows the name may take the session.
std::string Authenticator::make_client_id(const Client& client) {
    return loop_.options.client_ids.make(
        client.principal().username,
        fmt::format("auto-{:x}-{:x}-{:016x}", loop_.port->incarnation().value(),
                    loop_.port->loop().value(), system_seed()));
}

AuthOutcome Authenticator::authenticate(Client& client, const AuthenticateRequest& request) {
    if (request.step == AuthenticateRequest::Step::Continue) return end_exchange(client, request);
    if (request.step == AuthenticateRequest::Step::Reauthenticate) {
        return begin_exchange(client, request);
    }
    if (auto decided = judge_reserved_id(client, request.client_id)) {
        if (decided->kind != AuthOutcome::Kind::Accepted || client.policy().trusted)
            return *decided;
        Attempt attempt = attempt_of(client, request);
        return place(client, attempt, client.auth.proof.get()).value_or(*decided);
    }
    if (auto refusal = refusal_of_node(loop_, client)) return *refusal;
    if (auto refusal = refusal_of_move(loop_, claimed_id(loop_, request.client_id)))
        return *refusal;
    const ClientTransport* const transport = client.transport();
    Attempt attempt = attempt_of(client, request);
    if (transport != nullptr && transport->too_fast()) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::ConnectRateAddress);
        return over_limit(attempt, mqtt::ReasonCode::ConnectionRateExceeded,
                          "limits.connect_rate_per_address");
    }
    const auto admitted =
        transport != nullptr ? admission_.admit(client, *transport) : mqtt::ReasonCode();
    if (mqtt::is_failure(admitted)) {
        return over_limit(attempt, admitted, admission_option(admitted));
    }
    // What it has shown was judged by what held when its socket was accepted.
    if (transport != nullptr && was_withdrawn(*transport))
        return refused(mqtt::ReasonCode::NotAuthorized, "the certificate or PSK was revoked");
    if (loop_.overloaded(2)) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::Memory);
        return over_limit(attempt, mqtt::ReasonCode::ServerBusy, "limits.memory_high_water");
    }
    if (request.client_id.empty() && needs_client_id(loop_.options, attempt.listener)) {
        loop_.metrics.add<Metric::Auth>(AuthResult::Refused);
        log_refusal(attempt, kEmptyClientId);
        return refused(mqtt::ReasonCode::ClientIdentifierNotValid, kEmptyClientId);
    }
    if (!request.method.empty()) return begin_exchange(client, request);
    if (on_ban_list(attempt, attempt.username, claimed_id(loop_, attempt.client_id)))
        return refused(mqtt::ReasonCode::Banned, kOnBanList);
    return ask_chain(client, request, std::move(attempt));
}

AuthOutcome Authenticator::ask_chain(Client& client, const AuthenticateRequest& request,
                                     Attempt attempt) {
    const TlsPeer* const peer = client.transport() != nullptr ? client.transport()->tls() : nullptr;
    if (auto proof = AuthChain::proof_of_key(peer))
        return let_in(client, attempt, std::move(proof));
    AuthDecision decision;
    if (loop_.options.auth != nullptr) {
        Credentials shown;
        shown.listener = attempt.listener;
        shown.username = request.username;
        shown.password = request.password;
        shown.peer = peer;
        shown.client_id = request.client_id;
        shown.now = {SystemClock().wall(), loop_.now};
        decision = loop_.options.auth->judge(shown);
    }
    if (decision.kind == AuthDecision::Kind::Accepted)
        return let_in(client, attempt, std::move(decision.proof));
    if (decision.kind == AuthDecision::Kind::Unknown && allows_anonymous(attempt.listener)) {
        return let_in(client, attempt, nullptr);
    }
    attempt.method = decision.method;
    attempt.why = decision.why;
    // A password that was wrong may be right for the user as it is now.
    const uint64_t entry = decision.check ? decision.check->entry() : 0;
    attempt.keys.own ^= entry;
    attempt.guess = entry != 0 || decision.kind == AuthDecision::Kind::Ask;
    if (banned(attempt)) return refuse_banned(client.key(), attempt);
    if (decision.check) return check_password(client.key(), attempt, std::move(*decision.check));
    if (decision.kind == AuthDecision::Kind::Ask)
        return ask_hook(client, attempt, request.password.value_or(""));
    if (!decision.unknown_key_id.empty() && loop_.options.key_url != nullptr) {
        return await_keys(client, {std::move(attempt), SecretText(request.password.value_or(""))},
                          std::move(decision.unknown_key_id));
    }
    const bool by_words =
        decision.kind == AuthDecision::Kind::Refused && decision.method != AuthMethod::Certificate;
    if (!by_words) attempt.refusal = mqtt::ReasonCode::NotAuthorized;
    return turn_away(client.key(), attempt);
}

Authenticator::Attempt Authenticator::attempt_of(Client& client,
                                                 const AuthenticateRequest& request) const {
    Attempt attempt;
    attempt.username = request.username.value_or(std::string_view());
    attempt.client_id = request.client_id;
    if (const ClientTransport* transport = client.transport()) {
        attempt.peer = transport->peer();
        attempt.listener = transport->listener();
    }
    attempt.since = loop_.now;
    set_mark(attempt, AttemptMark::Kind::Password, request.password.value_or(""));
    return attempt;
}

void Authenticator::set_mark(Attempt& attempt, AttemptMark::Kind kind,
                             std::string_view text) const {
    const AuthFailures& failures = loop_.status.auth_failures;
    attempt.keys = failures.keys(attempt.username, attempt.peer, failures.mark_of(kind, text));
}

AuthOutcome Authenticator::begin_exchange(Client& client, const AuthenticateRequest& request) {
    Attempt attempt = attempt_of(client, request);
    attempt.method = AuthMethod::Scram;
    attempt.refusal = mqtt::ReasonCode::NotAuthorized;
    const auto hash = scram_hash(request.method);
    auto begun = hash ? ScramExchange::begin(*hash, request.data) : std::nullopt;
    // Since the method was offered the file may have changed.
    if (!begun || loop_.options.auth == nullptr || !loop_.options.auth->offers(*hash)) {
        // Nobody is named by it: a stranger could keep a user out.
        attempt.username.clear();
        set_mark(attempt, AttemptMark::Kind::ClientId, attempt.client_id);
        attempt.why = "the first SCRAM message is malformed or asks for an unsupported feature";
        return turn_away(client.key(), attempt);
    }
    attempt.username = begun->username();
    set_mark(attempt, AttemptMark::Kind::ClientId, attempt.client_id);
    if (on_ban_list(attempt, attempt.username, claimed_id(loop_, attempt.client_id)))
        return refused(mqtt::ReasonCode::Banned, kOnBanList);
    if (banned(attempt)) return refuse_banned(client.key(), attempt);
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Continue;
    outcome.data = loop_.options.auth->challenge(*begun, attempt.listener);
    exchanges_.erase(client.slot());
    exchanges_.emplace(client.slot(), Exchange{std::move(*begun), attempt.client_id});
    return outcome;
}

// Who authenticates again must prove to be the user whose session it is.
AuthOutcome Authenticator::end_exchange(Client& client, const AuthenticateRequest& request) {
    auto entry = exchanges_.extract(client.slot());
    ASSERT(!entry.empty(), "a channel passes on an answer to a challenge alone");
    Exchange& exchange = entry.mapped();
    Attempt attempt = attempt_of(client, request);
    attempt.method = AuthMethod::Scram;
    attempt.client_id = exchange.client_id;
    attempt.refusal = mqtt::ReasonCode::NotAuthorized;
    attempt.username = exchange.scram.username();
    set_mark(attempt, AttemptMark::Kind::ClientId, attempt.client_id);
    attempt.why = "wrong SCRAM proof or no such user";
    const auto answer = exchange.scram.finish(request.data);
    auto proof = exchange.scram.take_proof();
    attempt.guess = proof != nullptr;
    if (!answer) {
        proof = nullptr;
    } else if (client.auth.proof != nullptr && client.auth.proof->username != attempt.username) {
        attempt.why = "re-authentication as a different user is not allowed";
        proof = nullptr;
    }
    attempt.data = answer.value_or("");
    return conclude(client.key(), attempt, std::move(proof));
}

std::optional<AuthOutcome> Authenticator::place(Client& client, const Attempt& attempt,
                                                const Proof* proof) {
    const FrontEndOptions& options = loop_.options;
    auto [tenant, refusal] = choose_tenant(options, proof, attempt.listener);
    if (const char* const of_name = refusal_of_name(options, proof)) refusal = of_name;
    auto reason = mqtt::ReasonCode::NotAuthorized;
    const bool again = client.channel().state() == Channel::State::Connected;
    const bool same = tenant != nullptr && client.tenant() != nullptr
                          ? *tenant->mount == *client.tenant()
                          : tenant == nullptr && client.tenant() == nullptr;
    if (refusal == nullptr && again && !same) refusal = "the client's tenant has changed";
    // The clients that it has stay, because they make it active again.
    if (tenant != nullptr && tenant->record.closing && !again)
        refusal = "the client's tenant is being removed";
    if (refusal == nullptr && tenant == nullptr && options.tenants != nullptr &&
        options.tenants->of_client(attempt.client_id) != nullptr) {
        refusal = "client IDs that begin with $tenant/NAME/ are reserved for that tenant";
        reason = mqtt::ReasonCode::ClientIdentifierNotValid;
    }
    if (refusal != nullptr) {
        loop_.metrics.add<Metric::Auth>(AuthResult::Refused);
        log_refusal(attempt, refusal);
        return refused(reason, refusal);
    }
    if (again) return std::nullopt;
    if (tenant != nullptr) {
        client.extras().mount = tenant->mount;
        client.extras().tenant_usage = loop_.status.tenants.of(tenant->record.name);
        client.rate.of_tenant = true;
    } else if (attempt.listener < options.mount_at.size() && options.mount_at[attempt.listener]) {
        client.extras().mount = options.mount_at[attempt.listener];
    }
    return std::nullopt;
}

AuthOutcome Authenticator::let_in(Client& client, const Attempt& attempt,
                                  std::unique_ptr<const Proof> proof) {
    proof = with_stored_groups(loop_, std::move(proof), attempt.listener);
    if (auto refusal = place(client, attempt, proof.get())) return *refusal;
    AuthOutcome outcome;
    if (proof != nullptr) outcome.identity = proof->username;
    const std::string stored_id = client.tenant() != nullptr && !attempt.client_id.empty()
                                      ? client.tenant()->client_id(attempt.client_id)
                                      : attempt.client_id;
    if (on_ban_list(attempt, outcome.identity, stored_id))
        return refused(mqtt::ReasonCode::Banned, kOnBanList);
    if (loop_.options.tenants != nullptr && client.channel().state() != Channel::State::Connected) {
        if (auto refusal = refusal_of_move(loop_, stored_id)) return *refusal;
    }
    // Who authenticates again is called what it was.
    if (client.auth.proof == nullptr &&
        !loop_.options.client_ids.fits(outcome.identity, attempt.client_id)) {
        loop_.metrics.add<Metric::Auth>(AuthResult::Refused);
        const char* text = "the user may not use this client ID; see auth.client_ids";
        log_refusal(attempt, text);
        return refused(mqtt::ReasonCode::ClientIdentifierNotValid, text);
    }
    if (client.auth.proof == nullptr && proof != nullptr &&
        !fits_client_id(*proof, attempt.client_id)) {
        loop_.metrics.add<Metric::Auth>(AuthResult::Refused);
        const char* text = "the user is bound to another client ID";
        log_refusal(attempt, text);
        return refused(mqtt::ReasonCode::NotAuthorized, text);
    }
    // Counted only now: or anybody could keep a client out who knows its id.
    const bool counted = client.auth.proof == nullptr && client.policy().connection_rates;
    const bool connects = counted && !attempt.client_id.empty() && !MqttSnHandler::wakes(client);
    const uint64_t who = hash64(stored_id, hash64(outcome.identity));
    if (connects && !loop_.status.connects.take(who, loop_.options.connects,
                                                loop_.options.connects_period, loop_.now)) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::Flapping);
        log_refusal(attempt, "the client connects too often; see limits.flapping_rate");
        return over_limit(attempt, mqtt::ReasonCode::Banned, "limits.flapping_rate");
    }
    if (counted &&
        !loop_.status.budgets.connect_as(loop_.options.shared, outcome.identity, loop_.now)) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::ConnectRateUser);
        log_refusal(attempt, "the user connects too often; see limits.connect_rate_per_user");
        return over_limit(attempt, mqtt::ReasonCode::ConnectionRateExceeded,
                          "limits.connect_rate_per_user");
    }
    loop_.metrics.add<Metric::Auth>(proof == nullptr ? AuthResult::Anonymous
                                                     : accepted_by(proof->method));
    if (attempt.guess) loop_.status.auth_failures.succeeded(attempt.keys);
    outcome.data = attempt.data;
    client.auth.proof = std::move(proof);
    return outcome;
}

bool Authenticator::on_ban_list(const Attempt& attempt, std::string_view user,
                                std::string_view stored_id) {
    const bool listed =
        loop_.options.bans != nullptr &&
        loop_.options.bans->holds(user, stored_id, attempt.peer, SystemClock().wall());
    if (!listed) return false;
    loop_.metrics.add<Metric::Auth>(AuthResult::Banned);
    log_refusal(attempt, kOnBanList);
    return true;
}

bool Authenticator::banned(const Attempt& attempt) {
    if (!loop_.status.auth_failures.banned(attempt.keys, loop_.now)) return false;
    loop_.metrics.add<Metric::Throttled>(LimitLabel::AuthFailures);
    over_limit(attempt, mqtt::ReasonCode::Banned, "limits.auth_failure_rate");
    log_refusal(attempt, kFailedTooOften);
    return true;
}

// While refusals wait, a prompt one would tell that the user exists.
AuthOutcome Authenticator::refuse_banned(ClientKey who, const Attempt& attempt) {
    const auto answer = [] { return refused(mqtt::ReasonCode::Banned, kFailedTooOften); };
    if (loop_.status.auth_failures.may_refuse(attempt.keys, loop_.now)) return answer();
    return slow_down(who, attempt, SlowedLogins::Awaits::Refusal, answer);
}

AuthOutcome Authenticator::turn_away(ClientKey who, const Attempt& attempt) {
    if (attempt.guess) loop_.status.auth_failures.failed(attempt.keys, loop_.now);
    loop_.metrics.add<Metric::Auth>(refused_by(attempt.method));
    log_refusal(attempt, attempt.why);
    const auto answer = [this, attempt] {
        // Only at the rate of refusals, or made-up names would push all others out of the table.
        if (!attempt.guess) loop_.status.auth_failures.failed(attempt.keys, loop_.now, false);
        return refused(attempt.refusal, attempt.why);
    };
    if (loop_.status.auth_failures.take_refusal(attempt.keys, loop_.now)) return answer();
    return slow_down(who, attempt, SlowedLogins::Awaits::Refusal, answer);
}

// A failure counts also if its client is gone, or guessing would cost nothing to who does not wait
// for the answer. And who sent many guesses at once learns from no more of them than from as many
// one after the other.
AuthOutcome Authenticator::conclude(ClientKey who, const Attempt& attempt,
                                    std::unique_ptr<const Proof> proof) {
    Client* const found = loop_.find(who);
    // The user may have been removed meanwhile, or have other groups.
    const AuthChain* const chain = loop_.options.auth.get();
    if (proof != nullptr && (chain == nullptr || !chain->holds(*proof, attempt.listener)))
        proof = chain != nullptr ? chain->renewed(*proof, attempt.listener) : nullptr;
    const bool right = proof != nullptr;
    if (right && found == nullptr) return pending_outcome();
    if (banned(attempt)) return refuse_banned(who, attempt);
    if (must_wait(attempt, loop_.now)) {
        return slow_down(who, attempt, SlowedLogins::Awaits::Guess,
                         [this, who, attempt, held = std::move(proof)]() mutable {
                             return conclude(who, attempt, std::move(held));
                         });
    }
    return right ? let_in(*found, attempt, std::move(proof)) : turn_away(who, attempt);
}

AuthOutcome Authenticator::over_limit(const Attempt& attempt, mqtt::ReasonCode reason,
                                      const char* option) {
    loop_.log_limit({{"connect_limit_reached", "connection refused: a limit was reached"},
                     attempt.client_id.empty() ? attempt.peer.host() : attempt.client_id,
                     option});
    return refused(reason, option);
}

void Authenticator::log_refusal(const Attempt& attempt, const char* why) const {
    loop_.log.info({"authentication_refused", "authentication refused"},
                   {{"user", attempt.username},
                    {"client", attempt.client_id},
                    {"peer", attempt.peer.text()},
                    {"why", why}});
    if (loop_.options.audit == nullptr) return;
    const uint64_t cause = hash64(attempt.username, hash64(attempt.peer.host(), hash64(why)));
    if (!loop_.options.audit->due(cause)) return;
    AuditEntry entry;
    entry.act = "connect";
    entry.client = shortened(attempt.client_id);
    entry.from = attempt.peer.text();
    entry.on = shortened(attempt.username);  // that it gave
    entry.result = std::string("refused: ") + why;
    loop_.options.audit->note(std::move(entry), AuditSide::Client);
}

AuthOutcome Authenticator::check_password(ClientKey who, const Attempt& attempt,
                                          PasswordCheck check) {
    constexpr std::size_t kShortQueue = 8;
    AuthFailures& failures = loop_.status.auth_failures;
    if (banned(attempt)) return refuse_banned(who, attempt);
    if (must_wait(attempt, loop_.now)) {
        return slow_down(who, attempt, SlowedLogins::Awaits::Guess,
                         [this, who, attempt, held = std::move(check)]() mutable {
                             return check_password(who, attempt, std::move(held));
                         });
    }
    // A name without a user is hashed only to take as long as others, and a delay hides that too.
    const bool hidden = !attempt.guess && !failures.take_refusal(attempt.keys, loop_.now);
    const bool known_wrong =
        failures.repeats(attempt.keys) && loop_.options.hook_follows_at.empty();
    if (hidden || (known_wrong && loop_.options.passwords->waiting() >= kShortQueue))
        return turn_away(who, attempt);
    return submit_check(who, attempt, std::move(check));
}

AuthOutcome Authenticator::submit_check(ClientKey who, const Attempt& attempt,
                                        PasswordCheck check) {
    const auto queued_at = SystemClock().now();
    const std::vector<bool>& follows = loop_.options.hook_follows_at;
    const bool hook_follows = attempt.listener < follows.size() && follows[attempt.listener];
    auto task = [this, who, attempt = attempt, queued_at, queued = loop_.now, hook_follows,
                 check = std::move(check), rehash = loop_.options.rehash,
                 abandoned = password_checks_.begin(who.slot, loop_.now)]() mutable {
        if (abandoned->load()) return;
        // Guesses that were queued before their ban cost nothing, and tell nothing by their time.
        const auto waited = std::chrono::duration_cast<LoopTime>(SystemClock().now() - queued_at);
        if (loop_.status.auth_failures.banned(attempt.keys, queued + waited) ||
            must_wait(attempt, queued + waited)) {
            return loop_.post(
                [this, who, attempt = std::move(attempt), back = std::move(check)]() mutable {
                    if (loop_.find(who) != nullptr)
                        settle(who, check_password(who, attempt, std::move(back)));
                });
        }
        auto proof = check.run();
        if (proof == nullptr && hook_follows) {
            return loop_.post(
                [this, who, attempt = std::move(attempt), shown = check.take_password()] {
                    on_password_wrong(who, attempt, shown);
                });
        }
        if (proof != nullptr && proof->of_cluster && check.outdated() && rehash) {
            rehash(proof->username, check.take_password());
        }
        loop_.post([this, who, attempt = std::move(attempt), proof = std::move(proof)]() mutable {
            on_password_checked(who, attempt, std::move(proof));
        });
    };
    if (!loop_.options.passwords->submit(std::move(task), attempt.peer.network_hash(0))) {
        password_checks_.end(who.slot);
        loop_.metrics.add<Metric::Auth>(AuthResult::PasswordBusy);
        loop_.metrics.add<Metric::QueueRefused>(StageLabel::Pool);
        return over_limit(attempt, mqtt::ReasonCode::ServerBusy, "auth.password_workers");
    }
    return pending_outcome();
}

void Authenticator::on_password_checked(ClientKey who, const Attempt& attempt,
                                        std::unique_ptr<const Proof> proof) {
    loop_.metrics.observe<Metric::PasswordCheck>(
        std::chrono::nanoseconds(loop_.now - attempt.since));
    settle(who, conclude(who, attempt, std::move(proof)));
}

// In mosquitto-go-auth, any back end may let a client in.
void Authenticator::on_password_wrong(ClientKey who, Attempt attempt, const SecretText& password) {
    Client* const found = loop_.find(who);
    if (found == nullptr) return on_password_checked(who, attempt, nullptr);
    attempt.wrong_password = true;
    const AuthOutcome outcome = ask_hook(*found, attempt, password.view());
    if (outcome.kind == AuthOutcome::Kind::Pending) return;
    loop_.status.auth_failures.failed(attempt.keys, loop_.now);
    settle(who, outcome);
}

void Authenticator::settle(ClientKey who, const AuthOutcome& outcome) {
    Client* const found = loop_.find(who);
    if (found == nullptr || outcome.kind == AuthOutcome::Kind::Pending) return;
    password_checks_.end(who.slot);
    found->channel().on_authenticated(loop_.now, outcome);
    loop_.after_event(*found);
}

AuthOutcome Authenticator::ask_hook(Client& client, const Attempt& attempt,
                                    std::string_view password) {
    const ClientKey who = client.key();
    if (must_wait(attempt, loop_.now)) {
        return slow_down(who, attempt, SlowedLogins::Awaits::Guess,
                         [this, &client, attempt, held = SecretText(password)] {
                             return ask_hook(client, attempt, held.view());
                         });
    }
    HookClient asked;
    asked.client_id = attempt.client_id;
    asked.username = attempt.username;
    asked.password = SecretText(password);
    asked.address = attempt.peer.host();
    asked.port = attempt.peer.port;
    asked.listener = loop_.listener_url(attempt.listener);
    const TlsPeer* const peer = client.transport() != nullptr ? client.transport()->tls() : nullptr;
    if (peer != nullptr && peer->verified) {
        asked.certificate = true;
        asked.common_name = peer->common_name;
        asked.subject = peer->subject;
        asked.fingerprint_sha256 = peer->fingerprint_sha256;
        asked.dns_names = peer->dns_names;
        asked.uris = peer->uris;
        asked.emails = peer->emails;
    }
    // A wrong password for the file has to be charged, so that question is never dropped.
    const HookScheduling scheduling{
        attempt.peer.network_hash(0),
        attempt.wrong_password ? nullptr : password_checks_.begin(who.slot, loop_.now),
        loop_.status.auth_failures.repeats(attempt.keys)};
    const bool taken = loop_.options.hook != nullptr &&
                       loop_.options.hook->ask(
                           std::move(asked),
                           [this, who, attempt](HookVerdict got) {
                               loop_.post([this, who, attempt, verdict = std::move(got)]() mutable {
                                   on_hook_answered(who, attempt, std::move(verdict));
                               });
                           },
                           scheduling);
    if (!taken) {
        loop_.metrics.add<Metric::Auth>(AuthResult::HookUnavailable);
        return refused(mqtt::ReasonCode::ServerBusy, "the auth hook is overloaded or unavailable");
    }
    return pending_outcome();
}

void Authenticator::on_hook_answered(ClientKey who, const Attempt& attempt, HookVerdict verdict) {
    loop_.metrics.observe<Metric::AuthHook>(std::chrono::nanoseconds(loop_.now - attempt.since));
    if (!verdict.answered) {
        // An unavailable hook is not a failed login. A wrong password for the file still is, or
        // guesses would be unlimited during an outage.
        if (attempt.wrong_password) loop_.status.auth_failures.failed(attempt.keys, loop_.now);
        loop_.metrics.add<Metric::Auth>(AuthResult::HookUnavailable);
        const char* text = "the auth hook did not respond";
        log_refusal(attempt, text);
        return settle(who, refused(mqtt::ReasonCode::ServerUnavailable, text));
    }
    settle(who, conclude(who, attempt, std::move(verdict.proof)));
}

AuthOutcome Authenticator::await_keys(Client& client, WaitingToken waiting, std::string key_id) {
    const ClientKey who = client.key();
    const bool taken = loop_.options.key_url->demand(std::move(key_id), [this, who](bool answered) {
        loop_.post([this, who, answered] { on_keys_fetched(who, answered); });
    });
    if (!taken) {
        loop_.metrics.add<Metric::Auth>(AuthResult::JwtRefused);
        const char* text = "too many clients wait for the JWKS to be fetched";
        log_refusal(waiting.attempt, text);
        return refused(mqtt::ReasonCode::ServerBusy, text);
    }
    tokens_.insert_or_assign(who.slot, std::move(waiting));
    return pending_outcome();
}

void Authenticator::on_keys_fetched(ClientKey who, bool answered) {
    Client* const found = loop_.find(who);
    if (found == nullptr) return;
    const auto entry = tokens_.extract(who.slot);
    if (entry.empty()) return;
    Attempt& attempt = entry.mapped().attempt;
    AuthDecision decision;
    if (loop_.options.auth != nullptr) {
        Credentials shown;
        shown.listener = attempt.listener;
        shown.password = entry.mapped().token.view();
        shown.client_id = attempt.client_id;
        shown.now = {SystemClock().wall(), loop_.now};
        decision = loop_.options.auth->judge_token(shown);
        attempt.why = decision.why;
    }
    if (decision.kind == AuthDecision::Kind::Accepted)
        return settle(who, let_in(*found, attempt, std::move(decision.proof)));
    if (answered) return settle(who, turn_away(who, attempt));
    // The token may be good, so it is no failed attempt, and the client should try again.
    loop_.metrics.add<Metric::Auth>(AuthResult::JwtRefused);
    const char* text = "the JWT names an unknown key, and the JWKS could not be fetched";
    log_refusal(attempt, text);
    settle(who, refused(mqtt::ReasonCode::ServerUnavailable, text));
}

void Authenticator::end_expired(Client& client) {
    if (client.lifecycle.closed || client.auth.proof == nullptr || !client.auth.proof->ends_at)
        return;
    if (*client.auth.proof->ends_at > loop_.now) return;
    client.channel().disconnect(mqtt::ReasonCode::MaximumConnectTime, "the token has expired");
}

bool Authenticator::was_withdrawn(const ClientTransport& transport) const {
    const uint16_t listener = transport.listener();
    const TlsContext* const tls =
        listener < loop_.options.tls.size() ? loop_.options.tls[listener].get() : nullptr;
    return tls != nullptr && transport.withdrawn(*tls);
}

void Authenticator::review(const AffectedClients& affected) {
    walk_.add(affected, loop_.index, loop_.clients.size());
    go_on(kReviewedATurn);
}

void Authenticator::go_on(std::size_t work) {
    const auto now = SystemClock().wall();
    for (std::size_t done = 0; done < work && !walk_.done(); ++done, ++reviewed_) {
        Client* const client = loop_.client(walk_.next());
        if (client != nullptr && end_if_withdrawn(*client, now)) done += kWorkOfAnEnd;
    }
    if (walk_.done() || std::exchange(goes_on_, true)) return;
    loop_.post([this] {
        goes_on_ = false;
        go_on(kReviewedATurn);
    });
}

// add_affected_logins() has to name every client for which a change of `meta` can alter this.
bool Authenticator::end_if_withdrawn(Client& client, std::chrono::milliseconds now) {
    if (client.lifecycle.closed || client.transport() == nullptr || client.policy().trusted)
        return false;
    static const AuthChain kNoMethods{};
    const AuthChain& chain = loop_.options.auth != nullptr ? *loop_.options.auth : kNoMethods;
    const ClientTransport& transport = *client.transport();
    const Proof* const proof = client.auth.proof.get();
    const std::string_view user = proof != nullptr ? proof->username : std::string_view();
    const uint16_t listener = transport.listener();
    const bool waits = client.channel().state() < Channel::State::Attaching;  // is judged yet
    const bool holds =
        !was_withdrawn(transport) && refusal_of_name(loop_.options, proof) == nullptr &&
        (proof != nullptr ? chain.holds(*proof, listener) : waits || allows_anonymous(listener));
    const BanList* const bans = loop_.options.bans.get();
    const bool banned =
        bans != nullptr && bans->holds(user, client.channel().client_id(), transport.peer(), now);
    const bool same_groups = proof == nullptr || has_current_groups(loop_, *proof, listener);
    // A login that is under way finds its tenant when it ends.
    const bool placed = !waits || proof != nullptr || client.mount() != nullptr;
    const bool same_tenant = !placed || has_current_tenant(loop_.options, client, listener);
    if (holds && same_groups && same_tenant && !banned) return false;
    AccessDesk::revoke_will(client);
    if (!banned && proof != nullptr && client.channel().state() == Channel::State::Attaching) {
        // Clients take a CONNACK with 0x87 as final, and its credentials may still be right.
        client.channel().disconnect(mqtt::ReasonCode::ServerUnavailable,
                                    "the user was changed during the login; connect again");
    } else if (!holds) {
        client.channel().disconnect(mqtt::ReasonCode::NotAuthorized,
                                    "the client's credentials were revoked");
    } else if (!banned && !same_tenant) {
        client.channel().disconnect(mqtt::ReasonCode::NotAuthorized,
                                    "the client's tenant has changed or was removed");
    } else if (!banned) {
        client.channel().disconnect(mqtt::ReasonCode::NotAuthorized,
                                    "the groups of the client's user have changed");
    } else {
        client.channel().disconnect(mqtt::ReasonCode::AdministrativeAction, "the client is banned");
    }
    return true;
}

}  // namespace quorate::broker
