#include "broker/ctl/admin_client.h"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

#include <grpc/support/log.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <quorate/v1/admin.grpc.pb.h>

namespace quorate::ctl {
namespace {

constexpr int kAnswerBytesMax = 64 << 20;  // logs or metrics of many nodes

std::string file_text(const std::string& path) {
    if (path.empty()) return {};
    std::ifstream in(path, std::ios::binary);
    std::ostringstream text;
    text << in.rdbuf();
    return text.str();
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

NodeView view_of(const v1::Node& from) {
    return {from.id(),      from.name(),        from.address(),     from.state(),
            from.running(), from.incarnation(), from.replicas(),    from.leads(),
            from.note(),    from.replaced_by(), from.unreachable(), from.stale()};
}

GroupView view_of(const v1::Group& from) {
    const auto nodes = [](const auto& some) {
        return std::vector<uint32_t>(some.begin(), some.end());
    };
    return {from.id(),
            from.name(),
            from.leader(),
            nodes(from.voters()),
            nodes(from.learners()),
            nodes(from.wanted()),
            from.moving(),
            from.voters_wanted(),
            from.stale()};
}

}  // namespace

class AdminClient::Impl {
  public:
    explicit Impl(Endpoint endpoint) : endpoint_(std::move(endpoint)) {
        gpr_set_log_function([](gpr_log_func_args*) {});
        token_ = endpoint_.token.empty() ? file_text(endpoint_.token_file) : endpoint_.token;
        token_.resize(std::min(token_.find_first_of("\r\n"), token_.size()));
        if (endpoint_.tls_ca.empty()) {
            credentials_ = grpc::InsecureChannelCredentials();
            return;
        }
        grpc::SslCredentialsOptions options;
        options.pem_root_certs = file_text(endpoint_.tls_ca);
        options.pem_private_key = file_text(endpoint_.tls_key);
        options.pem_cert_chain = file_text(endpoint_.tls_cert);
        credentials_ = grpc::SslCredentials(options);
    }

    // Calls `ask(stub, context)` at one server after the other, until one can be reached.
    template <typename Ask>
    grpc::Status ask_one(std::chrono::milliseconds limit, const Ask& ask) {
        const auto deadline = std::chrono::system_clock::now() + limit;
        grpc::Status status(grpc::StatusCode::UNAVAILABLE, "no server is named");
        for (std::size_t tries = 0; tries < endpoint_.servers.size(); ++tries) {
            grpc::ClientContext context;
            context.set_deadline(deadline);
            if (!token_.empty()) context.AddMetadata("authorization", "Bearer " + token_);
            status = ask(stub(endpoint_.servers[at_]), context);
            if (status.error_code() != grpc::StatusCode::UNAVAILABLE) break;
            status = {status.error_code(), endpoint_.servers[at_] + ": " + status.error_message()};
            at_ = (at_ + 1) % endpoint_.servers.size();
        }
        return status;
    }

    // To the server that is being asked. style-exempt(shared_ptr): what gRPC hands out.
    [[nodiscard]] const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }

  private:
    v1::Admin::Stub& stub(const std::string& server) {
        if (server == connected_) return *stub_;
        grpc::ChannelArguments arguments;
        arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
        arguments.SetMaxReceiveMessageSize(kAnswerBytesMax);
        if (!endpoint_.server_name.empty()) {
            arguments.SetSslTargetNameOverride(endpoint_.server_name);
        }
        channel_ = grpc::CreateCustomChannel(server, credentials_, arguments);
        stub_ = v1::Admin::NewStub(channel_);
        connected_ = server;
        return *stub_;
    }

    const Endpoint endpoint_;
    std::string token_;
    // style-exempt(shared_ptr): what gRPC hands out.
    std::shared_ptr<grpc::ChannelCredentials> credentials_;
    std::shared_ptr<grpc::Channel> channel_;
    std::unique_ptr<v1::Admin::Stub> stub_;
    std::string connected_;
    std::size_t at_ = 0;
};

AdminClient::AdminClient(Endpoint endpoint) : impl_(std::make_unique<Impl>(std::move(endpoint))) {}
AdminClient::~AdminClient() = default;

std::optional<Refusal> AdminClient::ask(std::chrono::milliseconds limit, const Ask& ask) {
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub&, grpc::ClientContext& context) {
            return ask(impl_->channel(), context);
        });
    if (status.ok()) return std::nullopt;
    if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED && status.error_message().empty())
        return Refusal{ExitCode::Failure, "the server is an older version without this method"};
    return Refusal{exit_code_of(status.error_code()), status.error_message()};
}

std::optional<Refusal> AdminClient::call(const Call& what, const google::protobuf::Message& request,
                                         google::protobuf::Message& reply) {
    using google::protobuf::Message;
    std::string path =
        (what.method.starts_with("Health.") ? "/grpc.health.v1." : "/quorate.v1.") + what.method;
    path[path.rfind('.')] = '/';
    return ask(what.limit, [&](const auto& channel, grpc::ClientContext& context) {
        grpc::CompletionQueue queue;
        const auto done = [&queue] {
            void* tag = nullptr;
            bool ok = false;
            return queue.Next(&tag, &ok) && ok;
        };
        const auto stream = grpc::TemplatedGenericStub<Message, Message>(channel).PrepareCall(
            &context, path, &queue);
        stream->StartCall(nullptr);
        bool answered = false;
        if (done()) {
            stream->WriteLast(request, {}, nullptr);
            done();  // what has gone wrong is told by Finish()
            for (stream->Read(&reply, nullptr); done(); stream->Read(&reply, nullptr)) {
                answered = true;
                if (what.each && !what.each()) context.TryCancel();
            }
        }
        grpc::Status status;
        stream->Finish(&status, nullptr);
        done();
        // Another server would tell the same again.
        const bool broken = answered && status.error_code() == grpc::StatusCode::UNAVAILABLE;
        return broken ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, status.error_message())
                      : status;
    });
}

