#include "broker/ctl/operate/away_sessions.h"

#include <utility>

#include <quorate/v1/shards.pb.h>
#include <quorate/v1/views.pb.h>

#include "broker/ctl/operate/flow_rows.h"
#include "broker/ctl/upkeep/replies.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kSessionsPerBatch = 500;

// The next batch, with the place to go on from in `next`.
std::optional<Refusal> list_batch(AdminClient& client, const Request& request,
                                  const v1::ListRequest& asked, v1::SessionListReply& batch) {
    v1::SessionListReply page;
    const auto add = [&] {
        batch.MergeFrom(page);
        batch.set_next(page.next());
        return true;
    };
    auto refusal = client.call({"Shards.SessionList", request.timeout, add}, asked, page);
    return refusal ? refusal : check_time_away(asked, batch);
}

std::optional<Refusal> delete_if_away(AdminClient& client, const Request& request,
                                      const v1::Session& session, v1::SessionDeletions& done) {
    v1::RemoveAwayRequest asked;
    asked.set_client_id(session.client_id());
    asked.set_away_seconds(request.clients.away_seconds);
    asked.set_dry_run(request.dry_run);
    v1::RemoveReply reply;
    auto refusal = client.call({"Shards.SessionDeleteAway", request.timeout}, asked, reply);
    if (refusal && refusal->code != ExitCode::NotFound) {
        refusal->text = one_line(session.client_id()) + ": " + refusal->text;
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
    Rows rows = columns_of(done, {"client_id", "user", "away_seconds", "removed", "result"});
    if (form == OutputForm::Table) make_readable(rows);
    rows.names.clear();
    for (const v1::SessionDeletions::Entry& each : done.sessions()) {
        if (each.result() != "skipped") rows.names.push_back(one_line(each.client_id()));
    }
    print(shown(done, std::move(rows), form, headers));
}

}  // namespace

std::optional<Refusal> check_time_away(const v1::ListRequest& asked,
                                       const v1::SessionListReply& page) {
    for (const v1::Session& each : page.sessions()) {
        if (each.away_seconds() >= asked.away_seconds_min()) continue;
        return Refusal{ExitCode::Conflict,
                       "--away-for: the server is an older version that does not know how long "
                       "sessions have been away"};
    }
    return std::nullopt;
}

Answer<ExitCode> delete_away_sessions(AdminClient& client, const Request& request,
                                      v1::ListRequest asked) {
    asked.set_limit(kSessionsPerBatch);
    v1::SessionDeletions done;
    done.set_dry_run(request.dry_run);
    bool headers = request.headers;
    bool complete = true;
    std::optional<Refusal> refusal;
    for (bool more = true; more;) {
        v1::SessionListReply batch;
        refusal = list_batch(client, request, asked, batch);
        for (const v1::Session& each : batch.sessions()) {
            if (!refusal) refusal = delete_if_away(client, request, each, done);
        }
        for (const v1::MissingPart& each : batch.missing())
            remark("without " + each.part() + ": " + each.why());
        complete = complete && batch.missing().empty();
        asked.set_after(batch.next());
        more = !refusal && !batch.next().empty();
        // Tables are printed batch by batch; JSON and YAML are one document.
        if ((more && request.output.whole()) || (refusal && done.sessions().empty())) continue;
        print_deletions(done, request.output, std::exchange(headers, false));
        done.clear_sessions();
    }
    if (refusal) return *refusal;
    return complete ? ExitCode::Ok : ExitCode::Partial;
}

}  // namespace quorate::ctl
