#include "cluster/meta/definition_kinds.h"

#include <fmt/format.h>

#include "cluster/meta/meta_state.h"
#include "cluster/meta/queue_table.h"
#include "cluster/meta/tenant_changes.h"
#include "proto/base/user_line.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::cluster {
namespace {

bool any_text_defines(std::string_view /*key*/, std::string_view text) {
    return !text.empty();
}

bool defines_tenant(std::string_view key, std::string_view text) {
    const auto record = mqtt::parse_tenant(key, text);
    return record && !record->removed;
}

std::string_view in_no_tenant(std::string_view /*key*/, std::string_view /*text*/) {
    return {};
}

std::string_view tenant_of_user(std::string_view /*key*/, std::string_view text) {
    return tenant_of_groups(groups_of_entry(text));
}

std::string_view tenant_of_queue(std::string_view key, std::string_view text) {
    return text.empty() ? text : mqtt::tenant_of_share_name(key.substr(kQueueKeyPrefix.size()));
}

}  // namespace

constinit const std::array<DefinitionKind, 5> kDefinitionKinds{{
    {DefinitionId::User, "user", "user", RecordKind::User, "", kMetaTextMax, kUsersMax,
     "the cluster would have more than its limit of 2,000,000 users; removed ones count too, until "
     "`quoratectl user forget` deletes their tombstones",
     Feature::Fleets, any_text_defines, tenant_of_user},
    {DefinitionId::Acl, "acl", "ACL list", RecordKind::Rules, "", kAclListBytesMax, kAclListsMax,
     "the cluster would have more than its limit of 64 ACL lists; merge or remove some",
     Feature::Fleets, any_text_defines, in_no_tenant},
    {DefinitionId::Connector, "connector", "connector", RecordKind::Connector, "",
     MetaState::kConnectorBytesMax, MetaState::kConnectorsMax,
     "a cluster has at most 256 connectors", Feature::Connectors, any_text_defines, in_no_tenant},
    {DefinitionId::Tenant, "tenant", "tenant", RecordKind::User, mqtt::kTenantKeyPrefix,
     kMetaTextMax, mqtt::kTenantsMax,
     "the cluster would have more than its limit of 50,000 tenants; removed ones count too, until "
     "`quoratectl tenant forget` deletes their tombstones",
     Feature::Tenants, defines_tenant, in_no_tenant},
    {DefinitionId::Queue, "queue", "queue", RecordKind::User, kQueueKeyPrefix, kMetaTextMax,
     kDeclaredQueuesMax, "the cluster would have more than its limit of 2,000 declared queues",
     Feature::WaitingMessages, any_text_defines, tenant_of_queue},
}};

const DefinitionKind* kind_of(RecordKind table, std::string_view key) {
    const bool plain = table != RecordKind::User || is_user(key);
    for (const DefinitionKind& kind : kDefinitionKinds) {
        if (kind.table == table && kind.key_prefix.empty() == plain &&
            key.starts_with(kind.key_prefix))
            return &kind;
    }
    return nullptr;
}

std::string why_tenant_takes_nothing(const UserTable& records, std::string_view name) {
    const auto record = tenant_under(records, mqtt::tenant_key(name));
    if (record && record->active()) return {};
    const char* const going = record && record->removed ? "was removed" : "is being removed";
    return fmt::format("tenant \"{}\" {}; see `quoratectl tenant list`", name,
                       record ? going : "does not exist");
}

std::string why_tenant_is_unnamed(const UserTable& records, std::string_view name, bool leaves) {
    const auto record = tenant_under(records, mqtt::tenant_key(name));
    if (record && !record->gone() && !leaves) return {};
    if (record) return fmt::format("the tenant \"{}\" is removed; take it out of the rule", name);
    return fmt::format("there is no tenant \"{}\"; correct the name, or create the tenant first",
                       name);
}

}  // namespace quorate::cluster
