#include "broker/connector/opcua/connection.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>

namespace quorate::broker::connector::opcua {
namespace {

constexpr Milliseconds kCloseTime{500};
constexpr const char* kHandshakeLate = "the server has not answered the OPC UA handshake in time";
constexpr uint32_t kMaxNodesPerRead = 11705;
constexpr uint32_t kMaxNodesPerBrowse = 11710;
constexpr uint32_t kMaxMonitoredItemsPerCall = 11714;

Milliseconds steady_time() {
    return gateway::system_now().steady;
}

Error unreachable(std::string cause) {
    return {ErrorCode::Unavailable, std::move(cause)};
}

std::size_t limit_of(const DataValue& declared) {
    const gateway::Wide limit =
        declared.status.bad() || !declared.value.ok() ? 0 : gateway::widen(*declared.value);
    return limit >= 1 && limit < kOperationsMax ? static_cast<std::size_t>(limit) : kOperationsMax;
}

// `cause` is the name of a status, or what the socket has reported.
std::string explain_refusal(Client::Stage stage, const Login* login, const std::string& cause) {
    if (login == nullptr || stage == Client::Stage::Hello)
        return "the OPC UA handshake has failed: " + cause;
    const bool secure = login->security.policy != Policy::None;
    const bool of_certificate =
        cause.starts_with("BadCertificate") || cause == "BadSecurityChecksFailed";
    if (secure && (of_certificate || stage == Client::Stage::OpeningChannel)) {
        return fmt::format("the server {} the connector's certificate ({}); have it trust {}",
                           of_certificate ? "refused" : "seems to refuse", cause,
                           login->security.cert);
    }
    if (cause == "BadUserAccessDenied" || cause.starts_with("BadIdentityToken")) {
        return fmt::format("the server refused the {}: {}",
                           login->user.empty() ? "anonymous login" : "login of " + login->user,
                           cause);
    }
    return (cause.starts_with("Bad") ? "the server refused the session: "
                                     : "cannot open a session: ") +
           cause;
}

}  // namespace

Connection::Connection(const ServerSettings& settings, const Secrets& secrets,
                       const Interrupt& interrupt, Wait wait, Milliseconds end_by)
    : settings_(settings),
      secrets_(secrets),
      interrupt_(interrupt),
      wait_(std::move(wait)),
      end_by_(end_by) {}

bool Connection::stopped() const {
    if (close_by_) return steady_time() >= *close_by_;
    return interrupt_.requested() || steady_time() >= end_by_;
}

Milliseconds Connection::deadline() const {
    return close_by_.value_or(std::min(steady_time() + settings_.timeout, end_by_));
}

void Connection::wait_for(int fd, short events, Milliseconds until) {
    const bool interrupted = interrupt_.requested();
    if (close_by_ && interrupted) close_by_ = std::min(*close_by_, steady_time() + kCloseTime);
    const Milliseconds limit =
        std::max(std::min(until, close_by_.value_or(end_by_)) - steady_time(), Milliseconds(0));
    if (close_by_ && interrupted) {
        pollfd watched{fd, events, 0};
        ::poll(&watched, 1, static_cast<int>(limit.count()));
    } else if (wait_ && !close_by_) {
        wait_(fd, events, limit);
    } else {
        (void)interrupt_.wait(fd, events, limit);
    }
}

void Connection::serve(Milliseconds until) {
    const Transport& transport = client_->transport();
    if (!client_->loss() && !transport.closing())
        wait_for(transport.fd(), transport.events(), until);
    client_->serve();
}

Result<Reply> Connection::call(Request request) {
    const uint64_t ticket = client_->send(std::move(request));
    const Milliseconds began = steady_time();
    for (const Milliseconds until = deadline(); steady_time() < until && !stopped();) {
        serve(until);
        for (Reply& reply : client_->take()) {
            if (reply.ticket != ticket) continue;
            if (reply.status.bad()) return unreachable(reply.status.name);
            return std::move(reply);
        }
        if (client_->loss()) return unreachable(client_->loss()->cause);
    }
    return unreachable(fmt::format("no answer within {} ms",
                                   std::min(settings_.timeout, end_by_ - began).count()));
}

// connect_socket() only begins it, since its wait would not serve the connector's session.
Result<UniqueFd> Connection::dial(const addrinfo& peer) {
    UniqueFd socket(::socket(peer.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return io_error(errno);
    const Status begun = connect_socket(socket.get(), peer, interrupt_, Milliseconds(0));
    if (begun.ok()) return socket;
    if (begun.error().message != io_error(ETIMEDOUT).message) return begun.error();
    for (const Milliseconds until = deadline(); steady_time() < until && !stopped();) {
        wait_for(socket.get(), POLLOUT, until);
        if (::connect(socket.get(), peer.ai_addr, peer.ai_addrlen) == 0 || errno == EISCONN)
            return socket;
        if (errno != EALREADY) return io_error(errno);
    }
    return begun.error();
}

Result<UniqueFd> Connection::dial_any() {
    Result<AddressList> found =
        resolve(settings_.url.host, settings_.url.port, interrupt_, deadline() - steady_time());
    if (!found.ok()) return found.error();
    addresses_ = std::move(found).value();
    for (peer_ = addresses_.get();; peer_ = peer_->ai_next) {
        Result<UniqueFd> socket = dial(*peer_);
        if (socket.ok()) return socket;
        if (peer_->ai_next == nullptr || stopped())
            return unreachable("cannot connect: " + socket.error().message);
    }
}

bool Connection::await_stage(Client::Stage goal) {
    const Client& client = *client_;
    // A controller can take seconds for each step that uses its key.
    Client::Stage reached = client.stage();
    for (Milliseconds until = deadline(); !client.loss() && client.stage() < goal; serve(until)) {
        if (std::exchange(reached, client.stage()) != client.stage()) until = deadline();
        if (steady_time() >= until || stopped()) return false;
    }
    return true;
}

Result<bool> Connection::resume() {
    constexpr uint32_t kBrokenResumesMax = 2;
    if (!client_ || !client_->has_session()) return false;
    Result<UniqueFd> socket = dial_any();
    if (!socket.ok()) return socket.error();
    Client& client = *client_;
    client.start(std::move(socket).value());
    const bool in_time = await_stage(Client::Stage::Active);
    if (in_time && !client.loss()) {
        broken_resumes_ = 0;
        return true;
    }
    // A server that still holds the broken channel may have no room for a new one. One with a new
    // certificate may ignore the request.
    const bool refused = !client.loss() || (client.loss()->cause.starts_with("Bad") &&
                                            !client.loss()->cause.starts_with("BadTcp"));
    const std::string cause = client.loss()
                                  ? explain_refusal(client.stage(), nullptr, client.loss()->cause)
                                  : kHandshakeLate;
    client.abort();
    if (client.stage() == Client::Stage::Hello ||
        (!refused && ++broken_resumes_ <= kBrokenResumesMax))
        return unreachable(cause);
    broken_resumes_ = 0;
    return false;
}

Status Connection::handshake(UniqueFd socket, const Login* login) {
    Client& client = client_.emplace(limit_);
    has_login_ = login != nullptr;
    if (Status status = client.configure(settings_.url.text, login); !status.ok()) {
        client_.reset();
        return status;
    }
    client.start(std::move(socket));
    const Client::Stage goal = has_login_ ? Client::Stage::Active : Client::Stage::ChannelOpen;
    if (!await_stage(goal)) return unreachable(kHandshakeLate);
    if (!client.loss()) return {};
    return unreachable(explain_refusal(client.stage(), login, client.loss()->cause));
}

Result<std::vector<Endpoint>> Connection::discover() {
    Result<UniqueFd> socket = dial_any();
    if (!socket.ok()) return socket.error();
    if (Status status = handshake(std::move(socket).value(), nullptr); !status.ok())
        return status.error();
    Result<Reply> reply = call(GetEndpoints{settings_.url.text});
    if (!reply.ok()) return unreachable("cannot get the endpoints: " + reply.error().message);
    close();
    return std::move(reply->endpoints);
}

Result<Login> Connection::read_login() const {
    Login login{settings_.security, {}, {}, settings_.user, {}};
    if (login.security.policy != Policy::None) {
        Result<Identity> identity = read_identity(login.security, secrets_);
        if (!identity.ok()) return identity.error();
        login.identity = std::move(identity).value();
    }
    if (!login.user.empty()) {
        Result<std::string> password = secrets_.line(settings_.password_file);
        if (!password.ok()) return password.error();
        login.password = std::move(password).value();
    }
    return login;
}

Status Connection::complete_login(Login& login, const std::vector<Endpoint>& endpoints) {
    Result<EndpointChoice> choice = choose_endpoint(settings_, endpoints);
    if (!choice.ok()) return choice.error();
    login.endpoint = std::move(choice).value();
    std::string& certificate = login.endpoint.certificate;
    if (login.security.policy != Policy::None) {
        if (Status status = verify_server(certificate, settings_, secrets_, untrusted_);
            !status.ok())
            return status;
    } else if (login.endpoint.token_policy != Policy::None) {
        Result<Identity> identity = make_unused_identity();
        if (!identity.ok()) return identity.error();
        login.identity = std::move(identity).value();
    } else {
        return {};
    }
    Result<std::string> leaf = server_leaf(certificate);
    if (!leaf.ok()) return leaf.error();
    certificate = std::move(leaf).value();
    return {};
}

Status Connection::read_facts() {
    Result<Reply> reply = call(Read{{{standard_node(kNamespaceArray)},
                                     {standard_node(kMaxNodesPerRead)},
                                     {standard_node(kMaxMonitoredItemsPerCall)},
                                     {standard_node(kMaxNodesPerBrowse)}}});
    if (reply.ok() && reply->values[0].status.bad())
        reply = unreachable(reply->values[0].status.name);
    if (!reply.ok()) return unreachable("cannot read the namespaces: " + reply.error().message);
    std::vector<DataValue>& values = reply->values;
    client_->set_facts({std::move(values[0].texts), limit_of(values[1]), limit_of(values[2]),
                        limit_of(values[3])});
    return {};
}

Status Connection::open_session() {
    Result<Login> login = read_login();
    if (!login.ok()) return login.error();
    const Result<std::vector<Endpoint>> endpoints = discover();
    if (!endpoints.ok()) return endpoints.error();
    if (Status status = complete_login(*login, *endpoints); !status.ok()) return status;
    Result<UniqueFd> socket = dial(*peer_);
    if (!socket.ok()) return unreachable("cannot connect: " + socket.error().message);
    if (Status status = handshake(std::move(socket).value(), &*login); !status.ok()) return status;
    return read_facts();
}

Status Connection::open() {
    close();
    untrusted_.clear();
    Status status = open_session();
    if (!status.ok()) close();
    return status;
}

void Connection::end_session() {
    Client& client = *client_;
    if (client.loss()) {
        // The server works, so it still has the session. After any other loss, it may be gone.
        if (!client.loss()->garbled) return;
        Result<UniqueFd> socket = dial(*peer_);
        if (!socket.ok()) return;
        client.start(std::move(socket).value());
    } else if (client.stage() < Client::Stage::ChannelOpen) {
        return;
    }
    while (!client.loss() && client.stage() < Client::Stage::Active && !stopped())
        serve(deadline());
    if (client.loss() || client.stage() < Client::Stage::Active) return;
    // Without an answer, a write may still wait in the socket, and must not follow later.
    if (!call(CloseSession{}).ok()) client.abort();
}

void Connection::close() {
    if (!client_) return;
    // A controller can take seconds for the handshake of a new channel.
    const bool redials = client_->loss() && client_->loss()->garbled;
    close_by_ = std::max(steady_time() + kCloseTime, redials ? deadline() : Milliseconds(0));
    if (has_login_) end_session();
    client_->close_channel();
    client_.reset();
    close_by_.reset();
}

}  // namespace quorate::broker::connector::opcua
