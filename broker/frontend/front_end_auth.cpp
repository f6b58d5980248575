// Who a client is: what it shows is judged by the chain, its password on the pool.
// Long, because every method has its own way to the one place where a client is let in.
#include <algorithm>
#include <utility>

#include "broker/frontend/front_end.h"
#include "broker/hook/auth_hook.h"
#include "proto/base/assert.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

AuthOutcome refused(mqtt::ReasonCode reason) {
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Refused;
    outcome.reason = reason;
    return outcome;
}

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

// `attempt`: a FrontEnd::Attempt.
void log_connect_limit(FrontEnd& front_end, const auto& attempt, std::string_view option) {
    front_end.log_limit({"connection refused: a limit was reached",
                         attempt.client_id.empty() ? attempt.peer.host() : attempt.client_id,
                         option});
}

// Of a refusal by FrontEnd::admit().
std::string_view admission_option(mqtt::ReasonCode reason) {
    return reason == mqtt::ReasonCode::QuotaExceeded ? "limits.max_connections_per_address"
                                                     : "limits.connect_rate_per_listener";
}

}  // namespace

AuthOutcome FrontEnd::authenticate(Client& client, const AuthenticateRequest& request) {
    if (request.step == AuthenticateRequest::Step::Continue) return end_exchange(client, request);
    if (request.step == AuthenticateRequest::Step::Reauthenticate) {
        return begin_exchange(client, request);
    }
    if (const uint8_t away = status_.sends_away.load(std::memory_order_relaxed); away != 0) {
        AuthOutcome outcome = refused(static_cast<mqtt::ReasonCode>(away));
        outcome.server_reference = options_.server_reference;
        return outcome;
    }
    const Connection* const connection = client.connection();
    Attempt attempt = attempt_of(client, request);
    if (connection != nullptr && connection->too_fast()) {
        metrics_.add<Metric::Throttled>(LimitLabel::ConnectRateAddress);
        log_connect_limit(*this, attempt, "limits.connect_rate_per_address");
        return refused(mqtt::ReasonCode::ConnectionRateExceeded);
    }
    const auto admitted = connection != nullptr ? admit(client, *connection) : mqtt::ReasonCode();
    if (mqtt::is_failure(admitted)) {
        log_connect_limit(*this, attempt, admission_option(admitted));
        return refused(admitted);
    }
    // What it has shown was judged by what held when its socket was accepted.
    if (connection != nullptr && was_withdrawn(*connection))
        return refused(mqtt::ReasonCode::NotAuthorized);
    if (overloaded(2)) {
        metrics_.add<Metric::Throttled>(LimitLabel::Memory);
        log_connect_limit(*this, attempt, "limits.memory_high_water");
        return refused(mqtt::ReasonCode::ServerBusy);
    }
    if (!request.method.empty()) return begin_exchange(client, request);
    if (on_ban_list(attempt, attempt.username)) return refused(mqtt::ReasonCode::Banned);
    const TlsPeer* const peer = connection != nullptr ? connection->tls() : nullptr;
    if (auto proof = AuthChain::proof_of_key(peer))
        return let_in(client, attempt, std::move(proof));
    AuthDecision decision;
    if (options_.auth != nullptr) {
        Credentials shown;
        shown.listener = attempt.listener;
        shown.username = request.username;
        shown.password = request.password;
        shown.peer = peer;
        shown.client_id = request.client_id;
        shown.now = {SystemClock().wall(), now_};
        decision = options_.auth->judge(shown);
    }
    if (decision.kind == AuthDecision::Kind::Accepted) {
        return let_in(client, attempt, std::move(decision.proof));
    }
    if (decision.kind == AuthDecision::Kind::Unknown && allows_anonymous(attempt.listener)) {
        return let_in(client, attempt, nullptr);
    }
    attempt.method = decision.method;
    attempt.why = decision.why;
    if (banned(attempt)) return refused(mqtt::ReasonCode::Banned);
    if (decision.kind == AuthDecision::Kind::Check) {
        return check_password(client, std::move(attempt), std::move(*decision.check));
    }
    if (decision.kind == AuthDecision::Kind::Ask) return ask_hook(client, attempt, request);
    const bool by_words =
        decision.kind == AuthDecision::Kind::Refused && decision.method != AuthMethod::Certificate;
    return turn_away(attempt, by_words ? mqtt::ReasonCode::BadUserNameOrPassword
                                       : mqtt::ReasonCode::NotAuthorized);
}

