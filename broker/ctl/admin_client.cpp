#include "broker/ctl/admin_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>
#include <utility>

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/files.h"
#include "broker/ctl/local_nodes.h"
#include "broker/ctl/progress.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "cluster/meta/features.h"
#include "proto/base/text_file.h"
#include "proto/pem/pem_file.h"
#include "proto/quorate/library_log.h"

namespace quorate::ctl {
namespace {

constexpr int kAnswerBytesMax = 64 << 20;  // logs or metrics of many nodes

constexpr const char* kHandshakeFailed = "the TLS handshake failed";
constexpr const char* kConnectionClosed = "the connection was closed";

// How the errors begin that gRPC itself makes.
const std::vector<std::string> kTransportErrors = split(
    "failed to connect to all addresses|connections to all backends failing|DNS resolution "
    "failed|empty address list|Socket closed|Connection reset by peer|Broken "
    "pipe|recvmsg:|sendmsg:|Stream removed|Cancelling all calls|Deadline Exceeded",
    '|');
constexpr std::array<std::pair<std::string_view, const char*>, 11> kTransportCauses{{
    {"Connection refused", "connection refused"},
    {"No such file", "the socket does not exist"},
    {"Permission denied", "permission denied"},
    {"No route to host", "no route to the host"},
    {"is unreachable", "the network is unreachable"},
    {"DNS resolution", "the host name cannot be resolved"},
    {"Peer name", "its certificate is for another name (see --server-name)"},
    {"andshake", kHandshakeFailed},
    {"http1.x", "it is an HTTP port"},
    {"Deadline Exceeded", "timed out"},
    {"timed out", "timed out"},
}};
constexpr const char* kChooseServer =
    "choose a node's admin.listen address with --server, QUORATECTL_SERVER or `quoratectl context "
    "use`";

constexpr std::size_t kAdminTokenBytesMax = 16U << 10U;  // a JWT with many groups

// The server may not need the file, so the call goes on without it.
std::string or_warning(Answer<std::string> text) {
    const auto* refusal = std::get_if<Refusal>(&text);
    if (refusal == nullptr) return std::get<std::string>(std::move(text));
    remark("warning: " + refusal->text);
    return {};
}

std::string pem_text(const std::string& path) {
    if (path.empty()) return {};
    Result<std::string> text = pem::decode(or_warning(read_input(path, pem::kFileBytesMax)));
    if (text) return std::move(*text);
    return or_warning(Refusal{ExitCode::Usage, path + ": " + text.error().message});
}

ExitCode exit_code_of(grpc::StatusCode code) {
    switch (code) {
        case grpc::StatusCode::INVALID_ARGUMENT:
            return ExitCode::Usage;
        case grpc::StatusCode::NOT_FOUND:
            return ExitCode::NotFound;
        case grpc::StatusCode::PERMISSION_DENIED:
        case grpc::StatusCode::UNAUTHENTICATED:
            return ExitCode::Denied;
        case grpc::StatusCode::UNAVAILABLE:
        case grpc::StatusCode::DEADLINE_EXCEEDED:
            return ExitCode::Unavailable;
        case grpc::StatusCode::FAILED_PRECONDITION:
        case grpc::StatusCode::ABORTED:
        case grpc::StatusCode::ALREADY_EXISTS:
            return ExitCode::Conflict;
        default:
            return ExitCode::Failure;
    }
}

// Now and then gRPC 1.51 fails a TCP connect that is in progress with ENOENT. Nothing was sent.
bool may_be_stale_errno(const grpc::Status& status) {
    const std::string text = status.error_message();
    return text.starts_with(kTransportErrors.front()) &&
           text.find("No such file") != std::string::npos;
}

// Then the call has done nothing, and may be made again elsewhere.
bool was_turned_away(const grpc::Status& status) {
    return status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
           status.error_message().starts_with(kTransportErrors.front());
}

bool has_condition(const google::protobuf::Message& request) {
    const google::protobuf::Reflection& get = *request.GetReflection();
    std::vector<const google::protobuf::FieldDescriptor*> present;
    get.ListFields(request, &present);
    return std::ranges::any_of(present, [&](const google::protobuf::FieldDescriptor* field) {
        return field->name().starts_with("if_revision") ||
               (field->message_type() != nullptr && !field->is_repeated() &&
                has_condition(get.GetMessage(request, field)));
    });
}

// A conflict would tell a script that nothing was written.
Refusal own_conflict(const std::string& reason, const std::string& undecided) {
    return {ExitCode::Unavailable,
            fmt::format("{}. An attempt at {} failed, but may have made this change; read the "
                        "definition again",
                        reason, undecided)};
}

// One call to one server.
struct Exchange {
    std::shared_ptr<grpc::Channel> channel;
    const std::string& token;
    std::chrono::system_clock::time_point deadline;
    bool answered = false;

