// `session`: what the cluster keeps of a client, connected or not.
#include <utility>

#include <quorate/v1/shards.pb.h>
#include <quorate/v1/views.pb.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/durations.h"
#include "broker/ctl/shards.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kSessionsPerBatch = 500;

// Scripts read CSV by position, so without a new option it has no new column.
Answer<ExitCode> list_sessions(AdminClient& client, const Request& request) {
    std::vector<std::string> columns{"client_id",    "user",          "node",  "durable",
                                     "seconds_left", "subscriptions", "queued"};
    if (request.clients.away_seconds != 0 ||
        (request.clients.away && request.output == OutputForm::Table))
        columns.emplace_back("away_seconds");
    return list_pages<v1::SessionListReply>(client, request, list_request(request),
                                            {"Shards.SessionList", columns});
}

Answer<ExitCode> show_session(AdminClient& client, const Request& request) {
    v1::NameRequest asked;
    asked.set_name(request.name);
    v1::Session reply;
    if (auto refusal = client.call({"Shards.SessionShow"}, asked, reply)) return *refusal;
    return tell(request, reply, fields_of(reply, request.output));
}

// The next batch, with the place to go on from in `next`.
std::optional<Refusal> list_batch(AdminClient& client, const v1::ListRequest& asked,
                                  v1::SessionListReply& batch) {
    v1::SessionListReply page;
    const auto add = [&] {
        batch.MergeFrom(page);
        batch.set_next(page.next());
        return true;
    };
    return client.call({"Shards.SessionList", {}, add}, asked, page);
}

bool by_owner(const ClientQuery& query) {
    return query.no_owner || !query.owner.empty();
}

std::optional<Refusal> delete_if_away(AdminClient& client, const Request& request,
                                      const v1::Session& session, v1::SessionDeletions& done) {
    if (by_owner(request.clients) && session.user() != request.clients.owner) return std::nullopt;
    v1::RemoveAwayRequest asked;
    asked.set_by_owner(by_owner(request.clients));
    asked.set_owner(request.clients.owner);
    asked.set_client_id(session.client_id());
    asked.set_away_seconds(request.clients.away_seconds);
    asked.set_dry_run(request.dry_run);
    v1::RemoveReply reply;
    auto refusal = client.call({"Shards.SessionDeleteAway"}, asked, reply);
    if (refusal && refusal->code != ExitCode::NotFound) {
        refusal->text = session.client_id() + ": " + refusal->text;
        return refusal;
    }
    v1::SessionDeletions::Entry& entry = *done.add_sessions();
    entry.set_client_id(session.client_id());
    entry.set_user(session.user());
    entry.set_away_seconds(session.away_seconds());
    entry.set_removed(reply.removed());
    entry.set_result(request.dry_run ? "would be deleted" : "deleted");
    if (refusal) entry.set_result("skipped");
    return std::nullopt;
}

void print_deletions(const v1::SessionDeletions& done, const Output& form, bool headers) {
    Rows rows = columns_of(done, {"client_id", "user", "away_seconds", "removed", "result"}, form);
    rows.names.clear();
    for (const v1::SessionDeletions::Entry& each : done.sessions()) {
        if (each.result() != "skipped") rows.names.push_back(each.client_id());
    }
    print(shown(done, std::move(rows), form, headers));
}

// Lists the sessions that have been away for a time, and deletes them one by one. Each shard checks
// again, so a client that returns meanwhile keeps its session.
Answer<ExitCode> delete_away_sessions(AdminClient& client, const Request& request,
                                      v1::ListRequest asked) {
    asked.set_limit(kSessionsPerBatch);
    v1::SessionDeletions done;
    done.set_dry_run(request.dry_run);
    bool headers = request.headers;
    v1::SessionListReply unlisted;
    Progress progress(request, "");
    uint64_t handled = 0;
    std::optional<Refusal> refusal;
    for (bool more = true; more;) {
        v1::SessionListReply batch;
        refusal = list_batch(client, asked, batch);
        for (const v1::Session& each : batch.sessions()) {
            if (!refusal) refusal = delete_if_away(client, request, each, done);
            progress.update(counted(++handled, "session") + " processed");
        }
        unlisted.mutable_missing()->MergeFrom(batch.missing());
        asked.set_after(batch.next());
        more = !refusal && !batch.next().empty();
        // Tables are printed batch by batch; JSON and YAML are one document.
        if ((more && request.output.whole()) || (refusal && done.sessions().empty())) continue;
        print_deletions(done, request.output, std::exchange(headers, false));
        done.clear_sessions();
    }
    const ExitCode code = tell_missing(request, unlisted);
    if (refusal) return *refusal;
    return code;
}

Answer<ExitCode> delete_session(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    if (query.no_owner && !(request.name.empty() && query.owner.empty()))
        return Refusal{ExitCode::Usage, "give only one of CLIENT, --owner and --no-owner"};
    if (query.away_seconds != 0 || by_owner(query)) {
        v1::ListRequest asked = list_request(request);
        asked.set_away(true);
        if (query.user.empty()) asked.set_user(query.owner);
        return delete_away_sessions(client, request, asked);
    }
    if (!query.client_id.empty() || !query.user.empty())
        return Refusal{ExitCode::Usage,
                       "--client and --user need --away-for, --owner or --no-owner"};
    return remove_from_shard("Shards.SessionDelete", client, request);
}

// A bare 30 that was meant as days would delete sessions after half a minute.
const char* check_has_unit(const std::string& text) {
    return has_time_unit(text) ? nullptr : "a duration with a unit, such as 12h or 30d";
}

}  // namespace

void add_session_commands(CommandTable& table) {
    uint32_t* const away = &table.to.clients.away_seconds;
    // An empty pattern matches everything, and is most often an unset shell variable.
    const auto not_empty = [](Flag flag) {
        flag.check = check_not_empty;
        return flag;
    };
    table.add_group("session", "Inspect and delete sessions, online or offline.");
    table.add("session list", list_sessions, "List the sessions.", "--away-for 7d", table.clients,
              table.users, table.away,
              Flag{"--away-for", away, "DURATION",
                   "Only sessions offline for at least this long, such as 30d"},
              table.limit, table.after, table.watch);
    table.add("session show", show_session, "Show a session's shard, expiry, queue and will.",
              "pump-7", table.client, table.watch);
    table.add(
        "session delete", delete_session,
        "Delete a session with its queue and subscriptions. Its client is disconnected and "
        "its will is published.",
        "pump-7 --yes\n--away-for 30d --dry-run\n--owner old-fleet --yes", table.client,
        Flag{"--away-for", away, "DURATION",
             "Instead of CLIENT: every session offline for at least this long, with a unit, "
             "such as 30d. A client that returns meanwhile keeps its session",
             check_has_unit, "CLIENT"},
        Flag{"--owner", &table.to.clients.owner, "USER",
             "Instead of CLIENT: every offline session of this user", check_not_empty, "CLIENT"},
        Flag{"--no-owner", &table.to.clients.no_owner, "",
             "Instead of CLIENT: every offline session that an anonymous client created", nullptr,
             "CLIENT"},
        not_empty(table.clients), not_empty(table.users), table.yes, table.dry_run);
}

}  // namespace quorate::ctl
