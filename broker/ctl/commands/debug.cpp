// `debug`: what somebody needs who looks for a fault.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <memory>
#include <thread>

#include <fcntl.h>
#include <quorate/v1/views.pb.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/durations.h"
#include "broker/ctl/files.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kBlock = 512;

constexpr uint32_t kProfile_s = 5;

// A file of a tar archive (POSIX ustar). Requires: a name of less than 100 bytes.
std::string member(std::string_view name, std::string_view content, std::time_t at) {
    std::array<char, kBlock> head{};
    const auto put = [&head](std::size_t from, std::string_view text) {
        std::memcpy(&head[from], text.data(), text.size());
    };
    put(0, name);
    put(100, "0000600");
    put(108, "0000000");
    put(116, "0000000");
    put(124, fmt::format("{:011o}", content.size()));
    put(136, fmt::format("{:011o}", at));
    put(148, "        ");  // counted as blanks in the sum that stands here
    put(156, "0");
    put(257, std::string_view("ustar\0"
                              "00",
                              8));
    uint32_t sum = 0;
    for (const char c : head)
        sum += static_cast<unsigned char>(c);
    put(148, fmt::format("{:06o}", sum));
    head[154] = '\0';
    std::string out(head.data(), head.size());
    out += content;
    out.resize((out.size() + kBlock - 1) / kBlock * kBlock, '\0');
    return out;
}

Answer<ExitCode> make_bundle(AdminClient& client, const Request& request) {
    const std::time_t now = std::time(nullptr);
    const std::string folder = fmt::format("quorate-debug-{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now));
    const Answer<std::string> target = output_path(request, folder + ".tar");
    if (const auto* refusal = std::get_if<Refusal>(&target)) return *refusal;
    std::string archive;
    const auto add = [&](const std::string& name, std::string_view content) {
        // Names come from the nodes as well.
        constexpr std::size_t kNameBytesMax = 99;
        const std::string path = folder + "/" + name;
        if (path.size() > kNameBytesMax || path.find("..") != std::string::npos) return;
        archive += member(path, content, now);
    };
    Progress progress(request, "collecting diagnostics from the nodes");
    const auto add_reply = [&](const char* name, const char* method,
                               google::protobuf::Message&& reply) {
        const auto refusal = client.call({method, {}, {}, {}, &progress}, reply);
        add(name, refusal ? refusal->text + "\n" : shown(reply, {}, OutputForm::Json, false));
    };
    v1::ClusterStatusReply cluster;
    const auto failed = client.call({"Admin.ClusterStatus"}, cluster);
    add("cluster.json", failed ? failed->text + "\n" : shown_status(cluster, OutputForm::Json));
    add_reply("nodes.json", "Admin.NodeList", v1::NodeListReply());
    add_reply("groups.json", "Admin.GroupList", v1::GroupListReply());
    add_reply("replicas.json", "Nodes.ReplicaList", v1::ReplicaListReply());
    v1::DebugFile part;
    const auto add_part = [&] {
        add(part.name(), part.content());
        return true;
    };
    if (auto refusal = client.call({"Admin.DebugBundle", {}, add_part, {}, &progress}, part))
        return *refusal;
    archive.append(2 * kBlock, '\0');
    const auto& path = std::get<std::string>(target);
    const bool piped = path == "-";
    const int file = piped ? ::dup(STDOUT_FILENO)
                           : ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0 || !write_all(file, archive) || ::close(file) != 0)
        return file_error(piped ? "standard output" : path);
    if (!piped) print(path + "\n");
    return ExitCode::Ok;
}

Answer<ExitCode> profile(AdminClient& client, const Request& request) {
    v1::ThreadListReply before;
    v1::ThreadListReply reply;
    if (auto refusal = client.call({"Upkeep.ThreadList"}, pick_request(request), before))
        return *refusal;
    const uint32_t seconds = request.seconds == 0 ? kProfile_s : request.seconds;
    Progress progress(request, "profiling for " + rounded_duration(seconds));
    for (uint32_t second = 0; second < seconds; ++second) {
        std::this_thread::sleep_for(std::chrono::seconds(1));
        progress.tick();
    }
    if (auto refusal = client.call({"Upkeep.ThreadList"}, pick_request(request), reply))
        return *refusal;
    // A thread that has less than before is another one with its id.
    const auto since = [](uint64_t then, uint64_t now) { return now < then ? now : now - then; };
    for (v1::Thread& now : *reply.mutable_threads()) {
        for (const v1::Thread& then : before.threads()) {
            if (then.id() != now.id()) continue;
            now.set_user_ms(since(then.user_ms(), now.user_ms()));
            now.set_system_ms(since(then.system_ms(), now.system_ms()));
            now.set_queued_ms(since(then.queued_ms(), now.queued_ms()));
            now.set_major_faults(since(then.major_faults(), now.major_faults()));
        }
    }
    std::stable_sort(reply.mutable_threads()->pointer_begin(),
                     reply.mutable_threads()->pointer_end(),
                     [](const v1::Thread* a, const v1::Thread* b) {
                         return a->user_ms() + a->system_ms() > b->user_ms() + b->system_ms();
                     });
    return tell_list(request, reply,
                     {"name", "id", "state", "user_ms", "system_ms", "queued_ms", "major_faults"},
                     RowOrder::AsListed);
}

Answer<ExitCode> dump(AdminClient& client, const Request& request) {
    v1::OptionListReply options;
    v1::ThreadListReply threads;
    v1::NodeShowReply nodes;
    v1::ListenerListReply listeners;
    v1::ReplicaListReply replicas;
    auto refusal = client.call({"Upkeep.OptionList"}, pick_request(request), options);
    if (!refusal) refusal = client.call({"Upkeep.ThreadList"}, pick_request(request), threads);
    if (!refusal) refusal = client.call({"Nodes.NodeShow"}, node_request(request), nodes);
    if (!refusal) refusal = client.call({"Nodes.ListenerList"}, node_request(request), listeners);
    if (!refusal) refusal = client.call({"Nodes.ReplicaList"}, replicas);
    if (refusal) return *refusal;
    v1::Dump out;
    if (!nodes.nodes().empty()) *out.mutable_node() = nodes.nodes(0);
    *out.mutable_listeners() = listeners.listeners();
    *out.mutable_threads() = threads.threads();
    for (const v1::Replica& each : replicas.replicas()) {
        if (each.node() == out.node().node()) *out.add_replicas() = each;
    }
    for (const v1::Option& each : options.options()) {
        if (each.value() != each.default_value()) *out.add_options() = each;
    }
    print(
        shown(out, {}, request.output.whole() ? request.output : Output(OutputForm::Yaml), false));
    return tell_missing(request, nodes);
}

}  // namespace

void add_debug_commands(CommandTable& table) {
    table.add_group("debug", "Collect diagnostics.");
    table.add("debug bundle", make_bundle,
              "Write a tar archive for a bug report. It has the status, the configuration without "
              "secrets, the metrics and the logs of all nodes.",
              "--to .\nbundle.tar", table.target, table.file, table.directory);
    table.add("debug profile", profile, "Measure the CPU time of a node's threads.", "n1 --for 30s",
              table.node,
              Flag{"--for", &table.to.seconds, "DURATION", "How long to measure (default: 5s)"});
    table.add("debug dump", dump, "Print a node's state, listeners, replicas, threads and options.",
              "n1 -o json", table.node);
}

}  // namespace quorate::ctl
