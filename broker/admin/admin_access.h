// Who administers, and how much he may: tokens with roles, and those that need none.
//
//     admin.socket          root and the broker's own account: everything
//     a certificate         of admin.tls.ca: everything
//     a token               what its role says; "authorization: Bearer TOKEN"
//     a JWT, sent likewise  what admin.jwt.roles gives its groups
//     loopback, else        everything; once any node has a login method, only for root and the
//                           broker's own account; nothing with admin.tokens_file or admin.jwt.keys
//
// A file of tokens has lines such as name:role:HASH, as `quorate --hash-token` makes them. A token
// is random and long, so a fast hash will do. Those that `quoratectl token issue` has made count
// beside them.
//
// Thread: any. Owner: the service. Errors: of the file: its name and line, never what is in it.
// Spec: reliability §6 (Admin).
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin_types/security.h"
#include "proto/base/result.h"
#include "proto/base/text_file.h"
#include "proto/base/warnings.h"

namespace grpc {
class ServerContext;
class Status;
}  // namespace grpc

namespace quorate::broker {

// Operate and Inspect each add to Read, and neither includes the other.
enum class AdminRole : uint8_t {
    Read,               // look
    Inspect,            // also at payloads
    Operate,            // what can be taken back: drain a node, disconnect a client
    Admin,              // everything, also what shows or changes secrets
    InspectAndOperate,  // of a JWT with groups for both; no request needs it
};

[[nodiscard]] constexpr bool includes(AdminRole held, AdminRole needed) {
    if (held == AdminRole::InspectAndOperate) return needed != AdminRole::Admin;
    return held == needed || held == AdminRole::Admin || needed == AdminRole::Read;
}

[[nodiscard]] std::string_view to_string(AdminRole role);

using IssuedTokens = std::function<std::optional<IssuedToken>(std::string_view hash)>;
// A random token, whose hash is put into `record`. InvalidArgument for its name or role.
[[nodiscard]] Result<std::string> make_token(IssuedToken& record);

class AdminTokens {
  public:
    static constexpr std::size_t kTokensMax = 1024;
    static constexpr std::size_t kTokenBytesMin = 32;

    struct Holder {
        std::string name;
        AdminRole role = AdminRole::Read;
    };

    [[nodiscard]] static Result<AdminTokens> parse(std::string_view text, const std::string& file);
    [[nodiscard]] static Result<AdminTokens> read(const std::string& file);
    // Null: nobody has it. Takes as long for every token.
    [[nodiscard]] const Holder* find(std::string_view token) const;
    // About repeated names and tokens, each as "FILE:LINE: cause".
    [[nodiscard]] std::vector<std::string> warnings() const { return warnings_.list(); }

  private:
    using Hash = std::array<unsigned char, 32>;  // SHA-256

    struct Line {
        Holder holder;
        Hash hash;
        std::size_t number = 0;
    };

    void add(Line made, const TextLine& at);

    std::vector<Line> lines_;
    Warnings warnings_;
};

// `quorate --hash-token NAME`: a line for the file, of the token on standard input. Returns the
// exit code. Thread: main.
[[nodiscard]] int hash_token(const std::string& name, const std::string& role);

// What a token or a call proves.
struct AdminLogin {
    enum class Verdict : uint8_t {
        Accepted,
        Unauthenticated,
        NoRole,       // a valid JWT without a mapped group
        Unavailable,  // the key of a JWT has not been fetched; a later try may succeed
    };

    Verdict verdict = Verdict::Unauthenticated;
    std::string who{};  // as in the audit log, such as "token ops" or "jwt ann"; empty: not known
    AdminRole role = AdminRole::Read;
    std::string refusal{};  // for the caller, unless it is accepted

    [[nodiscard]] bool accepted() const { return verdict == Verdict::Accepted; }
};

// Ok, UNAUTHENTICATED, PERMISSION_DENIED without the role, or UNAVAILABLE.
[[nodiscard]] grpc::Status check_role(const AdminLogin& login, AdminRole needed);

using JwtLogin = std::function<AdminLogin(std::string_view token, bool may_wait)>;

class AdminAccess {
  public:
    static constexpr std::size_t kBearerBytesMax = 16U << 10U;

    // Nothing: no file of tokens is configured. `issued` and `jwt` may be null.
    AdminAccess(std::optional<AdminTokens> tokens, IssuedTokens issued, JwtLogin jwt = {})
        : issued_(std::move(issued)), jwt_(std::move(jwt)), tokens_(std::move(tokens)) {}

    // Those of before count no longer.
    void use(AdminTokens tokens);
    // The address of the admin port, with the port that it got. Requires: no call has come yet.
    void listens_on(std::string address) { address_ = std::move(address); }
    // See AdminOptions::has_logins.
    void set_has_logins(bool has) { has_logins_.store(has); }
    // It may wait some seconds for the key of a JWT.
    [[nodiscard]] AdminLogin log_in(const grpc::ServerContext& context) const;
    // For an admin token or a JWT. Never blocks, unless `may_wait`.
    [[nodiscard]] AdminLogin log_in(std::string_view token, bool may_wait = false) const;
    // Nothing: it is no admin token, or has expired or been revoked.
    [[nodiscard]] std::optional<AdminTokens::Holder> holder_of(std::string_view token) const;
    // See ConsoleChannel::key.
    [[nodiscard]] const std::string& console_key() const { return console_key_; }
    // The address of the browser; nothing: the call did not come through the console.
    [[nodiscard]] std::optional<std::string> browser_of(const grpc::ServerContext& context) const;

  private:
    [[nodiscard]] static std::string random_key();
    [[nodiscard]] AdminLogin log_in_locally(const grpc::ServerContext& context) const;

    const std::string console_key_ = random_key();
    const IssuedTokens issued_;
    const JwtLogin jwt_;
    std::string address_;
    std::atomic<bool> has_logins_{false};
    mutable std::mutex mutex_;
    std::optional<AdminTokens> tokens_;  // guarded by mutex_
};

}  // namespace quorate::broker
