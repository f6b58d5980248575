#include "broker/ctl/watch/clients.h"

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <string>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>

#include <fmt/format.h>

#include "broker/ctl/durations.h"
#include "broker/ctl/operate/flow_rows.h"
#include "broker/ctl/output.h"

namespace quorate::ctl {
namespace {

constexpr uint32_t kNever = 0xFFFFFFFF;

ExitCode told(const Refusal& refusal) {
    fmt::print(stderr, "quoratectl: {}\n", refusal.text);
    return refusal.code;
}

// "3m", of a time as the service writes it.
std::string age(const std::string& rfc3339) {
    std::tm at{};
    if (::strptime(rfc3339.c_str(), "%Y-%m-%dT%H:%M:%SZ", &at) == nullptr) return "";
    const int64_t seconds = std::max<int64_t>(std::time(nullptr) - ::timegm(&at), 0);
    return rounded_duration(static_cast<uint64_t>(seconds));
}

Rows rows_of(const v1::ClientListReply& reply) {
    Rows out{{"CLIENT", "USER", "NODE", "ADDRESS", "PROTOCOL", "SINCE", "SUBSCRIPTIONS", "QUEUED",
              "IN FLIGHT", "UNSENT"},
             {},
             {}};
    for (const v1::Client& each : reply.clients()) {
        out.names.push_back(each.client_id());
        out.rows.push_back({each.client_id(), each.user().empty() ? "-" : each.user(),
                            std::to_string(each.node()), each.address(), each.protocol(),
                            age(each.connected_at()), std::to_string(each.subscriptions()),
                            std::to_string(each.queued()), std::to_string(each.in_flight()),
                            std::to_string(each.output_bytes())});
    }
    return out;
}

Rows rows_of(const v1::Client& client) {
    Rows out;
    const auto add = [&out](const char* what, std::string value) {
        out.rows.push_back({what, std::move(value)});
    };
    const std::string expiry =
        client.expiry_seconds() == kNever
            ? "never expires"
            : fmt::format("expires {} s after its connection", client.expiry_seconds());
    add("client", client.client_id());
    add("user", client.user().empty() ? "-" : client.user());
    if (client.node() == 0) {
        add("connected", "no");
    } else {
        add("connected", fmt::format("to node {} since {}", client.node(), client.connected_at()));
        add("address", client.address());
        add("listener", client.listener());
        add("protocol", client.protocol());
    }
    add("session", client.durable() ? "durable, " + expiry : "ends with its connection");
    add("queued", fmt::format("{} messages, {} bytes", client.queued(), client.queued_bytes()));
    add("in flight", std::to_string(client.in_flight()));
    add("unsent", fmt::format("{} bytes", client.output_bytes()));
    add_flow_rows(client, out);
    for (const v1::ClientSubscription& each : client.subscribed())
        add("subscribed", fmt::format("{} (QoS {})", each.filter(), each.qos()));
    out.names.push_back(client.client_id());
    return out;
}

template <typename Reply>
ExitCode complete(const Reply& reply) {
    for (const v1::MissingNode& each : reply.missing())
        fmt::print(stderr, "quoratectl: without node {}: {}\n", each.node(), each.why());
    return reply.missing().empty() ? ExitCode::Ok : ExitCode::Partial;
}

// Tables are printed page by page; JSON and YAML are one document.
ExitCode list(AdminClient& client, const Request& request) {
    const ClientQuery& query = request.clients;
    v1::ClientListRequest asked;
    asked.mutable_only()->set_client_id(query.client_id);
    asked.mutable_only()->set_user(query.user);
    asked.mutable_only()->set_address(query.address);
    asked.mutable_only()->set_protocol(query.protocol);
    asked.mutable_only()->set_queued_min(query.queued_min);
    asked.set_limit(query.limit);
    asked.set_after(query.after);
    asked.set_node(query.node);
    const bool whole = request.output.whole();
    v1::ClientListReply all;
    bool headers = request.headers;
    // Another server than the one that fails goes on where that was.
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        const auto stub = v1::Admin::NewStub(channel);
        const auto reader = stub->ClientList(&context, asked);
        v1::ClientListReply reply;
        while (reader->Read(&reply)) {
            if (!whole) {
                fmt::print("{}", shown(reply, rows_of(reply), request.output,
                                       std::exchange(headers, false)));
                reply.clear_clients();
            }
            asked.set_after(reply.next());
            all.MergeFrom(reply);
            all.set_next(reply.next());
        }
        return reader->Finish();
    });
    if (refusal) return told(*refusal);
    if (whole) {
        fmt::print("{}", shown(all, {}, request.output, false));
    } else if (!all.next().empty()) {
        fmt::print(stderr, "quoratectl: there are more: --after {}\n", all.next());
    }
    return complete(all);
}

ExitCode show(AdminClient& client, const Request& request) {
    v1::ClientShowRequest asked;
    asked.set_client_id(request.name);
    v1::ClientShowReply reply;
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return v1::Admin::NewStub(channel)->ClientShow(&context, asked, &reply);
    });
    if (refusal) return told(*refusal);
    fmt::print("{}", shown(reply, rows_of(reply.client()), request.output, false));
    return complete(reply);
}

ExitCode disconnect(AdminClient& client, const Request& request) {
    v1::ClientDisconnectRequest asked;
    asked.set_client_id(request.name);
    asked.set_dry_run(request.dry_run);
    v1::ClientDisconnectReply reply;
    const auto refusal = client.ask(request.timeout, [&](const auto& channel, auto& context) {
        return v1::Admin::NewStub(channel)->ClientDisconnect(&context, asked, &reply);
    });
    if (refusal) return told(*refusal);
    const std::string line =
        fmt::format("it {} connected to node {}", request.dry_run ? "is" : "was", reply.node());
    fmt::print("{}", shown(reply, {{}, {{line}}, {request.name}}, request.output, false));
    return ExitCode::Ok;
}

}  // namespace

ExitCode answer_clients(AdminClient& client, const Request& request) {
    if (request.verb == Verb::ClientList) return list(client, request);
    return request.verb == Verb::ClientShow ? show(client, request) : disconnect(client, request);
}

}  // namespace quorate::ctl
