// The tenants in a file of `apply`:
//
//   tenants:
//     - {name: acme, max_connections: 500, max_queued_bytes: 1GiB}
//     - {name: bolt, prefix: customers/bolt/, open: true}
//
// Without the key `open`, the record is unmarked.
//
// Thread: any; pure functions. Errors: InvalidArgument with file and line.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"
#include "proto/mqtt/tenant_record.h"

namespace YAML {
class Node;
}

namespace quorate::ctl {

struct ListedTenant {
    mqtt::TenantRecord record;
    std::string_view file;  // outlives it
    uint32_t line = 0;
};

// `document` is a map with the key `tenants`.
[[nodiscard]] Status read_tenants(const YAML::Node& document, std::string_view file,
                                  std::vector<ListedTenant>& out);
// Sorts them by name, and refuses a name that two have, or prefixes that overlap.
[[nodiscard]] Status sort_tenants(std::vector<ListedTenant>& tenants);

// As a file or a flag has it. `off` is 0, which is no limit.
[[nodiscard]] std::optional<uint64_t> parse_quota(const mqtt::TenantQuota& quota,
                                                  std::string_view text);
[[nodiscard]] const char* expected_quota(const mqtt::TenantQuota& quota);

}  // namespace quorate::ctl
