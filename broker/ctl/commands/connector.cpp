// `connector`: bridges, sinks, gateways, rules and the definitions of histories.
#include <algorithm>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/histories.pb.h>

#include <fmt/format.h>

#include "broker/ctl/browse_output.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kDefinitionsBytesMax = 1792U << 10;  // a request has 2 MiB
constexpr std::size_t kListedErrorBytesMax = 100;
constexpr std::size_t kSampleBytesMax = 320U << 10;

bool is_rule(const v1::Connector& connector) {
    return connector.kind() == "republish";
}

bool is_history(const v1::Connector& connector) {
    return connector.kind() == "history";
}

// Whether a field means something for the connector's kind. `name` may have spaces for underscores.
bool applies_to(const v1::Connector& connector, std::string_view name) {
    if (name.starts_with("points") || name.starts_with("late")) return connector.gateway();
    if (name == "lag" || name == "age_seconds") return !is_history(connector);
    if (name == "remote messages lost") return connector.kind() == "postgres";
    return name != "outputs" || is_rule(connector);
}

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
    std::vector<std::string> columns{"name",  "kind", "target",      "state",
                                     "nodes", "lag",  "age_seconds", "last_error"};
    const bool table = request.output == OutputForm::Table;
    if (table && std::ranges::any_of(reply.connectors(), is_rule))
        columns.insert(columns.end() - 1, "outputs");
    if (table && std::ranges::any_of(reply.connectors(), &v1::Connector::gateway))
        columns.insert(columns.end() - 1,
                       {"points_good", "points_uncertain", "points_bad", "late_cycles"});
    Rows rows = status_rows(reply, reply.connectors(), columns, request.output);
    auto row = rows.rows.begin();
    for (const v1::Connector& connector : reply.connectors()) {
        for (std::size_t at = 0; table && at < columns.size(); ++at) {
            if (!applies_to(connector, columns[at])) (*row)[at] = "-";
        }
        ++row;
    }
    return tell(request, reply, std::move(rows));
}

