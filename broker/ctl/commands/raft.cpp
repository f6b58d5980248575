// `raft`: the groups that replicate, and their replicas.
#include <algorithm>

#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"

namespace quorate::ctl {
namespace {

v1::GroupRequest group_request(const Request& request) {
    v1::GroupRequest out;
    out.set_group(request.name);
    return out;
}

Answer<ExitCode> list_groups(AdminClient& client, const Request& request) {
    v1::GroupListReply reply;
    if (auto refusal = client.call({"Admin.GroupList"}, reply)) return *refusal;
    const Output& form = request.output;
    const auto nodes = [&form](const auto& some) {
        return node_list({some.begin(), some.end()}, form, form.for_people() ? "," : " ");
    };
    Rows out{{"ID", "NAME", "LEADER", "VOTERS", "LEARNERS", "MOVES TO"}, {}, {}};
    for (const v1::Group& group : reply.groups()) {
        out.names.push_back(group.name());
        out.rows.push_back({std::to_string(group.id()), group.name(),
                            group.leader() == 0 ? "none" : form.node(group.leader()),
                            nodes(group.voters()), nodes(group.learners()),
                            group.moving() ? nodes(group.wanted()) : ""});
    }
    const ExitCode code = tell(request, reply, std::move(out));
    if (std::ranges::any_of(reply.groups(), &v1::Group::stale)) tell_stale(request);
    return code;
}

Answer<ExitCode> compare_hashes(AdminClient& client, const Request& request) {
    v1::StateHashReply reply;
    if (auto refusal = client.call({"Nodes.StateHash"}, group_request(request), reply))
        return *refusal;
    ExitCode code = tell_list(request, reply, {"group", "result", "index", "nodes", "hashes"});
    for (const v1::GroupHash& group : reply.groups()) {
        if (group.result() == "same" || code == ExitCode::Failure) continue;
        code = group.result() == "different" ? ExitCode::Failure : ExitCode::Partial;
    }
    return code;
}

Answer<ExitCode> transfer_leader(AdminClient& client, const Request& request) {
    v1::TransferRequest asked;
    asked.set_group(request.name);
    asked.set_node(request.node);
    asked.set_dry_run(request.dry_run);
    v1::TransferReply reply;
    Progress progress(request, "waiting for " + request.node + " to lead " + request.name);
    if (auto refusal = client.call({"Nodes.LeaderTransfer", {}, {}, {}, &progress}, asked, reply))
        return *refusal;
    std::string text = fmt::format("node {} {} {}", request.output.node(reply.to()),
                                   request.dry_run ? "would lead" : "leads", reply.group());
    if (!reply.in_exchange().empty()) text += ", in exchange for " + reply.in_exchange();
    return tell_line(request, reply, text, reply.group());
}

}  // namespace

void add_raft_commands(CommandTable& table) {
    const Flag one_group{"--group", &table.to.name, "GROUP", "Only this group (default: all)"};
    table.add_group("raft", "Inspect Raft groups and move their leaders.");
    table.add("raft groups", list_groups, "List the groups with their leader and replicas.", "",
              table.watch);
    table.add("raft status",
              listing<v1::ReplicaListReply>("Nodes.ReplicaList", group_request,
                                            {"group", "node", "role", "term", "committed",
                                             "applied", "lag", "log_bytes", "failure"}),
              "Show the role, term and log indexes of every replica.", "--group shard-3", one_group,
              table.watch);
    table.add_lasting("raft transfer-leader", transfer_leader,
                      "Make another voter the leader of a group. It may hand over another shard in "
                      "exchange, to keep leaders balanced.",
                      "shard-3 n2", Flag{"GROUP", &table.to.name, "", "meta, wildcards or shard-N"},
                      table.node, table.dry_run);
    table.add(
        "raft hash", compare_hashes,
        "Check that the replicas of each group have the same state. Exits with 1 if some differ.",
        "--group meta", one_group);
    table.add("raft snapshot",
              listing<v1::SnapshotReply>("Upkeep.Snapshot", pick_request,
                                         {"node", "log_bytes_before", "log_bytes"}),
              "Flush all replicas to disk and truncate their logs.", "--node n1", table.one_node);
}

}  // namespace quorate::ctl