FrontEnd::Attempt FrontEnd::attempt_of(Client& client, const AuthenticateRequest& request) const {
    Attempt attempt;
    attempt.username = request.username.value_or(std::string_view());
    attempt.client_id = request.client_id;
    if (const Connection* connection = client.connection()) {
        attempt.peer = connection->peer();
        attempt.listener = connection->listener();
    }
    attempt.since = now_;
    attempt.mark =
        status_.auth_failures.mark_of(AttemptMark::Kind::Password, request.password.value_or(""));
    return attempt;
}

AuthOutcome FrontEnd::begin_exchange(Client& client, const AuthenticateRequest& request) {
    Attempt attempt = attempt_of(client, request);
    attempt.method = AuthMethod::Scram;
    attempt.mark = status_.auth_failures.mark_of(AttemptMark::Kind::ClientId, attempt.client_id);
    const auto hash = scram_hash(request.method);
    auto begun = hash ? ScramExchange::begin(*hash, request.data) : std::nullopt;
    // Since the method was offered the file may have changed.
    if (!begun || options_.auth == nullptr || !options_.auth->offers(*hash)) {
        // Nobody is named by it: a stranger could keep a user out.
        attempt.username.clear();
        attempt.why = "its first message is malformed, or asks for what is not offered";
        return turn_away(attempt, mqtt::ReasonCode::NotAuthorized);
    }
    attempt.username = begun->username();
    if (on_ban_list(attempt, attempt.username) || banned(attempt)) {
        return refused(mqtt::ReasonCode::Banned);
    }
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Continue;
    outcome.data = options_.auth->challenge(*begun, attempt.listener);
    client.exchange_ =
        std::make_unique<Client::Exchange>(Client::Exchange{std::move(*begun), attempt.client_id});
    return outcome;
}

// Who authenticates again must prove to be the user whose session it is.
AuthOutcome FrontEnd::end_exchange(Client& client, const AuthenticateRequest& request) {
    const auto exchange = std::exchange(client.exchange_, nullptr);
    ASSERT(exchange != nullptr, "a channel passes on an answer to a challenge alone");
    Attempt attempt = attempt_of(client, request);
    attempt.method = AuthMethod::Scram;
    attempt.client_id = exchange->client_id;
    attempt.mark = status_.auth_failures.mark_of(AttemptMark::Kind::ClientId, attempt.client_id);
    attempt.username = exchange->scram.username();
    attempt.why = "its answer is wrong, or there is no such user";
    if (banned(attempt)) return refused(mqtt::ReasonCode::Banned);
    const auto answer = exchange->scram.finish(request.data);
    auto proof = answer ? exchange->scram.take_proof() : nullptr;
    if (proof == nullptr || options_.auth == nullptr ||
        !options_.auth->holds(*proof, attempt.listener)) {
        return turn_away(attempt, mqtt::ReasonCode::NotAuthorized);
    }
    if (client.proof_ != nullptr && client.proof_->username != proof->username) {
        attempt.why = "it is another user than before";
        return turn_away(attempt, mqtt::ReasonCode::NotAuthorized);
    }
    AuthOutcome outcome = let_in(client, attempt, std::move(proof));
    outcome.data = *answer;
    return outcome;
}

