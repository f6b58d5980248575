#include "broker/ctl/operate/shards.h"

#include <algorithm>
#include <cstdio>
#include <type_traits>
#include <utility>

#include <grpcpp/channel.h>
#include <quorate/v1/shards.grpc.pb.h>

#include <fmt/format.h>

#include "broker/ctl/operate/away_sessions.h"
#include "broker/ctl/operate/flow_rows.h"
#include "broker/ctl/output.h"
#include "proto/base/assert.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

using Stub = v1::Shards::Stub;
template <typename Reply>
using ListMethod = std::unique_ptr<grpc::ClientReader<Reply>> (Stub::*)(grpc::ClientContext*,
                                                                        const v1::ListRequest&);

// Rows whose columns are of one width; a shard's page may have very few.
constexpr std::size_t kRowsAtOnce = 1000;

v1::ListRequest list_request(const Request& request) {
    const ClientQuery& query = request.clients;
    v1::ListRequest out;
    out.set_limit(query.limit);
    out.set_after(query.after);
    const bool of_one = request.verb == Verb::QueueShow || request.verb == Verb::SubscriptionShow;
    out.set_client_id(of_one ? request.name : query.client_id);
    out.set_user(query.user);
    out.set_away(query.away);
    out.set_away_seconds_min(query.away_seconds);
    if (!of_one) out.set_topic(request.name);
    if (request.verb == Verb::QueueList)
        out.set_queued_min(std::max<uint64_t>(query.queued_min, 1));
    return out;
}

// Tables are printed as they come; JSON and YAML are one document.
template <typename Reply>
Answer<ExitCode> list(AdminClient& client, const Request& request, ListMethod<Reply> method,
                      const std::vector<std::string>& columns) {
    const bool whole = request.output.whole();
    const google::protobuf::FieldDescriptor* const field = Reply::descriptor()->field(0);
    const auto entries = [field](const Reply& of) {
        return static_cast<uint32_t>(Reply::GetReflection()->FieldSize(of, field));
    };
    v1::ListRequest asked = list_request(request);
    Reply all;
    bool headers = request.headers;
    const auto print = [&] {
        Rows rows = whole ? Rows() : columns_of(all, columns);
        if (request.output == OutputForm::Table) make_readable(rows);
        fmt::print("{}",
                   shown(all, std::move(rows), request.output, std::exchange(headers, false)));
        Reply::GetReflection()->ClearField(&all, field);
    };
    std::optional<Refusal> unfiltered;
    // Another server than the one that fails goes on where that was.
    auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        Stub stub(channel);
        const auto reader = (stub.*method)(&context, asked);
        bool done = false;
        for (Reply page; reader->Read(&page);) {
            if constexpr (std::is_same_v<Reply, v1::SessionListReply>) {
                if (!unfiltered) unfiltered = check_time_away(asked, page);
                if (unfiltered) continue;
            }
            done = page.next().empty() || (asked.limit() != 0 && entries(page) >= asked.limit());
            if (!done && asked.limit() != 0) asked.set_limit(asked.limit() - entries(page));
            asked.set_after(page.next());
            all.MergeFrom(page);
            all.set_next(page.next());
            if (!whole && entries(all) >= kRowsAtOnce) print();
        }
        const grpc::Status ended = reader->Finish();
        return done ? grpc::Status::OK : ended;
    });
    if (unfiltered) return *unfiltered;
    if (refusal && (whole || all.next().empty())) return *refusal;
    print();
    if (!whole && !all.next().empty()) {
        fmt::print(stderr, "quoratectl: there may be more: --after {}\n", all.next());
    }
    for (const v1::MissingPart& each : all.missing())
        fmt::print(stderr, "quoratectl: without {}: {}\n", each.part(), each.why());
    if (refusal) return *refusal;
    return all.missing().empty() ? ExitCode::Ok : ExitCode::Partial;
}

// Scripts read CSV by position, so without a new option it has no new column.
Answer<ExitCode> list_sessions(AdminClient& client, const Request& request) {
    std::vector<std::string> columns{"client_id",    "user",          "node",  "durable",
                                     "seconds_left", "subscriptions", "queued"};
    if (request.clients.away_seconds != 0 ||
        (request.clients.away && request.output == OutputForm::Table))
        columns.emplace_back("away_seconds");
    return list(client, request, &Stub::SessionList, columns);
}

// False also when the server cannot tell.
bool has_shared_backlog(AdminClient& client, const Request& request) {
    v1::ListRequest asked = list_request(request);
    asked.set_limit(1);
    v1::SharedQueueListReply page;
    bool found = false;
    const auto note = [&] {
        found = found || !page.groups().empty();
        return true;
    };
    return !client.call({"Shards.SharedQueueList", request.timeout, note}, asked, page) && found;
}

