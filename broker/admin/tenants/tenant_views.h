// Tenants, their use and their holdings as messages of the admin API.
//
// Thread: any; pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/tenants/tenant_report.h"
#include "cluster/meta/user_table.h"
#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace quorate::v1 {
class ListRequest;
class OverviewReply;
class Tenant;
class TenantHoldings;
class TenantLeftover;
class TenantPutRequest;
class TenantUsage;
}  // namespace quorate::v1

namespace quorate::broker {

inline constexpr int kLeftoversListedMax = 20;

// A tombstone is no tenant.
[[nodiscard]] std::optional<mqtt::TenantRecord> stored_tenant(const cluster::UserTable& records,
                                                              std::string_view name);
[[nodiscard]] std::optional<mqtt::TenantRecord> tenant_or_tombstone(
    const cluster::UserTable& records, std::string_view name);
// The tenant of its topic or, if it is a connector's dead letter, of the original's. Null: none.
[[nodiscard]] const Tenant* owner_of_message(const TenantTable& tenants,
                                             const mqtt::MessageView& message);
// `base` with what the request names. InvalidArgument for a name or prefix that is none.
[[nodiscard]] Result<mqtt::TenantRecord> wanted_tenant(const v1::TenantPutRequest& request,
                                                       mqtt::TenantRecord base = {});
// For the audit log: "prefix tenants/acme/, max_connections 10".
[[nodiscard]] std::string audited_tenant(const std::optional<mqtt::TenantRecord>& record);

void describe_tenant(const mqtt::TenantRecord& record, const UsageTotals& use, v1::Tenant& out);
void describe_usage(const UsageTotals& use, v1::TenantUsage& out);
void add_usage(const v1::TenantUsage& usage, UsageTotals& sum);

void add_holdings(const v1::TenantHoldings& found, v1::TenantHoldings& sum);
// Null: it is not listed.
[[nodiscard]] v1::TenantLeftover* find_leftover(v1::TenantHoldings& holdings, std::string_view kind,
                                                std::string_view name);
// "2 users, 1 session, such as ...", without the leftovers. Empty: it holds nothing.
[[nodiscard]] std::string holdings_text(const v1::TenantHoldings& holdings);

// Gives the client ID and the topic of a request with a tenant their stored form. NotFound.
[[nodiscard]] Status use_stored_names(const cluster::UserTable& records, v1::ListRequest& request);
// The same for a pattern of client IDs.
[[nodiscard]] std::string stored_id_pattern(std::string_view tenant, std::string_view pattern);

// One problem for all tenants that are at a quota, and one for all prefixes with a placeholder.
void add_tenant_problem(const TenantReport& report, v1::OverviewReply& out);

}  // namespace quorate::broker
