// Connectors as a kind of definition. Only the server reads their keys, so the first connector of
// a file carries the whole text of that file.
#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "broker/ctl/definitions/kind.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

Status read_connector_names(const YAML::Node& document, const Definition& file, Definitions& out) {
    const YAML::Node all = document["connectors"];
    if (!all.IsMap() || all.size() == 0)
        return TextLine{file.file, static_cast<std::size_t>(document.Mark().line + 1), {}}.error(
            all.IsMap() || all.IsNull()
                ? "expected a definition below the key connectors"
                : "connectors: expected a mapping from names to definitions");
    std::string text = file.text;
    for (const auto& each : all) {
        const auto line = static_cast<uint32_t>(each.first.Mark().line + 1);
        Definition read{each.first.Scalar(), std::exchange(text, {}), file.file, line};
        if (Status added = add_definition(kConnectors, std::move(read), out); !added.ok())
            return added;
    }
    return {};
}

// The trial compares them, so the list is needed only for pruning.
Outcome list_stored_connectors(Plan& plan, Listing& out) {
    if (!plan.flags.prune) return std::nullopt;
    v1::ConnectorListReply all;
    if (auto refusal = plan.client.call({"Connectors.ConnectorList"}, all)) return refusal;
    for (const v1::Connector& each : all.connectors()) {
        // One with a source belongs to the configuration file of that node.
        if (each.source().empty() && each.state() != "removing")
            out.records[each.name()].owner = each.owner();
    }
    return std::nullopt;
}

// Also refuses to prune one that holds messages.
Outcome read_stored_connector(Plan& plan, Definition& connector) {
    v1::ConnectorRequest asked;
    asked.set_name(connector.name);
    v1::ConnectorShowReply stored;
    if (auto refusal = plan.client.call({"Connectors.ConnectorShow"}, asked, stored))
        return refusal;
    connector.before = stored.definition();
    const v1::Connector& found = stored.connector();
    const uint64_t held = found.lag() + found.recorded() + found.dead_letters_kept();
    if (!connector.removed() || plan.flags.delete_data || (found.lag_known() && held == 0))
        return std::nullopt;
    return Refusal{
        ExitCode::Conflict,
        fmt::format("connector {} {}; pruning it needs --delete-data", connector.name,
                    held > 0 ? "holds " + counted(held, "message") : "may hold messages")};
}

Outcome compare_connectors(Plan& plan, std::span<Definition> wanted,
                           std::span<Definition> removed) {
    if (wanted.empty()) return std::nullopt;
    v1::ConnectorPutRequest& files = *plan.last.mutable_connectors();
    for (const Definition& each : wanted) {
        if (each.text.empty()) continue;
        if (files.text().empty()) files.set_file(escaped(each.file));
        (files.text().empty() ? *files.mutable_text()
                              : (*files.mutable_more_files())[escaped(each.file)]) = each.text;
    }
    for (const Definition& each : removed)
        plan.last.add_remove_connectors(each.name);
    if (plan.last.ByteSizeLong() > kChangeBytesMax)
        return Refusal{ExitCode::Usage,
                       "the files of connectors exceed the limit of 2 MiB for one step; apply "
                       "them in parts, each with an --owner of its own"};
    v1::ConnectorPutRequest trial = files;
    trial.set_dry_run(true);
    trial.set_show_definitions(true);
    v1::ConnectorChangeReply reply;
    if (auto refusal = plan.client.call({"Connectors.ConnectorPut"}, trial, reply)) return refusal;
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    for (const v1::ConnectorChangeReply::Entry& entry : reply.connectors()) {
        const auto each = std::ranges::find(wanted, entry.name(), &Definition::name);
        if (each == wanted.end())
            return Refusal{ExitCode::Failure, "the server sent an invalid response"};
        each->change = entry.change();
        each->after = entry.definition();
        if (auto refusal =
                each->change == "updated" ? read_stored_connector(plan, *each) : std::nullopt)
            return refusal;
    }
    for (Definition& each : removed) {
        if (auto refusal = read_stored_connector(plan, each)) return refusal;
    }
    return std::nullopt;
}

}  // namespace

const DefinitionKind kConnectors{.name = "connector",
                                 .plural = "connectors",
                                 .section = "connectors",
                                 .count_max = 256,
                                 .file_bytes_max = 2U << 20U,
                                 .read = read_connector_names,
                                 .list = list_stored_connectors,
                                 .compare = compare_connectors};

}  // namespace quorate::ctl
