#include "broker/admin/tenants/tenant_views.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/shards.pb.h>
#include <quorate/v1/tenants.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin/overview/problems.h"
#include "cluster/runtime/cluster.h"
#include "proto/mqtt/dead_letter.h"

namespace quorate::broker {
namespace {

constexpr int kHoldingExamplesMax = 3;

const google::protobuf::FieldDescriptor* field_of(const mqtt::TenantQuota& quota) {
    return v1::TenantQuotas::descriptor()->FindFieldByName(std::string(quota.name));
}

void add_prefix_problem(const TenantReport& report, v1::OverviewReply& out) {
    if (report.tenants == nullptr) return;
    const auto literal = [](const Tenant& each) {
        return mqtt::has_placeholder(each.record.prefix);
    };
    const TenantTable::Tenants& all = report.tenants->all();
    const auto first = std::ranges::find_if(all, literal);
    if (first == all.end()) return;
    std::string text =
        fmt::format("The prefix {} of tenant {} has a placeholder that is not replaced",
                    first->record.prefix, first->record.name);
    if (const auto count = std::ranges::count_if(all, literal); count > 1)
        text += fmt::format("; {} tenants have such a prefix", count);
    describe_problem(ProblemKind::TenantPrefixLiteral, text + ".", first->record.name,
                     *out.add_problems());
}

}  // namespace

std::optional<mqtt::TenantRecord> stored_tenant(const cluster::UserTable& records,
                                                std::string_view name) {
    std::optional<mqtt::TenantRecord> record = tenant_or_tombstone(records, name);
    return record && !record->removed ? record : std::nullopt;
}

const Tenant* owner_of_message(const TenantTable& tenants, const mqtt::MessageView& message) {
    if (const Tenant* const owner = tenants.owner_of(message.topic)) return owner;
    const std::string_view original = mqtt::original_topic(message.forward);
    return original.empty() ? nullptr : tenants.owner_of(original);
}

std::optional<mqtt::TenantRecord> tenant_or_tombstone(const cluster::UserTable& records,
                                                      std::string_view name) {
    const std::string key = mqtt::tenant_key(name);
    const std::string* const text = records.find(key);
    return text != nullptr ? mqtt::parse_tenant(key, *text) : std::nullopt;
}

Result<mqtt::TenantRecord> wanted_tenant(const v1::TenantPutRequest& request,
                                         mqtt::TenantRecord base) {
    base.name = request.name();
    if (base.prefix.empty() || !request.prefix().empty())
        base.prefix = mqtt::tenant_prefix(base.name, request.prefix());
    const char* fault = mqtt::tenant_name_fault(base.name);
    if (fault == nullptr) fault = mqtt::tenant_prefix_fault(base.prefix);
    if (fault != nullptr)
        return Error{ErrorCode::InvalidArgument, fmt::format("expected {}", fault)};
    if (request.has_open())
        base.access = request.open() ? mqtt::TenantAccess::Open : mqtt::TenantAccess::Closed;
    const auto& fields = *v1::TenantQuotas::GetReflection();
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
        if (fields.HasField(request.quotas(), field_of(quota)))
            base.quotas.*quota.field = fields.GetUInt64(request.quotas(), field_of(quota));
    }
    return base;
}

std::string audited_tenant(const std::optional<mqtt::TenantRecord>& record) {
    if (!record || !record->active()) return "none";
    std::string text = "prefix " + record->prefix;
    if (record->access == mqtt::TenantAccess::Open) text += ", open";
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
        if (const uint64_t most = record->quotas.*quota.field; most != 0)
            text += fmt::format(", {} {}", quota.key, most);
    }
    return text;
}

void describe_tenant(const mqtt::TenantRecord& record, const UsageTotals& use, v1::Tenant& out) {
    out.set_name(record.name);
    out.set_prefix(record.prefix);
    out.set_state(record.active() ? "active" : "removing");
    if (record.removed) return out.set_state("removed");
    if (record.access != mqtt::TenantAccess::Unmarked)
        out.set_access(record.access == mqtt::TenantAccess::Open ? "open" : "closed");
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
        v1::TenantQuotas::GetReflection()->SetUInt64(out.mutable_quotas(), field_of(quota),
                                                     record.quotas.*quota.field);
    }
    describe_usage(use, *out.mutable_usage());
}

void describe_usage(const UsageTotals& use, v1::TenantUsage& out) {
    out.set_connections(use.amounts.connections);
    out.set_sessions(use.amounts.sessions);
    out.set_retained(use.amounts.retained);
    out.set_retained_bytes(use.amounts.retained_bytes);
    out.set_queued_bytes(use.amounts.queued_bytes);
    out.set_publish_rate(use.publish_rate);
    out.set_published(use.published);
    out.set_refused(use.refused);
}

