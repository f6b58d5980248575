// `token` and `role`: how administrators authenticate, and what they may do.
#include <quorate/v1/upkeep.pb.h>
#include <quorate/v1/views.pb.h>

#include "broker/ctl/commands/commands.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> change_token(AdminClient& client, const Request& request) {
    const bool issues = request.command == "token issue";
    if (issues && request.quiet)
        return Refusal{ExitCode::Usage,
                       "--quiet would discard the token, which is shown only once"};
    v1::TokenRequest asked;
    asked.set_name(request.name);
    asked.set_role(request.value.empty() ? "read" : request.value);
    asked.set_seconds(request.seconds);
    asked.set_dry_run(request.dry_run);
    v1::Token reply;
    const char* method = issues ? "Upkeep.TokenIssue" : "Upkeep.TokenRevoke";
    if (auto refusal = client.call({method}, asked, reply)) return *refusal;
    if (reply.token().empty()) return tell(request, reply, fields_of(reply, request.output));
    // The token alone, as --token-file takes it.
    return tell_line(request, reply, reply.token(), reply.token());
}

Answer<ExitCode> show_role(AdminClient& client, const Request& request) {
    v1::RoleReply reply;
    if (auto refusal = client.call({"Upkeep.RoleShow"}, reply)) return *refusal;
    return tell(request, reply, fields_of(reply, request.output));
}

Answer<ExitCode> list_roles(AdminClient& /*client*/, const Request& request) {
    v1::Explanations out;
    const auto add = [&out](const char* name, const char* meaning) {
        v1::Explanations::Entry& entry = *out.add_entries();
        entry.set_name(name);
        entry.set_kind("role");
        entry.set_meaning(meaning);
    };
    add("read", "View status, lists, metrics and live traces; no payloads, logs or options");
    add("inspect", "As read, and payloads: retained, queued and live messages, and dead letters");
    add("operate",
        "As read, and drain, kick, ban, reload, switch listeners and pause connectors; view logs "
        "and "
        "options");
    add("admin",
        "Everything: removals, payloads, backups, users, ACLs, tokens, connectors, config set, the "
        "audit log");
    return tell_list(request, out, {"name", "meaning"}, RowOrder::AsListed);
}

}  // namespace

void add_token_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the token"};
    table.add_group("token", "Issue and revoke admin tokens.");
    table.add("token issue", change_token,
              "Print a new admin token. It is valid on all nodes, and cannot be shown again.",
              "monitoring >monitoring.token\nci --role operate --for 30d", name,
              Flag{"--role", &to.value, "ROLE", "read (default), inspect, operate or admin"},
              Flag{"--for", &to.seconds, "DURATION",
                   "Lifetime of the token (default: until it is revoked)"},
              table.dry_run);
    table.add("token revoke", change_token, "Revoke a token.", "ci", name, table.dry_run);
    table.add(
        "token list",
        listing<v1::TokenListReply>("Upkeep.TokenList", node_request, {"name", "role", "until"}),
        "List the issued tokens. Those of admin.tokens_file are not included.", "");
    table.add_group("role", "Show admin roles.");
    table.add("role list", list_roles, "List the roles and their permissions.", "");
    table.add("role show", show_role, "Show your identity and role.", "");
}

}  // namespace quorate::ctl
