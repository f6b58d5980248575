#include "proto/mqtt/tenant_record.h"

#include <algorithm>
#include <charconv>

#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::mqtt {
namespace {

std::string_view state_text(const TenantRecord& record) {
    if (record.removed) return "removed ";
    if (record.removing) return "removing ";
    return record.closing ? "closing " : "active ";
}

bool take_word(std::string_view& text, std::string_view word) {
    if (!text.starts_with(word)) return false;
    text.remove_prefix(word.size());
    return true;
}

bool is_letter_or_digit(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

}  // namespace

const char* tenant_name_fault(std::string_view name) {
    const auto allowed = [](char c) {
        return is_letter_or_digit(c) || c == '-' || c == '_' || c == '.';
    };
    const bool valid = !name.empty() && name.size() <= kTenantNameBytesMax &&
                       is_letter_or_digit(name.front()) && std::ranges::all_of(name, allowed);
    return valid ? nullptr
                 : "a tenant name of 1 to 63 letters, digits, '-', '_' and '.' that begins with a "
                   "letter or digit";
}

const char* tenant_prefix_fault(std::string_view prefix) {
    if (prefix.size() < 2 || prefix.size() > kTenantPrefixBytesMax || !prefix.ends_with('/'))
        return "a topic prefix of 2 to 255 bytes that ends with /";
    if (!valid_topic_name(prefix) || has_control_character(prefix))
        return "a topic prefix without wildcards or control characters";
    return prefix.starts_with('$') ? "a topic prefix that does not begin with $" : nullptr;
}

bool has_placeholder(std::string_view prefix) {
    return prefix.contains("${") || prefix.contains("%u") || prefix.contains("%c");
}

std::string tenant_prefix(std::string_view name, std::string_view given) {
    if (given.empty()) return std::string("tenants/").append(name).append("/");
    return std::string(given).append(given.ends_with('/') ? "" : "/");
}

std::string tenant_key(std::string_view name) {
    return std::string(kTenantKeyPrefix).append(name);
}

std::string tenant_text(const TenantRecord& record) {
    const bool marked = record.access != TenantAccess::Unmarked;
    std::string text(marked ? "2 " : "1 ");
    text.append(state_text(record));
    if (marked) text.append(record.access == TenantAccess::Open ? "open " : "closed ");
    for (const TenantQuota& quota : kTenantQuotas)
        text.append(std::to_string(record.quotas.*quota.field)).append(" ");
    return text.append(record.prefix);
}

std::optional<TenantRecord> parse_tenant(std::string_view key, std::string_view text) {
    TenantRecord record;
    const bool marked = take_word(text, "2 ");
    if (!key.starts_with(kTenantKeyPrefix) || (!marked && !take_word(text, "1 ")))
        return std::nullopt;
    record.name = key.substr(kTenantKeyPrefix.size());
    record.removing = text.starts_with("removing ");
    record.closing = text.starts_with("closing ");
    record.removed = text.starts_with("removed ");
    if (!take_word(text, state_text(record))) return std::nullopt;
    if (marked) {
        const bool open = take_word(text, "open ");
        if (!open && !take_word(text, "closed ")) return std::nullopt;
        record.access = open ? TenantAccess::Open : TenantAccess::Closed;
    }
    for (const TenantQuota& quota : kTenantQuotas) {
        const auto [end, error] =
            std::from_chars(text.data(), text.data() + text.size(), record.quotas.*quota.field);
        text.remove_prefix(static_cast<std::size_t>(end - text.data()));
        if (error != std::errc() || !text.starts_with(' ')) return std::nullopt;
        text.remove_prefix(1);
    }
    record.prefix = text;
    if (tenant_name_fault(record.name) != nullptr || tenant_prefix_fault(record.prefix) != nullptr)
        return std::nullopt;
    return record;
}

}  // namespace quorate::mqtt
