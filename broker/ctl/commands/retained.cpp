// `retained`: the last message of each topic.
#include <quorate/v1/shards.pb.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/shards.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> list_retained(AdminClient& client, const Request& request) {
    PagedList<v1::RetainedListReply> list{
        "Shards.RetainedList", {"topic", "qos", "bytes", "seconds_left"}, {}, name_sender_column};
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
    table.add("retained delete", std::bind_front(remove_from_shard, "Shards.RetainedDelete"),
              "Delete a retained message. Subscribers are not notified.", "plant/8/state --yes",
              table.topic, table.yes, table.dry_run);
}

}  // namespace quorate::ctl
