// `connector`: bridges, sinks and gateways.
#include <algorithm>

#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kDefinitionsBytesMax = 256U << 10;
constexpr std::size_t kListedErrorBytesMax = 100;

// A lag of 0 would claim that nothing waits, also in CSV, which lacks the column lag_known.
template <typename View>
void polish_row(const View& view, const std::vector<std::string>& columns, const Output& form,
                std::vector<std::string>& row) {
    for (std::size_t at = 0; at < columns.size(); ++at) {
        const std::string& column = columns[at];
        if (!view.lag_known() && (column.starts_with("lag") || column == "age_seconds"))
            row[at] = "?";
        if (!form.for_people()) continue;
        if (column == "age_seconds" && view.lag_known() && view.lag() == 0) row[at] = "-";
        if (column != "last_error") continue;
        if (row[at].size() > kListedErrorBytesMax)
            row[at] = row[at].substr(0, kListedErrorBytesMax) + "...";
        if (!view.last_error_at().empty())
            row[at] = fmt::format("{} ago: {}", age_text(view.last_error_at()), row[at]);
    }
}

template <typename Views>
Rows status_rows(const google::protobuf::Message& reply, const Views& views,
                 const std::vector<std::string>& columns, const Output& form) {
    Rows rows = columns_of(reply, columns, form);
    auto row = rows.rows.begin();
    for (const auto& view : views)
        polish_row(view, columns, form, *row++);
    return rows;
}

Answer<ExitCode> list_connectors(AdminClient& client, const Request& request) {
    v1::ConnectorListReply reply;
    if (auto refusal = client.call({"Connectors.ConnectorList"}, reply)) return *refusal;
    return tell(request, reply,
                status_rows(reply, reply.connectors(),
                            {"name", "kind", "target", "state", "nodes", "lag", "age_seconds",
                             "last_error"},
                            request.output));
}

Rows connector_fields(const v1::Connector& connector, const Output& form) {
    Rows rows = fields_of(connector, form);
    if (!form.for_people()) return rows;
    std::erase_if(rows.rows, [](const auto& row) { return row.front() == "lag known"; });
    for (std::vector<std::string>& row : rows.rows) {
        const std::string& label = row.front();
        const bool of_queue =
            label.starts_with("lag") || label == "age" || label.starts_with("dead letters ");
        if (!connector.lag_known() && of_queue) row[1] = "?";
        if (label == "allowed nodes" && connector.allowed_nodes().empty()) row[1] = "all";
        if (label != "source") continue;
        row[1] = connector.source().empty() ? "connector put"
                                            : "configuration file of node " + connector.source();
    }
    return rows;
}

Answer<ExitCode> show_connector(AdminClient& client, const Request& request) {
    v1::ConnectorRequest asked;
    asked.set_name(request.name);
    v1::ConnectorShowReply reply;
    if (auto refusal = client.call({"Connectors.ConnectorShow"}, asked, reply)) return *refusal;
    std::string definition = reply.definition();
    if (!definition.ends_with('\n')) definition += '\n';
    if (request.raw) return print(definition) ? ExitCode::Ok : ExitCode::Failure;
    const Output& form = request.output;
    Rows fields = connector_fields(reply.connector(), form);
    if (!form.for_people()) return tell(request, reply, std::move(fields));
    Rows partitions = status_rows(reply, reply.partitions(),
                                  {"partition", "state", "node", "lag", "lag_bytes", "age_seconds",
                                   "sent", "received", "last_error"},
                                  form);
    const bool read = print(fmt::format(
        "{}\n{}\n{}", shown(reply.connector(), std::move(fields), form, false),
        shown(reply, std::move(partitions), form, request.headers), escaped_lines(definition)));
    return read ? tell_missing(request, reply) : ExitCode::Failure;
}

