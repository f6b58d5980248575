#include "broker/ctl/shards.h"

#include <utility>

#include <quorate/v1/shards.pb.h>

#include <fmt/format.h>

#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
v1::ListRequest list_request(const Request& request) {
    const ClientQuery& query = request.clients;
    v1::ListRequest out;
    out.set_limit(query.limit);
    out.set_after(query.after);
    out.set_client_id(query.client_id);
    out.set_user(query.user);
    out.set_away(query.away);
    out.set_away_seconds_min(query.away_seconds);
    out.set_topic(request.name);
    return out;
}

Answer<ExitCode> show_message(const Request& request, const google::protobuf::Message& reply,
                              const google::protobuf::Message& entry, const std::string& payload,
                              uint64_t bytes) {
    return show_message(request, reply, fields_of(entry, request.output), payload, bytes);
}

Answer<ExitCode> show_message(const Request& request, const google::protobuf::Message& reply,
                              Rows rows, const std::string& payload, uint64_t bytes) {
    const char* binary =
        request.output.for_people() ? "(binary; use --raw)" : "(no text: see --raw)";
    rows.rows.push_back({"payload", mqtt::valid_utf8(payload) ? payload : binary});
    if (!print(request.raw ? payload : shown(reply, std::move(rows), request.output, false)))
        return ExitCode::Failure;
    if (payload.size() == bytes) return ExitCode::Ok;
    return Refusal{ExitCode::Partial,
                   "the payload is truncated after " + human_bytes(payload.size())};
}

Answer<ExitCode> remove_from_shard(const char* method, AdminClient& client,
                                   const Request& request) {
    v1::RemoveRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    v1::RemoveReply reply;
    if (auto refusal = client.call({method}, asked, reply)) return *refusal;
    std::string line = fmt::format("{} {}{}", request.dry_run ? "would remove" : "removed",
                                   request.command == "session delete" ? "the session and " : "",
                                   counted(reply.removed(), "message"));
    if (reply.kept() > 0)
        line += fmt::format("; kept {} that are in flight or arrived meanwhile", reply.kept());
    return tell_line(request, reply, line, request.name);
}

}  // namespace quorate::ctl
