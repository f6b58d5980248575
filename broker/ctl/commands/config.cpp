// `config` and `limits`: read and change the options of running nodes.
#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/upkeep.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/config/yaml_document.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "broker/ctl/programs.h"
#include "broker/ctl/rights_output.h"
#include "broker/ctl/traffic_rows.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kDocumentBytesMax = 256U << 10;

// The number in "node-3/config.yaml" when that is the rest of the name; 0: it is another file.
uint32_t node_of(std::string_view name, std::string_view file) {
    constexpr std::string_view kFolder = "node-";
    uint32_t node = 0;
    if (!name.starts_with(kFolder)) return 0;
    const char* const end = name.data() + name.size();
    const auto read = std::from_chars(name.data() + kFolder.size(), end, node);
    const std::string_view rest(read.ptr, static_cast<std::size_t>(end - read.ptr));
    return rest.starts_with('/') && rest.substr(1) == file ? node : 0;
}

bool is_asked(const Request& request, const std::string& option) {
    if (request.command == "config get")
        return option == request.name || option.starts_with(request.name + ".");
    if (request.command == "config diff")
        return request.all || !request.output.for_people() || !is_per_node(option);
    return request.command != "limits show" || option.starts_with("limits.") ||
           (option.starts_with("mqtt.") && option.find("max") != std::string::npos);
}

Answer<ExitCode> list_settings(AdminClient& client, const Request& request) {
    std::map<uint32_t, std::string> nodes;
    v1::OptionListReply unlisted;
    v1::DebugFile file;
    const auto add = [&] {
        if (const uint32_t node = node_of(file.name(), "config.yaml"); node != 0)
            nodes[node] = file.content();
        if (const uint32_t node = node_of(file.name(), "missing.txt"); node != 0) {
            v1::MissingNode& missing = *unlisted.add_missing();
            missing.set_node(node);
            missing.set_why(file.content().substr(0, file.content().find('\n')));
        }
        return true;
    };
    if (auto refusal = client.call({"Admin.DebugBundle", {}, add}, file)) return *refusal;
    auto settings = settings_of(nodes, request.differing || request.command == "config diff");
    const auto hidden = std::erase_if(
        settings, [&](const SettingView& each) { return !is_asked(request, each.option); });
    if (hidden > 0 && request.command == "config diff")
        remark("per-node options (names, addresses, listeners and paths) are hidden; use --all");
    if (request.command == "config get" && settings.empty() && !nodes.empty())
        return Refusal{ExitCode::NotFound,
                       "unknown option " + request.name + "; see `quoratectl config list`"};
    Json json{{"settings", Json::array()}};
    Rows out{{"OPTION", "NODES", "VALUE"}, {}, {}};
    for (const SettingView& each : settings) {
        json["settings"].push_back(
            {{"option", each.option}, {"value", each.value}, {"nodes", each.nodes}});
        out.names.push_back(each.option);
        out.rows.push_back({each.option, node_list(each.nodes, request.output), each.value});
    }
    const Output& form = request.output;
    v1::OverviewReply overview;
    if (request.command == "limits show" && (form.for_people() || form.whole())) {
        if (const auto refusal = client.call({"Overview.ClusterOverview"}, overview))
            remark("cannot show the use of the limits: " + refusal->text);
        const Json whole = message_json(overview);
        json["usage"] = whole.at("usage");
        json["failover"] = whole.value("failover", Json());
    }
    print(shown_json(json, std::move(out), form, request.headers) +
          (form.for_people() ? usage_text(overview, request) : ""));
    return tell_missing(request, unlisted);
}

