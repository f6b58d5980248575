// A tenant as `meta` keeps it: beside the users, under the name `#tenant NAME`, as the text
//
//   1 STATE CONNECTIONS SESSIONS RETAINED RETAINED_BYTES QUEUED_BYTES PUBLISH_RATE PREFIX
//   2 STATE ACCESS CONNECTIONS ... PREFIX
//
// STATE is `active` or `removing`, and the quotas are decimal numbers. Level 18 adds the states
// `closing` and `removed`, and the second form, whose ACCESS is `open` or `closed`.
//
// Pure. Thread: any. Errors: a text of another form gives no record.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::mqtt {

inline constexpr std::string_view kTenantKeyPrefix = "#tenant ";
// In place of a record's text, this asks `meta` to delete a tombstone. Part of the stored format.
inline constexpr std::string_view kForgetTenant = "forget";
inline constexpr std::size_t kTenantsMax = 50'000;  // with the tombstones
inline constexpr std::size_t kTenantNameBytesMax = 63;
inline constexpr std::size_t kTenantPrefixBytesMax = 255;

// Each is for the tenant as a whole, on all nodes together. 0 is no limit.
struct TenantQuotas {
    uint64_t connections = 0;
    uint64_t sessions = 0;
    uint64_t retained = 0;
    uint64_t retained_bytes = 0;
    uint64_t queued_bytes = 0;
    uint64_t publish_rate = 0;  // messages a second

    bool operator==(const TenantQuotas&) const = default;
};

struct TenantQuota {
    uint64_t TenantQuotas::*field;
    std::string_view name;  // in the API and in metrics
    std::string_view key;   // in a file of `apply`; with hyphens it is the flag of quoratectl

    [[nodiscard]] bool of_bytes() const { return name.ends_with("_bytes"); }
};
// In the order of the stored text.
inline constexpr auto kTenantQuotas = std::to_array<TenantQuota>({
    {&TenantQuotas::connections, "connections", "max_connections"},
    {&TenantQuotas::sessions, "sessions", "max_sessions"},
    {&TenantQuotas::retained, "retained", "max_retained"},
    {&TenantQuotas::retained_bytes, "retained_bytes", "max_retained_bytes"},
    {&TenantQuotas::queued_bytes, "queued_bytes", "max_queued_bytes"},
    {&TenantQuotas::publish_rate, "publish_rate", "publish_rate"},
});

// What a tenant's clients may do where an ACL applies and no rule decides.
enum class TenantAccess : uint8_t {
    Unmarked,  // stored below level 18: open while no rule selects the tenant
    Closed,
    Open,
};

struct TenantRecord {
    std::string name;
    std::string prefix;
    TenantQuotas quotas{};
    // Its data is being deleted. Nobody logs in, and its name and prefix stay reserved.
    bool removing = false;
    // It is to go only if it holds nothing, and becomes active again otherwise. It takes nothing
    // new meanwhile, and loses nothing. Never together with `removing`.
    bool closing = false;
    // Only its tombstone is left, which guards its name and prefix. Never with the two above.
    bool removed = false;
    TenantAccess access = TenantAccess::Unmarked;

    [[nodiscard]] bool active() const { return !removing && !closing && !removed; }
    // It will never be active again.
    [[nodiscard]] bool gone() const { return removing || removed; }
    bool operator==(const TenantRecord&) const = default;
};

// Each returns what was expected instead, as a static text, or null if the value is valid.
[[nodiscard]] const char* tenant_name_fault(std::string_view name);
[[nodiscard]] const char* tenant_prefix_fault(std::string_view prefix);
// Whether the text has `${`, `%u` or `%c`, which other brokers replace in a prefix. A stored prefix
// may have one, so tenant_prefix_fault() does not ask.
[[nodiscard]] bool has_placeholder(std::string_view prefix);
// Returns `given` with a final slash, or `tenants/NAME/` if it is empty.
[[nodiscard]] std::string tenant_prefix(std::string_view name, std::string_view given = {});

[[nodiscard]] std::string tenant_key(std::string_view name);
[[nodiscard]] std::string tenant_text(const TenantRecord& record);
// `key` is as tenant_key() makes it.
[[nodiscard]] std::optional<TenantRecord> parse_tenant(std::string_view key, std::string_view text);

}  // namespace quorate::mqtt
