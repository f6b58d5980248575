// `client`: the connections of all nodes, and bans.
#include <algorithm>
#include <utility>

#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/nodes.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/durations.h"
#include "broker/ctl/shards.h"
#include "broker/ctl/traffic_rows.h"
#include "proto/mqtt/mount.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kNever = 0xFFFFFFFF;

// Of `client show`. What the session's shard has not reported is left out.
void add_flow_rows(const v1::Client& client, const Output& form, Rows& out) {
    const auto add = [&out](const char* what, const std::string& value) {
        out.rows.push_back({what, value});
    };
    const bool known = !client.queue_policy().empty();
    if (known) {
        add("queue limit", fmt::format("{} messages, {}", client.queue_messages_max(),
                                       size_text(client.queue_bytes_max(), form)));
        add("queue policy", client.queue_policy());
    }
    if (known || client.dropped() != 0)
        add("dropped", fmt::format("{} messages", client.dropped()));
    if (known) {
        add("evicted", client.evicted() ? "yes: disconnected because its queue was full" : "no");
        add("pacing", client.pace_delay_ms() == 0
                          ? "no"
                          : fmt::format("yes: its publishers wait {} ms", client.pace_delay_ms()));
    }
    if (client.node() == 0) {
        if (known) add("away", rounded_duration(client.away_seconds()));
    } else if (known || client.held_acks() != 0) {
        add("held acks", std::to_string(client.held_acks()));
        add("held now",
            client.held_ms() == 0 ? "no" : fmt::format("yes: for {} ms more", client.held_ms()));
    }
}

// Scripts rely on the order of the other rows, so for them these come last.
void add_access_rows(const v1::Client& client, const Output& form, Rows& out) {
    if (client.login_method().empty()) return;
    const v1::ClientRefusals& denied = client.refusals();
    std::vector<std::vector<std::string>> rows{
        {"groups",
         client.groups().empty() ? "-" : fmt::to_string(fmt::join(client.groups(), ", "))},
        {"login method", client.login_method()},
        {"denied", fmt::format("{} publishes, {} subscriptions", denied.publishes(),
                               denied.subscriptions())}};
    if (client.has_refusals()) {
        rows.push_back({"last denied", denied.last_topic() + " at " + denied.last_at()});
        rows.push_back({"denied by", denied.last_rule()});
    }
    out.rows.insert(form.for_people() ? out.rows.begin() + 2 : out.rows.end(), rows.begin(),
                    rows.end());
}

Rows rows_of(const v1::Client& client, const Output& form) {
    Rows out;
    const auto add = [&out](const char* what, std::string value) {
        out.rows.push_back({what, std::move(value)});
    };
    const std::string expiry =
        client.expiry_seconds() == kNever ? "never expires"
        : form.for_people()
            ? "expires " + rounded_duration(client.expiry_seconds()) + " after a disconnect"
            : fmt::format("expires {} s after its connection", client.expiry_seconds());
    add(form.for_people() ? "client id" : "client", client.client_id());
    add("user", client.user().empty() ? "-" : client.user());
    if (form.for_people() && !client.tenant().empty()) add("tenant", client.tenant());
    if (client.node() == 0) {
        add("connected", "no");
    } else {
        add("connected",
            fmt::format("to node {} since {}", form.node(client.node()), client.connected_at()));
        add("address", client.address());
        add("listener", client.listener());
        add("protocol", client.protocol());
        add_traffic_rows(client, form, out);
    }
    add("session", client.durable() ? "durable, " + expiry : "clean, ends with its connection");
    add("queued",
        fmt::format("{} messages, {}", client.queued(), size_text(client.queued_bytes(), form)));
    add("in flight", std::to_string(client.in_flight()));
    add("unsent", size_text(client.output_bytes(), form));
    add_flow_rows(client, form, out);
    for (const v1::ClientSubscription& each : client.subscribed())
        add("subscribed", fmt::format("{} (QoS {})", each.filter(), each.qos()));
    add_access_rows(client, form, out);
    out.names.push_back(client.client_id());
    return out;
}

Answer<ExitCode> list_clients(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    v1::ClientListRequest asked;
    asked.mutable_only()->set_client_id(query.client_id);
    asked.mutable_only()->set_user(query.user);
    asked.mutable_only()->set_address(query.address);
    asked.mutable_only()->set_protocol(query.protocol);
    asked.mutable_only()->set_queued_min(query.queued_min);
    asked.set_limit(query.limit);
    asked.set_after(query.after);
    asked.set_node(query.node);
    PagedList<v1::ClientListReply> list{
        "Admin.ClientList",
        {"client_id", "user", "node", "address", "protocol", "connected_at", "subscriptions",
         "queued", "in_flight", "output_bytes"}};
    // Scripts rely on these titles and on an age in place of the time.
    if (request.output == OutputForm::Csv) {
        list.adjust = [](Rows& table) {
            table.titles[0] = "CLIENT";
            table.titles[5] = "SINCE";
            table.titles[9] = "UNSENT";
            for (std::vector<std::string>& row : table.rows)
                row[5] = age_text(row[5]);
        };
    }
    return list_pages(client, request, asked, list);
}