Answer<ExitCode> export_options(AdminClient& client, const Request& request) {
    v1::OptionListReply reply;
    if (auto refusal = client.call({"Upkeep.OptionList"}, pick_request(request), reply))
        return *refusal;
    std::map<std::string, std::string> values;
    for (const v1::Option& each : reply.options()) {
        if (each.changes_with() != "config set") continue;
        if (values.emplace(each.option(), each.value()).first->second == each.value()) continue;
        return Refusal{ExitCode::Conflict,
                       each.option() + " differs between the nodes; choose one with --node"};
    }
    std::string text;
    std::string section;
    for (const auto& [option, value] : values) {
        const std::string here = option.substr(0, option.find('.'));
        if (here != section) text += here + ":\n";
        section = here;
        text += fmt::format("  {}: {}\n", option.substr(option.find('.') + 1), value);
    }
    return print(text) ? tell_missing(request, reply) : ExitCode::Failure;
}

Answer<ExitCode> validate_config(AdminClient& /*client*/, const Request& request) {
    const Answer<std::string> file = rereadable(request.file);
    if (const auto* refusal = std::get_if<Refusal>(&file)) return *refusal;
    std::vector<std::string> arguments{"--check-config", "--config=" + std::get<std::string>(file)};
    for (const std::string& each : request.words)
        arguments.push_back("--set=" + each);
    return program_outcome(run_beside("quorate", std::move(arguments)));
}

}  // namespace

std::vector<SettingView> settings_of(const std::map<uint32_t, std::string>& nodes, bool differing) {
    std::map<std::string, std::map<std::string, std::vector<uint32_t>>> found;
    for (const auto& [node, text] : nodes) {
        for (std::size_t at = 0; at < text.size();) {
            const std::size_t end = std::min(text.find('\n', at), text.size());
            const std::string line = text.substr(at, end - at);
            const std::size_t colon = line.find(": ");
            if (colon != std::string::npos)
                found[line.substr(0, colon)][line.substr(colon + 2)].push_back(node);
            at = end + 1;
        }
    }
    std::vector<SettingView> out;
    for (const auto& [option, values] : found) {
        // A node of another version may lack the option.
        if (differing && values.begin()->second.size() == nodes.size()) continue;
        for (const auto& [value, where] : values)
            out.push_back({option, value, where});
    }
    return out;
}

bool is_per_node(std::string_view option) {
    constexpr std::array<std::string_view, 14> kPerNode{
        "node.name",         "node.data_dir",       "node.server_reference",
        "cluster.advertise", "cluster.seeds",       "cluster.bootstrap_expect",
        "cluster.listen",    "admin.listen",        "admin.socket",
        "metrics.listen",    "metrics.grpc_health", "listeners",
        "console.listen",    "console.hosts"};
    return std::ranges::count(kPerNode, option) > 0 || option.ends_with(".tls.cert") ||
           option.ends_with(".tls.key") || option == "log.file" || option == "audit.file";
}

Answer<ExitCode> set_options(AdminClient& client, const Request& request) {
    v1::OptionSetRequest asked;
    asked.set_node(request.node);
    asked.set_dry_run(request.dry_run);
    for (const std::string& word : request.words) {
        if (request.command == "config unset") {
            asked.add_unset(word);
        } else {
            const bool bare = request.command == "limits set" && word.find('.') > word.find('=');
            asked.add_set(bare ? "limits." + word : word);
        }
    }
    if (request.command == "node loglevel") asked.add_set("log.level=" + request.value);
    if (request.command == "config apply") {
        const Answer<std::string> read = read_input(request.file, kDocumentBytesMax);
        if (const auto* refusal = std::get_if<Refusal>(&read)) return *refusal;
        const Result<std::string> decoded = decode_text(std::get<std::string>(read), request.file);
        if (!decoded) return Refusal{ExitCode::Usage, decoded.error().message};
        const std::string& text = *decoded;
        // Nothing at all is what a pipe brings whose other end has failed.
        if (text.empty() || !mqtt::valid_utf8(text))
            return Refusal{
                ExitCode::Usage,
                request.file + ": expected YAML in UTF-8; to unset all options, apply {}"};
        // Only here can a mistake be named with its file.
        if (const Status valid = broker::check_yaml({text, request.file}); !valid)
            return Refusal{ExitCode::Usage, valid.error().message};
        asked.set_replace(true);
        asked.set_document(text);
    }
    v1::OptionSetReply reply;
    if (auto refusal = client.call({"Upkeep.OptionSet"}, asked, reply)) return *refusal;
    return tell_list(request, reply, {"option", "node", "before", "after"});
}

