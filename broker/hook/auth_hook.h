// Who a client is, as a service of the operator's says: quorate.v1.AuthHook over gRPC.
//
//     ask() ──► remembered answer ───────────────► then()
//          └──► gRPC, at most `timeout` ──► answer, or Unavailable
//
// Whoever was let in is remembered for a while, so that a storm of reconnects does not reach the
// service, and goes on while it is away. Everybody else is refused then.
//
// Thread: ask() any; `then` runs on one of gRPC's, or in ask(), and may not block. Owner: the
// broker, which stops it before what `then` refers to is gone. Errors: open() says what the
// operator has to change. Bounded: kAskedMax questions under way, kKnownMax answers. Spec:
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

#include "broker/auth/principal.h"
#include "broker/auth/secret.h"
#include "broker/hook/service_channel.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct HookOptions : ServiceAddress {
    std::chrono::milliseconds timeout{2'000};
    std::chrono::milliseconds remember{60'000};  // 0: nobody
};

// As in hook.proto.
struct HookClient {
    std::string client_id;
    std::string username;
    SecretText password;
    std::string address;
    std::string listener;
    bool certificate = false;  // it showed one, with these:
    std::string common_name;
    std::string fingerprint_sha256;
    std::vector<std::string> dns_names;
    std::vector<std::string> uris;
    std::vector<std::string> emails;
};

struct HookVerdict {
    bool answered = false;               // false: the service is not there
    std::unique_ptr<const Proof> proof;  // null: refused
};

class AuthHook {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    static constexpr std::size_t kAskedMax = 1'024;
    static constexpr std::size_t kKnownMax = 10'000;
    using Then = std::function<void(HookVerdict)>;

    [[nodiscard]] static Result<std::unique_ptr<AuthHook>> open(const HookOptions& options,
                                                                const Log& log);
    AuthHook(Passkey, std::unique_ptr<Impl> impl);
    ~AuthHook();
    AuthHook(const AuthHook&) = delete;
    AuthHook& operator=(const AuthHook&) = delete;

    // False, and nothing will happen, when too many wait or it has stopped.
    [[nodiscard]] bool ask(const HookClient& client, Then then);
    // Everybody is asked about again.
    void forget();
    // The last question had no answer, or the service has fallen silent since.
    [[nodiscard]] bool failing() const;
    // Once it returns no `then` runs.
    void stop();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
