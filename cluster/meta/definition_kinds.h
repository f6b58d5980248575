// Describes each kind of definition that operators store: where `meta` keeps it, its limits, the
// level that it needs, and the tenant that it belongs to. The checks of a write, the revisions and
// `apply` all read this table.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/meta/meta_command.h"

namespace quorate::cluster {

inline constexpr std::size_t kDeclaredQueuesMax = 2000;

// The values are part of the stored format.
enum class DefinitionId : uint8_t { User, Acl, Connector, Tenant, Queue };

struct DefinitionKind {
    DefinitionId id;
    const char* word;  // as the API names the kind
    const char* noun;  // as messages name it
    RecordKind table;
    std::string_view key_prefix;  // before the name
    std::size_t bytes_max;        // of a text
    std::size_t count_max;
    const char* too_many;  // the refusal at `count_max`
    Feature needs;
    // Whether a text is a definition, and neither a tombstone nor damaged.
    bool (*defines)(std::string_view key, std::string_view text);
    // Returns the tenant that the definition belongs to, or an empty view.
    std::string_view (*tenant_of)(std::string_view key, std::string_view text);

    [[nodiscard]] std::string_view name_in(std::string_view key) const {
        return key.substr(key_prefix.size());
    }
};

// In the order of DefinitionId.
extern const std::array<DefinitionKind, 5> kDefinitionKinds;

[[nodiscard]] inline const DefinitionKind& kind_of(DefinitionId id) {
    return kDefinitionKinds.at(static_cast<std::size_t>(id));
}
// Returns null for what else lies beside the users, such as bans and tokens.
[[nodiscard]] const DefinitionKind* kind_of(RecordKind table, std::string_view key);

// Says why nothing may be stored for this tenant. Empty: it is active.
[[nodiscard]] std::string why_tenant_takes_nothing(const UserTable& records, std::string_view name);
// Says why an ACL list may not name this tenant. Empty: it may, as long as its data stays.
// `leaves`: the same step removes the tenant.
[[nodiscard]] std::string why_tenant_is_unnamed(const UserTable& records, std::string_view name,
                                                bool leaves = false);

}  // namespace quorate::cluster