Rows connector_fields(const v1::Connector& connector, const Output& form) {
    Rows rows = fields_of(connector, form);
    if (!form.for_people()) return rows;
    std::erase_if(rows.rows, [&connector](const std::vector<std::string>& row) {
        return row.front() == "lag known" || row.front() == "gateway" ||
               row.front().starts_with("recorded") || !applies_to(connector, row.front());
    });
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

// A history has no queue and sends nothing, so its size takes the place of the counters.
Answer<ExitCode> show_history(AdminClient& client, const Request& request,
                              const v1::ConnectorShowReply& reply, const std::string& definition) {
    v1::HistoryListReply list;
    if (auto refusal = client.call({"Histories.HistoryList"}, list)) return *refusal;
    Rows rows = connector_fields(reply.connector(), request.output);
    const std::vector<std::string> kept{"name",       "kind",          "state",    "nodes",
                                        "last error", "last error at", "revision", "source"};
    std::erase_if(rows.rows,
                  [&kept](const auto& row) { return std::ranges::count(kept, row.front()) == 0; });
    const auto found = std::ranges::find(list.histories(), request.name, &v1::HistoryInfo::name);
    const v1::HistoryInfo history = found == list.histories().end() ? v1::HistoryInfo() : *found;
    const auto add = [&](const char* label, const std::string& value) {
        rows.rows.push_back({label, !history.known() ? "?" : value.empty() ? "-" : value});
    };
    add("messages", std::to_string(history.messages()));
    add("size", human_bytes(history.bytes()) + " of " + human_bytes(history.bytes_max()));
    add("oldest", history.oldest());
    add("newest", history.newest());
    add("dropped early", std::to_string(history.dropped_early()));
    const bool read = print(shown(reply.connector(), std::move(rows), request.output, false) +
                            "\n" + escaped_lines(definition));
    return read ? tell_missing(request, reply) : ExitCode::Failure;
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
    if (is_history(reply.connector())) return show_history(client, request, reply, definition);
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
    set_write_flags(request, asked);
    return send_connector_change(client, request, "Connectors.ConnectorPut", asked);
}

Answer<ExitCode> change_connector(const char* method, AdminClient& client, const Request& request) {
    v1::ConnectorRequest asked;
    asked.set_name(request.name);
    set_write_flags(request, asked);
    return send_connector_change(client, request, method, asked);
}

// Each once, and without an indent, so that it can be copied into a file.
void print_untrusted_certificates(const v1::ConnectorTestReply& reply) {
    std::vector<std::string> printed;
    for (const v1::ConnectorTestReply::Entry& each : reply.results()) {
        const std::string& pem = each.untrusted_certificate();
        if (pem.empty() || std::ranges::count(printed, pem) > 0) continue;
        printed.push_back(pem);
        print(fmt::format(
            "\nThe remote system of {} sent this certificate, which is not trusted. Compare its "
            "fingerprint\nwith the one that the server shows, before you save it as the file of "
            "security.trust.\n{}{}",
            escaped(each.name()), escaped_lines(pem), pem.ends_with('\n') ? "" : "\n"));
    }
}

Answer<ExitCode> test_connectors(AdminClient& client, const Request& request) {
    v1::ConnectorTestRequest asked;
    asked.set_name(request.name);
    asked.set_all_nodes(request.all);
    if (request.name.empty() || !request.file.empty()) {
        if (auto refusal = read_definitions_into(request, asked)) return *refusal;
    }
    v1::ConnectorTestReply reply;
    Progress progress(request, "waiting for the remote system");
    if (auto refusal =
            client.call({"Connectors.ConnectorTest", {}, {}, {}, &progress}, asked, reply)) {
        if (refusal->code == ExitCode::NotFound && request.file.empty())
            refusal->text += "; to test a file, use --file";
        return *refusal;
    }
    const ExitCode code = tell_list(request, reply, {"name", "node", "ok", "detail"});
    if (request.output.for_people()) print_untrusted_certificates(reply);
    const bool passed = std::ranges::all_of(reply.results(), &v1::ConnectorTestReply::Entry::ok);
    return passed ? code : ExitCode::Failure;
}

Answer<ExitCode> browse_connector(AdminClient& client, const Request& request) {
    v1::ConnectorBrowseRequest asked;
    asked.set_name(request.name);
    asked.set_from(request.browse.from);
    asked.set_depth(request.browse.depth);
    if (request.name.empty() || !request.file.empty()) {
        if (auto refusal = read_definitions_into(request, asked)) return *refusal;
    }
    v1::ConnectorBrowseReply reply;
    Progress progress(request, "waiting for the remote system");
    if (auto refusal =
            client.call({"Connectors.ConnectorBrowse", {}, {}, {}, &progress}, asked, reply)) {
        if (refusal->code == ExitCode::NotFound && asked.text().empty())
            refusal->text += "; to browse with a file, use --file";
        // The far side has failed, for which `connector test` has this code too.
        if (refusal->code == ExitCode::Conflict) refusal->code = ExitCode::Failure;
        return *refusal;
    }
    const std::string text =
        request.browse.points
            ? points_yaml(reply)
            : shown(reply, browse_rows(reply, request.output), request.output, request.headers);
    if (!print(text)) return ExitCode::Failure;
    if (!reply.incomplete().empty()) {
        const bool limited = reply.incomplete().starts_with("it has reached");
        return Refusal{ExitCode::Partial,
                       "the list is incomplete: " + reply.incomplete() +
                           (limited ? ". List a part with --from or --depth" : "")};
    }
    if (request.browse.points && text.empty()) remark("nothing that was found can be a point");
    return ExitCode::Ok;
}

std::optional<Refusal> read_sample_into(const Request& request, v1::ConnectorTryRequest& asked) {
    const SampleMessage& sample = request.sample;
    if (sample.topic.empty())
        return Refusal{ExitCode::Usage, "missing flag --topic: the topic of the sample message"};
    const std::string file = request.mqtt.payload == "-" ? "-" : sample.payload_file;
    const bool from_file = request.name.empty() || !request.file.empty();
    if (file == "-" && from_file && (request.file.empty() || request.file == "-")) {
        return Refusal{ExitCode::Usage,
                       "the definitions and the payload cannot both come from standard input"};
    }
    if (from_file) {
        if (auto refusal = read_definitions_into(request, asked)) return refusal;
    }
    const Answer<std::string> payload = file.empty() ? Answer<std::string>(request.mqtt.payload)
                                                     : read_input(file, kSampleBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&payload)) return *refusal;
    asked.set_name(request.name);
    asked.set_topic(sample.topic);
    asked.set_payload(std::get<std::string>(payload));
    asked.set_qos(request.mqtt.qos);
    asked.set_retain(request.mqtt.retain);
    asked.set_client_id(request.mqtt.client_id);
    asked.set_user(request.mqtt.user);
    for (const std::string& pair : sample.user_properties) {
        v1::ConnectorTryRequest::Property& property = *asked.add_user_properties();
        property.set_name(pair.substr(0, pair.find('=')));
        property.set_value(pair.substr(pair.find('=') + 1));
    }
    if (asked.ByteSizeLong() <= kSampleBytesMax) return std::nullopt;
    return Refusal{ExitCode::Usage, "the message and the definitions exceed the limit of " +
                                        human_bytes(kSampleBytesMax)};
}