void add_usage(const v1::TenantUsage& usage, UsageTotals& sum) {
    sum.amounts.connections += usage.connections();
    sum.amounts.sessions += usage.sessions();
    sum.amounts.retained += usage.retained();
    sum.amounts.retained_bytes += usage.retained_bytes();
    sum.amounts.queued_bytes += usage.queued_bytes();
    sum.publish_rate += usage.publish_rate();
    sum.published += usage.published();
    sum.refused += usage.refused();
}

void add_holdings(const v1::TenantHoldings& found, v1::TenantHoldings& sum) {
    sum.set_users(sum.users() + found.users());
    sum.set_sessions(sum.sessions() + found.sessions());
    sum.set_retained(sum.retained() + found.retained());
    sum.set_subscriptions(sum.subscriptions() + found.subscriptions());
    sum.set_shared_queues(sum.shared_queues() + found.shared_queues());
    sum.set_delayed(sum.delayed() + found.delayed());
    sum.set_dead_letters(sum.dead_letters() + found.dead_letters());
    sum.set_in_transit(sum.in_transit() + found.in_transit());
    sum.set_group_messages(sum.group_messages() + found.group_messages());
    sum.set_other_queues(sum.other_queues() + found.other_queues());
    for (const v1::TenantLeftover& each : found.leftovers()) {
        // A place may come in several pages, and a group or a connector in several shards.
        if (v1::TenantLeftover* const listed = find_leftover(sum, each.kind(), each.name())) {
            listed->set_messages(listed->messages() + each.messages());
            sum.set_other_queues(sum.other_queues() - 1);
        } else if (sum.leftovers_size() < kLeftoversListedMax) {
            *sum.add_leftovers() = each;
        }
    }
    for (const std::string& example : found.examples()) {
        if (sum.examples_size() < kHoldingExamplesMax) sum.add_examples(example);
    }
}

v1::TenantLeftover* find_leftover(v1::TenantHoldings& holdings, std::string_view kind,
                                  std::string_view name) {
    for (v1::TenantLeftover& each : *holdings.mutable_leftovers()) {
        if (each.kind() == kind && each.name() == name) return &each;
    }
    return nullptr;
}

std::string holdings_text(const v1::TenantHoldings& holdings) {
    std::vector<std::string> parts;
    const auto add = [&parts](uint64_t count, std::string_view noun, std::string_view more = {}) {
        if (count > 0) parts.push_back(count_text(count, noun).append(more));
    };
    add(holdings.users(), "user");
    add(holdings.sessions(), "session");
    add(holdings.retained(), "retained message");
    add(holdings.subscriptions(), "subscription");
    add(holdings.shared_queues(), "shared group");
    add(holdings.delayed(), "delayed message");
    add(holdings.dead_letters(), "dead letter");
    add(holdings.in_transit(), "message", " in transit");
    if (!holdings.examples().empty())
        parts.push_back(fmt::format("such as {}", fmt::join(holdings.examples(), ", ")));
    return fmt::to_string(fmt::join(parts, ", "));
}

std::string stored_id_pattern(std::string_view tenant, std::string_view pattern) {
    if (tenant.empty()) return std::string(pattern);
    return mqtt::tenant_root(tenant).append(pattern.empty() ? "*" : pattern);
}

Status use_stored_names(const cluster::UserTable& records, v1::ListRequest& request) {
    if (request.tenant().empty()) return {};
    const std::optional<mqtt::TenantRecord> tenant = stored_tenant(records, request.tenant());
    if (!tenant)
        return Error{ErrorCode::NotFound, fmt::format("tenant \"{}\" not found", request.tenant())};
    request.set_client_id(stored_id_pattern(tenant->name, request.client_id()));
    if (!request.topic().empty())
        request.set_topic(
            mqtt::Mount::of_tenant(tenant->name, tenant->prefix).topic(request.topic()));
    return {};
}

void add_tenant_problem(const TenantReport& report, v1::OverviewReply& out) {
    add_prefix_problem(report, out);
    std::size_t full = 0;
    std::string text;
    std::string_view first;
    if (report.tenants == nullptr) return;
    for (const Tenant& tenant : report.tenants->all()) {
        const mqtt::TenantRecord& record = tenant.record;
        if (record.quotas == mqtt::TenantQuotas()) continue;
        const UsageTotals use = report.use_of(record.name);
        const mqtt::TenantQuota& quota = use.fullest(record.quotas);
        if (use.filled(quota, record.quotas) < 1 || ++full > 1) continue;
        first = record.name;
        text = fmt::format("Tenant {} is at its quota {} of {}", record.name, quota.key,
                           record.quotas.*quota.field);
    }
    if (full == 0) return;
    if (full > 1) text += fmt::format("; {} tenants are at a quota", full);
    describe_problem(ProblemKind::TenantQuotaReached, text + ".", first, *out.add_problems());
}

}  // namespace quorate::broker
