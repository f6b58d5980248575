// The logins of a loop that wait because their address has failed too often: see AuthFailures.
//
// Thread: the loop's. Owner: Authenticator. Bounded: one for each client, for kWaitMax; while half
// of limits.max_unauthenticated is in use, the oldest give way.
#pragma once

#include <functional>
#include <list>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class SlowedLogins {
  public:
    // Below the 10 s after which most clients give up.
    static constexpr LoopTime kWaitMax{8'000};
    enum class Awaits : uint8_t { Guess, Refusal };

    SlowedLogins(LoopContext& loop, std::function<void(ClientKey)> expire)
        : loop_(loop), expire_(std::move(expire)) {}

    // A later tick runs either `resume` or `expire`, if the client is still there.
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
