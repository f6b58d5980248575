#include "broker/ctl/tenant_scope.h"

#include <algorithm>
#include <set>

#include <quorate/v1/tenants.pb.h>

#include "proto/mqtt/mount.h"

namespace quorate::ctl {
namespace {

using Role = TenantScope::Role;

// In the order of TenantScope::roles.
std::array<std::string*, 4> scoped_fields(Request& request) {
    return {&request.name, &request.value, &request.clients.client_id, &request.replay.client};
}

Role role_of(const Flag& flag) {
    const std::string name = flag.name();
    if (name == "TOPIC" || name == "--topic") return Role::Topic;
    if (name != "CLIENT" && name != "--client") return Role::None;
    return std::string_view(flag.type) == "PATTERN" ? Role::ClientPattern : Role::ClientId;
}

bool takes_tenant(const Command& command) {
    const std::set<std::string> others{"client search", "client bans",   "topic list",
                                       "topic tree",    "topic explain", "topic publish",
                                       "user list",     "user put",      "user generate"};
    const auto names_client = [](const Flag& flag) {
        return role_of(flag) == Role::ClientId || role_of(flag) == Role::ClientPattern;
    };
    return command.parent == "retained" || others.contains(command.path()) ||
           std::ranges::any_of(command.flags, names_client);
}

}  // namespace

void add_tenant_flags(CommandTable& table) {
    for (Command& command : table.commands) {
        if (!takes_tenant(command)) continue;
        command.flags.push_back({"--tenant", &table.to.tenant.name, "NAME",
                                 command.parent == "user"
                                     ? "The tenant of the users"
                                     : "Only this tenant; client IDs and topics are then its own",
                                 check_not_empty});
    }
}

void note_tenant_roles(const Command& command, Request& request) {
    const auto fields = scoped_fields(request);
    for (const Flag& flag : command.flags) {
        const auto* const to = std::get_if<std::string*>(&flag.to);
        const auto* const field = to != nullptr ? std::ranges::find(fields, *to) : fields.end();
        if (field != fields.end() && role_of(flag) != Role::None)
            request.tenant.roles.at(static_cast<std::size_t>(field - fields.begin())) =
                role_of(flag);
    }
}

// The server is sent stored names, because few requests have a field for the tenant.
std::optional<Refusal> enter_tenant(AdminClient& client, Request& request) {
    // The requests for a declared queue have that field.
    if (request.tenant.name.empty() || request.clients.declared) return std::nullopt;
    v1::TenantShowRequest asked;
    asked.set_name(request.tenant.name);
    v1::TenantReply reply;
    if (auto refusal = client.call({"Tenants.TenantShow"}, asked, reply)) return refusal;
    const auto mount = mqtt::Mount::of_tenant(reply.tenant().name(), reply.tenant().prefix());
    const auto fields = scoped_fields(request);
    const bool shared = request.clients.shared;
    const bool one_client = request.tenant.roles.front() == Role::ClientId && !request.name.empty();
    if (request.command == "retained list" && request.name.empty()) request.name = "#";
    if (request.command == "topic list" || request.command == "topic tree") {
        const bool first_level = request.name.empty() && request.command == "topic tree";
        request.name = mount.topic(request.name);
        if (first_level) request.name.pop_back();
    }
    if (request.command == "queue dead-letters list" && !request.only.topic.empty())
        request.only.topic = mount.topic(request.only.topic);
    for (std::size_t at = 0; at < fields.size(); ++at) {
        std::string& name = *fields.at(at);
        const Role role = request.tenant.roles.at(at);
        if (role == Role::ClientPattern && name.empty() && !shared && !one_client) name = "*";
        if (role == Role::None || name.empty()) continue;
        name = role == Role::Topic || shared ? mount.whole_filter(name) : mount.client_id(name);
    }
    return std::nullopt;
}

}  // namespace quorate::ctl
