#include "cluster/link/transport.h"

#include <atomic>
#include <mutex>
#include <utility>

#include <absl/synchronization/mutex.h>
#include <arpa/inet.h>
#include <grpc/grpc.h>
#include <grpc/grpc_security_constants.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <netinet/in.h>
#include <quorate/v1/link.grpc.pb.h>

#include "cluster/link/system/tls_files.h"
#include "cluster/link/wire/batch.h"
#include "proto/base/number.h"
#include "proto/quorate/library_log.h"

namespace quorate::link {

namespace {

// gRPC's message limit is on the whole envelope; an item and its envelope fit with room to spare.
constexpr int kMessageMax = static_cast<int>(kMessageBytesMax);
constexpr int kStreamsMax = 128;
constexpr int kConnectMs = 5000;
constexpr int kReconnectMs = 100;
constexpr int kKeepaliveMs = 24 * 3600 * 1000;
constexpr int kUnacknowledgedMs = 3000;  // as LinkOptions::silence_max
constexpr int kIdleConnectionMs = 10'000;
constexpr unsigned kReloadSeconds = 1;
constexpr int kIdentityOnly = 1;  // bit of "no compression" in the set of algorithms

using TlsOptions = grpc::experimental::TlsCredentialsOptions;

void share_files(const LinkTlsFiles& files, TlsOptions& options) {
    // style-exempt(shared_ptr): what gRPC's options take.
    auto provider = std::make_shared<grpc::experimental::FileWatcherCertificateProvider>(
        files.key, files.cert, files.ca, kReloadSeconds);
    options.set_certificate_provider(std::move(provider));
    options.watch_root_certs();
    options.watch_identity_key_cert_pairs();
}

grpc::ChannelArguments channel_arguments() {
    grpc::ChannelArguments out;
    out.SetMaxReceiveMessageSize(kMessageMax);
    out.SetMaxSendMessageSize(kMessageMax);
    out.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    out.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    out.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
    out.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
    // The time limit of a connect, which gRPC goes on with after its call was cancelled.
    out.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectMs);
    // A call whose connection closes before it is sent waits for gRPC to connect again.
    out.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectMs);
    // Cancelling a call does not end a write that waits for the socket, so a peer that has vanished
    // would hold its stream, and a stop, until TCP gives up. With keepalive on, gRPC sets
    // TCP_USER_TIMEOUT to the keepalive timeout; the pings themselves are not needed.
    out.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
    out.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kUnacknowledgedMs);
    out.SetInt(GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET, kIdentityOnly);
    return out;
}

std::atomic<uint64_t> failed_handshakes{0};

// What matters comes back as a status, and is logged by us; of a stranger's handshake there is no
// other sign than this line.
void drop_line(std::string_view line) {
    if (line.starts_with("Handshake failed")) ++failed_handshakes;
}

std::string target_of(const HostAndPort& address) {
    const bool six = address.host.find(':') != std::string::npos;
    return (six ? "ipv6:" : "ipv4:") + join_address(address);
}

}  // namespace

struct Transport::Impl {
    std::string listen;
    bool tls = false;
    bool plain_anywhere = false;
    // style-exempt(shared_ptr): what gRPC hands out and takes.
    std::shared_ptr<grpc::ServerCredentials> server{};
    // style-exempt(shared_ptr): as above.
    std::shared_ptr<grpc::ChannelCredentials> client{};
    v1::Link::AsyncService service{};
    std::unique_ptr<grpc::Server> running{};
    BoundedPort port{kStrangersMax};
};

void silence_grpc() {
    divert_library_log(&drop_line);
}

uint64_t take_failed_handshakes() {
    return failed_handshakes.exchange(0);
}

Transport::Transport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Transport::~Transport() = default;