Answer<ExitCode> show_client(AdminClient& client, const Request& request) {
    v1::ClientShowRequest asked;
    asked.set_client_id(request.name);
    v1::ClientShowReply reply;
    std::optional<Refusal> refusal = client.call({"Admin.ClientShow"}, asked, reply);
    if (refusal && refusal->code != ExitCode::NotFound) return *refusal;
    // A denial may have closed the connection.
    std::string earlier;
    if (v1::ClientHistoryReply history; request.output.for_people() &&
                                        !reply.client().has_refusals() &&
                                        !client.call({"Clients.ClientHistory"}, asked, history)) {
        const auto last = std::ranges::find(history.events(), "denied", &v1::ClientEvent::what);
        if (last != history.events().end()) earlier = "at " + last->at() + ": " + last->reason();
    }
    if (refusal && !earlier.empty()) refusal->text += "; it was denied " + earlier;
    if (refusal) return *refusal;
    Rows rows = rows_of(reply.client(), request.output);
    if (!earlier.empty()) rows.rows.push_back({"denied earlier", earlier});
    return tell(request, reply, std::move(rows));
}

Answer<ExitCode> kick_client(AdminClient& client, const Request& request) {
    v1::ClientDisconnectRequest asked;
    asked.set_client_id(request.name);
    asked.set_dry_run(request.dry_run);
    v1::ClientDisconnectReply reply;
    if (auto refusal = client.call({"Admin.ClientDisconnect"}, asked, reply)) return *refusal;
    return tell_line(
        request, reply,
        fmt::format("{} {} from node {}", request.dry_run ? "would disconnect" : "disconnected",
                    request.name, request.output.node(reply.node())),
        request.name);
}

Answer<ExitCode> search_clients(AdminClient& client, const Request& request) {
    if (request.clients.ascending && request.clients.descending)
        return Refusal{ExitCode::Usage, "--ascending and --descending exclude each other"};
    const bool by_rate = is_rate_sort_key(request.clients.sort);
    v1::ClientSearchRequest asked;
    asked.set_text(request.value);
    asked.set_tenant(request.tenant.name);
    asked.set_state(request.clients.state);
    asked.set_sort(request.clients.sort);
    asked.set_descending(request.clients.descending || (by_rate && !request.clients.ascending));
    asked.set_limit(request.clients.limit);
    asked.set_after(request.clients.after);
    v1::ClientSearchReply reply;
    if (auto refusal = client.call({"Clients.ClientSearch"}, asked, reply)) return *refusal;
    Rows rows = columns_of(reply,
                           {"client_id", "user", "node", "address", "connected_at", "subscriptions",
                            "queued", "dropped"},
                           request.output);
    rows.sort = false;
    // Scripts rely on the columns of CSV.
    if (by_rate || request.output.for_people())
        add_traffic_columns(reply, by_rate, request.output, rows);
    const ExitCode code = tell(request, reply, std::move(rows));
    if (!request.output.whole() && !reply.next().empty()) {
        remark(fmt::format("{}{} clients match; continue with --after {}",
                           reply.missing().empty() ? "" : "at least ", reply.matches(),
                           reply.next()));
    }
    return code;
}

Answer<ExitCode> show_client_history(AdminClient& client, const Request& request) {
    v1::ClientShowRequest asked;
    asked.set_client_id(request.name);
    v1::ClientHistoryReply reply;
    if (auto refusal = client.call({"Clients.ClientHistory"}, asked, reply)) return *refusal;
    return tell_list(request, reply, {"at", "node", "what", "address", "user", "reason"},
                     RowOrder::AsListed);
}

Answer<ExitCode> explain_client_delivery(AdminClient& client, const Request& request) {
    v1::DeliveryExplainRequest asked;
    asked.set_client_id(request.name);
    asked.set_topic(request.value);
    v1::DeliveryExplainReply reply;
    if (auto refusal = client.call({"Clients.DeliveryExplain"}, asked, reply)) return *refusal;
    Rows out{{"CHECK", "RESULT", "DETAIL"}, {}, {reply.outcome()}};
    out.rows.push_back({"outcome", reply.outcome(), reply.summary()});
    for (const v1::DeliveryCheck& each : reply.checks()) {
        // The other checks quote filters, which may contain "node 3".
        const bool names_node = each.name() == "session" && request.output.for_people();
        out.rows.push_back(
            {each.name(), each.result(),
             names_node ? with_node_names(each.text(), request.output) : each.text()});
    }
    return tell(request, reply, std::move(out));
}

