// The commands for declared queues, `delayed` and `command`: messages that wait.
#include <memory>

#include <fmt/format.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/definitions/key_flags.h"
#include "broker/ctl/definitions/queues.h"
#include "broker/ctl/durations.h"

namespace quorate::ctl {
namespace {

struct WaitingFlags {
    std::string filter;
    std::string tenant;
    std::string id;
    KeyFlags settings{queue_keys()};
    bool delete_data = false;
};

std::string job_duration_text(uint32_t ms) {
    return ms % 1000 == 0 ? fmt::format("{}s", ms / 1000) : fmt::format("{}ms", ms);
}

// Programs know the columns by their places, so only people get `cells` before the end.
void add_cells(std::vector<std::string>& row, std::ptrdiff_t place, const Output& form,
               std::initializer_list<std::string> cells) {
    row.insert(form.for_people() ? row.begin() + place : row.end(), cells);
}

void add_job_columns(const v1::DeclaredQueueListReply& reply, const Output& form, Rows& out) {
    constexpr std::ptrdiff_t kBehindQueued = 5;
    const bool wide = form != OutputForm::Table;
    add_cells(out.titles, kBehindQueued, form, {"OPEN", "RETRYING", "OLDEST"});
    if (wide)
        out.titles.insert(out.titles.end(),
                          {"RETRY DELAY", "RETRY DELAY MAX", "ACK TIMEOUT", "PREFETCH", "QOS0"});
    auto row = out.rows.begin();
    for (const v1::DeclaredQueue& queue : reply.queues()) {
        std::vector<std::string>& cells = *row++;
        std::string oldest = std::to_string(queue.oldest_age_seconds());
        if (form.for_people())
            oldest = queue.queued() + queue.retrying() == 0
                         ? "-"
                         : rounded_duration(queue.oldest_age_seconds());
        add_cells(cells, kBehindQueued, form,
                  {std::to_string(queue.open()), std::to_string(queue.retrying()), oldest});
        if (!wide) continue;
        const v1::QueueSettings& set = queue.settings();
        cells.insert(
            cells.end(),
            {job_duration_text(set.retry_delay_ms()), job_duration_text(set.retry_delay_max_ms()),
             set.ack_timeout_ms() == 0 ? "off" : job_duration_text(set.ack_timeout_ms()),
             set.prefetch() == 0 ? "auto" : std::to_string(set.prefetch()), set.qos0()});
    }
}

Answer<ExitCode> list_declared(const WaitingFlags& flags, AdminClient& client,
                               const Request& request) {
    v1::DeclaredQueueListRequest asked;
    asked.set_tenant(flags.tenant);
    v1::DeclaredQueueListReply reply;
    if (auto refusal = client.call({"Queues.DeclaredQueueList"}, asked, reply)) return *refusal;
    Rows out{
        {"NAME", "FILTER", "STATE", "WORKERS", "QUEUED", "BYTES", "DEAD LETTERS", "MAX MESSAGES",
         "MAX BYTES", "FULL", "MAX AGE", "MAX DELIVERIES", "EMQX", "CROSS TENANT"},
        {},
        {}};
    for (const v1::DeclaredQueue& queue : reply.queues()) {
        const v1::QueueSettings& set = queue.settings();
        out.names.push_back(queue_title(queue));
        out.rows.push_back(
            {queue_title(queue), queue.filter(), queue.ready() ? "ready" : "pending",
             std::to_string(queue.members()), std::to_string(queue.queued()),
             size_text(queue.queued_bytes(), request.output), std::to_string(queue.dead_letters()),
             std::to_string(set.max_messages()), size_text(set.max_bytes(), request.output),
             queue.keeps_old_policy() && request.output.for_people() ? "pace (old)" : set.full(),
             set.max_age_seconds() == 0 ? "off" : fmt::format("{}s", set.max_age_seconds()),
             set.max_deliveries() == 0 ? "off" : std::to_string(set.max_deliveries()),
             set.emqx() ? "yes" : "no", queue.stores_tenants() ? "yes" : "no"});
        if (queue.passed_over() == 0) continue;
        remark(fmt::format(
            "warning: queue {0} has not stored {1} of tenants that its workers may read; choose "
            "with `quoratectl queue set {0} --cross-tenant` or --no-cross-tenant",
            queue.name(), counted(queue.passed_over(), "message")));
    }
    add_job_columns(reply, request.output, out);
    return tell(request, reply, std::move(out));
}

Answer<ExitCode> put_declared(const WaitingFlags& flags, AdminClient& client,
                              const Request& request) {
    const bool creates = request.command == "queue create";
    v1::DeclaredQueuePutRequest asked;
    asked.set_name(request.name);
    asked.set_filter(flags.filter);
    asked.set_tenant(flags.tenant);
    set_write_flags(request, asked);
    const Answer<bool> given = flags.settings.fill(asked);
    if (const auto* refusal = std::get_if<Refusal>(&given)) return *refusal;
    if (!creates && !std::get<bool>(given))
        return Refusal{ExitCode::Usage, "expected a setting to change, such as --max-deliveries 5"};
    v1::DeclaredQueueReply reply;
    if (auto refusal = client.call(
            {creates ? "Queues.DeclaredQueueCreate" : "Queues.DeclaredQueueUpdate"}, asked, reply))
        return *refusal;
    const v1::QueueSettings& set = asked.settings();
    if (!reply.queue().settings().has_qos0() &&
        (set.has_retry_delay_ms() || set.has_retry_delay_max_ms() || set.has_ack_timeout_ms() ||
         set.has_prefetch() || set.has_qos0()))
        remark("warning: the server is older than this program, and ignores the settings for jobs");
    for (const std::string& warning : reply.warnings())
        remark("warning: " + warning);
    const std::string done = creates ? fmt::format("created; workers subscribe to $share/{}/{}",
                                                   request.name, flags.filter)
                                     : "changed";
    return tell_line(
        request, reply,
        fmt::format("queue {} {} {}", request.name, request.dry_run ? "would be" : "was", done),
        request.name);
}

Answer<ExitCode> delete_declared(const WaitingFlags& flags, AdminClient& client,
                                 const Request& request) {
    v1::DeclaredQueueRequest asked;
    asked.set_name(request.name);
    asked.set_tenant(flags.tenant);
    asked.set_delete_data(flags.delete_data);
    set_write_flags(request, asked);
    v1::DeclaredQueueReply reply;
    if (auto refusal = client.call({"Queues.DeclaredQueueDelete"}, asked, reply)) return *refusal;
    const v1::DeclaredQueue& queue = reply.queue();
    return tell_line(request, reply,
                     fmt::format("queue {} {} deleted with {} and {}", request.name,
                                 request.dry_run ? "would be" : "was",
                                 counted(queue.queued() + queue.retrying(), "message"),
                                 counted(queue.dead_letters(), "dead letter")),
                     request.name);
}

// Follows `next` until --limit is reached.
std::optional<Refusal> walk_waiting(const char* method, const WaitingFlags& flags,
                                    AdminClient& client, const Request& request,
                                    v1::WaitingReply& all) {
    v1::WaitingRequest asked;
    asked.set_topic(flags.filter);
    asked.set_tenant(flags.tenant);
    asked.set_id(flags.id);
    asked.set_after(request.clients.after);
    asked.set_dry_run(request.dry_run);
    const uint32_t limit = request.clients.limit != 0 ? request.clients.limit : UINT32_MAX;
    do {
        asked.set_limit(limit - static_cast<uint32_t>(all.messages_size()));
        v1::WaitingReply page;
        if (auto refusal = client.call({method}, asked, page)) return refusal;
        page.set_cancelled(page.cancelled() + all.cancelled());
        all.MergeFrom(page);
        all.set_next(page.next());
        asked.set_after(page.next());
    } while (!all.next().empty() && std::cmp_less(all.messages_size(), limit));
    return std::nullopt;
}

Answer<ExitCode> list_waiting(const WaitingFlags& flags, AdminClient& client,
                              const Request& request) {
    const bool delayed = request.command == "delayed list";
    v1::WaitingReply reply;
    if (auto refusal = walk_waiting(delayed ? "Queues.DelayedList" : "Queues.CommandList", flags,
                                    client, request, reply))
        return *refusal;
    if (!reply.next().empty() && !request.output.whole())
        remark("there are more entries; continue with --after " + reply.next());
    std::ranges::stable_sort(
        reply.mutable_messages()->pointer_begin(), reply.mutable_messages()->pointer_end(), {},
        [](const v1::WaitingMessage* each) { return std::string_view(each->due_at()); });
    Rows out{{delayed ? "ID" : "TARGET", "TOPIC", delayed ? "DUE AT" : "RECEIPT TOPIC", "QOS",
              "BYTES", "RECEIVED AT", "SENDER", "USER"},
             {},
             {}};
    for (const v1::WaitingMessage& each : reply.messages()) {
        const v1::QueueEntry& message = each.message();
        out.names.push_back(each.id());
        out.rows.push_back({delayed ? each.id() : each.target(), message.topic(),
                            delayed ? each.due_at() : each.receipt_topic(),
                            std::to_string(message.qos()),
                            size_text(message.bytes(), request.output), message.received_at(),
                            message.client_id(), message.user()});
        if (!delayed) add_cells(out.rows.back(), 0, request.output, {each.id(), each.command_id()});
    }
    if (!delayed) add_cells(out.titles, 0, request.output, {"ID", "COMMAND ID"});
    return tell(request, reply, std::move(out));
}

Answer<ExitCode> cancel_delayed(const WaitingFlags& flags, AdminClient& client,
                                const Request& request) {
    v1::WaitingReply reply;
    if (auto refusal = walk_waiting("Queues.DelayedCancel", flags, client, request, reply))
        return *refusal;
    return tell_line(request, reply,
                     fmt::format("{}: {}cancelled", counted(reply.cancelled(), "delayed message"),
                                 request.dry_run ? "would be " : ""),
                     flags.id);
}

Answer<ExitCode> cancel_command(const WaitingFlags& flags, AdminClient& client,
                                const Request& request) {
    v1::WaitingReply reply;
    if (auto refusal = walk_waiting("Queues.CommandCancel", flags, client, request, reply))
        return *refusal;
    return tell_line(
        request, reply,
        fmt::format("command {} {} cancelled", flags.id, request.dry_run ? "would be" : "was"),
        flags.id);
}

}  // namespace

void add_waiting_commands(CommandTable& table) {
    const auto flags = std::make_shared<WaitingFlags>();
    const auto with = [flags](auto* handler) -> Handler {
        return [flags, handler](AdminClient& client, const Request& request) {
            return handler(*flags, client, request);
        };
    };
    const Flag name{"NAME", &table.to.name, "", "Name of the queue", check_not_empty};
    const Flag tenant{"--tenant", &flags->tenant, "NAME", "Of this tenant; topics are then its own",
                      check_not_empty};
    const Flag topic{"--topic", &flags->filter, "FILTER", "Only topics that match",
                     check_not_empty};
    table.add("queue declared", with(list_declared),
              "List the declared queues with their waiting, open, retrying and dead jobs. -o wide "
              "shows all settings.",
              "--tenant acme", tenant, table.watch);
    table.add(
        "queue create", with(put_declared),
        "Declare a queue, which keeps the messages of a shared group also while it has no member.",
        "jobs 'jobs/#'\njobs 'jobs/#' --max-age 7d --max-deliveries 5 --full reject",
        flags->settings.between(
            {name, {"FILTER", &flags->filter, "", "Topic filter", check_not_empty}, tenant},
            {table.if_revision, table.dry_run}));
    table.add("queue set", with(put_declared),
              "Change settings of a declared queue. The others stay as they are.",
              "jobs --max-deliveries 3\njobs --max-age off",
              flags->settings.between({name, tenant}, {table.if_revision, table.dry_run}));
    table.add(
        "queue delete", with(delete_declared),
        "Delete a declared queue. It is refused while the queue holds messages.",
        "jobs --yes\njobs --delete-data --dry-run", name, tenant,
        Flag{"--delete-data", &flags->delete_data, "", "Also delete its messages and dead letters"},
        table.if_revision, table.yes, table.dry_run);
    add_queue_repair_commands(table);
    table.add_group("delayed", "List and cancel delayed messages.");
    table.add("delayed list", with(list_waiting),
              "List the delayed messages that wait, without payloads.",
              "--topic 'plant/+/light' --limit 20", topic, tenant, table.limit, table.after,
              table.watch);
    table.add("delayed cancel", with(cancel_delayed),
              "Cancel one delayed message, or all whose topics match.",
              "7-86400123-42 --yes\n--topic 'plant/8/#' --dry-run",
              Flag{"[ID]", &flags->id, "", "ID from `delayed list`"}, topic, tenant, table.yes,
              table.dry_run);
    table.add_group("command",
                    "List and cancel commands to single devices. `publish --target` sends one.");
    table.add("command list", with(list_waiting),
              "List the commands that their devices have not acknowledged.", "--topic 'pumps/#'",
              topic, tenant, table.limit, table.after, table.watch);
    table.add("command cancel", with(cancel_command),
              "Cancel a command that its device has not been sent yet.", "7-0-42 --yes",
              Flag{"ID", &flags->id, "", "ID from `command list`", check_not_empty}, table.yes,
              table.dry_run);
}

}  // namespace quorate::ctl