Result<std::unique_ptr<Transport>> Transport::create(const LinkOptions& options) {
    const HostAndPort address = split_address(options.listen);
    if (!is_numeric(address.host)) {
        return Error{ErrorCode::InvalidArgument,
                     "cluster.listen: expected an IP address and a port, got " + options.listen};
    }
    silence_grpc();
    // Without this gRPC shuts down with its last object, and waits for connects that hang.
    static std::once_flag initialized;
    std::call_once(initialized, grpc_init);
    // Some distributions build Abseil so that each lock of gRPC's looks for cycles among locks.
    absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
    auto impl = std::make_unique<Impl>();
    impl->listen = options.listen;
    if (!options.tls) {
        if (!is_loopback(address.host) && !options.allow_plaintext) {
            return Error{ErrorCode::InvalidArgument, "cluster.listen: " + options.listen +
                                                         " is reachable from other machines; set "
                                                         "cluster.tls or cluster.allow_plaintext"};
        }
        impl->plain_anywhere = options.allow_plaintext;
        impl->server = grpc::InsecureServerCredentials();
        impl->client = grpc::InsecureChannelCredentials();
        return std::make_unique<Transport>(std::move(impl));
    }
    if (Status checked = check_tls_files(*options.tls, options.self); !checked) {
        return checked.error();
    }
    const LinkTlsFiles& files = *options.tls;
    grpc::experimental::TlsServerCredentialsOptions server(nullptr);
    share_files(files, server);
    server.set_cert_request_type(GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
    grpc::experimental::TlsChannelCredentialsOptions client;
    share_files(files, client);
    client.set_verify_server_certs(true);
    client.set_check_call_host(false);
    // The chain is verified all the same; this one only looks at host names.
    // style-exempt(shared_ptr): what gRPC's options take.
    auto any_host = std::make_shared<grpc::experimental::NoOpCertificateVerifier>();
    client.set_certificate_verifier(std::move(any_host));
    impl->tls = true;
    impl->server = grpc::experimental::TlsServerCredentials(server);
    impl->client = grpc::experimental::TlsCredentials(client);
    return std::make_unique<Transport>(std::move(impl));
}

Result<Transport::Listening> Transport::listen() {
    Listening out;
    grpc::ServerBuilder builder;
    const Error taken{ErrorCode::Io,
                      "cluster.listen: cannot listen on " + impl_->listen +
                          "; the address is in use or does not belong to this machine"};
    if (!impl_->port.listen(impl_->server, impl_->listen, builder)) return taken;
    builder.RegisterService(&impl_->service);
    builder.SetMaxReceiveMessageSize(kMessageMax);
    builder.SetMaxSendMessageSize(kMessageMax);
    builder.AddChannelArgument(GRPC_COMPRESSION_CHANNEL_ENABLED_ALGORITHMS_BITSET, kIdentityOnly);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kStreamsMax);
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, 5000);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleConnectionMs);
    out.queue = builder.AddCompletionQueue();
    impl_->running = builder.BuildAndStart();
    if (impl_->running == nullptr) {
        out.queue->Shutdown();
        void* tag = nullptr;
        bool ok = false;
        while (out.queue->Next(&tag, &ok)) {
        }
        return taken;
    }
    impl_->port.start();
    out.port = impl_->port.port();
    return out;
}

BoundedPort& Transport::port() {
    return impl_->port;
}

void Transport::close() {
    impl_->port.sever();
    if (impl_->running != nullptr) impl_->running->Shutdown(std::chrono::system_clock::now());
}

void Transport::request_stream(grpc::ServerContext& context, ConnectStream& stream,
                               grpc::ServerCompletionQueue& queue, void* tag) {
    impl_->service.RequestConnect(&context, &stream, &queue, &queue, tag);
}

void Transport::request_question(const AskRoom& room, grpc::ServerCompletionQueue& queue,
                                 void* tag) {
    impl_->service.RequestAsk(&room.context, &room.question, &room.writer, &queue, &queue, tag);
}

// style-exempt(shared_ptr): gRPC hands out channels in no other way.
std::shared_ptr<grpc::Channel> Transport::dial(const std::string& address) const {
    const HostAndPort split = split_address(address);
    if (!is_numeric(split.host)) return nullptr;
    if (!impl_->tls && !impl_->plain_anywhere && !is_loopback(split.host)) return nullptr;
    return grpc::CreateCustomChannel(target_of(split), impl_->client, channel_arguments());
}

Proof Transport::proof_of(
    // style-exempt(shared_ptr): what gRPC hands out.
    const std::shared_ptr<const grpc::AuthContext>& context) const {
    Proof proof;
    proof.tls = impl_->tls;
    if (!proof.tls || context == nullptr || !context->IsPeerAuthenticated()) return proof;
    for (const grpc::string_ref& uri : context->FindPropertyValues(GRPC_PEER_URI_PROPERTY_NAME)) {
        proof.uris.emplace_back(uri.data(), uri.size());
    }
    return proof;
}

HostAndPort split_address(const std::string& address) {
    const std::size_t colon = address.rfind(':');
    if (colon == std::string::npos || colon == 0) return {};
    HostAndPort out{address.substr(0, colon), 0};
    if (!read_number(address.substr(colon + 1), out.port)) return {};
    if (out.host.front() == '[' && out.host.back() == ']') {
        out.host = out.host.substr(1, out.host.size() - 2);
    } else if (out.host.find(':') != std::string::npos) {
        return {};
    }
    return out;
}

std::string join_address(const HostAndPort& address) {
    const bool six = address.host.find(':') != std::string::npos;
    return (six ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

bool is_numeric(const std::string& host) {
    in6_addr room{};
    return ::inet_pton(AF_INET, host.c_str(), &room) == 1 ||
           ::inet_pton(AF_INET6, host.c_str(), &room) == 1;
}

bool is_loopback(const std::string& host) {
    in_addr four{};
    if (::inet_pton(AF_INET, host.c_str(), &four) == 1) return (ntohl(four.s_addr) >> 24U) == 127;
    in6_addr six{};
    return ::inet_pton(AF_INET6, host.c_str(), &six) == 1 && IN6_IS_ADDR_LOOPBACK(&six);
}

}  // namespace quorate::link
