// Who a client is, by the methods that are asked at its listener, in their order: the first one
// that knows the credentials decides.
//
//   judge() ──► Accepted, Refused, Unknown (nothing was shown)
//          └──► Check ──PasswordCheck::run()──► a proof, or refused
//
// Users with passwords come from the listener's file and from the cluster. Where both are asked and
// both know a name, the first decides. A cluster user without a password is unknown to both.
//
// Thread: any; immutable. Owner: shared by the loops; a reload makes another one. Errors: load()
// names the method and what was expected of its file; nothing of a faulty set is used.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth/password_file.h"
#include "broker/auth/principal.h"
#include "broker/auth/secret.h"
#include "broker/auth/token_verifier.h"
#include "broker/auth/verified_passwords.h"
#include "broker/net/stages/tls_context.h"

namespace quorate::broker {

// Which name of a certificate is the user's.
enum class CertificateName : uint8_t { None, CommonName, Dns, Uri, Email, Subject };

// What a listener has in place of the members of AuthOptions; None and empty: nothing of its own.
struct ListenerAuthOptions {
    std::string url{};
    CertificateName certificate_name = CertificateName::None;
    std::string password_file{};
};

struct AuthOptions {
    std::vector<std::vector<AuthMethod>> chains{};  // by listener
    CertificateName certificate_name = CertificateName::None;
    std::string password_file{};  // empty: only listeners have one
    TokenOptions tokens{};        // without a file: no chain has Jwt
    uint64_t seed = 0;            // secret, the same while the process runs
    std::string scram_key{};      // secret, the same on all nodes; empty: one of this process
    std::vector<ListenerAuthOptions> listeners{};    // by listener; may be shorter than `chains`
    std::string password_dir{};                      // adds its users to those of `password_file`
    std::vector<std::string> stored_groups_allow{};  // see login_name()
    std::vector<std::string> password_users_may_use{};  // likewise
    // The methods of this node that take a name from elsewhere than a list of passwords.
    std::vector<Login> other_logins{};
    bool ignore_acl_claim = false;
};

// A file of AuthOptions that cannot be used.
struct AuthFault {
    AuthMethod method = AuthMethod::PasswordFile;
    std::string expected;
    std::optional<std::size_t> listener{};  // whose own file it is
    bool warning = false;                   // the rest of the file is used
    bool of_directory = false;
};

// What a client shows for itself in CONNECT. Views live as long as the call.
struct Credentials {
    uint16_t listener = 0;
    std::optional<std::string_view> username{};
    std::optional<std::string_view> password{};
    const TlsPeer* peer = nullptr;  // null: no TLS
    std::string_view client_id{};   // empty when one is to be assigned
    TokenVerifier::Moment now{};
};

// A password that is still to be compared; takes milliseconds of a processor.
class PasswordCheck {
  public:
    // `proof`: who the client is if the password is right; null: nobody, whatever it gave.
    PasswordCheck(std::string_view password, const PasswordHash& hash,
                  std::unique_ptr<const Proof> proof)
        : password_(password), hash_(hash), proof_(std::move(proof)) {}

    // Lets run() skip the slow hash for a password that was verified shortly before `now`.
    void use(std::shared_ptr<VerifiedPasswords> verified, VerifiedPasswords::Time now) {
        verified_ = std::move(verified);
        now_ = now;
    }
    // Null when it is refused. Once.
    [[nodiscard]] std::unique_ptr<const Proof> run() {
        const bool right = verified_ != nullptr ? verified_->matches(hash_, password_.view(), now_)
                                                : hash_.matches(password_.view());
        return right ? std::move(proof_) : nullptr;
    }
    [[nodiscard]] bool outdated() const { return hash_.outdated(); }
    // Of the user's Proof, before run(); 0: there is no such user.
    [[nodiscard]] uint64_t entry() const { return proof_ != nullptr ? proof_->entry | 1U : 0; }
    // After run().
    [[nodiscard]] SecretText take_password() { return std::move(password_); }

