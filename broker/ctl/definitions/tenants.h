// Tenants as a kind of definition: `tenants: [{name: acme, max_connections: 500}]`.
//
// Thread: main. Errors: see kind.h.
#pragma once

#include "broker/ctl/definitions/keys.h"

namespace quorate::ctl {

[[nodiscard]] std::span<const Key> tenant_keys();
// `lines` are those that a tenant has in a diff.
[[nodiscard]] inline bool shows_open(const std::string& lines) {
    return lines.contains("\nopen: true\n");
}

// Page by page, up to the request's limit, which is none if it is 0.
[[nodiscard]] Outcome list_tenants(AdminClient& client, v1::TenantListRequest asked,
                                   v1::TenantListReply& all);

}  // namespace quorate::ctl
