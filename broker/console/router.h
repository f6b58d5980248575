// Decides what a request gets: checks Host, Origin, cookie and CSRF token, serves the files, logs
// in and out, and turns the rest into admin calls.
//
// Thread: the console's; no I/O.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/console/assets.h"
#include "broker/console/http.h"
#include "broker/console/methods.h"
#include "broker/console/sessions.h"
#include "broker/net/address.h"
#include "broker/net/connect_limiter.h"

namespace quorate::broker::console {

struct TokenHolder {
    std::string who;  // as in the audit log
    std::string role;
};

// A login or logout, for the logs. Views live as long as the call.
struct LoginEvent {
    std::string_view who;  // empty: the login failed
    std::string_view peer;
    std::string_view act;
    std::string_view answer;
};

struct RouterOptions {
    std::vector<std::string> hosts;  // IPv6 addresses with or without brackets
    std::function<bool(const std::string& host)> other_host;  // may be null
    bool tls = false;
    std::chrono::nanoseconds idle_timeout{0};
    std::span<const Asset> files;
    // Nothing: the token is unknown, expired or revoked.
    std::function<std::optional<TokenHolder>(std::string_view token)> holder_of;
    std::function<void(const LoginEvent&)> note;
    uint64_t seed = 0;  // of the table of failed logins
};

struct ApiCall {
    Method method;
    std::string request;  // protobuf
    std::string token;    // never empty
    std::string peer;
    uint64_t session = 0;
};

class Router {
  public:
    using Decision = std::variant<Response, ApiCall>;

    static constexpr uint32_t kFailedLoginsPerMinute = 10;  // of one address

    explicit Router(RouterOptions options);

    [[nodiscard]] Decision route(const Request& request, const PeerAddress& peer,
                                 std::chrono::nanoseconds now);
    // Why a stream of this session must end; nothing: it may go on. Does not count as use.
    [[nodiscard]] std::optional<Failure> ended(uint64_t session, std::chrono::nanoseconds now);
    // Forgets the tokens of idle sessions.
    void expire(std::chrono::nanoseconds now) { sessions_.expire(now); }

  private:
    struct Visit {
        const Request& request;
        const PeerAddress& peer;
        std::chrono::nanoseconds now;
        std::string cookie_name;
    };

    [[nodiscard]] bool allows_host(const std::string& host) const;
    [[nodiscard]] std::optional<Failure> check_change(const Request& request) const;
    [[nodiscard]] Response serve_file(const Request& request, std::string_view path) const;
    [[nodiscard]] Response log_in(const Visit& visit);
    [[nodiscard]] Response log_out(const Visit& visit);
    [[nodiscard]] Decision call(const Visit& visit, std::string_view name);
    [[nodiscard]] Session* session_of(const Visit& visit);
    [[nodiscard]] std::string set_cookie(const Visit& visit, std::string_view value) const;

    RouterOptions options_;
    Sessions sessions_;
    std::array<TokenBucket, 1024> failed_logins_{};  // addresses share them by a hash
};

}  // namespace quorate::broker::console
