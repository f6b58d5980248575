// Authenticates clients. The AuthChain checks their credentials, and a work pool hashes passwords.
//
// Thread: the event loop's; the pool, the auth hook and the JWKS fetch post their results to it.
// Owner: the front-end. Errors: a refusal is counted, logged and audited. Bounded: a client has at
// most one password check, SCRAM exchange or waiting token.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "broker/auth/scram.h"
#include "broker/frontend/admission.h"
#include "broker/frontend/password_checks.h"
#include "broker/frontend/slowed_logins.h"

namespace quorate::broker {

struct HookVerdict;

class Authenticator {
  public:
    Authenticator(LoopContext& loop, Admission& admission);

    [[nodiscard]] AuthOutcome authenticate(Client& client, const AuthenticateRequest& request);
    // Generates a client ID for an authenticated client that sent none.
    [[nodiscard]] std::string make_client_id(const Client& client);
    void tick() { slowed_.tick(); }
    void end_expired(Client& client);
    // Disconnects those of these clients whose credentials the current chain no longer accepts,
    // whose stored groups or tenant have changed, or who are banned. Many take several turns.
    void review(const AffectedClients& affected);
    [[nodiscard]] bool reviewing() const { return !walk_.done(); }
    // Does the rest of the review in this turn.
    void finish_review() { go_on(SIZE_MAX); }
    // How many clients all reviews have looked at.
    [[nodiscard]] uint64_t reviewed() const { return reviewed_; }
    void on_closed(const Client& client) {
        password_checks_.on_closed(client.slot(), loop_.now);
        exchanges_.erase(client.slot());
        tokens_.erase(client.slot());
    }

  private:
    struct Exchange {
        ScramExchange scram;
        std::string client_id;  // as given in CONNECT
    };
    // Describes one attempt to log in. `method` is empty if no method recognized the credentials.
    struct Attempt {
        std::string username;  // Both names are as the client gave them.
        std::string client_id;
        PeerAddress peer;
        uint16_t listener = 0;
        std::optional<AuthMethod> method;
        const char* why = "";
        LoopTime since{0};
        AuthFailures::Keys keys;
        bool guess = false;  // A different password could have succeeded.
        mqtt::ReasonCode refusal = mqtt::ReasonCode::BadUserNameOrPassword;
        std::string data;             // the final SCRAM message for an accepted client
        bool wrong_password = false;  // The password check failed, and the hook is asked next.
    };
    struct WaitingToken {
        Attempt attempt;
        SecretText token;
    };
    // Creates the record of a new attempt, whose outcome is still open.
    [[nodiscard]] Attempt attempt_of(Client& client, const AuthenticateRequest& request) const;
    [[nodiscard]] AuthOutcome ask_chain(Client& client, const AuthenticateRequest& request,
                                        Attempt attempt);
    // These two run the steps of SCRAM, which arrive in CONNECT and AUTH packets.
    [[nodiscard]] AuthOutcome begin_exchange(Client& client, const AuthenticateRequest& request);
    [[nodiscard]] AuthOutcome end_exchange(Client& client, const AuthenticateRequest& request);
    // Accepts an authenticated client, unless a last check (tenant, ban, client ID, connect rate)
    // refuses it. `proof` is null for an anonymous client.
    [[nodiscard]] AuthOutcome let_in(Client& client, const Attempt& attempt,
                                     std::unique_ptr<const Proof> proof);
    // Runs for the claimed user name before the password check, and again for the proven name.
    [[nodiscard]] bool on_ban_list(const Attempt& attempt, std::string_view user,
                                   std::string_view stored_id);
    // Gives an authenticated client the mount of its tenant or listener, or returns its refusal.
    [[nodiscard]] std::optional<AuthOutcome> place(Client& client, const Attempt& attempt,
                                                   const Proof* proof);
    [[nodiscard]] bool allows_anonymous(uint16_t listener) const {
        return listener < loop_.options.anonymous_at.size() && loop_.options.anonymous_at[listener];
    }
    // Returns true if this user has recently failed too often from this address.
    [[nodiscard]] bool banned(const Attempt& attempt);
    [[nodiscard]] AuthOutcome refuse_banned(ClientKey who, const Attempt& attempt);
    void log_refusal(const Attempt& attempt, const char* why) const;
    // Logs that `option` refuses the attempt.
    AuthOutcome over_limit(const Attempt& attempt, mqtt::ReasonCode reason, const char* option);
    [[nodiscard]] AuthOutcome turn_away(ClientKey who, const Attempt& attempt);
    // Finishes an attempt after its check. `proof` is null if that failed. The client may be gone.
    [[nodiscard]] AuthOutcome conclude(ClientKey who, const Attempt& attempt,
                                       std::unique_ptr<const Proof> proof);
    // Delays a login until its address is below the failure rate; resume() then gives the outcome.
    template <typename Resume>
    [[nodiscard]] AuthOutcome slow_down(ClientKey who, const Attempt& attempt,
                                        SlowedLogins::Awaits awaits, Resume resume);
    [[nodiscard]] bool must_wait(const Attempt& attempt, LoopTime now) const {
        return attempt.guess && !loop_.status.auth_failures.may_guess(attempt.keys, now);
    }
    void set_mark(Attempt& attempt, AttemptMark::Kind kind, std::string_view text) const;
    [[nodiscard]] AuthOutcome check_password(ClientKey who, const Attempt& attempt,
                                             PasswordCheck check);
    [[nodiscard]] AuthOutcome submit_check(ClientKey who, const Attempt& attempt,
                                           PasswordCheck check);
    void on_password_checked(ClientKey who, const Attempt& attempt,
                             std::unique_ptr<const Proof> proof);
    [[nodiscard]] AuthOutcome ask_hook(Client& client, const Attempt& attempt,
                                       std::string_view password);
    void on_password_wrong(ClientKey who, Attempt attempt, const SecretText& password);
    void on_hook_answered(ClientKey who, const Attempt& attempt, HookVerdict verdict);
    // Waits for a JWKS fetch, since the token names a key that the issuer may have just published.
    [[nodiscard]] AuthOutcome await_keys(Client& client, WaitingToken waiting, std::string key_id);
    void on_keys_fetched(ClientKey who, bool answered);
    // Passes the outcome to a client that waits for it. Does nothing if the client is gone.
    void settle(ClientKey who, const AuthOutcome& outcome);
    // Returns true if the client's certificate or pre-shared key is no longer valid.
    [[nodiscard]] bool was_withdrawn(const ClientTransport& transport) const;
    void go_on(std::size_t work);
    // Returns true if it has ended the client.
    bool end_if_withdrawn(Client& client, std::chrono::milliseconds now);

    LoopContext& loop_;
    Admission& admission_;
    PasswordChecks password_checks_;
    SlowedLogins slowed_;
    std::unordered_map<uint32_t, Exchange> exchanges_;   // by slot, while a client is in SCRAM
    std::unordered_map<uint32_t, WaitingToken> tokens_;  // by slot, while keys are fetched
    ClientWalk walk_;
    bool goes_on_ = false;  // The next slice of `walk_` is posted.
    uint64_t reviewed_ = 0;
};

}  // namespace quorate::broker
