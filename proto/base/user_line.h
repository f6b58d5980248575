// A line of a password file as people write it, for the broker and for `quoratectl user put`.
//
// Thread: any; pure functions. Errors: none; the hash and the groups are not checked here.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "proto/base/text_file.h"

namespace quorate {

inline constexpr std::size_t kPasswordFileBytesMax = 256U << 20U;

// Begins the salt of a generated secret, which is too long to guess and keeps its fast hash.
inline constexpr std::string_view kGeneratedSalt = "rand";

// In place of the hash of a cluster user who has no password.
inline constexpr std::string_view kNoPassword = "!";
// Begins the group that names a login method for which its user's groups also allow. No older
// release could store a group with a colon, so no existing group gets this meaning.
inline constexpr std::string_view kLoginGroup = "$login:";
// Begins the group that names its user's tenant.
inline constexpr std::string_view kTenantGroup = "$tenant:";
// The group that says that its user is meant to have no tenant. A user leaves one only with it.
inline constexpr std::string_view kNoTenantGroup = "$no-tenant";

struct UserLine {
    // As written. Spaces around it belong to it, since MQTT allows them; tabs, and the spaces next
    // to them, do not.
    std::string name;
    // "HASH" or "HASH:group,group", without blanks and without a trailing comment.
    std::string entry;
};

// Nothing when the line has no colon.
[[nodiscard]] std::optional<UserLine> split_user_line(const TextLine& line);

// The groups of "HASH:group,group", with their commas.
[[nodiscard]] std::string_view groups_of_entry(std::string_view entry);
[[nodiscard]] bool has_password(std::string_view entry);
// Whether a cluster user can have this group.
[[nodiscard]] bool is_group_name(std::string_view text);
// Whether it is `$tenant:`, `$login:` or `$client=` without a value, as an unset variable of a
// template leaves it. A line loses its last colon when it is read, so that may be missing too.
[[nodiscard]] bool lacks_value(std::string_view group);
// Names the first such group among these, which have their commas. Empty: there is none.
[[nodiscard]] std::string missing_value_text(std::string_view groups);
// For the error about invalid groups: the known login methods, if `groups` names any.
[[nodiscard]] std::string_view login_group_hint(std::string_view groups);
// With %XX for what the name of a group cannot hold.
[[nodiscard]] std::string group_name(std::string_view text);
// The group that binds its user to this client ID.
[[nodiscard]] std::string client_id_group(std::string_view client_id);
[[nodiscard]] bool may_use_client_id(std::span<const std::string> groups,
                                     std::string_view client_id);

// The tenant that these groups name, with their commas; empty if they name none.
[[nodiscard]] std::string_view tenant_of_groups(std::string_view groups);
[[nodiscard]] bool says_no_tenant(std::string_view groups);
// Both add the group of that tenant, unless they have it or `tenant` is empty.
[[nodiscard]] std::string groups_in_tenant(std::string_view groups, std::string_view tenant);
[[nodiscard]] std::string entry_in_tenant(std::string_view entry, std::string_view tenant);

// `groups`, with the client IDs of `before` unless it names some itself; login methods and the
// tenant likewise, which `$no-tenant` also names.
[[nodiscard]] std::string keeping_client_ids(std::string groups, std::string_view before);

}  // namespace quorate
