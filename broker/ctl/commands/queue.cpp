// `queue`: the messages that wait for sessions and shared subscriptions.
#include <algorithm>

#include <quorate/v1/shards.pb.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/selection.h"
#include "broker/ctl/shards.h"

namespace quorate::ctl {
namespace {

// False also when the server cannot tell.
bool has_shared_backlog(AdminClient& client, v1::ListRequest asked) {
    asked.set_limit(1);
    v1::SharedQueueListReply page;
    bool found = false;
    const auto note = [&] {
        found = found || !page.groups().empty();
        return true;
    };
    return !client.call({"Shards.SharedQueueList", {}, note}, asked, page) && found;
}

Answer<ExitCode> list_queues(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    v1::ListRequest asked = list_request(request);
    asked.set_queued_min(std::max<uint64_t>(query.queued_min, 1));
    if (query.shared && (!query.client_id.empty() || !query.user.empty() || query.away))
        return Refusal{ExitCode::Usage, "--shared cannot be used with --client, --user or --away"};
    if (query.shared) {
        asked.set_tenant(request.tenant.name);
        PagedList<v1::SharedQueueListReply> groups{
            "Shards.SharedQueueList",
            {"group", "members", "queued", "queued_bytes", "queue_messages_max", "queue_bytes_max",
             "queue_policy"}};
        if (request.output == OutputForm::Table)
            groups.columns.insert(groups.columns.end(), {"stranded", "parts"});
        return list_pages(client, request, asked, groups);
    }
    PagedList<v1::SessionListReply> list{"Shards.SessionList",
                                         {"client_id", "user", "node", "queued", "queued_bytes"}};
    if (request.output != OutputForm::Table) return list_pages(client, request, asked, list);
    list.columns.insert(list.columns.end(),
                        {"queue_messages_max", "queue_bytes_max", "queue_policy", "dropped",
                         "evicted", "pace_delay_ms"});
    auto answer = list_pages(client, request, asked, list);
    const auto* code = std::get_if<ExitCode>(&answer);
    const bool all = query.client_id.empty() && query.user.empty() && query.after.empty();
    if (all && code != nullptr && *code == ExitCode::Ok && has_shared_backlog(client, asked))
        remark("shared subscriptions have a backlog: see queue list --shared");
    return answer;
}

// Only the jobs of a declared queue fill the columns behind the part.
void drop_unused_job_columns(Rows& rows) {
    const auto part = std::ranges::find(rows.titles, "PART");
    if (part == rows.titles.end()) return;
    const auto first = static_cast<std::size_t>(part - rows.titles.begin()) + 1;
    for (std::size_t column = rows.titles.size(); column-- > first;) {
        const auto unused = [column](const auto& row) {
            return row.at(column) == "-" || row.at(column) == "0";
        };
        if (!std::ranges::all_of(rows.rows, unused)) continue;
        const auto at = static_cast<std::ptrdiff_t>(column);
        rows.titles.erase(rows.titles.begin() + at);
        for (std::vector<std::string>& row : rows.rows)
            row.erase(row.begin() + at);
    }
}

Answer<ExitCode> show_queue(AdminClient& client, const Request& request) {
    v1::ListRequest asked = list_request(request);
    asked.set_newest_first(request.clients.newest_first);
    if (request.clients.shared) asked.mutable_group()->swap(*asked.mutable_client_id());
    PagedList<v1::QueueShowReply> list{
        "Shards.QueueShow", {"number", "topic", "qos", "bytes", "state", "seconds_left"}};
    add_origin_columns(list.columns, request.output);
    if (request.clients.shared) list.columns.emplace_back("part");
    if (request.clients.shared && request.output.for_people())
        list.columns.insert(list.columns.end(),
                            {"due_at", "attempt", "failed_at", "worker", "failure"});
    list.adjust = [](Rows& rows) {
        rows.sort = false;
        name_sender_column(rows);
        drop_unused_job_columns(rows);
    };
    return list_pages(client, request, asked, list);
}

Answer<ExitCode> peek_queue(AdminClient& client, const Request& request) {
    if (!request.clients.part.empty() && !request.clients.shared)
        return Refusal{ExitCode::Usage, "--part needs --shared"};
    v1::PeekRequest asked;
    *(request.clients.shared ? asked.mutable_group() : asked.mutable_client_id()) = request.name;
    asked.set_part(request.clients.part);
    asked.set_number(request.number);
    v1::PeekReply reply;
    if (auto refusal = client.call({"Shards.QueuePeek"}, asked, reply)) return *refusal;
    Rows rows = message_rows(reply.message(), reply.properties(), request.output);
    return show_message(request, reply, std::move(rows), reply.payload(), reply.message().bytes());
}

Answer<ExitCode> purge_queue(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    if (query.declared && query.shared)
        return Refusal{ExitCode::Usage, "give either --declared or --shared, not both"};
    if (query.declared) return purge_declared(client, request);
    if (!request.only.empty())
        return Refusal{ExitCode::Usage, "--topic, --since and --until need --declared"};
    auto answer = remove_from_shard("Shards.QueuePurge", client, request);
    auto* const refusal = std::get_if<Refusal>(&answer);
    if (refusal != nullptr && refusal->code == ExitCode::NotFound && !query.shared)
        refusal->text += "; for a declared queue, add --declared";
    return answer;
}

}  // namespace

void add_queue_commands(CommandTable& table) {
    ClientQuery& query = table.to.clients;
    table.add_group("queue", "Inspect and purge queues, and manage declared queues.");
    table.add(
        "queue list", list_queues,
        "List the queues that hold messages, with their limits and drops.",
        "--away --queued 1000\n--shared", table.clients, table.users, table.away,
        Flag{"--queued", &query.queued_min, "NUMBER",
             "Only queues with at least this many messages (default: 1)"},
        Flag{"--shared", &query.shared, "", "List the backlog of shared subscriptions instead"},
        table.limit, table.after, table.watch);
    const char* const whose = "Client ID, or with --shared a filter such as $share/NAME/FILTER";
    const Flag shared{"--shared", &query.shared, "", "The queue of a shared subscription"};
    table.add("queue show", show_queue,
              "List a queue's messages with their times and senders, without payloads.",
              "pump-7 --limit 20\npump-7 --newest --topic 'plant/+/alarms' --limit 20\n"
              "--shared '$share/workers/jobs/#'",
              Flag{"CLIENT", &query.client_id, "", whose, check_not_empty}, shared,
              Flag{"--topic", &table.to.name, "FILTER", "Only topics that match (default: all)"},
              Flag{"--newest", &query.newest_first, "", "Start at the newest message"}, table.limit,
              table.after, table.watch);
    table.add("queue peek", peek_queue,
              "Print a queued message and its properties without removing it.",
              "pump-7\npump-7 --number 12 --raw",
              Flag{"CLIENT", &table.to.name, "", whose, check_not_empty}, shared,
              Flag{"--part", &query.part, "PART",
                   "Part of a spread group from `queue show` (default: the group's home)"},
              Flag{"--number", &table.to.number, "NUMBER",
                   "Message number from `queue show` (default: the oldest)"},
              table.raw);
    table.add(
        "queue purge", purge_queue,
        "Delete a queue's messages. Messages in flight stay, and so do QoS 2 messages that "
        "may have been sent.",
        "pump-7 --dry-run\npump-7 --yes\n--shared '$share/workers/jobs/#' --yes\n"
        "--declared jobs --topic 'jobs/mail/#' --until 1d --dry-run",
        around_selection(table.to, "Only jobs that entered the queue at this time or later",
                         {{"CLIENT", &table.to.name, "",
                           std::string(whose) + ", or with --declared a name", check_not_empty},
                          shared,
                          {"--declared", &query.declared, "",
                           "A declared queue, whose jobs the next three flags can select"}},
                         {table.yes, table.dry_run}));
}

}  // namespace quorate::ctl
