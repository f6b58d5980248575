#include "broker/admin/admin_server.h"

#include <chrono>
#include <future>
#include <utility>

#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <quorate/v1/admin.grpc.pb.h>

#include <fmt/format.h>

#include "broker/admin/admin_access.h"
#include "broker/admin/admin_answers.h"
#include "broker/admin/admin_gate.h"
#include "broker/admin/admin_socket.h"
#include "broker/admin/client_views.h"
#include "broker/admin/node_views.h"
#include "broker/admin/services/acl_calls.h"
#include "broker/admin/services/apply_service.h"
#include "broker/admin/services/call_meter.h"
#include "broker/admin/services/client_service.h"
#include "broker/admin/services/connector_service.h"
#include "broker/admin/services/history_service.h"
#include "broker/admin/services/message_service.h"
#include "broker/admin/services/node_service.h"
#include "broker/admin/services/overview_service.h"
#include "broker/admin/services/queue_service.h"
#include "broker/admin/services/shard_service.h"
#include "broker/admin/services/tenant_service.h"
#include "broker/admin/services/upkeep_service.h"
#include "broker/admin/services/user_calls.h"
#include "broker/admin/topic_views.h"
#include "broker/security/cluster_tokens.h"
#include "cluster/link/system/bounded_port.h"

namespace quorate::broker {
namespace {

using cluster::GroupSummary;
using cluster::MetaCode;
using cluster::NodeOrder;
using cluster::NodeSummary;

constexpr std::chrono::seconds kStopWithin{1};
constexpr unsigned kTlsFilesEvery_s = 1;
constexpr std::size_t kNoteBytesMax = 512;

cluster::NodeState state_after(NodeOrder::Verb verb) {
    switch (verb) {
        case NodeOrder::Verb::Drain:
            return cluster::NodeState::Draining;
        case NodeOrder::Verb::Undrain:
            return cluster::NodeState::Active;
        case NodeOrder::Verb::Decommission:
            return cluster::NodeState::Leaving;
        case NodeOrder::Verb::Forget:
            break;
    }
    return cluster::NodeState::Gone;
}

std::string told_state(cluster::NodeState state, const std::string& note) {
    return note.empty() ? to_string(state) : fmt::format("{}: {}", to_string(state), note);
}

// style-exempt(shared_ptr): what gRPC hands out.
Result<std::shared_ptr<grpc::ServerCredentials>> credentials(const AdminOptions& options) {
    if (!options.tls) return grpc::InsecureServerCredentials();
    const AdminTls& tls = *options.tls;
    // gRPC would abort.
    if (tls.key.empty()) return Error{ErrorCode::InvalidArgument, "admin.tls.key is not set"};
    grpc::experimental::TlsServerCredentialsOptions out(
        std::make_shared<grpc::experimental::FileWatcherCertificateProvider>(
            tls.key, tls.cert, tls.ca, kTlsFilesEvery_s));
    out.watch_identity_key_cert_pairs();
    if (!tls.ca.empty()) {
        out.watch_root_certs();
        out.set_cert_request_type(tls.require_client
                                      ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                                      : GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
    }
    return grpc::experimental::TlsServerCredentials(out);
}

// The service quorate.v1.Admin.
class MainService final : public v1::Admin::Service {
  public:
    MainService(const AdminTarget& target, TailLimit& tails, const Log& log)
        : target_(target),
          nodes_(target.nodes),
          tails_(tails),
          users_(target),
          lists_(target, log) {}

    grpc::Status ClusterStatus(grpc::ServerContext*, const v1::ClusterStatusRequest*,
                               v1::ClusterStatusReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        fill(*summary, *reply);
        return grpc::Status::OK;
    }

    grpc::Status NodeList(grpc::ServerContext*, const v1::NodeListRequest*,
                          v1::NodeListReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        for (const NodeSummary& each : summary->nodes)
            fill(each, summary->stale, *reply->add_nodes());
        return grpc::Status::OK;
    }

    grpc::Status GroupList(grpc::ServerContext*, const v1::GroupListRequest*,
                           v1::GroupListReply* reply) override {
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        for (const GroupSummary& each : summary->groups)
            fill(each, summary->stale, *reply->add_groups());
        return grpc::Status::OK;
    }

    grpc::Status NodeDrain(grpc::ServerContext* context, const v1::NodeOrderRequest* request,
                           v1::NodeOrderReply* reply) override {
        return carry_out(NodeOrder::Verb::Drain, *context, *request, *reply);
    }
    grpc::Status NodeUndrain(grpc::ServerContext* context, const v1::NodeOrderRequest* request,
                             v1::NodeOrderReply* reply) override {
        return carry_out(NodeOrder::Verb::Undrain, *context, *request, *reply);
    }
    grpc::Status NodeDecommission(grpc::ServerContext* context, const v1::NodeOrderRequest* request,
                                  v1::NodeOrderReply* reply) override {
        return carry_out(NodeOrder::Verb::Decommission, *context, *request, *reply);
    }
    grpc::Status NodeForget(grpc::ServerContext* context, const v1::NodeOrderRequest* request,
                            v1::NodeOrderReply* reply) override {
        return carry_out(NodeOrder::Verb::Forget, *context, *request, *reply);
    }

    grpc::Status UserList(grpc::ServerContext*, const v1::UserListRequest* request,
                          v1::UserListReply* reply) override {
        return users_.list(*request, *reply);
    }
    grpc::Status UserShow(grpc::ServerContext*, const v1::UserShowRequest* request,
                          v1::User* reply) override {
        return users_.show(*request, *reply);
    }
    grpc::Status UserPut(grpc::ServerContext* context, const v1::UserPutRequest* request,
                         v1::UserReply* reply) override {
        AdminChange& told = AdminCall::of(*context).change;
        const auto before = target_.definitions.users();
        grpc::Status status = users_.put(*request, told, *reply);
        if (status.ok()) users_.name_opened(*request, before, *reply);
        reply->set_created(told.before == "none" && !request->dry_run());
        return status;
    }
    grpc::Status UserSetPassword(grpc::ServerContext* context,
                                 const v1::UserSetPasswordRequest* request,
                                 v1::UserReply* reply) override {
        return users_.set_password(*context, *request, *reply);
    }
    grpc::Status UserRemove(grpc::ServerContext* context, const v1::UserRemoveRequest* request,
                            v1::UserReply* reply) override {
        return users_.remove(*context, *request, *reply);
    }
    grpc::Status RemovedUserList(grpc::ServerContext*, const v1::UserListRequest* request,
                                 v1::UserListReply* reply) override {
        return users_.list_removed(*request, *reply);
    }
    grpc::Status UserForget(grpc::ServerContext* context, const v1::UserForgetRequest* request,
                            v1::UserForgetReply* reply) override {
        return users_.forget(*context, *request, *reply);
    }
    grpc::Status UserImport(grpc::ServerContext* context, const v1::UserImportRequest* request,
                            v1::UserImportReply* reply) override {
        return users_.import_users(*context, *request, *reply);
    }
    grpc::Status AclList(grpc::ServerContext*, const v1::AclListRequest* request,
                         v1::AclListReply* reply) override {
        return lists_.list(*request, *reply);
    }
    grpc::Status AclGet(grpc::ServerContext*, const v1::AclGetRequest* request,
                        v1::AclGetReply* reply) override {
        return lists_.get(*request, *reply);
    }
    grpc::Status AclPut(grpc::ServerContext* context, const v1::AclPutRequest* request,
                        v1::AclReply* reply) override {
        return lists_.put(*context, *request, *reply);
    }
    grpc::Status AclRemove(grpc::ServerContext* context, const v1::AclRemoveRequest* request,
                           v1::AclReply* reply) override {
        return lists_.remove(*context, *request, *reply);
    }
    grpc::Status AclApply(grpc::ServerContext* context, const v1::AclApplyRequest* request,
                          v1::AclReply* reply) override {
        return lists_.apply(*context, *request, *reply);
    }
    grpc::Status AclTest(grpc::ServerContext*, const v1::AclTestRequest* request,
                         v1::AclTestReply* reply) override {
        return lists_.test(*request, *reply);
    }

    grpc::Status ClientList(grpc::ServerContext* context, const v1::ClientListRequest* request,
                            grpc::ServerWriter<v1::ClientListReply>* writer) override {
        NodeId node;
        if (!request->node().empty()) {
            const auto summary = target_.membership.summary();
            if (!summary.ok()) return status_of(summary.error());
            const NodeSummary* found = find_node(*summary, request->node());
            if (found == nullptr) return not_found("node", request->node());
            node = found->node;
        }
        return ClientViews(nodes_).list(*request, node, [&](const v1::ClientListReply& reply) {
            return !context->IsCancelled() && writer->Write(reply);
        });
    }
    grpc::Status ClientShow(grpc::ServerContext*, const v1::ClientShowRequest* request,
                            v1::ClientShowReply* reply) override {
        return ClientViews(nodes_).show(request->client_id(), *reply);
    }
    grpc::Status ClientDisconnect(grpc::ServerContext*, const v1::ClientDisconnectRequest* request,
                                  v1::ClientDisconnectReply* reply) override {
        return ClientViews(nodes_).disconnect(*request, *reply);
    }

    grpc::Status TopicExplain(grpc::ServerContext*, const v1::TopicExplainRequest* request,
                              v1::TopicExplainReply* reply) override {
        // The rules judge whether it is a topic at all.
        std::vector<std::string> words{"publish", request->topic()};
        words.insert(words.end(), request->publisher().begin(), request->publisher().end());
        const auto verdict = target_.access.test_rules(words);
        if (!verdict.ok()) return status_of(verdict.error());
        if (request->publisher_size() > 0) {
            reply->mutable_access()->set_allowed(verdict->allowed);
            reply->mutable_access()->set_reason(verdict->text);
        }
        const auto summary = target_.membership.summary();
        if (!summary.ok()) return status_of(summary.error());
        reply->set_topic(request->topic());
        explain_topic(nodes_, *summary, *reply);
        return grpc::Status::OK;
    }

    grpc::Status TraceTail(grpc::ServerContext* context, const v1::TraceTailRequest* request,
                           grpc::ServerWriter<v1::TraceTailReply>* writer) override {
        // Others need threads, too.
        const TailLimit::Slot slot(tails_, AdminCall::of(*context).from_console());
        if (!slot.granted()) {
            return {grpc::StatusCode::RESOURCE_EXHAUSTED,
                    "too many traces are running through this node; use another node"};
        }
        grpc::Status allowed;  // its token may be revoked, or expire
        const auto sink = [&](const v1::TraceTailReply& reply) {
            allowed = AdminCall::of(*context).admit();
            return allowed.ok() && !context->IsCancelled() && writer->Write(reply);
        };
        const grpc::Status ended = trace(nodes_, *request, sink);
        return allowed.ok() ? ended : allowed;
    }
    grpc::Status NodeFiguresList(grpc::ServerContext*, const v1::NodeFiguresRequest*,
                                 v1::NodeFiguresReply* reply) override {
        add_figures(nodes_, *reply);
        return grpc::Status::OK;
    }
    grpc::Status DebugBundle(grpc::ServerContext*, const v1::DebugBundleRequest*,
                             grpc::ServerWriter<v1::DebugFile>* writer) override {
        return debug(nodes_, [&](const v1::DebugFile& file) { return writer->Write(file); });
    }

    grpc::Status BackupCreate(grpc::ServerContext*, const v1::BackupCreateRequest*,
                              grpc::ServerWriter<v1::BackupPiece>* writer) override {
        v1::BackupPiece piece;
        const Status made = target_.data.backup([&](std::string_view bytes) {
            piece.set_bytes(bytes.data(), bytes.size());
            return writer->Write(piece);
        });
        return status_of(made);
    }

  private:
    grpc::Status carry_out(NodeOrder::Verb verb, const grpc::ServerContext& context,
                           const v1::NodeOrderRequest& request, v1::NodeOrderReply& reply) {
        AdminChange& change = AdminCall::of(context).change;
        return give(verb, request, reply, change);
    }

    grpc::Status give(NodeOrder::Verb verb, const v1::NodeOrderRequest& request,
                      v1::NodeOrderReply& reply, AdminChange& change) {
        if (request.note().size() > kNoteBytesMax) {
            return {grpc::StatusCode::INVALID_ARGUMENT,
                    fmt::format("the note is longer than {} bytes", kNoteBytesMax)};
        }
        const auto before = target_.membership.summary();
        if (!before.ok()) return status_of(before.error());
        const NodeSummary* node = find_node(*before, request.node());
        if (node == nullptr) return not_found("node", request.node());
        const NodeOrder order{verb, node->node, request.note(), request.force(), request.dry_run()};
        change = {told_state(node->state, node->note), told_state(state_after(verb), order.note)};
        const auto code = target_.membership.order(order);
        if (!code.ok()) return status_of(code.error());
        if (grpc::Status refused = status_of(*code, order); !refused.ok()) return refused;
        if (verb == NodeOrder::Verb::Forget) return grpc::Status::OK;
        // This node may not have applied yet what the leader of `meta` has answered.
        NodeSummary then = *node;
        then.state = state_after(verb);
        then.note = verb == NodeOrder::Verb::Undrain ? std::string() : order.note;
        fill(then, before->stale, *reply.mutable_node());
        return grpc::Status::OK;
    }

    const AdminTarget& target_;
    const NodeAsker nodes_;
    TailLimit& tails_;
    const UserCalls users_;
    const AclCalls lists_;
};

}  // namespace

class AdminServer::Impl {
  public:
    Impl(AdminTarget target, std::optional<AdminTokens> tokens, const AdminOptions& options,
         const Log& log)
        : target_(std::move(target)),
          tails_(options.console.tails),
          log_(log),
          calls_(options.calls != nullptr ? *options.calls : own_calls_),
          health_service_(make_health_service(options.health)),
          access(
              std::move(tokens),
              [this](std::string_view hash) {
                  return token_with_hash(*target_.definitions.users(), hash);
              },
              options.jwt),
          gate(access, options.audit, log) {}

