// `listener` and `tls`: where the nodes take clients, and the certificates that they show.
#include <algorithm>

#include <quorate/v1/upkeep.pb.h>

#include "broker/ctl/commands/commands.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> show_listener(AdminClient& client, const Request& request) {
    v1::ListenerListReply reply;
    if (auto refusal = client.call({"Nodes.ListenerList"}, node_request(request), reply))
        return *refusal;
    const auto other = [&request](const v1::Listener& each) {
        return each.url() != request.name && !each.url().starts_with(request.name + "://");
    };
    auto& listeners = *reply.mutable_listeners();
    listeners.erase(std::remove_if(listeners.begin(), listeners.end(), other), listeners.end());
    if (listeners.empty() && reply.missing().empty())
        return Refusal{ExitCode::NotFound,
                       "no listener matches " + request.name + "; see `quoratectl listener list`"};
    return tell_list(
        request, reply,
        {"url", "node", "enabled", "connections", "max_connections", "accepted", "refused"});
}

v1::SwitchRequest switch_request(const Request& request) {
    v1::SwitchRequest asked;
    asked.set_node(request.node);
    asked.set_listener(request.name);
    asked.set_enabled(request.command == "listener enable");
    asked.set_dry_run(request.dry_run);
    return asked;
}

Answer<ExitCode> show_expiry(AdminClient& client, const Request& request) {
    v1::CertificateListReply reply;
    if (auto refusal = client.call({"Nodes.CertificateList"}, node_request(request), reply))
        return *refusal;
    std::stable_sort(reply.mutable_certificates()->pointer_begin(),
                     reply.mutable_certificates()->pointer_end(),
                     [](const v1::Certificate* a, const v1::Certificate* b) {
                         return a->days_left() < b->days_left();
                     });
    return tell_list(request, reply, {"use", "node", "not_after", "days_left"}, RowOrder::AsListed);
}

}  // namespace

void add_listener_commands(CommandTable& table) {
    const Flag listener{"LISTENER", &table.to.name, "", "Listener URL, or a scheme such as ws"};
    const Handler switch_listener = listing<v1::ListenerListReply>(
        "Upkeep.ListenerSwitch", switch_request, {"url", "node", "enabled", "connections"});
    table.add_group("listener", "Inspect, disable and enable MQTT listeners.");
    table.add(
        "listener list",
        listing<v1::ListenerListReply>(
            "Nodes.ListenerList", node_request,
            {"url", "node", "connections", "max_connections", "accepted", "refused", "enabled"}),
        "List the listeners with their connections.", "--node n1", table.one_node, table.watch);
    table.add("listener show", show_listener, "Show the listeners with a URL or scheme.", "tls",
              listener, table.one_node, table.watch);
    table.add("listener disable", switch_listener,
              "Refuse new connections until the node restarts. Existing connections stay open.",
              "ws --node n1", listener, table.one_node, table.dry_run);
    table.add("listener enable", switch_listener, "Accept new connections again.", "ws --node n1",
              listener, table.one_node, table.dry_run);
    table.add_group("tls", "Inspect and reload the certificates in use.");
    table.add("tls show",
              listing<v1::CertificateListReply>(
                  "Nodes.CertificateList", node_request,
                  {"use", "node", "subject", "issuer", "not_after", "days_left"}),
              "List the certificates in use.", "--node n1", table.one_node);
    table.add("tls expiry", show_expiry, "List the certificates by expiry, earliest first.", "",
              table.one_node);
    table.add("tls reload", reload_nodes,
              "Reload the TLS files at once and report the result. Nodes also notice changed "
              "files by themselves.",
              "", table.one_node);
}

}  // namespace quorate::ctl
