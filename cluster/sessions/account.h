// Names who answers for something that is stored: its tenant, or else its user.
//
// Pure. Thread: any; a value. Errors: none. Spec: G17.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {

struct Account {
    uint64_t holder = 0;  // 0: an anonymous client, which stands alone
    bool of_tenant = false;

    auto operator<=>(const Account&) const = default;

    [[nodiscard]] static Account of(std::string_view tenant, std::string_view user) {
        if (!tenant.empty()) return {mqtt::tenant_holder(tenant), true};
        return {user.empty() ? 0 : hash64(user), false};
    }
    // Returns the account of the client that has published the message.
    [[nodiscard]] static Account of(const mqtt::MessageView& message) {
        const mqtt::Origin origin = mqtt::decode_origin(message.origin).value_or(mqtt::Origin());
        return of(mqtt::split_tenant_name(origin.client_id).value_or(mqtt::TenantName()).tenant,
                  origin.user);
    }
    // The same as a number that also tells anonymous clients apart. It is never 0.
    [[nodiscard]] static uint64_t number_of(const mqtt::MessageView& message) {
        const uint64_t holder = of(message).holder;
        return holder != 0 ? holder : ~message.publisher;
    }
};

}  // namespace quorate::cluster
