#include "proto/base/user_line.h"

#include <algorithm>

#include <fmt/format.h>

#include "proto/base/text.h"

namespace quorate {

std::optional<UserLine> split_user_line(const TextLine& line) {
    const std::size_t colon = line.text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    UserLine user;
    user.name.append(line.indent).append(line.text.substr(0, colon));
    if (user.name.find('\t') != std::string::npos) user.name = std::string(trim_blanks(user.name));

    std::string_view rest = line.text.substr(colon + 1);
    rest = rest.substr(0, std::min(rest.find(" #"), rest.find("\t#")));
    for (;;) {
        const std::size_t mark = rest.find_first_of(":,");
        user.entry += trim_blanks(rest.substr(0, mark));
        if (mark == std::string_view::npos) break;
        user.entry += rest[mark];
        rest.remove_prefix(mark + 1);
    }
    if (user.entry.ends_with(':')) user.entry.pop_back();
    return user;
}

std::string_view groups_of_entry(std::string_view entry) {
    const std::size_t colon = entry.find(':');
    return colon == entry.npos ? std::string_view() : entry.substr(colon + 1);
}

bool has_password(std::string_view entry) {
    return entry.substr(0, entry.find(':')) != kNoPassword;
}

bool is_group_name(std::string_view text) {
    if (text.starts_with(kTenantGroup)) text.remove_prefix(kTenantGroup.size());
    if (!text.starts_with(kLoginGroup))
        return is_printable_name(text, text.size()) && text.find_first_of(" :") == text.npos;
    text.remove_prefix(kLoginGroup.size());
    return text == "certificate" || text == "psk" || text == "jwt" || text == "password_file" ||
           text == "hook";
}

bool lacks_value(std::string_view group) {
    if (group.ends_with(':')) group.remove_suffix(1);
    return group == "$tenant" || group == "$login" || group == "$client=";
}

std::string missing_value_text(std::string_view groups) {
    for (const std::string_view field : split_fields(groups, ',')) {
        const std::string_view group = trim_blanks(field);
        if (!lacks_value(group)) continue;
        return fmt::format(
            "the group {} has no value; expected $tenant:NAME, $login:METHOD or $client=ID", group);
    }
    return {};
}

std::string_view login_group_hint(std::string_view groups) {
    if (groups.find(kLoginGroup) == groups.npos) return "";
    return "; $login: takes certificate, psk, jwt, password_file or hook";
}

std::string group_name(std::string_view text) {
    std::string out;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        const bool plain = byte > ' ' && byte != 0x7F && c != ':' && c != ',' && c != '%';
        out += plain ? std::string(1, c) : fmt::format("%{:02X}", byte);
    }
    return out;
}

std::string client_id_group(std::string_view client_id) {
    return "$client=" + group_name(client_id);
}

bool may_use_client_id(std::span<const std::string> groups, std::string_view client_id) {
    const auto binds = [](const std::string& group) {
        return group.starts_with(client_id_group(""));
    };
    return std::ranges::none_of(groups, binds) ||
           std::ranges::count(groups, client_id_group(client_id)) > 0;
}

std::string_view tenant_of_groups(std::string_view groups) {
    for (const std::string_view group : split_fields(groups, ',')) {
        if (group.starts_with(kTenantGroup)) return group.substr(kTenantGroup.size());
    }
    return {};
}

bool says_no_tenant(std::string_view groups) {
    return std::ranges::count(split_fields(groups, ','), kNoTenantGroup) > 0;
}

std::string groups_in_tenant(std::string_view groups, std::string_view tenant) {
    std::string out(groups);
    if (tenant.empty() || tenant_of_groups(groups) == tenant) return out;
    return out.append(out.empty() ? "" : ",").append(kTenantGroup).append(tenant);
}

std::string entry_in_tenant(std::string_view entry, std::string_view tenant) {
    if (tenant.empty()) return std::string(entry);
    return std::string(entry.substr(0, entry.find(':'))) + ":" +
           groups_in_tenant(groups_of_entry(entry), tenant);
}

std::string keeping_client_ids(std::string groups, std::string_view before) {
    for (const std::string& kind :
         {client_id_group(""), std::string(kLoginGroup), std::string(kTenantGroup)}) {
        if (groups.find(kind) != groups.npos) continue;
        if (kind == kTenantGroup && says_no_tenant(groups)) continue;
        for (const std::string_view group : split_fields(before, ',')) {
            if (group.starts_with(kind)) groups.append(groups.empty() ? "" : ",").append(group);
        }
    }
    return groups;
}

}  // namespace quorate
