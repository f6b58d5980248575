#include "broker/ctl/definitions/tenants.h"

#include <fmt/format.h>

#include "broker/config/units.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::ctl {
namespace {

constexpr ValueType kTenantWord{"TEXT", "a string", [](std::string_view text) {
                                    return text.empty() ? std::nullopt : std::optional<uint64_t>(0);
                                }};
constexpr ValueType kCountQuota{"NUMBER", "a whole number, or off", [](std::string_view text) {
                                    return broker::parse_integer(text == "off" ? "0" : text);
                                }};
constexpr ValueType kSizeQuota{
    "SIZE", "a size such as 100MiB, or off", [](std::string_view text) {
        return broker::parse_size(text == "off" ? "0" : text).transform([](broker::ByteSize size) {
            return size.value;
        });
    }};
constexpr ValueType kRateQuota{
    "NUMBER", "messages a second, such as 100/s, or off", [](std::string_view text) {
        return text.ends_with("/s") ? broker::parse_integer(text.substr(0, text.size() - 2))
                                    : kCountQuota.parse(text);
    }};

constexpr auto kTenantKeys = std::to_array<Key>({
    {"name", "name", &kTenantWord},
    {"prefix", "prefix", &kTenantWord},
    {"open", "open", &kSwitchValue, "Allow its clients what no ACL rule denies", nullptr,
     "--closed", "Where an ACL applies, allow its clients only what a rule allows"},
    {"max_connections", "quotas.connections", &kCountQuota,
     "Connected clients; 0 or off is no limit"},
    {"max_sessions", "quotas.sessions", &kCountQuota,
     "Sessions, online and offline; 0 or off is no limit"},
    {"max_retained", "quotas.retained", &kCountQuota, "Retained messages; 0 or off is no limit"},
    {"max_retained_bytes", "quotas.retained_bytes", &kSizeQuota,
     "Their size, such as 100MiB; 0 or off is no limit"},
    {"max_queued_bytes", "quotas.queued_bytes", &kSizeQuota,
     "The size of all its queues, such as 1GiB; 0 or off is no limit"},
    {"publish_rate", "quotas.publish_rate", &kRateQuota, "Messages a second; 0 or off is no limit"},
});

Status read_tenants(const YAML::Node& document, const Definition& file, Definitions& out) {
    v1::TenantPutRequest put;
    const auto finish = [&put]() -> Result<std::string> {
        put.set_prefix(mqtt::tenant_prefix(put.name(), put.prefix()));
        const char* fault = mqtt::tenant_name_fault(put.name());
        if (fault == nullptr) fault = mqtt::tenant_prefix_fault(put.prefix());
        if (fault == nullptr) return put.name();
        return Error{ErrorCode::InvalidArgument, fmt::format("expected {}", fault)};
    };
    return read_entries(document, file.file, {kTenants, kTenantKeys, "{name: acme}", put, finish},
                        out);
}

Status check_prefixes(const Definitions& tenants) {
    std::multimap<std::string, const Definition*> by_prefix;
    for (const Definition& each : tenants)
        by_prefix.emplace(entry_of<v1::TenantPutRequest>(each).prefix(), &each);
    const auto pair = std::ranges::adjacent_find(by_prefix, [](const auto& one, const auto& next) {
        return next.first.starts_with(one.first);
    });
    if (pair == by_prefix.end()) return {};
    const Definition& one = *pair->second;
    const Definition& next = *std::next(pair)->second;
    return next.error(fmt::format("tenant {} has a prefix that overlaps that of {} at {}:{}",
                                  next.name, one.name, one.file, one.line));
}

Outcome list_stored_tenants(Plan& plan, Listing& out) {
    v1::TenantListReply stored;
    if (auto refusal = list_tenants(plan.client, {}, stored)) return refusal;
    for (const v1::Tenant& each : stored.tenants()) {
        v1::TenantPutRequest put;
        put.set_prefix(each.prefix());
        put.set_open(each.access() == "open");
        *put.mutable_quotas() = each.quotas();
        if (each.state() == "removing") {
            ++out.unlisted;
        } else {
            out.records[each.name()] = {key_lines(kTenantKeys, put), each.owner()};
        }
    }
    // Only the server knows which tombstones make room for new tenants.
    if (!plan.flags.reuse) out.unlisted += stored.removed();
    return std::nullopt;
}

Outcome compare_tenants(Plan& plan, std::span<Definition> wanted, std::span<Definition> removed) {
    for (Definition& each : wanted) {
        auto put = entry_of<v1::TenantPutRequest>(each);
        if (!put.has_open()) put.set_open(shows_open(each.before));
        each.after = key_lines(kTenantKeys, put);
    }
    // Each leaves a tombstone.
    if (!removed.empty()) plan.stored[&kTenants].unlisted += removed.size();
    return std::nullopt;
}

void stage_tenants(const Plan& plan, std::span<const Definition> batch, v1::ApplyStageRequest& to) {
    for (const Definition& each : batch) {
        if (each.removed()) {
            to.add_remove_tenants(each.name);
        } else {
            (*to.add_tenants() = entry_of<v1::TenantPutRequest>(each)).set_reuse(plan.flags.reuse);
        }
    }
    for (const Definition& queue : plan.state.of(kQueues)) {
        if (!queue.name.contains('/')) to.add_later_queues(queue.name);
    }
}

}  // namespace

const DefinitionKind kTenants{.name = "tenant",
                              .plural = "tenants",
                              .section = "tenants",
                              .count_max = mqtt::kTenantsMax,
                              .file_bytes_max = 32U << 20U,
                              .read = read_tenants,
                              .check = check_prefixes,
                              .list = list_stored_tenants,
                              .compare = compare_tenants,
                              .stage = stage_tenants};

std::span<const Key> tenant_keys() {
    return kTenantKeys;
}

Outcome list_tenants(AdminClient& client, v1::TenantListRequest asked, v1::TenantListReply& all) {
    constexpr uint32_t kTenantsPerPage = 2000;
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

}  // namespace quorate::ctl
