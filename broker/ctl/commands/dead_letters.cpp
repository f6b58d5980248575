// `connector dead-letters` and `connector skip`: messages that a connector could not pass on.
#include <quorate/v1/connectors.pb.h>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/selection.h"
#include "broker/ctl/shards.h"
#include "proto/base/number.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> list_letters(AdminClient& client, const Request& request) {
    const std::vector<std::string> columns{"id", "rejected_at", "kind", "topic", "bytes", "cause"};
    const uint32_t limit = request.clients.limit;
    v1::DeadLetterListRequest asked;
    asked.set_name(request.name);
    asked.set_after(request.clients.after);
    if (auto refusal = send_selection(client, request, *asked.mutable_only())) return *refusal;
    v1::DeadLetterListReply all;
    const auto listed = [&all] { return static_cast<uint32_t>(all.dead_letters_size()); };
    do {
        if (limit != 0) asked.set_limit(limit - listed());
        v1::DeadLetterListReply page;
        if (auto refusal = client.call({"Connectors.DeadLetterList"}, asked, page)) return *refusal;
        all.MergeFrom(page);
        all.set_next(page.next());
        asked.set_after(page.next());
    } while (!all.next().empty() && (limit == 0 || listed() < limit));
    const ExitCode code = tell_list(request, all, columns, RowOrder::AsListed);
    if (!request.output.whole() && !all.next().empty())
        remark("there are more entries; continue with --after " + all.next());
    return code;
}

Answer<ExitCode> show_letter(AdminClient& client, const Request& request) {
    v1::DeadLetterShowRequest asked;
    asked.set_name(request.name);
    asked.set_id(request.value);
    v1::DeadLetterShowReply reply;
    if (auto refusal = client.call({"Connectors.DeadLetterShow"}, asked, reply)) return *refusal;
    Rows rows = fields_of(reply.dead_letter(), request.output);
    if (!reply.content_type().empty()) rows.rows.push_back({"content type", reply.content_type()});
    for (const v1::DeadLetterShowReply::Property& each : reply.user_properties())
        rows.rows.push_back({"user property", each.name() + "=" + each.value()});
    return show_message(request, reply, std::move(rows), reply.payload(),
                        reply.dead_letter().bytes());
}

Answer<ExitCode> take_letters(bool redrive, AdminClient& client, const Request& request) {
    v1::DeadLetterChangeRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    for (const std::string& id : request.words)
        asked.add_ids(id);
    if (auto refusal = send_selection(client, request, *asked.mutable_only())) return *refusal;
    v1::DeadLetterChangeReply reply;
    Progress progress(request, redrive ? "redriving" : "purging");
    const char* method = redrive ? "Connectors.DeadLetterRedrive" : "Connectors.DeadLetterPurge";
    if (auto refusal = client.call({method, {}, {}, {}, &progress}, asked, reply)) return *refusal;
    const char* const would = redrive ? "would redrive" : "would remove";
    const char* const done = redrive ? "redrove" : "removed";
    const ExitCode code = tell_line(request, reply,
                                    fmt::format("{} {}", request.dry_run ? would : done,
                                                counted(reply.messages(), "dead letter")),
                                    request.name);
    if (reply.left() == 0) return code;
    return Refusal{ExitCode::Unavailable,
                   fmt::format("{} left: {}the time ran out. Repeat the command{}",
                               counted(reply.left(), "dead letter"),
                               redrive ? "the connector's queue has no room, or " : "",
                               redrive ? " when its lag has fallen; a letter larger than "
                                         "queue.bytes needs a larger queue, or a purge"
                                       : "")};
}

std::string skip_line(const v1::ConnectorSkipReply& reply) {
    const std::string last =
        fmt::format("message {} of partition {}", reply.through(), reply.partition());
    const std::string fate = reply.dead_letter().empty()
                                 ? "has left the queue, and is no dead letter"
                                 : "is dead letter " + reply.dead_letter();
    if (reply.skipped() == 0) return fmt::format("nothing to skip: {} {}", last, fate);
    const std::string what =
        fmt::format("{}, {}on {}", counted(reply.skipped(), "message"),
                    reply.skipped() > 1 ? "the first " : "", escaped(reply.topic()));
    if (reply.dry_run()) return fmt::format("would skip {}, through {}", what, last);
    if (reply.dead_letter().empty() && reply.skipped() == 1)
        return fmt::format("nothing was skipped: {} {}", last, fate);
    return fmt::format("skipped {}; {} {}", what, last, fate);
}

