// The way to an operator's service, gRPC or HTTP, as AuthHook uses it.
//
// Thread: any; answers come on a thread of the service's. Owner: AuthHook.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/hook/auth_hook.h"

namespace quorate::broker {

class HookService {
  public:
    // Null: the client is refused. An error: the service gave no usable answer.
    using LoginThen = std::function<void(Result<std::unique_ptr<Proof>>)>;
    // `url`: of the request that gave the answer.
    using AclThen = std::function<void(const Result<bool>&, const std::string& url)>;

    virtual ~HookService() = default;

    // All that the answer about this client may depend on, the password too. Nothing: the service
    // cannot be asked about it.
    [[nodiscard]] virtual std::optional<SecretText> question(const HookClient& client) const = 0;
    // False, and nothing will happen, when it has stopped or cannot be asked.
    [[nodiscard]] virtual bool ask(const HookClient& client, LoginThen then) = 0;
    virtual void ask_acl(const HookAclQuestion& /*question*/, const AclThen& then) {
        then(false, {});
    }
    [[nodiscard]] virtual Status set_headers(const std::string& /*headers*/) { return {}; }
    // Its connection has fallen silent.
    [[nodiscard]] virtual bool lost() const { return false; }
    // Once it returns no `then` runs.
    virtual void stop() = 0;
};

[[nodiscard]] Result<std::unique_ptr<HookService>> open_grpc_hook(const HookOptions& options,
                                                                  const Log& log);
[[nodiscard]] Result<std::unique_ptr<HookService>> open_http_hook(const HookOptions& options);

}  // namespace quorate::broker
