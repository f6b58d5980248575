// Who a client is, as a service of the operator's says: quorate.v1.AuthHook over gRPC, or an HTTP
// endpoint, which may also say what the client may do.
//
//     ask() ──► remembered answer ───────────────► then()
//          └──► line ──► call, at most `timeout` ──► answer, or Unavailable
//
// Successful logins are cached, so that a storm of reconnects does not reach the service. While it
// is unavailable, only cached logins are accepted.
//
// Thread: ask() any; `then` runs on one of the hook's, or in ask(), and may not block. Owner: the
// broker, which stops it before what `then` refers to is gone. Errors: open() says what the
// operator has to change. Bounded: questions by RequestLine, kKnownMax answers. Spec:
// proto/quorate/v1/hook.proto.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/hook/hook_question.h"
#include "broker/hook/service_channel.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::broker {

enum class HookFormat : uint8_t { Quorate, Emqx, GoAuth };
// How an endpoint of mosquitto-go-auth says yes.
enum class HookResponse : uint8_t { Status, Json, Text };

// As the options below auth.hook.
struct HookEndpoint {
    std::string url{};  // empty: the endpoint accepts no login
    std::string acl_url{};
    std::string superuser_url{};
    HookFormat format = HookFormat::Quorate;
    std::string method = "POST";
    bool form = false;  // in place of JSON
    HookResponse response = HookResponse::Status;
    std::string body{};
    std::string headers{};  // the text of the file
    std::string user_agent{};
    bool verify = true;
    std::string acl_body{};
    bool deny_special_chars = true;
    std::string tenant_member{};  // also counts for gRPC, whose answer then needs a tenant
    std::vector<std::string> ignored_members{};  // also counts for gRPC, by the fields' numbers
};

struct HookOptions : ServiceAddress {
    std::chrono::milliseconds timeout{2'000};
    std::chrono::milliseconds remember{60'000};  // 0: no cache
    HookEndpoint http{};                         // counts if there is no target
    std::chrono::milliseconds acl_remember{30'000};
    std::size_t acl_cache_bytes = std::size_t{32} << 20U;  // of each loop
    // How long failing() reports a failure that no further request follows. 0: without limit.
    std::chrono::milliseconds failure_expiry{0};
};

class AuthHook {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    static constexpr std::size_t kKnownMax = 10'000;
    using Then = std::function<void(HookVerdict)>;

    [[nodiscard]] static Result<std::unique_ptr<AuthHook>> open(const HookOptions& options,
                                                                const Log& log);
    AuthHook(Passkey, std::unique_ptr<Impl> impl);
    ~AuthHook();
    AuthHook(const AuthHook&) = delete;
    AuthHook& operator=(const AuthHook&) = delete;

    // False, and nothing will happen, when too many wait or it has stopped.
    [[nodiscard]] bool ask(HookClient client, Then then, HookScheduling scheduling = {});
    // Never cached here. `then` runs unless it has stopped. `repeat`: it has failed before.
    void ask_acl(const HookAclQuestion& question, bool repeat,
                 const std::function<void(HookAclAnswer)>& then);
    // Several times a second.
    void tick();
    // Invalidates all cached answers.
    void forget();
    // Counts the calls of forget(): an ACL answer of an earlier generation is void.
    [[nodiscard]] uint64_t generation() const;
    [[nodiscard]] const HookOptions& options() const;
    // Puts these in place of HookEndpoint::headers, unless they are faulty.
    [[nodiscard]] Status set_headers(const std::string& headers);
    // The last login or the last ACL check had no answer, or the connection is lost.
    [[nodiscard]] bool failing() const;
    // Once it returns no `then` runs.
    void stop();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