    grpc::Status run(const AdminClient::Call& what, const google::protobuf::Message& request,
                     google::protobuf::Message& reply) {
        using google::protobuf::Message;
        std::string path =
            (what.method.starts_with("Health.") ? "/grpc.health.v1." : "/quorate.v1.") +
            what.method;
        path[path.rfind('.')] = '/';
        grpc::ClientContext context;
        context.set_deadline(deadline);
        if (!token.empty()) context.AddMetadata("authorization", "Bearer " + token);
        grpc::CompletionQueue queue;
        const auto done = [&] {
            void* tag = nullptr;
            bool ok = false;
            constexpr std::chrono::milliseconds kTick{250};
            while (queue.AsyncNext(&tag, &ok, std::chrono::system_clock::now() + kTick) ==
                   grpc::CompletionQueue::TIMEOUT) {
                if (what.progress != nullptr) what.progress->tick();
            }
            return ok;
        };
        const auto stream = grpc::TemplatedGenericStub<Message, Message>(channel).PrepareCall(
            &context, path, &queue);
        stream->StartCall(nullptr);
        bool stopped = false;
        if (done()) {
            stream->WriteLast(request, {}, nullptr);
            done();  // what has gone wrong is told by Finish()
            for (stream->Read(&reply, nullptr); done(); stream->Read(&reply, nullptr)) {
                answered = true;
                stopped = stopped || (what.each && !what.each());
                if (stopped) context.TryCancel();
            }
        }
        grpc::Status status;
        stream->Finish(&status, nullptr);
        done();
        return stopped ? grpc::Status(grpc::StatusCode::CANCELLED, "cannot write the output")
                       : status;
    }

    // Repeats a call that gRPC itself has refused before it began.
    grpc::Status run_when_free(const AdminClient::Call& what,
                               const google::protobuf::Message& request,
                               google::protobuf::Message& reply) {
        grpc::Status status = run(what, request, reply);
        while (status.error_message() == "Server Threadpool Exhausted" &&
               std::chrono::system_clock::now() < deadline) {
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
            status = run(what, request, reply);
        }
        return status;
    }