// The dry run fixes the messages, so that a request that another server repeats takes no others.
Answer<ExitCode> skip_messages(AdminClient& client, const Request& request) {
    v1::ConnectorSkipRequest asked;
    asked.set_name(request.name);
    asked.set_count(request.count);
    asked.set_through(request.number);
    if (const auto partition = parse_number<uint32_t>(request.partition))
        asked.set_partition(*partition);
    v1::ConnectorSkipReply reply;
    if (request.dry_run || request.number == 0) {
        asked.set_dry_run(true);
        if (auto refusal = client.call({"Connectors.ConnectorSkip"}, asked, reply)) return *refusal;
        if (request.dry_run) return tell_line(request, reply, skip_line(reply), request.name);
        asked.set_dry_run(false);
        asked.set_partition(reply.partition());
        asked.set_through(reply.through());
    }
    Progress progress(request, "waiting for the connector");
    if (auto refusal =
            client.call({"Connectors.ConnectorSkip", {}, {}, {}, &progress}, asked, reply)) {
        if (refusal->code == ExitCode::Unavailable && request.number == 0) {
            refusal->text += fmt::format(
                ". To repeat it without skipping other messages, add --partition {} --through {}",
                asked.partition(), asked.through());
        }
        return *refusal;
    }
    return tell_line(request, reply, skip_line(reply), request.name);
}

}  // namespace

void add_dead_letter_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag name{"NAME", &to.name, "", "Name of the connector", check_not_empty};
    const Flag ids{"[ID]", &to.words, "", "Only these dead letters (default: all)",
                   check_not_empty};
    const char* const since = "Only those that were rejected at this time or later";
    table.add_lasting(
        "connector skip", skip_messages,
        "Move the first message of a connector's queue to its dead letters. The connector "
        "reconnects to its remote system, unless it is paused.",
        "archive --dry-run\narchive --partition 2 --through 4711", name,
        Flag{"--partition", &to.partition, "NUMBER",
             "The partition (default: the only one that has messages, or that is retrying)",
             check_whole_number},
        Flag{"--count", &to.count, "NUMBER", "Skip up to this many messages (default: 1)",
             check_above_zero},
        Flag{"--through", &to.number, "NUMBER",
             "Skip no message behind this number of `queue show`, so that a repeat is harmless",
             check_above_zero},
        table.dry_run);
    table.add_group("connector dead-letters", "Inspect, redrive and purge rejected messages.");
    table.add("connector dead-letters list", list_letters,
              "List a connector's dead letters with their causes, oldest first.",
              "archive --limit 20\narchive --since 1h",
              around_selection(to, since, {name}, {table.limit, table.after, table.watch}));
    table.add("connector dead-letters show", show_letter,
              "Print a dead letter with its payload and properties.", "archive\narchive 0-17 --raw",
              name,
              Flag{"[ID]", &to.value, "", "The dead letter (default: the first of the list)",
                   check_not_empty},
              table.raw);
    table.add_lasting("connector dead-letters redrive",
                      Handler(std::bind_front(take_letters, true)),
                      "Move dead letters to the end of the connector's queue, in their original "
                      "order. No other subscriber gets them.",
                      "archive\narchive 0-17 0-18\narchive --topic 'plant/7/#' --since 2h",
                      around_selection(to, since, {name, ids}, {table.dry_run}));
    table.add_lasting("connector dead-letters purge", Handler(std::bind_front(take_letters, false)),
                      "Delete dead letters.", "archive --dry-run\narchive 0-17 --yes",
                      around_selection(to, since, {name, ids}, {table.yes, table.dry_run}));
}

}  // namespace quorate::ctl