Answer<ClusterView> AdminClient::cluster_status(std::chrono::milliseconds limit) {
    v1::ClusterStatusReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.ClusterStatus(&context, {}, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    return ClusterView{reply.cluster_id(),
                       reply.answered_by(),
                       reply.not_ready(),
                       reply.shards(),
                       reply.replication_factor(),
                       reply.meta_leader(),
                       reply.groups_leaderless(),
                       reply.groups_moving(),
                       reply.nodes_running(),
                       reply.nodes(),
                       reply.feature_level(),
                       {reply.nodes_unreachable().begin(), reply.nodes_unreachable().end()},
                       reply.stale(),
                       reply.groups_without_quorum(),
                       reply.groups_under_replicated()};
}

Answer<std::vector<NodeView>> AdminClient::nodes(std::chrono::milliseconds limit) {
    v1::NodeListReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.NodeList(&context, {}, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    std::vector<NodeView> out;
    for (const v1::Node& node : reply.nodes())
        out.push_back(view_of(node));
    return out;
}

Answer<std::vector<GroupView>> AdminClient::groups(std::chrono::milliseconds limit) {
    v1::GroupListReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.GroupList(&context, {}, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    std::vector<GroupView> out;
    for (const v1::Group& group : reply.groups())
        out.push_back(view_of(group));
    return out;
}

Answer<NodeView> AdminClient::order(const Request& request, std::chrono::milliseconds limit) {
    v1::NodeOrderRequest order;
    order.set_node(request.name);
    order.set_note(request.note);
    order.set_force(request.force);
    order.set_dry_run(request.dry_run);
    v1::NodeOrderReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            switch (request.verb) {
                case Verb::NodeDrain:
                    return stub.NodeDrain(&context, order, &reply);
                case Verb::NodeUndrain:
                    return stub.NodeUndrain(&context, order, &reply);
                case Verb::NodeDecommission:
                    return stub.NodeDecommission(&context, order, &reply);
                case Verb::NodeForget:
                    return stub.NodeForget(&context, order, &reply);
                default:
                    break;
            }
            return grpc::Status(grpc::StatusCode::INTERNAL, "not an order for a node");
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    return view_of(reply.node());
}

Answer<std::vector<UserView>> AdminClient::users(std::chrono::milliseconds limit) {
    v1::UserListReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.UserList(&context, {}, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    std::vector<UserView> out;
    for (const v1::User& user : reply.users())
        out.push_back({user.name(), user.groups()});
    return out;
}

std::optional<Refusal> AdminClient::put_user(const Request& asked, const std::string& line) {
    v1::UserPutRequest request;
    request.set_line(line);
    request.set_dry_run(asked.dry_run);
    v1::UserReply reply;
    return call({"Admin.UserPut", asked.timeout}, request, reply);
}

std::optional<Refusal> AdminClient::remove_user(const Request& asked) {
    v1::UserRemoveRequest request;
    request.set_name(asked.name);
    request.set_dry_run(asked.dry_run);
    v1::UserReply reply;
    return call({"Admin.UserRemove", asked.timeout}, request, reply);
}

Answer<std::vector<RuleListView>> AdminClient::rule_lists(std::chrono::milliseconds limit) {
    v1::AclListReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.AclList(&context, {}, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    std::vector<RuleListView> out;
    for (const v1::AclSummary& list : reply.lists())
        out.push_back({list.name(), list.bytes()});
    return out;
}

Answer<std::string> AdminClient::rules(const std::string& name, std::chrono::milliseconds limit) {
    v1::AclGetRequest request;
    request.set_name(name);
    v1::AclGetReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.AclGet(&context, request, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    return reply.text();
}

Answer<AclImpact> AdminClient::change_rules(const Request& asked,
                                            const std::optional<std::string>& text) {
    const auto send = [&](const char* method, auto request) -> Answer<AclImpact> {
        request.set_name(asked.name);
        request.set_dry_run(asked.dry_run);
        v1::AclReply reply;
        if (auto refusal = call({method, asked.timeout}, request, reply)) return *refusal;
        return AclImpact{reply.subscriptions_ended(), reply.clients_affected(),
                         reply.counted_all()};
    };
    if (!text) return send("Admin.AclRemove", v1::AclRemoveRequest());
    v1::AclPutRequest put;
    put.set_text(*text);
    return send("Admin.AclPut", put);
}

Answer<AclVerdict> AdminClient::test_rules(const std::vector<std::string>& words,
                                           std::chrono::milliseconds limit) {
    v1::AclTestRequest request;
    for (const std::string& word : words)
        request.add_words(word);
    v1::AclTestReply reply;
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            return stub.AclTest(&context, request, &reply);
        });
    if (!status.ok()) return Refusal{exit_code_of(status.error_code()), status.error_message()};
    return AclVerdict{reply.allowed(), reply.reason()};
}

std::optional<Refusal> AdminClient::backup(const std::function<bool(std::string_view)>& sink,
                                           std::chrono::milliseconds limit) {
    const grpc::Status status =
        impl_->ask_one(limit, [&](v1::Admin::Stub& stub, grpc::ClientContext& context) {
            const auto reader = stub.BackupCreate(&context, {});
            v1::BackupPiece piece;
            while (reader->Read(&piece)) {
                if (!sink(piece.bytes())) context.TryCancel();
            }
            return reader->Finish();
        });
    if (status.ok()) return std::nullopt;
    return Refusal{exit_code_of(status.error_code()), status.error_message()};
}

}  // namespace quorate::ctl