Answer<ExitCode> reload_nodes(AdminClient& client, const Request& request) {
    const char* method =
        request.command == "tls reload" ? "Nodes.CertificateReload" : "Nodes.ConfigReload";
    v1::ReloadReply reply;
    if (auto refusal = client.call({method}, node_request(request), reply)) return *refusal;
    bool all = true;
    bool some = false;
    std::vector<std::string> opens;  // Nodes with the same files say the same.
    for (const v1::Reloaded& node : reply.nodes()) {
        for (const std::string& line : node.opens()) {
            if (!std::ranges::contains(opens, line)) opens.push_back(line);
        }
        all = all && node.complete();
        some = some || node.complete() || node.changed_size() > 0;
    }
    const ExitCode code = tell_list(request, reply, {"node", "complete", "changed", "problems"});
    tell_opens(opens);
    if (reply.nodes().empty()) return ExitCode::Unavailable;
    return all ? code : some ? ExitCode::Partial : ExitCode::Failure;
}

void add_config_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag settings{"SETTING", &to.words, "", "OPTION=VALUE", check_setting};
    const Flag yaml{"FILE", &to.file, "FILE", "A YAML configuration, or - for standard input",
                    check_not_empty};
    table.add_group("config", "Read and change the options of running nodes.");
    table.add("config list", list_settings, "List every option with its value on each node.", "",
              Flag{"--differing", &to.differing, "", "The same as `config diff --all`"});
    table.add("config get", list_settings, "Show an option or a section.", "log.level\nlimits",
              Flag{"OPTION", &to.name, "", "An option such as log.level, or a section"});
    table.add("config diff", list_settings, "List the options that differ between nodes.", "--all",
              Flag{"--all", &to.all, "",
                   "Include per-node options: names, addresses, listeners and paths"});
    table.add("config set", set_options, "Override options until the node restarts.",
              "log.level=debug --node n1", settings, table.one_node, table.dry_run);
    table.add("config unset", set_options,
              "Remove overrides, so that the node's file applies again.", "log.level",
              Flag{"OPTION", &to.words, "", "An option that was set"}, table.one_node,
              table.dry_run);
    table.add("config apply", set_options, "Replace all overrides by those in a file.",
              "-f overrides.yaml --dry-run", yaml, table.file, table.one_node, table.dry_run);
    table.add("config export", export_options,
              "Print all settable options as YAML. Use it with `config apply` or in a node's file.",
              "--node n1 >overrides.yaml", table.one_node);
    table.add(
        "config validate", validate_config,
        "Check a configuration file on this machine. Runs the `quorate` next to this program.",
        "-f quorate.yaml", yaml, table.file,
        Flag{"--set", &to.words, "KEY=VALUE", "Override an option, as with `quorate --set`"});
    table.add("config reload", reload_nodes,
              "Reload the configuration files, like SIGHUP. Shows what changed and what did not.",
              "--node n2", table.one_node);
    table.add_group("limits", "Show and change the limits for clients.");
    table.add("limits show", list_settings,
              "Show the configured limits, how much of each main limit is used, and whether the "
              "other nodes could carry the load of one that fails. Memory is full at 70%, where "
              "publishers are paused.",
              "");
    table.add("limits set", set_options,
              "Override limits until the node restarts. Like `config set`, with the prefix limits "
              "optional.",
              "publish_rate=100/s", settings, table.one_node, table.dry_run);
}

}  // namespace quorate::ctl
