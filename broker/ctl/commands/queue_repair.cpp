// `queue dead-letters` and the purge of a declared queue. The verbs and flags are those of
// `connector dead-letters`.
#include <quorate/v1/queues.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/selection.h"
#include "broker/ctl/shards.h"
#include "proto/base/number.h"

namespace quorate::ctl {
namespace {

v1::DeclaredQueueRequest named_queue(const Request& request) {
    v1::DeclaredQueueRequest asked;
    asked.set_name(request.name);
    asked.set_tenant(request.tenant.name);
    return asked;
}

std::optional<Refusal> find_dead_letter_group(AdminClient& client, const Request& request,
                                              std::string& group) {
    v1::DeclaredQueueReply reply;
    auto refusal = client.call({"Queues.DeclaredQueueShow"}, named_queue(request), reply);
    group = reply.queue().dead_letter_group();
    return refusal;
}

Answer<ExitCode> list_dead_jobs(AdminClient& client, const Request& request) {
    v1::ListRequest asked;
    if (auto refusal = find_dead_letter_group(client, request, *asked.mutable_group()))
        return *refusal;
    v1::MessageSelection only;
    if (auto refusal = send_selection(client, request, only)) return *refusal;
    asked.set_topic(only.topic());
    asked.set_since(only.since());
    asked.set_until(only.until());
    asked.set_limit(request.clients.limit);
    asked.set_after(request.clients.after);
    PagedList<v1::QueueShowReply> list{
        "Shards.QueueShow",
        {"number", "failed_at", "topic", "bytes", "attempt", "worker", "failure"}};
    list.adjust = [](Rows& rows) {
        rows.sort = false;
        if (!rows.titles.empty()) rows.titles.front() = "ID";
    };
    return list_pages(client, request, asked, list);
}

Answer<ExitCode> show_dead_job(AdminClient& client, const Request& request) {
    v1::PeekRequest asked;
    if (auto refusal = find_dead_letter_group(client, request, *asked.mutable_group()))
        return *refusal;
    asked.set_number(request.number);
    v1::PeekReply reply;
    if (auto refusal = client.call({"Shards.QueuePeek"}, asked, reply)) return *refusal;
    Rows rows = message_rows(reply.message(), reply.properties(), request.output);
    return show_message(request, reply, std::move(rows), reply.payload(), reply.message().bytes());
}

Answer<ExitCode> take_from_declared(const char* method, bool redrives, const char* noun,
                                    AdminClient& client, const Request& request) {
    v1::DeclaredQueueRequest asked = named_queue(request);
    asked.set_dry_run(request.dry_run);
    for (const std::string& id : request.words)
        asked.add_ids(parse_number<uint64_t>(id).value_or(0));
    if (auto refusal = request.words.empty() ? std::nullopt : check_selecting_server(client))
        return *refusal;
    if (auto refusal = send_selection(client, request, *asked.mutable_only())) return *refusal;
    v1::DeclaredQueueReply reply;
    Progress progress(request, redrives ? "redriving" : "purging");
    if (auto refusal = client.call({method, {}, {}, {}, &progress}, asked, reply)) return *refusal;
    const char* const would = redrives ? "would redrive" : "would remove";
    const char* const done = redrives ? "redrove" : "removed";
    const uint64_t taken = reply.has_taken() ? reply.taken() : reply.queue().dead_letters();
    std::string line = fmt::format("{} {}", request.dry_run ? would : done, counted(taken, noun));
    if (request.clients.declared && reply.queue().open() > 0)
        line += fmt::format("; kept {} that workers hold", reply.queue().open());
    return tell_line(request, reply, line, request.name);
}

}  // namespace

Answer<ExitCode> purge_declared(AdminClient& client, const Request& request) {
    return take_from_declared("Queues.DeclaredQueuePurge", false, "job", client, request);
}

void add_queue_repair_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the queue", check_not_empty};
    const Flag ids{"[ID]", &to.words, "", "Only these dead letters (default: all)",
                   check_above_zero};
    const Flag tenant{"--tenant", &to.tenant.name, "NAME",
                      "Of this tenant; topics are then its own", check_not_empty};
    const char* const since = "Only those that failed at this time or later";
    const Handler redrive =
        std::bind_front(take_from_declared, "Queues.DeclaredQueueRedrive", true, "dead letter");
    const Handler purge =
        std::bind_front(take_from_declared, "Queues.DeclaredQueuePurgeDead", false, "dead letter");
    const auto redrive_flags = around_selection(to, since, {name, ids, tenant}, {table.dry_run});
    const auto purge_flags =
        around_selection(to, since, {name, ids, tenant}, {table.yes, table.dry_run});
    table.add_group("queue dead-letters", "Inspect, redrive and purge jobs that have failed.");
    table.add("queue dead-letters list", list_dead_jobs,
              "List a declared queue's dead letters with their causes and workers, oldest first.",
              "jobs --limit 20\njobs --since 1h",
              around_selection(to, since, {name, tenant}, {table.limit, table.after, table.watch}));
    table.add("queue dead-letters show", show_dead_job,
              "Print a dead letter with its payload and properties.", "jobs\njobs 17 --raw", name,
              Flag{"[ID]", &to.number, "", "The dead letter (default: the first of the list)",
                   check_above_zero},
              tenant, table.raw);
    table.add_lasting("queue dead-letters redrive", redrive,
                      "Put dead letters back into their declared queue.",
                      "jobs\njobs 17 18\njobs --topic 'jobs/mail/#' --since 2h", redrive_flags);
    table.add_lasting("queue dead-letters purge", purge, "Delete dead letters.",
                      "jobs --until 7d --dry-run\njobs 17 --yes", purge_flags);
    table.add_lasting("queue redrive", redrive, "Short for `queue dead-letters redrive`.", "jobs",
                      redrive_flags);
    table.add_lasting("queue purge-dead", purge, "Short for `queue dead-letters purge`.",
                      "jobs --yes", purge_flags);
}

}  // namespace quorate::ctl
