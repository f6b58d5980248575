#include "broker/ctl/tenant_file.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/units.h"
#include "proto/base/text_file.h"

namespace quorate::ctl {
namespace {

Error tenant_problem(std::string_view file, const YAML::Node& at, const std::string& what) {
    return TextLine{file, static_cast<std::size_t>(at.Mark().line + 1), {}}.error(what);
}

// Returns what is wrong, or nothing.
std::string read_tenant_key(const std::string& key, const YAML::Node& value,
                            mqtt::TenantRecord& out) {
    const std::string text = value.IsScalar() ? value.Scalar() : "";
    if (key == "name" || key == "prefix") {
        (key == "name" ? out.name : out.prefix) = text;
        return text.empty() ? key + ": expected a string" : "";
    }
    if (key == "open") {
        out.access = text == "true" ? mqtt::TenantAccess::Open : mqtt::TenantAccess::Closed;
        return text == "true" || text == "false" ? "" : "open: expected true or false";
    }
    const auto* const quota = std::ranges::find(mqtt::kTenantQuotas, key, &mqtt::TenantQuota::key);
    if (quota == mqtt::kTenantQuotas.end()) {
        std::string known = "name, prefix, open";
        for (const mqtt::TenantQuota& each : mqtt::kTenantQuotas)
            known.append(", ").append(each.key);
        return fmt::format("unknown key \"{:.40}\"; expected {}", key, known);
    }
    const std::optional<uint64_t> most = parse_quota(*quota, text);
    out.quotas.*quota->field = most.value_or(0);
    return most ? "" : fmt::format("{}: expected {}", key, expected_quota(*quota));
}

}  // namespace

std::optional<uint64_t> parse_quota(const mqtt::TenantQuota& quota, std::string_view text) {
    if (text == "off") return 0;
    if (quota.of_bytes()) {
        const std::optional<broker::ByteSize> size = broker::parse_size(text);
        return size ? std::optional(size->value) : std::nullopt;
    }
    if (quota.field == &mqtt::TenantQuotas::publish_rate && text.ends_with("/s"))
        text.remove_suffix(2);
    return broker::parse_integer(text);
}

const char* expected_quota(const mqtt::TenantQuota& quota) {
    if (quota.of_bytes()) return "a size such as 100MiB, or off";
    return quota.field == &mqtt::TenantQuotas::publish_rate
               ? "messages a second, such as 100/s, or off"
               : "a whole number, or off";
}

Status read_tenants(const YAML::Node& document, std::string_view file,
                    std::vector<ListedTenant>& out) {
    const YAML::Node list = document["tenants"];
    if (document.size() != 1)
        return tenant_problem(file, document, "expected no other key beside tenants");
    // An empty list may be half written, and the tenants would be pruned.
    if (!list.IsSequence() || list.size() == 0)
        return tenant_problem(file, document, "tenants: expected a list, such as [{name: acme}]");
    for (const YAML::Node& entry : list) {
        if (!entry.IsMap())
            return tenant_problem(file, entry, "expected a map, such as {name: acme}");
        mqtt::TenantRecord record;
        for (const auto& each : entry) {
            const std::string wrong = read_tenant_key(each.first.Scalar(), each.second, record);
            if (!wrong.empty()) return tenant_problem(file, each.first, wrong);
        }
        record.prefix = mqtt::tenant_prefix(record.name, record.prefix);
        const char* fault = mqtt::tenant_name_fault(record.name);
        if (fault == nullptr) fault = mqtt::tenant_prefix_fault(record.prefix);
        if (fault != nullptr) return tenant_problem(file, entry, fmt::format("expected {}", fault));
        out.push_back({std::move(record), file, static_cast<uint32_t>(entry.Mark().line + 1)});
    }
    return {};
}

Status sort_tenants(std::vector<ListedTenant>& tenants) {
    const auto clash = [](const ListedTenant& one, const ListedTenant& next, const char* what) {
        return TextLine{next.file, next.line, {}}.error(
            fmt::format("tenant {} {} {} at {}:{}", next.record.name, what, one.record.name,
                        one.file, one.line));
    };
    const auto name_of = [](const ListedTenant& each) {
        return std::string_view(each.record.name);
    };
    std::ranges::stable_sort(tenants, {}, name_of);
    if (const auto twice = std::ranges::adjacent_find(tenants, {}, name_of); twice != tenants.end())
        return clash(twice[0], twice[1], "has the same name as");
    std::vector<ListedTenant> by_prefix = tenants;
    const auto prefix_of = [](const ListedTenant& each) {
        return std::string_view(each.record.prefix);
    };
    std::ranges::stable_sort(by_prefix, {}, prefix_of);
    const auto pair = std::ranges::adjacent_find(
        by_prefix, [](auto one, auto next) { return next.starts_with(one); }, prefix_of);
    if (pair != by_prefix.end())
        return clash(pair[0], pair[1], "has a prefix that overlaps that of");
    return {};
}

}  // namespace quorate::ctl
