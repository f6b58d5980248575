// Holds an event loop's logins that wait because their address failed too often; see AuthFailures.
//
// Thread: the event loop's. Owner: Authenticator.
// Bounded: each client has at most one login here, for kWaitMax. While more than half of
// limits.max_unauthenticated is in use, the oldest logins expire early.
#pragma once

#include <functional>
#include <list>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class SlowedLogins {
  public:
    // This is below the 10 s after which most clients give up.
    static constexpr LoopTime kWaitMax{8'000};
    // A login waits either until its password may be checked, or until its refusal may be sent.
    enum class Awaits : uint8_t { Guess, Refusal };

    SlowedLogins(LoopContext& loop, std::function<void(ClientKey)> expire)
        : loop_(loop), expire_(std::move(expire)) {}

    // Queues a login. If the client is still there, a later tick runs either `resume` or `expire`.
    void add(ClientKey who, const AuthFailures::Keys& keys, Awaits awaits, Task resume) {
        waiting_.push_front({who, keys, awaits, loop_.now, std::move(resume)});
    }
    void tick();

  private:
    struct Login {
        ClientKey who;
        AuthFailures::Keys keys;
        Awaits awaits;
        LoopTime since;
        Task resume;
    };

    LoopContext& loop_;
    const std::function<void(ClientKey)> expire_;
    std::list<Login> waiting_;  // the newest first, so that a burst does not block later logins
};

}  // namespace quorate::broker