  private:
    SecretText password_;
    PasswordHash hash_;
    std::unique_ptr<const Proof> proof_;
    std::shared_ptr<VerifiedPasswords> verified_;
    VerifiedPasswords::Time now_{0};
};

struct AuthDecision {
    enum class Kind : uint8_t {
        Accepted,  // `proof` says who it is
        Refused,   // by `method`; none: no method knew the credentials
        Unknown,   // nothing was shown: whether anonymous clients are let in decides
        Check,     // `check` decides
        Ask,       // the service of the operator's decides: see broker/hook
    };
    Kind kind = Kind::Unknown;
    std::optional<AuthMethod> method{};
    const char* why =
        "no credentials, and anonymous access is not allowed";  // should it be refused; for the log
                                                                // alone
    std::unique_ptr<const Proof> proof{};
    std::optional<PasswordCheck> check{};
    std::string unknown_key_id{};  // of a refused token that newer keys may verify
};

// Proof::entry of AuthMethod::Certificate, where it is no CertificateName.
inline constexpr uint64_t kSharedKeyEntry = 0xFF;
inline constexpr uint64_t kConfiguredEntry = 0xFE;

struct Identity {
    std::vector<std::string> groups{};  // all count for rules that deny, and for quotas
    StoredGroups stored{};
    std::optional<Login> login{};
};

// The tenants that these groups name.
[[nodiscard]] std::vector<std::string> tenants_among(std::span<const std::string> groups);
[[nodiscard]] Login login_of(const Proof& proof);
// As options, groups and commands write it.
[[nodiscard]] std::string_view login_name(Login login);
[[nodiscard]] std::optional<Login> login_named(std::string_view name);

class AuthChain {
  public:
    // Null when a file cannot be used; then `faults` says which.
    [[nodiscard]] static std::shared_ptr<const AuthChain> load(const AuthOptions& options,
                                                               std::vector<AuthFault>& faults);

    [[nodiscard]] AuthDecision judge(const Credentials& shown) const;
    // Once more, for a token that had an unknown key: Accepted or Refused.
    [[nodiscard]] AuthDecision judge_token(const Credentials& shown) const;
    // Of a client that has a key of the listener's `tls.psk_file`: it is who the key is for,
    // whatever else it says. Null for any other. Needs no chain.
    [[nodiscard]] static std::unique_ptr<const Proof> proof_of_key(const TlsPeer* peer);
    // SCRAM, for users with passwords: it is no method of a chain, since the client names it.
    [[nodiscard]] bool offers(ScramHash hash) const;
    // The server's first answer to a client that begins so. Who has no line for it is asked
    // something that nobody can answer, and that is the same with each node and after a restart.
    [[nodiscard]] std::string challenge(ScramExchange& exchange, uint16_t listener) const;
    // The same with other users of the cluster; null: none.
    [[nodiscard]] std::shared_ptr<const AuthChain> with_cluster_users(
        std::shared_ptr<const UserDirectory> users) const;
    // Whether only the cluster's users can differ.
    [[nodiscard]] bool has_files_of(const AuthChain& other) const {
        return verified_ == other.verified_ && key_changes_ == other.key_changes_;
    }
    [[nodiscard]] const TokenKeys& token_keys() const { return tokens_.keys(); }
    // The same with these keys of tokens, which came from a URL.
    [[nodiscard]] std::shared_ptr<const AuthChain> with_token_keys(const TokenKeys& keys) const;
    // Of the cluster, or of the file of the listener with this URL; none: there is no such user.
    // The URL may be another node's: then any file counts, first one where the user has this
    // `mark`.
    [[nodiscard]] std::optional<PasswordUser> user(AuthMethod list, std::string_view name,
                                                   std::string_view listener_url = {},
                                                   uint64_t mark = 0) const;
    // Why a name that a method has proved is refused all the same, for the log; null: it is not.
    // The user may have been removed, or have a password and no leave to use this method.
    [[nodiscard]] const char* refusal(std::string_view name, Login login) const;
    [[nodiscard]] bool was_removed(std::string_view name) const;
    [[nodiscard]] bool in_password_file(std::string_view name) const;
    // The tenant into which a line of this node puts the name. Empty: none does.
    [[nodiscard]] std::string_view tenant_of_line(std::string_view name) const;
    // Why a login that has found no tenant is refused; null: it is not. A line has put its name
    // into one, and the listener's line does not say $no-tenant.
    [[nodiscard]] const char* refusal_outside_tenants(std::string_view name,
                                                      std::string_view listener_url) const;
    // Of the listener at this position; null: it has none.
    [[nodiscard]] const PasswordFile* password_file(std::size_t listener) const {
        return listener < listeners_.size() ? listeners_[listener].passwords.get() : nullptr;
    }
    // Whether the cluster or a password file has a user of this name.
    [[nodiscard]] bool knows(std::string_view name) const;
    // The names of the password files that need a tombstone in time: those in a tenant, and those
    // that another method could use more freely without their lines. The views live as long as the
    // chain.
    [[nodiscard]] std::vector<std::string_view> guarded_lines() const;
    [[nodiscard]] bool guards_line(std::string_view name) const;
    [[nodiscard]] bool may_guard_lines() const;
    // The methods of this listener's chain that could let in a client as this user.
    [[nodiscard]] std::vector<Login> possible_logins(std::string_view name,
                                                     uint16_t listener) const;
    // `entry`: of a token's Proof, also one of an earlier process.
    [[nodiscard]] bool has_token_key(uint64_t entry) const { return tokens_.holds(entry); }
    // Whether what an earlier chain let in at this listener still would be: by the same name of a
    // certificate, as a user with the same line, by the same key.
    [[nodiscard]] bool holds(const Proof& proof, uint16_t listener) const;
    // With the present groups of a cluster user. Null unless its password is the one that was
    // proved.
    [[nodiscard]] std::unique_ptr<const Proof> renewed(const Proof& proof, uint16_t listener) const;
    // The groups of a name, for every login, will and preview: `own`, which the method gave, and
    // those of its stored user. That is the cluster's, or else that of the listener's file. If both
    // exist, the limits of the line stay.
    [[nodiscard]] Identity identify(std::string_view name, std::optional<Login> login,
                                    std::span<const std::string> own,
                                    std::string_view listener_url) const;
    // The tenants that the stored users of the proved name belong to. Groups of a token or of the
    // auth hook name none, since clients can often choose those themselves.
    [[nodiscard]] std::vector<std::string> stored_tenants(const Proof& proof,
                                                          std::string_view listener_url) const;
    // As identify(), without a connection. Without `login`, the likeliest one is assumed; an empty
    // URL stands for any listener.
    [[nodiscard]] Identity preview(std::string_view name, std::optional<Login> login,
                                   std::vector<std::string> own,
                                   std::string_view listener_url) const;