Answer<ExitCode> try_connector(AdminClient& client, const Request& request) {
    v1::ConnectorTryRequest asked;
    if (auto refusal = read_sample_into(request, asked)) return *refusal;
    v1::ConnectorTryReply reply;
    if (auto refusal = client.call({"Connectors.ConnectorTry"}, asked, reply)) {
        if (refusal->code == ExitCode::NotFound && asked.text().empty())
            refusal->text += "; to try a file, use --file";
        return *refusal;
    }
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    Rows rows;
    for (const v1::ConnectorTryReply::Output& output : reply.outputs()) {
        rows.rows.push_back({output.topic(), output.payload()});
        rows.names.push_back(output.topic());
    }
    const ExitCode code = tell(request, reply, std::move(rows));
    if (reply.outcome() == "dead_letter")
        return Refusal{ExitCode::Failure, "dead letter: " + reply.error()};
    if (reply.outcome() == "filtered" && !request.output.whole() && !request.quiet)
        remark("filtered: the message gives no output");
    return code;
}

const char* check_user_property(const std::string& text) {
    return text.find('=') == std::string::npos ? "NAME=VALUE" : nullptr;
}

void add_browse_command(CommandTable& table) {
    Request& to = table.to;
    Command& browse = table.add(
        "connector browse", browse_connector,
        "List what an OPC UA server or BACnet devices offer. It runs on a node that may run the "
        "connector, whose definition needs no points. It stops at 10,000 entries or 30 s, and then "
        "exits with 7. --timeout defaults to 1m.",
        "press -f press.yaml --from 'nsu=urn:press;s=Oven' --depth 3\n"
        "floor3 -f floor3.yaml --from ahu1 --points",
        Flag{"[NAME]", &to.name, "", "A stored connector, or with --file one of that file",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE",
             "Definitions to use instead of a stored one (default without NAME: standard input)",
             check_not_empty},
        Flag{"--from", &to.browse.from, "ADDRESS",
             "List what is below this address of an earlier list (default: the top)"},
        Flag{"--depth", &to.browse.depth, "NUMBER", "Number of levels; 0 lists all (default: 0)"},
        Flag{"--points", &to.browse.points, "", "Print only YAML for the definition's `points`"});
    browse.timeout = std::chrono::minutes(1);
}