    // Of a server that has rejected a method as unknown. Every version has ClusterStatus.
    std::string why_unknown(const std::string& server, const std::string& method) {
        v1::ClusterStatusReply reply;
        const grpc::Status status = run({"Admin.ClusterStatus"}, v1::ClusterStatusRequest(), reply);
        if (status.error_code() != grpc::StatusCode::UNIMPLEMENTED)
            return fmt::format("{} runs an older version without {}; upgrade it", server, method);
        return fmt::format("{} is not an admin port (it may be cluster.listen); {}", server,
                           kChooseServer);
    }
};

}  // namespace

std::string plain_reason(const std::string& text) {
    std::size_t at = std::string::npos;
    for (const std::string_view begin : kTransportErrors)
        at = std::min(at, text.find(begin));
    if (at == std::string::npos) return text;
    for (const auto& [part, cause] : kTransportCauses) {
        if (text.find(part, at) != std::string::npos) return text.substr(0, at) + cause;
    }
    return text.substr(0, at) + kConnectionClosed;
}

AdminClient::AdminClient(Endpoint endpoint, std::chrono::milliseconds timeout)
    : endpoint_(std::move(endpoint)), timeout_(timeout) {
    divert_library_log([](std::string_view) {});
}

std::optional<Refusal> AdminClient::read_credentials() {
    if (!credentials_) {
        token_ = endpoint_.token;
        if (token_.empty() && !endpoint_.token_file.empty()) {
            Answer<std::string> line = read_secret_input(endpoint_.token_file, kAdminTokenBytesMax);
            if (const auto* text = std::get_if<std::string>(&line);
                text != nullptr && text->empty())
                line = Refusal{ExitCode::Usage, endpoint_.token_file + ":1: the token is empty"};
            token_ = or_warning(std::move(line));
        }
        token_.resize(std::min(token_.find_first_of("\r\n"), token_.size()));
        // Spaces are sent, since the server's hash may include them.
        if (token_.find('\t') != std::string::npos) token_ = std::string(trim_blanks(token_));
        credentials_ = grpc::InsecureChannelCredentials();
        if (!endpoint_.tls_ca.empty()) {
            tls_.authorities = pem_text(endpoint_.tls_ca);
            tls_.key = pem_text(endpoint_.tls_key);
            tls_.chain = pem_text(endpoint_.tls_cert);
            credentials_ = grpc::SslCredentials({tls_.authorities, tls_.key, tls_.chain});
        }
    }
    // gRPC aborts on other metadata.
    if (std::ranges::all_of(token_, [](char c) { return c >= ' ' && c <= '~'; }))
        return std::nullopt;
    return Refusal{ExitCode::Usage,
                   (endpoint_.token.empty() ? endpoint_.token_file + ":1" : "QUORATECTL_TOKEN") +
                       ": expected a token of printable ASCII characters"};
}

std::optional<Refusal> AdminClient::connect(const std::string& server) {
    if (server == connected_) return std::nullopt;
    Answer<std::string> target = server;
    if (server.starts_with(kLocalNodePrefix))
        target = local_node_target(std::string_view(server).substr(kLocalNodePrefix.size()));
    if (const auto* refusal = std::get_if<Refusal>(&target)) return *refusal;
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // a new channel connects anew
    arguments.SetMaxReceiveMessageSize(kAnswerBytesMax);
    if (!endpoint_.server_name.empty()) arguments.SetSslTargetNameOverride(endpoint_.server_name);
    connected_ = server;
    // An admin socket has no TLS, whatever the other servers need.
    channel_ = grpc::CreateCustomChannel(
        std::get<std::string>(target),
        server.starts_with("unix:") ? grpc::InsecureChannelCredentials() : credentials_, arguments);
    return std::nullopt;
}

std::string AdminClient::with_tls_cause(const std::string& server, const std::string& reason) {
    if (tls_.authorities.empty() || server.starts_with("unix:") ||
        (reason != kHandshakeFailed && reason != kConnectionClosed))
        return reason;
    tls_.address = server;
    const std::optional<pem::HandshakeFault> fault = pem::probe_tls(tls_);
    if (!fault) return reason;
    std::string cause = "the admin certificate of " + server;
    if (fault->own) {
        cause = endpoint_.tls_cert.empty() ? "a client certificate"
                                           : "the client certificate " + endpoint_.tls_cert;
    }
    cause += fault->text.empty() ? " was rejected" : " " + fault->text;
    if (fault->period) invalid_certificate_ = {cause, *fault->period};
    return reason + ", because " + cause;
}

std::optional<Refusal> AdminClient::call(const Call& what, const google::protobuf::Message& request,
                                         google::protobuf::Message& reply) {
    if (auto refusal = read_credentials()) return refusal;
    // Release 0.6.0 drops a field that it does not know, and would write without the condition.
    if (has_condition(request)) {
        v1::ClusterStatusReply status;
        if (auto refusal = call({"Admin.ClusterStatus"}, status)) return refusal;
        if (!cluster::allows(status.feature_level(), cluster::Feature::Revisions))
            return Refusal{ExitCode::Conflict,
                           fmt::format("a write with a revision needs feature level 18, and the "
                                       "cluster has level {}; upgrade all nodes first",
                                       status.feature_level())};
    }
    std::optional<Refusal> refusal = call_servers(what, request, reply);
    // Whoever gives credentials means to be judged by them.
    if (admitted_ || !refusal || !endpoint_.by_default || !endpoint_.tls_ca.empty() ||
        !token_.empty())
        return refusal;
    std::optional<std::string> socket = default_local_node();
    if (!socket) {
        refusal->text += local_nodes_hint();
        return refusal;
    }
    const std::vector<std::string> port = std::exchange(endpoint_.servers, {std::move(*socket)});
    std::optional<Refusal> second = call_servers(what, request, reply);
    if (admitted_) return second;
    endpoint_.servers = port;
    return refusal;
}

std::optional<Refusal> AdminClient::call_servers(const Call& what,
                                                 const google::protobuf::Message& request,
                                                 google::protobuf::Message& reply) {
    const auto deadline =
        std::chrono::system_clock::now() + (what.limit.count() == 0 ? timeout_ : what.limit);
    std::vector<std::string> unreachable;
    std::optional<Refusal> unavailable;  // the answer of a server that was reached
    std::string undecided;               // the last server that failed after it had the request
    for (std::size_t tries = 0; tries < (what.once ? 1 : endpoint_.servers.size()); ++tries) {
        const std::string& server = endpoint_.servers[at_];
        if (auto missing = connect(server)) {
            unavailable =
                unavailable.value_or(Refusal{missing->code, server + ": " + missing->text});
            skip_server();
            continue;
        }
        Exchange exchange{channel_, token_, deadline};
        grpc::Status status = exchange.run_when_free(what, request, reply);
        if (may_be_stale_errno(status)) {
            connected_.clear();
            if (!connect(server)) exchange.channel = channel_;
            status = exchange.run_when_free(what, request, reply);
        }
        admitted_ = admitted_ || !was_turned_away(status);
        if (status.ok()) return std::nullopt;
        const grpc::StatusCode code = status.error_code();
        const std::string text = status.error_message();
        if (code == grpc::StatusCode::UNIMPLEMENTED)
            return Refusal{ExitCode::Failure, text.empty()
                                                  ? exchange.why_unknown(server, what.method)
                                                  : plain_reason(text)};
        const bool from_grpc = std::ranges::any_of(
            kTransportErrors, [&text](std::string_view begin) { return text.starts_with(begin); });
        const std::string reason =
            text.empty() ? server + " failed the request without a reason" : plain_reason(text);
        if (code == grpc::StatusCode::ABORTED && !undecided.empty() && has_condition(request))
            return own_conflict(reason, undecided);
        if (!was_turned_away(status)) undecided = server;
        if (!from_grpc && code != grpc::StatusCode::UNAVAILABLE)
            return Refusal{exit_code_of(code), reason, code == grpc::StatusCode::ABORTED};
        const bool connected = exchange.channel->GetState(false) == GRPC_CHANNEL_READY;
        if (code == grpc::StatusCode::DEADLINE_EXCEEDED && connected)
            return Refusal{ExitCode::Unavailable,
                           server + " did not answer in time; check the node, or raise --timeout"};
        // Another server would tell the same again.
        const bool broken = exchange.answered && !(what.resume && what.resume());
        if (broken ||
            (code != grpc::StatusCode::UNAVAILABLE && code != grpc::StatusCode::DEADLINE_EXCEEDED))
            return Refusal{exit_code_of(code), server + ": " + reason};
        if (from_grpc || !connected) {
            // The socket of a node that has restarted has another name.
            if (server.starts_with(kLocalNodePrefix)) connected_.clear();
            unreachable.push_back(server + ": " + with_tls_cause(server, reason));
        } else {
            unavailable = {ExitCode::Unavailable, server + ": " + reason};
        }
        if (code == grpc::StatusCode::DEADLINE_EXCEEDED) break;
        skip_server();
    }
    if (unavailable) return unavailable;
    return Refusal{
        ExitCode::Unavailable,
        fmt::format(
            "cannot reach the admin API at {}. Check that the node is running and {}, or {}",
            fmt::join(unreachable, "; "),
            endpoint_.tls_ca.empty() ? "does not need TLS (--tls-ca)"
                                     : "that --tls-ca and --tls-cert match its admin.tls",
            kChooseServer)};
}

std::optional<Refusal> AdminClient::call(const Call& what, google::protobuf::Message& reply) {
    return call(what, v1::ClusterStatusRequest(), reply);
}

std::string AdminClient::node_name(uint32_t id) {
    v1::NodeListReply reply;
    if (!node_names_.contains(id) &&
        !call({"Admin.NodeList", std::chrono::seconds(2)}, v1::NodeListRequest(), reply)) {
        // A replacement has the name of the node that it replaces.
        for (const v1::Node& node : reply.nodes())
            node_names_[node.id()] = node.name() + (node.replaced_by() != 0 ? "(replaced)" : "");
    }
    return node_names_.try_emplace(id, std::to_string(id)).first->second;
}

}  // namespace quorate::ctl