Answer<ExitCode> list_queues(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    if (query.shared) {
        return list(client, request, &Stub::SharedQueueList,
                    {"group", "members", "queued", "queued_bytes", "queue_messages_max",
                     "queue_bytes_max", "queue_policy"});
    }
    std::vector<std::string> columns{"client_id", "user", "node", "queued", "queued_bytes"};
    if (request.output != OutputForm::Table)
        return list(client, request, &Stub::SessionList, columns);
    columns.insert(columns.end(), {"queue_messages_max", "queue_bytes_max", "queue_policy",
                                   "dropped", "evicted", "pace_delay_ms"});
    auto answer = list(client, request, &Stub::SessionList, columns);
    const auto* code = std::get_if<ExitCode>(&answer);
    const bool all = query.client_id.empty() && query.user.empty() && query.after.empty();
    if (all && code != nullptr && *code == ExitCode::Ok && has_shared_backlog(client, request)) {
        std::fflush(stdout);
        fmt::print(stderr,
                   "quoratectl: shared subscriptions have a backlog: see queue list --shared\n");
    }
    return answer;
}

Answer<ExitCode> show_session(AdminClient& client, const Request& request) {
    v1::NameRequest asked;
    asked.set_name(request.name);
    v1::Session reply;
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return Stub(channel).SessionShow(&context, asked, &reply);
    });
    if (refusal) return *refusal;
    fmt::print("{}", shown(reply, fields_of(reply), request.output, false));
    return ExitCode::Ok;
}

template <typename Reply, typename Entry>
Answer<ExitCode> show_message(const Request& request, const Reply& reply, const Entry& entry) {
    const std::string& payload = reply.payload();
    Rows rows = fields_of(entry);
    rows.rows.push_back({"payload", mqtt::valid_utf8(payload) ? payload : "(no text: see --raw)"});
    fmt::print("{}", request.raw ? payload : shown(reply, std::move(rows), request.output, false));
    if (payload.size() == entry.bytes()) return ExitCode::Ok;
    return Refusal{ExitCode::Partial, "that is only the beginning of the payload"};
}

Answer<ExitCode> get_retained(AdminClient& client, const Request& request) {
    v1::NameRequest asked;
    asked.set_name(request.name);
    v1::RetainedGetReply reply;
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return Stub(channel).RetainedGet(&context, asked, &reply);
    });
    if (refusal) return *refusal;
    return show_message(request, reply, reply.retained());
}

Answer<ExitCode> peek(AdminClient& client, const Request& request) {
    v1::PeekRequest asked;
    asked.set_client_id(request.name);
    asked.set_number(request.number);
    v1::PeekReply reply;
    if (auto refusal = client.call({"Shards.QueuePeek", request.timeout}, asked, reply))
        return *refusal;
    return show_message(request, reply, reply.message());
}

Answer<ExitCode> remove(AdminClient& client, const Request& request,
                        decltype(&Stub::QueuePurge) method) {
    v1::RemoveRequest asked;
    asked.set_name(request.name);
    asked.set_dry_run(request.dry_run);
    v1::RemoveReply reply;
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return (Stub(channel).*method)(&context, asked, &reply);
    });
    if (refusal) return *refusal;
    std::string line =
        fmt::format("{} {}{} message{}", request.dry_run ? "would remove" : "removed",
                    request.verb == Verb::SessionDelete ? "the session and " : "", reply.removed(),
                    reply.removed() == 1 ? "" : "s");
    if (reply.kept() > 0)
        line += fmt::format(", not {} that may have been sent or are new", reply.kept());
    fmt::print("{}", shown(reply, {{}, {{line}}, {request.name}}, request.output, false));
    return ExitCode::Ok;
}

}  // namespace

Answer<ExitCode> answer_shards(AdminClient& client, const Request& request) {
    switch (request.verb) {
        case Verb::SessionList:
            return list_sessions(client, request);
        case Verb::SessionShow:
            return show_session(client, request);
        case Verb::SessionDelete:
            if (request.clients.away_seconds != 0)
                return delete_away_sessions(client, request, list_request(request));
            return remove(client, request, &Stub::SessionDelete);
        case Verb::QueueList:
            return list_queues(client, request);
        case Verb::QueueShow:
            return list(client, request, &Stub::QueueShow,
                        {"number", "topic", "qos", "bytes", "state", "seconds_left"});
        case Verb::QueuePeek:
            return peek(client, request);
        case Verb::QueuePurge:
            return remove(client, request, &Stub::QueuePurge);
        case Verb::SubscriptionList:
        case Verb::SubscriptionShow:
        case Verb::SubscriptionMatch:
            return list(client, request, &Stub::SubscriptionList,
                        {"client_id", "filter", "qos", "node", "durable"});
        case Verb::RetainedList:
            return list(client, request, &Stub::RetainedList,
                        {"topic", "qos", "bytes", "seconds_left"});
        case Verb::RetainedGet:
            return get_retained(client, request);
        case Verb::RetainedDelete:
            return remove(client, request, &Stub::RetainedDelete);
        default:
            QUORATE_FATAL("not a verb of what lives in shards");
    }
}

}  // namespace quorate::ctl
