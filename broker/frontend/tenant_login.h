// Decides which tenant a client belongs to. Only its listener, its stored user, its token and the
// auth hook can name the tenant; the client itself never can.
//
// Thread: the event loop's. The function is pure.
#pragma once

#include <cstdint>

#include "broker/frontend/front_end_options.h"

namespace quorate::broker {

struct TenantChoice {
    const Tenant* tenant = nullptr;  // null if the client has no tenant or is refused
    const char* refusal = nullptr;   // a static text that explains a refusal; null if accepted
};

// `proof` is null for an anonymous client.
[[nodiscard]] TenantChoice choose_tenant(const FrontEndOptions& options, const Proof* proof,
                                         uint16_t listener);

}  // namespace quorate::broker