  private:
    struct Listener {
        std::string url;
        std::vector<AuthMethod> chain;
        CertificateName certificate_name = CertificateName::None;
        std::shared_ptr<const PasswordFile> passwords;  // null: it has no file
    };

    void load_listeners(const AuthOptions& options, std::vector<AuthFault>& faults);
    void load_tokens(const TokenOptions& options, std::vector<AuthFault>& faults);
    [[nodiscard]] bool asks(AuthMethod method, uint16_t listener) const;
    [[nodiscard]] bool needs_tombstone(const PasswordUser& line) const;
    [[nodiscard]] bool has_no_password(std::string_view name) const;
    [[nodiscard]] std::vector<std::string> stored_groups(std::string_view name,
                                                         std::string_view listener_url) const;
    [[nodiscard]] std::optional<PasswordUser> line_of(std::string_view name,
                                                      std::string_view listener_url,
                                                      uint64_t mark = 0) const;
    // The groups of a line that limit its name, and that the cluster user of this name lacks.
    [[nodiscard]] std::vector<std::string> limits_of_line(std::string_view name,
                                                          std::string_view listener_url) const;
    [[nodiscard]] bool groups_allow(Login login, std::span<const std::string> stored) const;
    [[nodiscard]] bool open_to_password_users(Login login) const;
    [[nodiscard]] Login likeliest_login(std::string_view name, std::string_view listener_url) const;
    // Null: it is another method, or has no users.
    [[nodiscard]] const UserDirectory* users_of(AuthMethod method, uint16_t listener) const;
    // Calls visit(method, users) for each of this listener, in their order.
    template <typename Visit>
    void each_users(uint16_t listener, Visit visit) const;
    // As the first of this listener's lists has it that knows the name.
    [[nodiscard]] std::optional<PasswordUser> user_of(std::string_view name,
                                                      uint16_t listener) const;
    // Of one of this listener's users, if it has any.
    [[nodiscard]] std::optional<PasswordHash> stand_in(std::string_view name,
                                                       uint16_t listener) const;
    [[nodiscard]] std::unique_ptr<const Proof> proof_of(const PasswordUser& known,
                                                        AuthMethod method) const;
    // Nothing: the method does not know what was shown.
    [[nodiscard]] std::optional<AuthDecision> ask(AuthMethod method,
                                                  const Credentials& shown) const;
    [[nodiscard]] std::optional<AuthDecision> ask_certificate(const Credentials& shown) const;
    [[nodiscard]] std::optional<AuthDecision> ask_passwords(AuthMethod method,
                                                            const Credentials& shown) const;
    [[nodiscard]] std::optional<AuthDecision> ask_tokens(const Credentials& shown) const;
    [[nodiscard]] static std::optional<AuthDecision> ask_hook(const Credentials& shown);
    // A token is never compared with a user's password: that would take longer for who is known.
    [[nodiscard]] bool shows_token(const Credentials& shown) const;

    std::vector<Listener> listeners_;
    std::shared_ptr<const UserDirectory> cluster_users_;  // null: there are none
    TokenVerifier tokens_;                                // without keys when no chain asks it
    uint64_t key_changes_ = 0;                            // since the load
    std::string scram_key_;                               // of what nobody can answer
    std::shared_ptr<VerifiedPasswords> verified_;         // null: none are kept
    std::vector<std::string> stored_groups_allow_;
    std::vector<std::string> password_users_may_use_;
    std::vector<Login> other_logins_;
    bool ignore_acl_claim_ = false;
    bool lines_name_tenants_ = false;
};

}  // namespace quorate::broker
