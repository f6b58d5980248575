#include "broker/ctl/upkeep/changes.h"

#include <algorithm>
#include <fstream>
#include <map>

#include <quorate/v1/views.pb.h>

#include <fmt/format.h>

#include "broker/ctl/upkeep/replies.h"
#include "broker/ctl/waiting.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kDocumentBytesMax = 256U << 10;

std::optional<std::string> read_document(const std::string& file) {
    std::ifstream in(file == "-" ? "/dev/stdin" : file, std::ios::binary);
    std::string text(kDocumentBytesMax + 1, '\0');
    in.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(in.gcount()));
    // Nothing at all is what a pipe brings whose other end has failed.
    if (!in.eof() || text.empty() || !mqtt::valid_utf8(text)) return std::nullopt;
    return text;
}

}  // namespace

Answer<ExitCode> set_options(AdminClient& client, const Request& request) {
    v1::OptionSetRequest asked;
    asked.set_node(request.node);
    asked.set_dry_run(request.dry_run);
    for (const std::string& word : request.words) {
        if (request.verb == Verb::ConfigUnset) {
            asked.add_unset(word);
        } else {
            const bool bare = request.verb == Verb::LimitsSet && word.find('.') > word.find('=');
            asked.add_set(bare ? "limits." + word : word);
        }
    }
    if (request.verb == Verb::NodeLogLevel) asked.add_set("log.level=" + request.value);
    if (request.verb == Verb::ConfigApply) {
        const auto text = read_document(request.config_file);
        if (!text)
            return Refusal{
                ExitCode::Usage,
                request.config_file + ": expected YAML of at most 256 KiB; {} sets nothing"};
        asked.set_replace(true);
        asked.set_document(*text);
    }
    v1::OptionSetReply reply;
    if (auto refusal = client.call({"Upkeep.OptionSet", request.timeout}, asked, reply))
        return *refusal;
    return tell_list(request, reply, {"option", "node", "before", "after"});
}

Answer<ExitCode> show_options(AdminClient& client, const Request& request) {
    v1::PickRequest asked;
    asked.set_node(request.node);
    v1::OptionListReply reply;
    if (auto refusal = client.call({"Upkeep.OptionList", request.timeout}, asked, reply))
        return *refusal;
    if (request.verb == Verb::NodeConfig)
        return tell_list(request, reply, {"option", "held", "value"});
    std::map<std::string, std::string> values;
    for (const v1::Option& each : reply.options()) {
        if (each.changes_with() != "config set") continue;
        if (values.emplace(each.option(), each.value()).first->second == each.value()) continue;
        return Refusal{ExitCode::Conflict,
                       each.option() + " is not the same on all nodes; say --node"};
    }
    std::string text;
    std::string section;
    for (const auto& [option, value] : values) {
        const std::string here = option.substr(0, option.find('.'));
        if (here != section) text += here + ":\n";
        section = here;
        text += fmt::format("  {}: {}\n", option.substr(option.find('.') + 1), value);
    }
    return print(text) ? tell_missing(reply) : ExitCode::Failure;
}

Answer<ExitCode> switch_listener(AdminClient& client, const Request& request) {
    v1::SwitchRequest asked;
    asked.set_node(request.node);
    asked.set_listener(request.name);
    asked.set_enabled(request.verb == Verb::ListenerEnable);
    asked.set_dry_run(request.dry_run);
    v1::ListenerListReply reply;
    if (auto refusal = client.call({"Upkeep.ListenerSwitch", request.timeout}, asked, reply))
        return *refusal;
    return tell_list(request, reply, {"url", "node", "enabled", "connections"});
}

Answer<ExitCode> answer_tokens(AdminClient& client, const Request& request) {
    if (request.verb == Verb::TokenList) {
        v1::TokenListReply all;
        if (auto refusal =
                client.call({"Upkeep.TokenList", request.timeout}, v1::ClusterStatusRequest(), all))
            return *refusal;
        return tell_list(request, all, {"name", "role", "until"});
    }
    v1::TokenRequest asked;
    asked.set_name(request.name);
    asked.set_role(request.value.empty() ? "read" : request.value);
    asked.set_seconds(request.seconds);
    asked.set_dry_run(request.dry_run);
    v1::Token reply;
    const char* method =
        request.verb == Verb::TokenIssue ? "Upkeep.TokenIssue" : "Upkeep.TokenRevoke";
    if (auto refusal = client.call({method, request.timeout}, asked, reply)) return *refusal;
    // The token alone, as --token-file takes it.
    return tell(
        request, reply,
        reply.token().empty() ? fields_of(reply) : Rows{{}, {{reply.token()}}, {reply.token()}});
}

Answer<ExitCode> make_snapshot(AdminClient& client, const Request& request) {
    v1::PickRequest asked;
    asked.set_node(request.node);
    v1::SnapshotReply reply;
    if (auto refusal = client.call({"Upkeep.Snapshot", request.timeout}, asked, reply))
        return *refusal;
    return tell_list(request, reply, {"node", "log_bytes_before", "log_bytes"});
}

Answer<ExitCode> check_restart(AdminClient& client, const Request& request) {
    v1::PickRequest asked;
    asked.set_node(request.node);
    v1::Node reply;
    const Waiting waiting(client, request);
    std::optional<Refusal> unsafe;  // says more than that the last question had no time
    while (auto refusal = client.call({"Upkeep.RestartCheck", waiting.left()}, asked, reply)) {
        if (refusal->code == ExitCode::Conflict) {
            unsafe = refusal;
        } else if (refusal->code != ExitCode::Unavailable) {
            return *refusal;
        }
        if (!request.wait || !waiting.again()) return unsafe.value_or(*refusal);
    }
    return tell(request, reply,
                {{}, {{"every group keeps its quorum without " + reply.name()}}, {reply.name()}});
}

Answer<ExitCode> add_node(AdminClient& client, const Request& request) {
    const Waiting waiting(client, request);
    const auto joined = [&request](const NodeView& node) {
        return node.running && node.name == request.name;
    };
    auto answer = client.nodes(waiting.left());
    if (const auto* refusal = std::get_if<Refusal>(&answer)) return *refusal;
    v1::Joining joining;
    joining.set_name(request.name);
    std::string seeds;
    for (const NodeView& node : std::get<std::vector<NodeView>>(answer)) {
        if (joined(node) && !request.wait)
            return Refusal{ExitCode::Conflict, node.name + " runs already"};
        if (node.name == request.name && !node.running && node.state != "gone") {
            remark("it will take the place of the node of that name, which is down");
        }
        if (!node.running || node.address.empty()) continue;
        joining.add_seeds(node.address);
        seeds += fmt::format("{}\"{}\"", seeds.empty() ? "" : ", ", node.address);
    }
    if (seeds.empty())
        return Refusal{ExitCode::Conflict, "the node runs alone, without links: see cluster.seeds"};
    const ExitCode told = tell(request, joining,
                               {{},
                                {{fmt::format("node: {{name: \"{}\"}}", request.name)},
                                 {fmt::format("cluster: {{seeds: [{}]}}", seeds)}},
                                {request.name}});
    for (; request.wait; answer = client.nodes(waiting.left())) {
        const auto* nodes = std::get_if<std::vector<NodeView>>(&answer);
        if (nodes != nullptr && std::ranges::any_of(*nodes, joined)) break;
        if (!waiting.again())
            return Refusal{ExitCode::Unavailable, request.name + " has not joined in time"};
    }
    return told;
}

}  // namespace quorate::ctl