AuthOutcome FrontEnd::let_in(Client& client, const Attempt& attempt,
                             std::unique_ptr<const Proof> proof) {
    AuthOutcome outcome;
    if (proof != nullptr) outcome.identity = proof->username;
    if (on_ban_list(attempt, outcome.identity)) return refused(mqtt::ReasonCode::Banned);
    // Who authenticates again is called what it was.
    if (client.proof_ == nullptr &&
        !options_.client_ids.fits(outcome.identity, attempt.client_id)) {
        metrics_.add<Metric::Auth>(AuthResult::Refused);
        log_refusal(attempt, "its Client Identifier is not its user's; see auth.client_ids");
        return refused(mqtt::ReasonCode::ClientIdentifierNotValid);
    }
    // Counted only now: or anybody could keep a client out who knows its id.
    const bool connects = client.proof_ == nullptr && !attempt.client_id.empty();
    const uint64_t who = hash64(attempt.client_id, hash64(outcome.identity));
    if (connects &&
        !status_.connects.take(who, options_.connects, options_.connects_period, now_)) {
        metrics_.add<Metric::Throttled>(LimitLabel::Flapping);
        log_connect_limit(*this, attempt, "limits.flapping_rate");
        log_refusal(attempt, "it connects too often; see limits.flapping_rate");
        return refused(mqtt::ReasonCode::Banned);
    }
    if (client.proof_ == nullptr &&
        !status_.budgets.connect_as(options_.shared, outcome.identity, now_)) {
        metrics_.add<Metric::Throttled>(LimitLabel::ConnectRateUser);
        log_connect_limit(*this, attempt, "limits.connect_rate_per_user");
        log_refusal(attempt, "its user connects too often; see limits.connect_rate_per_user");
        return refused(mqtt::ReasonCode::ConnectionRateExceeded);
    }
    metrics_.add<Metric::Auth>(proof == nullptr ? AuthResult::Anonymous
                                                : accepted_by(proof->method));
    client.proof_ = std::move(proof);
    return outcome;
}

bool FrontEnd::lets_anonymous_in() const {
    return std::ranges::find(options_.anonymous_at, true) != options_.anonymous_at.end();
}

bool FrontEnd::on_ban_list(const Attempt& attempt, std::string_view user) {
    const bool listed =
        options_.bans != nullptr &&
        options_.bans->holds(user, attempt.client_id, attempt.peer, SystemClock().wall());
    if (!listed) return false;
    metrics_.add<Metric::Auth>(AuthResult::Banned);
    log_refusal(attempt, "it is on the list of bans");
    return true;
}

bool FrontEnd::banned(const Attempt& attempt) {
    if (!status_.auth_failures.banned(attempt.username, attempt.peer, now_, attempt.mark))
        return false;
    metrics_.add<Metric::Throttled>(LimitLabel::AuthFailures);
    log_connect_limit(*this, attempt, "limits.auth_failure_rate");
    log_refusal(attempt, "too many failures before; see limits.auth_failure_rate");
    return true;
}

AuthOutcome FrontEnd::turn_away(const Attempt& attempt, mqtt::ReasonCode reason) {
    status_.auth_failures.failed(attempt.username, attempt.peer, now_, attempt.mark);
    metrics_.add<Metric::Auth>(refused_by(attempt.method));
    log_refusal(attempt, attempt.why);
    return refused(reason);
}

void FrontEnd::log_refusal(const Attempt& attempt, const char* why) const {
    log_.info("authentication refused", {{"user", attempt.username},
                                         {"client", attempt.client_id},
                                         {"peer", attempt.peer.text()},
                                         {"why", why}});
    if (options_.audit == nullptr) return;
    const uint64_t cause = hash64(attempt.username, hash64(attempt.peer.host(), hash64(why)));
    if (!options_.audit->due(cause)) return;
    AuditEntry entry;
    entry.act = "connect";
    entry.client = shortened(attempt.client_id);
    entry.from = attempt.peer.text();
    entry.on = shortened(attempt.username);  // that it gave
    entry.result = std::string("refused: ") + why;
    options_.audit->note(std::move(entry), AuditSide::Client);
}