void add_try_command(CommandTable& table) {
    Request& to = table.to;
    table.add(
        "connector try", try_connector,
        "Run a sample message through a rule or a sink, and print the topic and payload of each "
        "output. Nothing is published or stored. Exits with 1 for a dead letter, and with 2 for a "
        "wrong definition.",
        "hot --topic plant/press/state --payload '{\"f\":212}'\n"
        "hot -f rules.yaml --topic plant/press/state --payload-file sample.bin -o json",
        Flag{"[NAME]", &to.name, "", "A stored connector, or with --file one of that file",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE",
             "Definitions to use instead of a stored one (default without NAME: standard input)",
             check_not_empty},
        Flag{"--topic", &to.sample.topic, "TOPIC", "Topic of the message; required",
             check_topic_name},
        Flag{"--payload", &to.mqtt.payload, "DATA",
             "Its payload, or - for standard input (default: empty)"},
        Flag{"--payload-file", &to.sample.payload_file, "FILE",
             "Read the payload from a file, or - for standard input", check_not_empty, "--payload"},
        Flag{"--qos",
             &to.mqtt.qos,
             "NUMBER",
             "Its QoS level (default: 1)",
             nullptr,
             nullptr,
             {"0", "1", "2"}},
        Flag{"--retain", &to.mqtt.retain, "", "Set its retain flag"},
        Flag{"--client", &to.mqtt.client_id, "ID", "Client ID of its publisher"},
        Flag{"--user", &to.mqtt.user, "NAME", "User name of its publisher"},
        Flag{"--property", &to.sample.user_properties, "NAME=VALUE", "A user property",
             check_user_property});
}

}  // namespace

void add_connector_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the connector", check_not_empty};
    table.add_group("connector", "Manage bridges, sinks, gateways, rules and histories.");
    table.add_lasting(
        "connector put", put_connectors,
        "Create or replace the connectors of a YAML file. It returns when messages are queued for "
        "them, even if their remote systems are down, and waits for a minute at most.",
        "connectors.yaml --dry-run\n<connectors.yaml",
        Flag{"[FILE]", &to.file, "FILE", "The definitions (default: -, standard input)",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE", "The same as the argument FILE", check_not_empty,
             "[FILE]"},
        table.if_revision, table.dry_run);
    table.add("connector list", list_connectors,
              "List the connectors with their state, lag and last error.", "", table.watch);
    table.add("connector show", show_connector,
              "Show a connector's counters, partitions and definition.",
              "archive\narchive --definition >archive.yaml", name,
              Flag{"--definition", &to.raw, "", "Print only the definition, for `connector put`"},
              table.watch);
    table.add_lasting(
        "connector test", test_connectors,
        "Check a connector's remote system, from the node that runs it. No message is sent and "
        "nothing is stored. Exits with 1 if a check fails.",
        "archive --all-nodes\n-f connectors.yaml",
        Flag{"[NAME]", &to.name, "", "A stored connector, or with --file one of that file",
             check_not_empty},
        Flag{"-f,--file", &to.file, "FILE",
             "Definitions to check instead of a stored one (default without NAME: standard input)",
             check_not_empty},
        Flag{"--all-nodes", &to.all, "", "Check from every node that may run it"});
    add_browse_command(table);
    add_try_command(table);
    table.add_lasting("connector pause",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorPause")),
                      "Disconnect a connector from its remote system. Its queue goes on filling.",
                      "archive", name, table.if_revision, table.dry_run);
    table.add_lasting("connector resume",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorResume")),
                      "Resume a paused connector.", "archive", name, table.if_revision,
                      table.dry_run);
    table.add_lasting("connector remove",
                      Handler(std::bind_front(change_connector, "Connectors.ConnectorRemove")),
                      "Remove a connector and delete its queue and its dead letters.",
                      "archive --dry-run\narchive --yes", name, table.if_revision, table.yes,
                      table.dry_run);
    add_dead_letter_commands(table);
}

}  // namespace quorate::ctl
