#include "broker/console/rest_routes.h"

#include <array>

#include "proto/base/text_file.h"

namespace quorate::broker::console {
namespace route_rows {

using enum RestRoute::Body;

constexpr auto kAll = std::to_array<RestRoute>({
    {"listTenants", "GET", "tenants", "Tenants/TenantList", Page, "tenants", "text removed"},
    {"createTenant", "POST", "tenants", "Tenants/TenantCreate", Written},
    {"getTenant", "GET", "tenants/{name}", "Tenants/TenantShow", Reply, "", "removed"},
    {"updateTenant", "PUT", "tenants/{name}", "Tenants/TenantUpdate"},
    {"deleteTenant", "DELETE", "tenants/{name}", "Tenants/TenantRemove", Reply, "",
     "delete_data if_revision"},
    {"purgeTenant", "POST", "tenants/{name}/purge", "Tenants/TenantPurge"},
    {"forgetTenant", "DELETE", "tenants/{name}/tombstone", "Tenants/TenantForget", Empty},
    {"listUsers", "GET", "users", "Admin/UserList", Page, "users", "text tenant"},
    {"getUser", "GET", "users/{name}", "Admin/UserShow"},
    {"putUser", "PUT", "users/{name}", "Admin/UserPut", Written, "", "", "", "groups"},
    {"deleteUser", "DELETE", "users/{name}", "Admin/UserRemove", Empty, "", "if_revision"},
    {"setPassword", "PUT", "users/{name}/password", "Admin/UserSetPassword", Empty},
    {"listRemovedUsers", "GET", "removed-users", "Admin/RemovedUserList", Page, "users",
     "text tenant"},
    {"forgetUser", "DELETE", "removed-users/{name}", "Admin/UserForget"},
    {"listAcls", "GET", "acls", "Admin/AclList", Page, "lists", "", "name"},
    {"getAcl", "GET", "acls/{name}", "Admin/AclGet"},
    {"putAcl", "PUT", "acls/{name}", "Admin/AclPut", Written},
    {"deleteAcl", "DELETE", "acls/{name}", "Admin/AclRemove", Reply, "", "open if_revision"},
    {"listClientBans", "GET", "bans/clients", "Nodes/BanPage", Page, "bans", "", "client_id"},
    {"getClientBan", "GET", "bans/clients/{client_id}", "Nodes/BanPage", Item, "bans", "",
     "client_id"},
    {"banClient", "PUT", "bans/clients/{client_id}", "Nodes/ClientBan"},
    {"unbanClient", "DELETE", "bans/clients/{client_id}", "Nodes/ClientUnban", Empty},
    {"listUserBans", "GET", "bans/users", "Nodes/BanPage", Page, "user_bans", "", "user"},
    {"getUserBan", "GET", "bans/users/{user}", "Nodes/BanPage", Item, "user_bans", "", "user"},
    {"banUser", "PUT", "bans/users/{user}", "Nodes/UserBan"},
    {"unbanUser", "DELETE", "bans/users/{user}", "Nodes/UserUnban", Empty},
    {"listClients", "GET", "clients", "Admin/ClientList", Page, "clients",
     "only.client_id only.user only.address only.protocol only.queued_min only.tenant node"},
    {"getClient", "GET", "clients/{client_id}", "Admin/ClientShow"},
    {"disconnectClient", "DELETE", "clients/{client_id}", "Admin/ClientDisconnect", Empty},
    {"listSessions", "GET", "sessions", "Shards/SessionList", Page, "sessions",
     "client_id user queued_min away away_seconds_min tenant"},
    {"getSession", "GET", "sessions/{client_id:name}", "Shards/SessionShow"},
    {"deleteSession", "DELETE", "sessions/{client_id:name}", "Shards/SessionDelete", Empty},
    {"listQueues", "GET", "queues", "Shards/SessionList", Page, "sessions",
     "client_id user queued_min tenant"},
    {"listQueueMessages", "GET", "queues/{client_id}/messages", "Shards/QueueShow", Page,
     "messages", "topic newest_first"},
    {"purgeQueue", "DELETE", "queues/{client_id:name}/messages", "Shards/QueuePurge"},
    {"getQueueMessage", "GET", "queues/{client_id}/messages/{number}", "Shards/QueuePeek"},
    {"listSharedQueues", "GET", "shared-queues", "Shards/SharedQueueList", Page, "groups",
     "queued_min tenant"},
    {"listSharedQueueMessages", "GET", "shared-queues/{group}/messages", "Shards/QueueShow", Page,
     "messages", "topic since until newest_first"},
    {"getSharedQueueMessage", "GET", "shared-queues/{group}/messages/{number}", "Shards/QueuePeek",
     Reply, "", "part"},
    {"listDeclaredQueues", "GET", "declared-queues", "Queues/DeclaredQueueList", Page, "queues",
     "tenant"},
    {"createDeclaredQueue", "POST", "declared-queues", "Queues/DeclaredQueueCreate", Written},
    {"getDeclaredQueue", "GET", "declared-queues/{name}", "Queues/DeclaredQueueShow", Reply, "",
     "tenant"},
    {"updateDeclaredQueue", "PUT", "declared-queues/{name}", "Queues/DeclaredQueueUpdate"},
    {"deleteDeclaredQueue", "DELETE", "declared-queues/{name}", "Queues/DeclaredQueueDelete", Reply,
     "", "tenant delete_data if_revision"},
    {"redriveDeclaredQueue", "POST", "declared-queues/{name}/redrive",
     "Queues/DeclaredQueueRedrive"},
    {"purgeDeclaredQueueDeadLetters", "DELETE", "declared-queues/{name}/dead-letters",
     "Queues/DeclaredQueuePurgeDead", Reply, "", "tenant only.topic only.since only.until"},
    {"purgeDeclaredQueue", "DELETE", "declared-queues/{name}/messages", "Queues/DeclaredQueuePurge",
     Reply, "", "tenant only.topic only.since only.until"},
    {"listDelayedMessages", "GET", "delayed-messages", "Queues/DelayedList", Page, "messages",
     "topic tenant"},
    {"cancelDelayedMessage", "DELETE", "delayed-messages/{id}", "Queues/DelayedCancel", Empty},
    {"listCommands", "GET", "commands", "Queues/CommandList", Page, "messages", "topic tenant"},
    {"cancelCommand", "DELETE", "commands/{id}", "Queues/CommandCancel", Empty},
    {"listRetained", "GET", "retained", "Shards/RetainedList", Page, "retained", "topic tenant"},
    {"getRetained", "GET", "retained/{topic:name}", "Shards/RetainedGet"},
    {"deleteRetained", "DELETE", "retained/{topic:name}", "Shards/RetainedDelete", Empty},
    {"listConnectors", "GET", "connectors", "Connectors/ConnectorList", Page, "connectors", "",
     "name"},
    {"putConnectors", "POST", "connectors", "Connectors/ConnectorPut", Written},
    {"getConnector", "GET", "connectors/{name}", "Connectors/ConnectorShow"},
    {"deleteConnector", "DELETE", "connectors/{name}", "Connectors/ConnectorRemove", Reply, "",
     "if_revision"},
    {"pauseConnector", "POST", "connectors/{name}/pause", "Connectors/ConnectorPause", Reply, "",
     "if_revision"},
    {"resumeConnector", "POST", "connectors/{name}/resume", "Connectors/ConnectorResume", Reply, "",
     "if_revision"},
});

}  // namespace route_rows

std::span<const RestRoute> rest_routes() {
    return route_rows::kAll;
}

std::vector<RestParameter> parameters_of(const RestRoute& route) {
    std::vector<RestParameter> out;
    for (const std::string_view part : split_fields(route.path, '/')) {
        if (!part.starts_with('{')) continue;
        const auto names = split_fields(part.substr(1, part.size() - 2), ':');
        out.push_back({std::string(names.front()), std::string(names.back()), true});
    }
    for (const std::string_view field : split_fields(route.query, ' ')) {
        if (field.empty()) continue;
        out.push_back({std::string(split_fields(field, '.').back()), std::string(field)});
    }
    if (route.verb != "GET") out.push_back({"dry_run", "dry_run"});
    return out;
}

}  // namespace quorate::broker::console
