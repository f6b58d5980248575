// `retained`: the last message of each topic.
#include <chrono>

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/shards.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/progress.h"
#include "broker/ctl/shards.h"
#include "broker/ctl/text.h"
#include "proto/mqtt/topic.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> list_retained(AdminClient& client, const Request& request) {
    PagedList<v1::RetainedListReply> list{
        "Shards.RetainedList", {"topic", "qos", "bytes", "seconds_left"}, name_sender_column};
    add_origin_columns(list.columns, request.output);
    return list_pages(client, request, list_request(request), list);
}

Answer<ExitCode> get_retained(AdminClient& client, const Request& request) {
    v1::NameRequest asked;
    asked.set_name(request.name);
    v1::RetainedGetReply reply;
    if (auto refusal = client.call({"Shards.RetainedGet"}, asked, reply)) return *refusal;
    Rows rows = message_rows(reply.retained(), reply.properties(), request.output);
    return show_message(request, reply, std::move(rows), reply.payload(), reply.retained().bytes());
}

const char* check_topic_or_filter(const std::string& text) {
    return mqtt::valid_topic_filter(text) ? nullptr : "a topic name or a topic filter";
}

// Adds up the calls in `total`.
std::optional<Refusal> sweep_matching(AdminClient& client, const Request& request,
                                      v1::RemoveMatchingReply& total) {
    // A call works for 10 s, and its last step may wait for a leader.
    constexpr std::chrono::seconds kSweepCallTakes{30};
    Progress progress(request, request.dry_run ? "counting" : "removing");
    // A call that the next server repeated would not count what the first had removed.
    const AdminClient::Call call{.method = "Shards.RetainedDeleteMatching",
                                 .limit = request.timeout + kSweepCallTakes,
                                 .progress = &progress,
                                 .once = true};
    v1::RemoveMatchingRequest asked;
    asked.set_filter(request.name);
    asked.set_dry_run(request.dry_run);
    do {
        v1::RemoveMatchingReply reply;
        if (auto refusal = client.call(call, asked, reply)) return refusal;
        total.set_removed(total.removed() + reply.removed());
        total.mutable_missing()->MergeFrom(reply.missing());
        if (total.examples().empty()) *total.mutable_examples() = reply.examples();
        asked.set_after(reply.next());
        progress.update(counted(total.removed(), "message") + " so far");
    } while (!asked.after().empty());
    return std::nullopt;
}

Answer<ExitCode> delete_retained(AdminClient& client, const Request& request) {
    if (!mqtt::has_wildcard(request.name))
        return remove_from_shard("Shards.RetainedDelete", client, request);
    v1::ClusterStatusReply reached;  // finds a server that answers
    if (auto refusal = client.call({"Admin.ClusterStatus"}, reached)) return *refusal;
    v1::RemoveMatchingReply total;
    total.set_dry_run(request.dry_run);
    std::optional<Refusal> refusal = sweep_matching(client, request, total);
    const std::string messages = counted(total.removed(), "message");
    if (refusal) {
        if (!request.dry_run && (total.removed() > 0 || refusal->code == ExitCode::Unavailable)) {
            refusal->text = fmt::format(
                "stopped after removing at least {}; run the command again for the rest: {}",
                messages, refusal->text);
        }
        return *refusal;
    }
    std::string line = fmt::format("{} {}{}", request.dry_run ? "would remove" : "removed",
                                   total.missing().empty() ? "" : "at least ", messages);
    if (request.dry_run && !total.examples().empty()) line += ", such as " + total.examples(0);
    return tell_line(request, total, line, request.name);
}

}  // namespace

void add_retained_commands(CommandTable& table) {
    table.add_group("retained", "List, read and delete retained messages.");
    table.add(
        "retained list", list_retained, "List the retained messages, without payloads.",
        "--topic 'plant/#'",
        Flag{"--topic", &table.to.name, "FILTER",
             "Only topics that match (default: #, which leaves out topics that start with $)"},
        table.limit, table.after, table.watch);
    table.add("retained get", get_retained,
              "Print a retained message. JSON and YAML have the payload in base64.",
              "plant/8/state --raw", table.topic, table.raw);
    table.add(
        "retained delete", delete_retained,
        "Delete a retained message, or all that match a filter. Subscribers are not notified.",
        "plant/8/state --yes\n'plant/old/#' --dry-run",
        Flag{"TOPIC", &table.to.name, "",
             "Topic name or filter; # leaves out topics that start with $", check_topic_or_filter},
        table.yes, table.dry_run);
}

}  // namespace quorate::ctl
