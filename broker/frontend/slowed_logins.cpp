#include "broker/frontend/slowed_logins.h"

namespace quorate::broker {

void SlowedLogins::tick() {
    AuthFailures& failures = loop_.status.auth_failures;
    // The releases of one tick are capped. A guess is charged to its address only after the
    // password check, so may_guess() stays true meanwhile: room for one guess would release every
    // login.
    int releases = 16;
    for (auto at = waiting_.begin(); at != waiting_.end();) {
        const bool gone = loop_.find(at->who) == nullptr;
        const bool due = !gone && releases > 0 &&
                         (at->awaits == Awaits::Guess ? failures.may_guess(at->keys, loop_.now)
                                                      : failures.take_refusal(at->keys, loop_.now));
        if (due) {
            --releases;
            at->resume();
        }
        at = gone || due ? waiting_.erase(at) : std::next(at);
    }
    uint64_t sockets = loop_.status.unauthenticated.load(std::memory_order_relaxed);
    while (!waiting_.empty() && (loop_.now - waiting_.back().since >= kWaitMax ||
                                 sockets > loop_.options.unauthenticated_max / 2)) {
        const ClientKey who = waiting_.back().who;
        waiting_.pop_back();
        if (sockets > 0) --sockets;
        expire_(who);
    }
}

}  // namespace quorate::broker
