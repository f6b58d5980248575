// `node`: membership, maintenance and logs of one node.
#include <algorithm>

#include <quorate/v1/upkeep.pb.h>
#include <quorate/v1/views.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/waiting.h"

namespace quorate::ctl {
namespace {

// It has left, and a member or a later node has its name.
bool superseded(const v1::Node& node, const NodeList& nodes) {
    return node.state() == "gone" && std::ranges::any_of(nodes, [&node](const v1::Node& other) {
               return other.name() == node.name() &&
                      (other.state() != "gone" || other.id() > node.id());
           });
}

Answer<ExitCode> list_nodes(AdminClient& client, const Request& request) {
    v1::NodeListReply reply;
    if (auto refusal = client.call({"Admin.NodeList"}, reply)) return *refusal;
    const bool for_people = request.output == OutputForm::Table;
    Rows out{{"ID", "NAME", "STATE", "RUNNING", "REPLICAS", "LEADS", "ADDRESS", "NOTE"}, {}, {}};
    // Programs that count columns find the others where they are without zones.
    const bool zoned = !std::ranges::all_of(reply.nodes(), &std::string::empty, &v1::Node::zone);
    const std::ptrdiff_t zone_column = std::ssize(out.titles) - (for_people ? 1 : 0);
    if (zoned) out.titles.insert(out.titles.begin() + zone_column, "ZONE");
    for (const v1::Node& node : reply.nodes()) {
        out.names.push_back(node.name());
        if (for_people && superseded(node, reply.nodes())) continue;
        std::string note = node.note();
        if (for_people && node.unreachable())
            note.insert(0, note.empty() ? "unreachable" : "unreachable; ");
        out.rows.push_back({std::to_string(node.id()), node.name(), node.state(),
                            node.running() ? "yes" : "no", std::to_string(node.replicas()),
                            std::to_string(node.leads()),
                            for_people && node.address().empty() ? "-" : node.address(), note});
        if (!zoned) continue;
        out.rows.back().insert(out.rows.back().begin() + zone_column,
                               for_people && node.zone().empty() ? "-" : node.zone());
    }
    const ExitCode code = tell(request, reply, std::move(out));
    if (std::ranges::any_of(reply.nodes(), &v1::Node::stale)) tell_stale(request);
    return code;
}

Answer<ExitCode> show_node(AdminClient& client, const Request& request) {
    v1::NodeShowReply reply;
    if (auto refusal = client.call({"Nodes.NodeShow"}, node_request(request), reply))
        return *refusal;
    return tell(request, reply,
                reply.nodes().empty() ? Rows() : fields_of(reply.nodes(0), request.output));
}

Answer<ExitCode> give_order(const char* method, AdminClient& client, const Request& request) {
    v1::NodeOrderRequest order;
    order.set_node(request.name);
    order.set_note(request.note);
    order.set_force(request.force);
    order.set_dry_run(request.dry_run);
    v1::NodeOrderReply reply;
    Waiting waiting(client, request);
    auto refusal = client.call({method, waiting.left()}, order, reply);
    if (!refusal && request.wait)
        refusal = waiting.until_done(*reply.mutable_node(), request.command == "node drain");
    if (refusal) return *refusal;
    const v1::Node& node = reply.node();
    if (node.id() == 0)
        return tell_line(request, v1::NodeOrderReply(), "deleted the record of the node", "");
    const std::string name =
        request.output.for_people() ? node.name() : fmt::format("{} ({})", node.id(), node.name());
    return tell_line(request, reply,
                     fmt::format("node {} is {}, holds {} replicas and leads {} groups", name,
                                 node.state(), node.replicas(), node.leads()),
                     node.name());
}

// A node that finds damage soon restarts to repair it, so each node's result is kept.
Answer<ExitCode> scrub_files(AdminClient& client, const Request& request) {
    v1::ScrubRequest asked;
    asked.set_node(request.node);
    asked.set_start(true);
    v1::ScrubReply result;
    if (auto refusal = client.call({"Upkeep.Scrub"}, asked, result)) return *refusal;
    asked.set_start(false);
    const auto open = [](const v1::ScrubState& each) {
        return each.running() && each.damaged().empty();
    };
    Waiting waiting(client, request);
    while (std::ranges::any_of(result.nodes(), open) && waiting.again("verifying checksums")) {
        v1::ScrubReply now;
        if (client.call({"Upkeep.Scrub", waiting.look_limit()}, asked, now)) continue;
        for (v1::ScrubState& each : *result.mutable_nodes()) {
            const auto found = std::ranges::find(now.nodes(), each.node(), &v1::ScrubState::node);
            if (open(each) && found != now.nodes().end()) each = *found;
        }
    }
    const ExitCode code =
        tell_list(request, result,
                  {"node", "running", "complete", "checked_bytes", "total_bytes", "damaged"});
    if (std::ranges::any_of(result.nodes(), &v1::ScrubState::damaged_size))
        return ExitCode::Failure;
    return std::ranges::all_of(result.nodes(), &v1::ScrubState::complete) ? code
                                                                          : ExitCode::Partial;
}

Answer<ExitCode> check_restart(AdminClient& client, const Request& request) {
    v1::Node reply;
    Waiting waiting(client, request);
    std::optional<Refusal> unsafe;  // says more than that the last question had no time
    while (auto refusal =
               client.call({"Upkeep.RestartCheck", waiting.left()}, pick_request(request), reply)) {
        if (refusal->code == ExitCode::Conflict) {
            unsafe = refusal;
        } else if (refusal->code != ExitCode::Unavailable) {
            return *refusal;
        }
        if (!request.wait || !waiting.again(refusal->text)) return unsafe.value_or(*refusal);
    }
    return tell_line(request, reply, "every group keeps its quorum without " + reply.name(),
                     reply.name());
}

const char* check_node_name(const std::string& text) {
    return text.empty() || text.find_first_of("\"\\") != std::string::npos
               ? "a name without quotes or backslashes"
               : nullptr;
}

// YAML for the file of a new node; for people it also says how its links must be set up.
Rows joining_rows(AdminClient& client, const Request& request, const v1::Joining& joining) {
    const std::string& name = joining.name();
    const std::string seeds = fmt::format("seeds: [\"{}\"]", fmt::join(joining.seeds(), "\", \""));
    Rows out{{}, {{"node: {name: \"" + name + "\"}"}}, {name}};
    const auto add = [&out](const std::string& line) { out.rows.push_back({line}); };
    if (!request.output.for_people()) {
        add("cluster: {" + seeds + "}");
        return out;
    }
    add("cluster:");
    add("  " + seeds);
    const std::string& seed = joining.seeds(0);
    add(fmt::format(
        "  listen: \"IP{}\"  # replace IP by the address at which the other nodes reach {}",
        seed.substr(std::min(seed.rfind(':'), seed.size())), name));
    v1::CertificateListReply tls;
    if (client.call({"Nodes.CertificateList", std::chrono::seconds(5)}, tls)) {
        add("  # Also set tls or allow_plaintext, as on the other nodes.");
    } else if (std::ranges::count(tls.certificates(), "cluster", &v1::Certificate::use) > 0) {
        add("  # Issue the certificate from the cluster's CA: quoratectl cert node " + name);
        add(fmt::format("  tls: {{cert: certs/{0}.crt, key: certs/{0}.key, ca: certs/ca.crt}}",
                        name));
    } else if (!seed.starts_with("127.") && !seed.starts_with("[::1]")) {
        add("  allow_plaintext: true  # the other nodes use no TLS between them");
    }
    return out;
}

Answer<ExitCode> add_node(AdminClient& client, const Request& request) {
    Waiting waiting(client, request);
    const auto joined = [&request](const v1::Node& node) {
        return node.running() && node.name() == request.name;
    };
    v1::NodeListReply all;
    if (auto refusal = client.call({"Admin.NodeList", waiting.left()}, all)) return *refusal;
    v1::Joining joining;
    joining.set_name(request.name);
    for (const v1::Node& node : all.nodes()) {
        if (joined(node) && !request.wait)
            return Refusal{ExitCode::Conflict,
                           node.name() + " is already running; choose another name"};
        if (node.name() == request.name && !node.running() && node.state() != "gone")
            remark("the new node will replace " + node.name() + ", which is down");
        if (node.running() && !node.address().empty()) joining.add_seeds(node.address());
    }
    if (joining.seeds().empty())
        return Refusal{
            ExitCode::Conflict,
            "the node is standalone; set its cluster.listen and restart it before adding nodes"};
    const ExitCode told = tell(request, joining, joining_rows(client, request, joining));
    while (request.wait && (client.call({"Admin.NodeList", waiting.left()}, all) ||
                            std::ranges::none_of(all.nodes(), joined))) {
        if (!waiting.again("waiting for " + request.name + " to join"))
            return Refusal{ExitCode::Unavailable,
                           request.name + " did not join the cluster before --timeout"};
    }
    return told;
}

}  // namespace

Answer<ExitCode> tail_log(AdminClient& client, const Request& request) {
    const char* method = request.command == "audit tail" ? "Upkeep.AuditTail" : "Upkeep.LogTail";
    Waiting waiting(client, request);
    v1::TailRequest asked;
    asked.set_node(request.node);
    asked.set_lines(request.lines);
    asked.set_clients(request.of_clients);
    v1::TailReply reply;
    std::map<uint32_t, v1::Line> last;
    const auto look = [&]() -> std::optional<Refusal> {
        if (auto refusal = client.call({method, waiting.look_limit()}, asked, reply))
            return refusal;
        for (const v1::Line& line : reply.lines()) {
            v1::Line& read = last[line.node()];
            if (read.node() != 0 && read.incarnation() == line.incarnation() &&
                line.number() > read.number() + 1) {
                remark(fmt::format("skipped {} log lines of node {}",
                                   line.number() - read.number() - 1,
                                   request.output.node_name(line.node())));
            }
            read = line;
            read.clear_text();
            const std::string from =
                request.node.empty() ? "node " + request.output.node(line.node()) + " " : "";
            print(streamed(line, from + line.text(), request.output));
        }
        asked.clear_lines();
        asked.clear_after();
        for (const auto& each : last)
            *asked.add_after() = each.second;
        return std::nullopt;
    };
    if (auto refusal = look()) return *refusal;
    const ExitCode first = tell_missing(request, reply);
    return request.follow ? waiting.follow(look) : first;
}

void add_node_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag node{"NODE", &to.name, "", "Node name or ID", check_not_empty};
    const Flag note{"--note", &to.note, "TEXT", "The reason, shown by `node list`"};
    table.add_group("node", "Inspect, add, drain and remove nodes.");
    table.add("node list", list_nodes,
              "List the nodes. With -o wide, also former nodes whose name is in use again.",
              "-o wide", table.watch);
    table.add("node show", show_node, "Show a node's state, version, readiness, memory and disk.",
              "n1", table.node, table.watch);
    table.add("node add", add_node,
              "Print the options that a new node needs. Started with them, it joins and receives "
              "replicas by itself.",
              "n4\nn4 --wait", Flag{"NAME", &to.name, "", "Name of the new node", check_node_name},
              Flag{"--wait", &to.wait, "", "Wait until the node has joined"});
    table.add(
        "node drain", std::bind_front(give_order, "Admin.NodeDrain"),
        "Move leaders and clients off a node. It keeps its replicas.",
        "n1 --wait --note 'kernel upgrade'", node, note,
        Flag{"--wait", &to.wait, "", "Wait until the node leads no Raft groups and has no clients"},
        table.dry_run);
    table.add("node undrain", std::bind_front(give_order, "Admin.NodeUndrain"),
              "Cancel a drain or an unfinished removal.", "n1", node, table.dry_run);
    table.add(
        "node remove|decommission", std::bind_front(give_order, "Admin.NodeDecommission"),
        "Remove a node from the cluster. Its replicas move to other nodes, then its process exits.",
        "n3 --yes --wait\nn3 --dry-run", node, note,
        Flag{"--wait", &to.wait, "", "Wait until the node has left"},
        Flag{"--force", &to.force, "",
             "Remove it even if too few nodes remain for the replication factor"},
        table.yes, table.dry_run);
    table.add("node forget", std::bind_front(give_order, "Admin.NodeForget"),
              "Delete the record of a stopped node without replicas.", "n3 --yes", node, table.yes,
              table.dry_run);
    table.add("node restart-safe", check_restart,
              "Check that every group keeps its quorum without a node. Exits with 6 if not.",
              "n2 --wait --timeout 5m", table.node,
              Flag{"--wait", &to.wait, "", "Wait until a restart is safe"});
    table.add_lasting("node scrub", scrub_files,
                      "Verify the checksums of all stored files now. Exits with 1 if one is "
                      "damaged, which a cluster then repairs. The scan goes on after --timeout.",
                      "--node n1 --timeout 1h", table.one_node);
    table.add("node logs", tail_log, "Print the end of a node's log.", "n1 --lines 200\nn1 -f",
              table.node, table.lines, table.follow);
    table.add("node loglevel", set_options, "Change a node's log level until it restarts.",
              "n1 debug", table.node, Flag{"LEVEL", &to.value, "", "error, warn, info or debug"},
              table.dry_run);
    table.add("node config",
              listing<v1::OptionListReply>("Upkeep.OptionList", pick_request,
                                           {"option", "held", "value"}),
              "List a node's options. HELD marks those that `config set` overrides.", "n1",
              table.node);
}

}  // namespace quorate::ctl