void add_client_diagnostics(CommandTable& table) {
    Request& to = table.to;
    table.add(
        "client search", search_clients,
        "Search connected clients and offline sessions. Prints one sorted page.",
        "pump\n--sort rate --limit 10\n--state offline --sort queued --descending --limit 10",
        Flag{"[TEXT]", &to.value, "", "A part of the client ID, user or address, in any case"},
        Flag{"--state",
             &to.clients.state,
             "STATE",
             "Only clients in this state (default: both)",
             nullptr,
             nullptr,
             {"online", "offline"}},
        Flag{"--sort",
             &to.clients.sort,
             "KEY",
             "Sort by this column (default: client_id); rate is that of the messages from the "
             "client",
             nullptr,
             nullptr,
             {"client_id", "user", "address", "node", "connected_at", "subscriptions", "queued",
              "dropped", "rate", "rate_out", "byte_rate", "byte_rate_out"}},
        Flag{"--descending", &to.clients.descending, "",
             "Sort in descending order (the default for rates)"},
        Flag{"--ascending", &to.clients.ascending, "",
             "Sort in ascending order (the default for other keys)"},
        Flag{"--limit", &to.clients.limit, "NUMBER", "Clients per page, at most 500 (default: 50)"},
        table.after, table.watch);
    table.add("client history", show_client_history,
              "Show a client's connection log: its recent connects, refusals and disconnects, with "
              "their causes, and what access rules have last denied it.",
              "pump-7", table.client, table.watch);
    table.add("client explain", explain_client_delivery,
              "Explain why a client does or does not receive the messages of a topic.",
              "pump-7 plant/line1/setpoint", table.client,
              Flag{"TOPIC", &to.value, "", "Topic name, without wildcards", check_topic_name});
}

Answer<ExitCode> list_client_bans(AdminClient& client, const Request& request) {
    v1::BanListReply reply;
    if (auto refusal = client.call({"Nodes.BanList"}, reply)) return *refusal;
    if (!request.tenant.name.empty()) {
        const std::string root = mqtt::tenant_root(request.tenant.name);
        const v1::BanListReply all = std::exchange(reply, {});
        for (const v1::Ban& each : all.bans()) {
            if (each.client_id().starts_with(root)) *reply.add_bans() = each;
        }
    }
    return tell_list(request, reply, {"client_id", "until"});
}

}  // namespace

Answer<ExitCode> change_ban(AdminClient& client, const Request& request) {
    const bool bans = request.command.ends_with(" ban");
    const bool user = request.command.starts_with("user");
    v1::BanRequest asked;
    *(user ? asked.mutable_user() : asked.mutable_client_id()) = request.name;
    asked.set_seconds(request.seconds);
    asked.set_dry_run(request.dry_run);
    v1::Ban reply;
    const std::string method =
        fmt::format("Nodes.{}{}", user ? "User" : "Client", bans ? "Ban" : "Unban");
    if (auto refusal = client.call({method}, asked, reply)) return *refusal;
    const std::string until = reply.until().empty() ? "" : " until " + reply.until();
    return tell_line(request, reply,
                     fmt::format("{} {} {}", request.name, request.dry_run ? "would be" : "is",
                                 bans ? "banned" + until : "unbanned"),
                     request.name);
}

void add_client_commands(CommandTable& table) {
    ClientQuery& query = table.to.clients;
    table.add_group("client", "List, disconnect and ban connected clients.");
    table.add("client list", list_clients, "List the connected clients of all nodes.",
              "--client 'pump-*' --node n2\n--queued 1000", table.clients, table.users,
              table.address,
              Flag{"--protocol",
                   &query.protocol,
                   "VERSION",
                   "Only this MQTT version",
                   nullptr,
                   nullptr,
                   {"3.1", "3.1.1", "5.0"}},
              Flag{"--node", &query.node, "NODE", "Only clients connected to this node"},
              Flag{"--queued", &query.queued_min, "NUMBER",
                   "Only clients with at least this many queued messages"},
              table.limit, table.after, table.watch);
    table.add("client show", show_client,
              "Show a client's groups, denials, connection, traffic, queue and subscriptions. An "
              "offline client is shown if its session is durable.",
              "pump-7", table.client, table.watch);
    add_client_diagnostics(table);
    table.add("client kick|disconnect", kick_client, "Disconnect a client. It may reconnect.",
              "pump-7", table.client, table.dry_run);
    table.add("client ban", change_ban, "Disconnect a client and refuse it on all nodes.",
              "pump-7 --for 1h", table.client,
              Flag{"--for", &table.to.seconds, "DURATION",
                   "Length of the ban (default: until `client unban`)"},
              table.dry_run);
    table.add("client unban", change_ban, "Lift a ban.", "pump-7", table.client, table.dry_run);
    table.add("client bans", list_client_bans,
              "List the bans. Those of auth.ban_file are not included.", "");
    table.add_lasting("client watch", tail_trace,
                      "Print connects and disconnects on all nodes. Runs until --timeout.",
                      "--client 'pump-*'", table.clients, table.address);
}

}  // namespace quorate::ctl
