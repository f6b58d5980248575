#include "broker/ctl/operate/shards.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include <grpcpp/channel.h>
#include <quorate/v1/shards.grpc.pb.h>

#include <fmt/format.h>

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
        fmt::print("{}", shown(all, whole ? Rows() : columns_of(all, columns), request.output,
                               std::exchange(headers, false)));
        Reply::GetReflection()->ClearField(&all, field);
    };
    // Another server than the one that fails goes on where that was.
    auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        Stub stub(channel);
        const auto reader = (stub.*method)(&context, asked);
        bool done = false;
        for (Reply page; reader->Read(&page);) {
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
            return list(client, request, &Stub::SessionList,
                        {"client_id", "user", "node", "durable", "seconds_left", "subscriptions",
                         "queued"});
        case Verb::SessionShow:
            return show_session(client, request);
        case Verb::SessionDelete:
            return remove(client, request, &Stub::SessionDelete);
        case Verb::QueueList:
            return list(client, request, &Stub::SessionList,
                        {"client_id", "user", "node", "queued", "queued_bytes"});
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