template <typename Asked>
std::optional<Refusal> read_definitions_into(const Request& request, Asked& asked) {
    const Answer<std::string> bytes = read_input(request.file, kDefinitionsBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    const std::string name = escaped(input_name(request.file));  // it need not be UTF-8
    const Result<std::string> text = utf8_text(std::get<std::string>(bytes), name);
    if (!text) return Refusal{ExitCode::Usage, text.error().message};
    if (text->empty()) return Refusal{ExitCode::Usage, name + " is empty"};
    asked.set_text(*text);
    asked.set_file(name);
    return std::nullopt;
}

Answer<ExitCode> send_connector_change(AdminClient& client, const Request& request,
                                       const std::string& method,
                                       const google::protobuf::Message& asked) {
    v1::ConnectorChangeReply reply;
    Progress progress(request, "waiting for the change to take effect");
    if (auto refusal = client.call({method, {}, {}, {}, &progress}, asked, reply)) return *refusal;
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    const char* const last = method.ends_with("Remove") ? "discarded" : "revision";
    return tell_list(request, reply, {"name", "change", last}, RowOrder::AsListed);
}

Answer<ExitCode> put_connectors(AdminClient& client, const Request& request) {
    v1::ConnectorPutRequest asked;
    if (auto refusal = read_definitions_into(request, asked)) return *refusal;
    asked.set_dry_run(request.dry_run);
    return send_connector_change(client, request, "Connectors.ConnectorPut", asked);
}

Answer<ExitCode> change_connector(const char* method, AdminClient& client, const Request& request) {
    v1::ConnectorRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    return send_connector_change(client, request, method, asked);
}

Answer<ExitCode> test_connectors(AdminClient& client, const Request& request) {
    v1::ConnectorTestRequest asked;
    asked.set_name(request.name);
    asked.set_all_nodes(request.all);
    if (request.name.empty() || !request.file.empty()) {
        if (auto refusal = read_definitions_into(request, asked)) return *refusal;
    }
    v1::ConnectorTestReply reply;
    Progress progress(request, "waiting for the far side");
    if (auto refusal =
            client.call({"Connectors.ConnectorTest", {}, {}, {}, &progress}, asked, reply)) {
        if (refusal->code == ExitCode::NotFound && request.file.empty())
            refusal->text += "; to test a file, use --file";
        return *refusal;
    }
    const ExitCode code = tell_list(request, reply, {"name", "node", "ok", "detail"});
    const bool passed = std::ranges::all_of(reply.results(), &v1::ConnectorTestReply::Entry::ok);
    return passed ? code : ExitCode::Failure;
}

}  // namespace

void add_connector_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the connector", check_not_empty};
    table.add_group("connector", "Manage bridges, sinks and gateways.");
    table.add_lasting(
        "connector put", put_connectors,
        "Create or replace the connectors of a YAML file. It returns when messages are queued for "
        "them, even if their far sides are down, and waits for a minute at most.",
        "connectors.yaml --dry-run\n<connectors.yaml",
        Flag{"[FILE]", &to.file, "FILE", "The definitions (default: -, standard input)",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE", "The same as the argument FILE", check_not_empty,
             "[FILE]"},
        table.dry_run);
    table.add("connector list", list_connectors,
              "List the connectors with their state, lag and last error.", "", table.watch);
    table.add("connector show", show_connector,
              "Show a connector's counters, partitions and definition.",
              "history\nhistory --definition >history.yaml", name,
              Flag{"--definition", &to.raw, "", "Print only the definition, for `connector put`"},
              table.watch);
    table.add_lasting(
        "connector test", test_connectors,
        "Check a connector's far side, from the node that runs it. No message is sent and nothing "
        "is stored. Exits with 1 if a check fails.",
        "history --all-nodes\n-f connectors.yaml",
        Flag{"[NAME]", &to.name, "", "A stored connector, or with --file one of that file",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE",
             "Definitions to check instead of a stored one (default without NAME: standard input)",
             check_not_empty},
        Flag{"--all-nodes", &to.all, "", "Check from every node that may run it"});
    table.add_lasting("connector pause",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorPause")),
                      "Disconnect a connector from its far side. Its queue goes on filling.",
                      "history", name, table.dry_run);
    table.add_lasting("connector resume",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorResume")),
                      "Resume a paused connector.", "history", name, table.dry_run);
    table.add_lasting("connector remove",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorRemove")),
                      "Remove a connector and delete its queue and its dead letters.",
                      "history --dry-run\nhistory --yes", name, table.yes, table.dry_run);
    add_dead_letter_commands(table);
}

}  // namespace quorate::ctl