AuthOutcome FrontEnd::check_password(Client& client, Attempt attempt, PasswordCheck check) {
    const Waiting who{client.slot(), client.generation()};
    const auto queued_at = SystemClock().now();
    auto task = [this, who, attempt, queued_at, check = std::move(check), rehash = options_.rehash,
                 abandoned = password_checks_.begin(who.slot, now_)]() mutable {
        if (abandoned->load()) return;
        // Guesses that were queued before their ban cost nothing, and tell nothing by their time.
        const auto waited = std::chrono::duration_cast<LoopTime>(SystemClock().now() - queued_at);
        if (status_.auth_failures.banned(attempt.username, attempt.peer, attempt.since + waited,
                                         attempt.mark)) {
            return post([this, who, attempt = std::move(attempt)] {
                (void)banned(attempt);  // counts and logs it
                settle(who, refused(mqtt::ReasonCode::Banned));
            });
        }
        auto proof = check.run();
        if (proof != nullptr && proof->of_cluster && check.outdated() && rehash) {
            rehash(proof->username, check.take_password());
        }
        post([this, who, attempt = std::move(attempt), proof = std::move(proof)]() mutable {
            on_password_checked(who, attempt, std::move(proof));
        });
    };
    if (!options_.passwords->submit(std::move(task), attempt.peer.network_hash(0))) {
        password_checks_.end(who.slot);
        log_connect_limit(*this, attempt, "auth.password_workers");
        metrics_.add<Metric::Auth>(AuthResult::PasswordBusy);
        metrics_.add<Metric::QueueRefused>(StageLabel::Pool);
        return refused(mqtt::ReasonCode::ServerBusy);
    }
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Pending;
    return outcome;
}

// The client may be gone; a failure counts all the same, or guessing would cost nothing to who does
// not wait for the answer. And who sent many guesses at once learns from no more of them than from
// as many one after the other.
void FrontEnd::on_password_checked(Waiting who, const Attempt& attempt,
                                   std::unique_ptr<const Proof> proof) {
    metrics_.observe<Metric::PasswordCheck>(std::chrono::nanoseconds(now_ - attempt.since));
    Client* const found = client(who.slot);
    const bool there = found != nullptr && found->generation() == who.generation;
    // The user may have been taken out of the file meanwhile.
    const bool right = proof != nullptr && options_.auth != nullptr &&
                       options_.auth->holds(*proof, attempt.listener);
    if (right && !there) return;
    AuthOutcome outcome;
    if (banned(attempt)) {
        outcome = refused(mqtt::ReasonCode::Banned);
    } else if (right) {
        outcome = let_in(*found, attempt, std::move(proof));
    } else {
        outcome = turn_away(attempt, mqtt::ReasonCode::BadUserNameOrPassword);
    }
    settle(who, outcome);
}

void FrontEnd::settle(Waiting who, const AuthOutcome& outcome) {
    Client* const found = client(who.slot);
    if (found == nullptr || found->generation() != who.generation) return;
    password_checks_.end(who.slot);
    found->channel().on_authenticated(now_, outcome);
    after_event(*found);
}

