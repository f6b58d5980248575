// Confines a failed assertion of ngtcp2 to one connection. The library has hundreds, a client can
// reach some before it logs in, and all of its state belongs to a connection.
//
// Thread: any.
#pragma once

#include <string_view>

namespace quorate::broker::quic {

// Runs `call(context)`, and returns what made ngtcp2 abort in it; empty if nothing did. The frames
// in between are left by longjmp, so they must own nothing. Any other abort ends the process.
[[nodiscard]] std::string_view guard_against_abort(void (*call)(void*), void* context);

template <typename Call>
[[nodiscard]] std::string_view guard_against_abort(Call call) {
    return guard_against_abort([](void* context) { (*static_cast<Call*>(context))(); }, &call);
}

}  // namespace quorate::broker::quic