    void use_tokens(AdminTokens tokens) {
        for (const std::string& warning : tokens.warnings()) {
            log_.warn({"admin_tokens_warning", "the admin tokens file needs attention"},
                      {{"warning", warning}});
        }
        access.use(std::move(tokens));
    }

    void offer(grpc::ServerBuilder& builder) {
        std::vector<AdminService> all;
        all.push_back(make_admin_service<v1::Admin, MainService>(target_, tails_, log_));
        all.push_back(make_shard_service(target_, tails_));
        all.push_back(make_apply_service(target_, log_));
        for (const auto make : {make_client_service, make_connector_service, make_history_service,
                                make_message_service, make_node_service, make_overview_service,
                                make_queue_service, make_tenant_service, make_upkeep_service})
            all.push_back(make(target_));
        gate.offer(std::move(all), calls_, builder);
        builder.RegisterService(health_service_.get());  // open to everybody
    }

  private:
    const AdminTarget target_;
    TailLimit tails_;
    const Log log_;
    CallMeter own_calls_;
    CallMeter& calls_;
    const std::unique_ptr<grpc::Service> health_service_;

  public:
    // Last, because they use the rest.
    AdminAccess access;
    AdminGate gate;
    std::unique_ptr<grpc::Server> server;
    std::optional<link::BoundedPort> listener;
    std::optional<AdminSocket> socket;
    uint16_t port = 0;
};

AdminServer::AdminServer(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

AdminServer::~AdminServer() {
    stop();
}

Result<std::unique_ptr<AdminServer>> AdminServer::open(const AdminOptions& options,
                                                       AdminTarget target, const Log& log) {
    constexpr std::size_t kConnectionsMax = 96;
    std::optional<AdminTokens> tokens;
    if (!options.tokens_file.empty()) {
        auto read = AdminTokens::read(options.tokens_file);
        if (!read.ok()) return read.error();
        tokens = std::move(*read);
    }
    auto impl = std::make_unique<Impl>(std::move(target), std::move(tokens), options, log);
    auto made = credentials(options);
    if (!made.ok()) return made.error();
    grpc::ServerBuilder builder;
    if (!options.listen.empty() &&
        !impl->listener.emplace(kConnectionsMax).listen(*made, options.listen, builder)) {
        return Error{ErrorCode::Unavailable,
                     "admin.listen: cannot listen on " + options.listen +
                         "; the address is in use or does not belong to this machine"};
    }
    impl->access.set_has_logins(options.has_logins);
    if (impl->listener) {
        impl->port = impl->listener->port();
        impl->access.listens_on(
            fmt::format("{}:{}", link::BoundedPort::host_of(options.listen), impl->port));
    }
    if (options.socket_of_node &&
        !impl->socket.emplace().listen(*options.socket_of_node, impl->port, builder)) {
        return Error{ErrorCode::Io,
                     "admin.socket: cannot listen on an abstract Unix socket; set it to a path, "
                     "or to \"\" for none"};
    }
    if (!options.socket.empty())
        builder.AddListeningPort("unix:" + options.socket, grpc::InsecureServerCredentials());
    impl->offer(builder);
    builder.SetMaxReceiveMessageSize(kRequestBytesMax);
    builder.SetSyncServerOption(grpc::ServerBuilder::NUM_CQS, 1);
    builder.SetSyncServerOption(grpc::ServerBuilder::MIN_POLLERS, 1);
    // With one, gRPC would start and end a thread for every call.
    builder.SetSyncServerOption(grpc::ServerBuilder::MAX_POLLERS, 2);
    grpc::ResourceQuota quota("admin");
    quota.SetMaxThreads(kThreads + options.console.threads);
    builder.SetResourceQuota(quota);
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, 5000);
    builder.AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, 2 * int{AdminAccess::kBearerBytesMax});
    impl->server = builder.BuildAndStart();
    if (impl->server == nullptr)
        return Error{ErrorCode::Unavailable, "admin.socket: cannot listen on " + options.socket};
    if (impl->listener) impl->listener->start();
    if (impl->socket) impl->socket->start();
    return std::make_unique<AdminServer>(Passkey{}, std::move(impl));
}

Status AdminServer::read_tokens(const std::string& file) {
    auto read = AdminTokens::read(file);
    if (!read.ok()) return read.error();
    impl_->use_tokens(std::move(*read));
    return {};
}

void AdminServer::set_has_logins(bool has) {
    impl_->access.set_has_logins(has);
}

ConsoleChannel AdminServer::console_channel() {
    constexpr int kReplyBytesMax = 64 << 20;
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(kReplyBytesMax);
    return {impl_->server->InProcessChannel(arguments), impl_->access.console_key()};
}

AdminLogin AdminServer::log_in(std::string_view token) const {
    return impl_->access.log_in(token);
}

void AdminServer::note(const AdminAct& act) const {
    impl_->gate.note(act);
}

uint16_t AdminServer::port() const {
    return impl_->port;
}

void AdminServer::stop() {
    if (impl_->server == nullptr) return;
    if (impl_->listener) impl_->listener->stop();
    if (impl_->socket) impl_->socket->stop();
    const auto deadline = std::chrono::system_clock::now() + kStopWithin;
    // Deferred at a limit of threads.
    const auto down = std::async(std::launch::async | std::launch::deferred,
                                 [&] { impl_->server->Shutdown(deadline); });
    down.wait_until(deadline);
    impl_->listener.reset();
    down.wait();
    impl_->server.reset();
}

}  // namespace quorate::broker