AuthOutcome FrontEnd::ask_hook(Client& client, const Attempt& attempt,
                               const AuthenticateRequest& request) {
    HookClient asked;
    asked.client_id = attempt.client_id;
    asked.username = attempt.username;
    asked.password = SecretText(request.password.value_or(std::string_view()));
    asked.address = attempt.peer.host();
    asked.listener = listener_url(attempt.listener);
    const TlsPeer* const peer =
        client.connection() != nullptr ? client.connection()->tls() : nullptr;
    if (peer != nullptr && peer->verified) {
        asked.certificate = true;
        asked.common_name = peer->common_name;
        asked.fingerprint_sha256 = peer->fingerprint_sha256;
        asked.dns_names = peer->dns_names;
        asked.uris = peer->uris;
        asked.emails = peer->emails;
    }
    const Waiting who{client.slot(), client.generation()};
    const bool taken = options_.hook != nullptr &&
                       options_.hook->ask(asked, [this, who, attempt](HookVerdict got) {
                           post([this, who, attempt, verdict = std::move(got)]() mutable {
                               on_hook_answered(who, attempt, std::move(verdict));
                           });
                       });
    if (!taken) {
        metrics_.add<Metric::Auth>(AuthResult::HookUnavailable);
        return refused(mqtt::ReasonCode::ServerBusy);
    }
    AuthOutcome outcome;
    outcome.kind = AuthOutcome::Kind::Pending;
    return outcome;
}

void FrontEnd::on_hook_answered(Waiting who, const Attempt& attempt, HookVerdict verdict) {
    metrics_.observe<Metric::AuthHook>(std::chrono::nanoseconds(now_ - attempt.since));
    if (!verdict.answered) {
        // Nobody knows who it is: it failed at nothing.
        metrics_.add<Metric::Auth>(AuthResult::HookUnavailable);
        log_refusal(attempt, "the service of auth.hook does not answer");
        return settle(who, refused(mqtt::ReasonCode::ServerUnavailable));
    }
    Client* const found = client(who.slot);
    const bool there = found != nullptr && found->generation() == who.generation;
    // As with passwords: since the question others may have failed, or the chain have changed.
    const bool right = verdict.proof != nullptr && options_.auth != nullptr &&
                       options_.auth->holds(*verdict.proof, attempt.listener);
    if (right && !there) return;
    if (banned(attempt)) {
        settle(who, refused(mqtt::ReasonCode::Banned));
    } else if (!right) {
        settle(who, turn_away(attempt, mqtt::ReasonCode::BadUserNameOrPassword));
    } else {
        settle(who, let_in(*found, attempt, std::move(verdict.proof)));
    }
}

void FrontEnd::end_expired(Client& client) {
    if (client.closed_ || client.proof_ == nullptr || !client.proof_->ends_at) return;
    if (*client.proof_->ends_at > now_) return;
    client.channel().disconnect(mqtt::ReasonCode::MaximumConnectTime, "its token has expired");
}

bool FrontEnd::was_withdrawn(const Connection& connection) const {
    const uint16_t listener = connection.listener();
    const TlsContext* const tls =
        listener < options_.tls.size() ? options_.tls[listener].get() : nullptr;
    return tls != nullptr && connection.withdrawn(*tls);
}

void FrontEnd::end_withdrawn() {
    const AuthChain no_methods{};
    const AuthChain& chain = options_.auth != nullptr ? *options_.auth : no_methods;
    const BanList nobody;
    const BanList& bans = options_.bans != nullptr ? *options_.bans : nobody;
    const auto now = SystemClock().wall();
    for (const auto& client : clients_) {
        if (client == nullptr || client->closed_ || client->connection() == nullptr) continue;
        const Connection& connection = *client->connection();
        const Proof* const proof = client->proof_.get();
        const std::string_view user = proof != nullptr ? proof->username : std::string_view();
        const uint16_t listener = connection.listener();
        const bool waits = client->channel().state() < Channel::State::Attaching;  // is judged yet
        const bool holds =
            !was_withdrawn(connection) && (proof != nullptr ? chain.holds(*proof, listener)
                                                            : waits || allows_anonymous(listener));
        const bool banned = bans.holds(user, client->channel().client_id(), connection.peer(), now);
        if (holds && !banned) continue;
        client->will_denied_ = true;
        if (!holds) {
            client->channel().disconnect(mqtt::ReasonCode::NotAuthorized,
                                         "its credentials were withdrawn");
        } else {
            client->channel().disconnect(mqtt::ReasonCode::AdministrativeAction, "it was banned");
        }
    }
}

}  // namespace quorate::broker
