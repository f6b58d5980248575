#include "broker/ctl/tenant_plan.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "proto/base/text_file.h"
#include "proto/base/user_line.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kTenantsPerPage = 2000;

const google::protobuf::FieldDescriptor* quota_field(const mqtt::TenantQuota& quota) {
    return v1::TenantQuotas::descriptor()->FindFieldByName(std::string(quota.name));
}

std::string tenant_lines(const std::string& prefix, bool open, const v1::TenantQuotas& quotas) {
    std::string text = fmt::format("prefix: {}\n{}", prefix, open ? "open: true\n" : "");
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas) {
        if (const uint64_t most = quota_of(quotas, quota); most != 0)
            text += fmt::format("{}: {}\n", quota.key, most);
    }
    return text;
}

std::string tenant_of_user(const ImportedUser& user) {
    return std::string(tenant_of_groups(groups_of_entry(user.entry.value_or(""))));
}

}  // namespace

uint64_t quota_of(const v1::TenantQuotas& quotas, const mqtt::TenantQuota& quota) {
    return v1::TenantQuotas::GetReflection()->GetUInt64(quotas, quota_field(quota));
}

void set_quota(v1::TenantQuotas& quotas, const mqtt::TenantQuota& quota, uint64_t most) {
    v1::TenantQuotas::GetReflection()->SetUInt64(&quotas, quota_field(quota), most);
}

v1::TenantPutRequest put_request(const mqtt::TenantRecord& record) {
    v1::TenantPutRequest out;
    out.set_name(record.name);
    out.set_prefix(record.prefix);
    if (record.access != mqtt::TenantAccess::Unmarked)
        out.set_open(record.access == mqtt::TenantAccess::Open);
    for (const mqtt::TenantQuota& quota : mqtt::kTenantQuotas)
        set_quota(*out.mutable_quotas(), quota, record.quotas.*quota.field);
    return out;
}

std::optional<Refusal> list_tenants(AdminClient& client, v1::TenantListRequest asked,
                                    v1::TenantListReply& all) {
    uint32_t left = asked.limit() != 0 ? asked.limit() : UINT32_MAX;
    do {
        asked.set_limit(std::min(left, kTenantsPerPage));
        left -= asked.limit();
        v1::TenantListReply page;
        if (auto refusal = client.call({"Tenants.TenantList"}, asked, page)) return refusal;
        all.clear_missing();
        all.MergeFrom(page);
        all.set_next(page.next());
        asked.set_after(page.next());
    } while (left > 0 && !all.next().empty());
    return std::nullopt;
}

std::optional<Refusal> plan_tenants(AdminClient& client, const DesiredState& wanted,
                                    const std::optional<std::string>& pruned_owner,
                                    std::vector<TenantChange>& changes) {
    const auto has_tenant = [](const ImportedUser& user) { return !tenant_of_user(user).empty(); };
    if (wanted.tenants.empty() && std::ranges::none_of(wanted.users, has_tenant))
        return std::nullopt;
    v1::TenantListReply stored;
    if (auto refusal = list_tenants(client, {}, stored)) return refusal;
    std::map<std::string, TenantChange> all;
    std::set<std::string> open;
    for (const v1::Tenant& each : stored.tenants()) {
        if (each.state() == "removing") continue;
        if (each.access() == "open") open.insert(each.name());
        const std::string lines =
            tenant_lines(each.prefix(), open.contains(each.name()), each.quotas());
        const bool pruned = !wanted.tenants.empty() && pruned_owner == each.owner();
        all[each.name()] = {each.name(), lines, pruned ? "" : lines};
    }
    for (const ListedTenant& each : wanted.tenants) {
        TenantChange& change = all[each.record.name];
        change.name = each.record.name;
        const v1::TenantPutRequest put = put_request(each.record);
        change.after = tenant_lines(
            put.prefix(), put.has_open() ? put.open() : open.contains(put.name()), put.quotas());
    }
    for (const ImportedUser& user : wanted.users) {
        const std::string tenant = tenant_of_user(user);
        if (tenant.empty() || (all.contains(tenant) && !all[tenant].after.empty())) continue;
        const std::string why =
            fmt::format("the tenant {} of user \"{}\" would not exist", tenant, user.name);
        return Refusal{ExitCode::Usage, TextLine{user.file, user.line, {}}.error(why).message};
    }
    for (auto& [name, change] : all) {
        if (change.before != change.after) changes.push_back(std::move(change));
    }
    return std::nullopt;
}

}  // namespace quorate::ctl
