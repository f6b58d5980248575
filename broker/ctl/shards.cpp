#include "broker/ctl/shards.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/shards.pb.h>

#include <fmt/format.h>

#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/base/hex.h"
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

void add_origin_columns(std::vector<std::string>& columns, const Output& form) {
    if (form == OutputForm::Table)
        columns.insert(columns.end(), {"received_at", "client_id", "user"});
}

void name_sender_column(Rows& rows) {
    std::ranges::replace(rows.titles, std::string("CLIENT ID"), std::string("SENDER"));
}

Rows message_rows(const google::protobuf::Message& entry, const v1::MessageProperties& properties,
                  const Output& form) {
    Rows out = fields_of(entry, form);
    for (const char* optional : {"part", "job id", "failure", "failed at", "worker", "due at"})
        std::erase(out.rows, std::vector<std::string>{optional, "-"});
    std::erase(out.rows, std::vector<std::string>{"attempt", "0"});
    for (std::vector<std::string>& row : out.rows) {
        if (row.front() == "client id") row.front() = "sender";
    }
    const auto add = [&out](const char* label, const std::string& value) {
        if (!value.empty()) out.rows.push_back({label, value});
    };
    add("payload format", properties.payload_is_utf8() ? "UTF-8" : "");
    add("content type", properties.content_type());
    add("response topic", properties.response_topic());
    const std::string& correlation = properties.correlation_data();
    const bool is_text =
        std::ranges::all_of(correlation, [](char c) { return c >= ' ' && c <= '~'; });
    add("correlation data", is_text ? correlation : "0x" + encode_hex(correlation));
    for (const auto& each : properties.user_properties())
        add("user property", each.name() + "=" + each.value());
    if (const uint64_t omitted = properties.user_properties_omitted(); omitted != 0)
        add("user property", fmt::format("({} more)", omitted));
    return out;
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
    asked.set_shared(request.clients.shared);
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
