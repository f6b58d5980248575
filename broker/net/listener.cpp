#include "broker/net/listener.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <climits>
#include <fmt/format.h>

#include "broker/net/connection_set.h"
#include "broker/net/stages/transport_stack.h"
#include "proto/base/addresses.h"
#include "proto/base/assert.h"

namespace quorate::broker {

namespace {

// New clients a turn: the established ones are waiting meanwhile.
constexpr int kAcceptsPerTurn = 64;
constexpr std::chrono::milliseconds kRetryInterval{100};
constexpr std::chrono::milliseconds kWaitingInterval{5};

bool in_last_quarter(uint64_t used, uint64_t capacity) {
    return used >= capacity - capacity / 4;
}

struct SocketAddress {
    sockaddr_storage storage{};
    socklen_t size = 0;
    bool dual_stack = false;  // an IPv6 socket that takes IPv4 as well

    [[nodiscard]] sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
    [[nodiscard]] const sockaddr* get() const {
        return reinterpret_cast<const sockaddr*>(&storage);
    }
};

Error failed(const ListenAddress& address, std::string_view what, int error) {
    std::string reason =
        error == EADDRINUSE ? "address in use" : std::generic_category().message(error);
    return {ErrorCode::Io,
            fmt::format("{}: {}{}{}", address.text(), what, what.empty() ? "" : ": ", reason)};
}

// False on a kernel that was built or booted without IPv6.
bool kernel_has_ipv6() {
    const UniqueFd probe(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return probe || errno != EAFNOSUPPORT;
}

Result<SocketAddress> resolve(const ListenAddress& address) {
    std::string host = address.host;
    const bool dual_stack = host == "*" && kernel_has_ipv6();
    if (host.empty() || host == "*") host = dual_stack ? "::" : "0.0.0.0";
    if (host == "localhost") host = "127.0.0.1";
    const Result<AddressList> found =
        resolve_host(host, std::to_string(address.port), Hosts::Numeric);
    if (!found.ok()) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: the host is not a numeric IP address", address.text())};
    }
    SocketAddress result;
    std::memcpy(&result.storage, (*found)->ai_addr, (*found)->ai_addrlen);
    result.size = (*found)->ai_addrlen;
    result.dual_stack = dual_stack;
    return result;
}

void set_option(int fd, int level, int name, int value) {
    setsockopt(fd, level, name, &value, sizeof(value));
}

// A refused flood shall not leave TIME_WAIT behind.
void reset_on_close(const UniqueFd& fd) {
    const linger reset{1, 0};
    setsockopt(fd.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
}

// A bound socket, or errno in `error`.
UniqueFd bind_socket(const SocketAddress& address, bool udp, bool share, int& error) {
    int family = address.get()->sa_family;
    UniqueFd fd(
        ::socket(family, (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd) {
        error = errno;
        return {};
    }
    // With UDP it would let any other process bind the same port.
    if (!udp) set_option(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
    if (share) set_option(fd.get(), SOL_SOCKET, SO_REUSEPORT, 1);
    if (family == AF_INET6)
        set_option(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, address.dual_stack ? 0 : 1);
    if (::bind(fd.get(), address.get(), address.size) == 0) return fd;
    error = errno;
    return {};
}

// True when somebody listens at the path; a socket that nobody answers is a leftover.
bool is_served(const sockaddr_un& address) {
    UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return fd &&
           ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
}

int highest_usable_descriptor(uint32_t reserved) {
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur > INT_MAX) return INT_MAX;
    auto descriptors = static_cast<int>(limit.rlim_cur);
    return descriptors - std::min(static_cast<int>(reserved), descriptors / 2);
}

}  // namespace

ListenerGroup::ListenerGroup(Passkey, ListenerOptions options)
    : options_(std::move(options)),
      seed_(system_seed()),
      connections_max_(options_.connections_max) {
    if (!options_.address.path.empty()) options_.websocket.path = options_.address.path;
}

ListenerGroup::~ListenerGroup() {
    if (unlink_on_close_) ::unlink(options_.address.path.c_str());
}

Result<std::unique_ptr<ListenerGroup>> ListenerGroup::open(ListenerOptions options,
                                                           std::size_t loops) {
    ASSERT(loops > 0, "a listener needs a loop");
    if (uses_tls(options.address.kind) && options.tls == nullptr) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: no certificate is configured", options.address.text())};
    }
    auto group = std::make_unique<ListenerGroup>(Passkey{}, std::move(options));
    bool is_unix = group->options_.address.kind == TransportKind::Unix;
    Status status = is_unix ? group->bind_unix() : group->bind_inet(loops);
    if (!status) return status.error();
    return group;
}

Status ListenerGroup::bind_inet(std::size_t loops) {
    Result<SocketAddress> resolved = resolve(options_.address);
    if (!resolved) return resolved.error();
    SocketAddress address = std::move(resolved).value();
    int error = 0;
    const bool udp = uses_udp(options_.address.kind);
    const auto learn_port = [&](const UniqueFd& fd) {
        if (options_.address.port != 0) return;
        getsockname(fd.get(), address.get(), &address.size);
        options_.address.port = PeerAddress::from(*address.get()).port;
    };
    // With SO_REUSEPORT a second broker of this user would share the port without a word: a socket
    // without it finds out. With UDP even port 0 can select a port that is shared.
    if (options_.address.port != 0 || udp) {
        const UniqueFd probe = bind_socket(address, udp, false, error);
        if (!probe) return failed(options_.address, "", error);
        learn_port(probe);
    }
    for (std::size_t i = 0; i < loops; ++i) {
        UniqueFd fd = bind_socket(address, udp, true, error);
        if (!fd) return failed(options_.address, "", error);
        learn_port(fd);
        sockets_.push_back(std::move(fd));
    }
    return {};
}

Status ListenerGroup::bind_unix() {
    const std::string& path = options_.address.path;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.empty() || path.size() >= sizeof(address.sun_path)) {
        return Error{
            ErrorCode::InvalidArgument,
            fmt::format("{}: the socket path is empty or too long", options_.address.text())};
    }
    std::memcpy(address.sun_path, path.data(), path.size());
    struct stat existing {};
    if (::lstat(path.c_str(), &existing) == 0) {
        if (!S_ISSOCK(existing.st_mode) || is_served(address))
            return failed(options_.address, "", EADDRINUSE);
        ::unlink(path.c_str());
    }
    UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd || ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0)
        return failed(options_.address, "", errno);
    unlink_on_close_ = true;
    // Nobody can connect before listen(), so the mode that bind() gave opens no gap.
    if (::chmod(path.c_str(), options_.socket_mode) != 0)
        return failed(options_.address, "cannot set socket_mode", errno);
    sockets_.push_back(std::move(fd));
    return {};
}

ListenerCounts ListenerGroup::counts() const {
    auto read = [](const std::atomic<uint64_t>& value) {
        return value.load(std::memory_order_relaxed);
    };
    ListenerCounts counts;
    counts.accepted = read(counts_.accepted);
    counts.connections = read(counts_.connections);
    counts.refused_full = read(counts_.refused_full);
    counts.refused_rate = read(counts_.refused_rate);
    counts.paused_rate = read(counts_.paused_rate);
    counts.paused_descriptors = read(counts_.paused_descriptors);
    counts.paused_handshakes = read(counts_.paused_handshakes);
    counts.refused_address = read(counts_.refused_address);
    return counts;
}

bool ListenerGroup::full() const {
    return enabled() && counts_.connections.load(std::memory_order_relaxed) >= connections_max();
}

UniqueFd ListenerGroup::take_socket(std::size_t loop) {
    return loop < sockets_.size() ? std::move(sockets_[loop]) : UniqueFd();
}

void ListenerGroup::set_allow_from(std::span<const std::string> ranges) {
    auto list = ranges.empty() ? nullptr : std::make_shared<const AllowList>(ranges);
    const std::lock_guard lock(allow_from_mutex_);
    allow_from_ = std::move(list);
}

std::shared_ptr<const AllowList> ListenerGroup::allow_from() const {
    const std::lock_guard lock(allow_from_mutex_);
    return allow_from_;
}

Listener::Listener(EventLoop& loop, ListenerGroup& group, std::size_t loop_number,
                   ConnectionHandler& handler, AcceptRouter* router)
    : loop_(loop),
      group_(group),
      handler_(handler),
      router_(router),
      socket_(group.take_socket(loop_number)),
      limiter_(group.options().connect_limits, system_seed()),
      retry_(loop, [this] { try_again(); }),
      next_look_(loop, [this] { let_waiting_in(); }),
      highest_descriptor_(highest_usable_descriptor(group.options().reserved_descriptors)) {}

Listener::~Listener() {
    stop();
}

Status Listener::start() {
    if (!socket_) return {};
    if (::listen(socket_.get(), group_.options().backlog) != 0)
        return failed(group_.options().address, "listen", errno);
    poll_ = std::make_unique<PollHandle>(loop_, socket_.get(), *this);
    if (!poll_->valid()) return failed(group_.options().address, "poll", EMFILE);
    update_watch();
    return {};
}

void Listener::stop() {
    retry_.stop();
    next_look_.stop();
    waiting_ = {};
    starved_ = {};
    poll_.reset();
    socket_.reset();
}

void Listener::set_limits(const ConnectLimits& limits, uint32_t reserved_descriptors) {
    limiter_.set_limits(limits);
    highest_descriptor_ = highest_usable_descriptor(reserved_descriptors);
}

void Listener::update_watch() {
    bool accepting = pause_ == Pause::None;
    if (poll_) poll_->watch(accepting ? PollHandle::kReadable : PollHandle::kNone);
}

void Listener::on_events(unsigned events) {
    static_cast<void>(events);
    const ListenerOptions& options = group_.options();
    for (int i = 0; i < kAcceptsPerTurn; ++i) {
        if (!make_room()) {
            pause_because(Pause::Crowd);
            return;
        }
        SocketAddress address;
        address.size = sizeof(address.storage);
        int fd =
            ::accept4(socket_.get(), address.get(), &address.size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            int error = errno;
            if (error == EINTR || error == ECONNABORTED || error == EPROTO) continue;
            if (error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM)
                pause_because(Pause::Descriptors);
            break;
        }
        AcceptedSocket accepted;
        accepted.socket = UniqueFd(fd);
        accepted.peer = PeerAddress::from(*address.get());
        accepted.listener = options.index;
        take_in(std::move(accepted));
        // Descriptors are given out lowest first: a high one says how many are in use.
        if (fd >= highest_descriptor_) {
            pause_because(Pause::Descriptors);
            return;
        }
    }
    update_watch();
}

bool Listener::allows(const PeerAddress& peer) {
    const ListenerOptions& options = group_.options();
    const auto allowed = group_.allow_from();
    if (!allowed || allowed->holds(peer)) return true;
    group_.counts_.refused_address.fetch_add(1, std::memory_order_relaxed);
    report(kAddressNotAllowed, peer, fmt::format("listeners[{}].allow_from", options.index));
    return false;
}

void Listener::note_too_fast(const PeerAddress& peer) {
    group_.counts_.refused_rate.fetch_add(1, std::memory_order_relaxed);
    report({"address_connect_rate_exceeded",
            "connection refused: connection rate per address exceeded"},
           peer, "limits.connect_rate_per_address");
}

HttpUpgrade::Refusal Listener::admit_forwarded(const PeerAddress& client) {
    if (!allows(client)) return {403, kProxiedAddressRefused};
    if (limiter_.admit(client, loop_.now()) == ConnectLimiter::Admission::Yes) return {};
    note_too_fast(client);
    return {429, "the address has opened too many connections"};
}

void Listener::take_in(AcceptedSocket accepted) {
    const ListenerOptions& options = group_.options();
    // Behind a proxy, its header decides.
    const bool proxied = options.proxy_protocol || options.trusts(accepted.peer);
    if (!proxied && !allows(accepted.peer)) return reset_on_close(accepted.socket);
    ListenerGroup::Atomics& counts = group_.counts_;
    bool is_inet = options.address.kind != TransportKind::Unix;
    using Admission = ConnectLimiter::Admission;
    Admission admission = Admission::Yes;
    if (is_inet && !proxied && !options.publish_api)
        admission = limiter_.admit(accepted.peer, loop_.now());
    // A handshake costs more than the answer is worth.
    accepted.too_fast = admission == Admission::Tell && !uses_tls(options.address.kind);
    if (admission != Admission::Yes && !accepted.too_fast) {
        note_too_fast(accepted.peer);
        return reset_on_close(accepted.socket);
    }
    accepted.count = OpenCount(counts.connections);
    if (!group_.enabled() || counts.connections.load(std::memory_order_relaxed) >
                                 group_.connections_max_.load(std::memory_order_relaxed)) {
        counts.refused_full.fetch_add(1, std::memory_order_relaxed);
        if (group_.enabled()) {
            report({"listener_connection_limit_reached",
                    "connection refused: the listener is at its connection limit"},
                   accepted.peer, fmt::format("listeners[{}].max_connections", options.index));
        }
        return;
    }
    counts.accepted.fetch_add(1, std::memory_order_relaxed);
    // Output is gathered by us; Nagle's delay on top of it costs 40 ms against delayed ACKs.
    if (is_inet) set_option(accepted.socket.get(), IPPROTO_TCP, TCP_NODELAY, 1);
    const uint64_t network = accepted.peer.network_hash(group_.seed_);
    const Pause general = obstacle();
    const Pause reason = general != Pause::None ? general : obstacle_for(network);
    if (reason == Pause::None && waiting_.empty()) return let_in(std::move(accepted));
    note_delay(reason, accepted.peer);
    if (waiting_.empty()) next_look_.start(kWaitingInterval);
    accepted.waits_since = loop_.now();
    waiting_.push(network, std::move(accepted));
}

bool Listener::make_room() {
    const ListenerOptions& options = group_.options();
    if (waiting_.size() < options.waiting_max) return true;
    const auto evicted = waiting_.evict_if([&](const AcceptedSocket& socket) {
        return loop_.now() - socket.waits_since >= options.waiting_stale;
    });
    if (!evicted) return false;
    group_.counts_.refused_rate.fetch_add(1, std::memory_order_relaxed);
    const char* scarce =
        uses_tls(options.address.kind) ? "limits.max_tls_handshakes" : "limits.max_unauthenticated";
    report({"pending_connection_evicted",
            "connection closed: too many connections from this address are waiting"},
           evicted->peer, obstacle() == Pause::Rate ? "limits.connect_rate" : scarce);
    return true;
}

void Listener::let_waiting_in() {
    for (int i = 0; i < kAcceptsPerTurn && obstacle() == Pause::None; ++i) {
        auto next = waiting_.pop_if(
            [this](uint64_t network) { return obstacle_for(network) == Pause::None; });
        if (!next) break;
        let_in(std::move(*next));
    }
    if (!waiting_.empty()) next_look_.start(kWaitingInterval);
}

void Listener::let_in(AcceptedSocket accepted) {
    limiter_.count_loop(loop_.now());
    accepted.newcomer = OpenCount(group_.newcomers(accepted.peer.network_hash(group_.seed_)));
    if (router_ != nullptr) {
        router_->on_accepted(std::move(accepted));
    } else {
        adopt(std::move(accepted));
    }
}

void Listener::adopt(AcceptedSocket accepted) {
    const ListenerOptions& options = group_.options();
    Connection::Origin origin;
    origin.socket = std::move(accepted.socket);
    origin.peer = accepted.peer;
    origin.listener = accepted.listener;
    origin.kind = options.address.kind;
    origin.count = std::move(accepted.count);
    origin.newcomer = std::move(accepted.newcomer);
    origin.too_fast = accepted.too_fast;
    TransportStack::Options stack;
    stack.proxy_protocol = options.proxy_protocol;
    if (stack.proxy_protocol) stack.allow_from = group_.allow_from();
    stack.peer = origin.peer;
    if (uses_tls(origin.kind)) stack.tls = options.tls->get();
    if (uses_websocket(origin.kind)) stack.websocket = &group_.options_.websocket;
    stack.frames_packets = options.frames_packets;
    if (stack.websocket != nullptr && options.trusts(origin.peer))
        stack.admit = [this](const PeerAddress& client) { return admit_forwarded(client); };
    if (stack.proxy_protocol || stack.tls || stack.websocket != nullptr) {
        origin.transport =
            std::make_unique<TransportStack>(std::move(stack), loop_.connections().pool());
    }
    loop_.connections().add(std::move(origin), handler_);
}

Listener::Pause Listener::obstacle() const {
    if (!limiter_.loop_ready(loop_.now())) return Pause::Rate;
    if (uses_tls(group_.options().address.kind) &&
        loop_.connections().open_handshakes() >= loop_.options().handshakes_open_max)
        return Pause::Handshakes;
    return Pause::None;
}

// Behind a proxy and on a Unix socket all clients look alike; as one address they take the same
// turns.
Listener::Pause Listener::obstacle_for(uint64_t network) const {
    const ListenerOptions& options = group_.options();
    if (group_.newcomers(network).load(std::memory_order_relaxed) <
        ListenerGroup::kNewcomersShare) {
        return Pause::None;
    }
    // Open handshakes share the processor and their connect timeout runs; waiting costs neither.
    if (uses_tls(options.address.kind) &&
        loop_.connections().open_handshakes() >= loop_.options().handshakes_open_max / 4) {
        return Pause::Handshakes;
    }
    const bool scarce = options.unauthenticated != nullptr &&
                        in_last_quarter(options.unauthenticated->load(std::memory_order_relaxed),
                                        limiter_.limits().unauthenticated_max);
    return scarce ? Pause::Unauthenticated : Pause::None;
}

void Listener::note_delay(Pause reason, const PeerAddress& peer) {
    ListenerGroup::Atomics& counts = group_.counts_;
    if (reason == Pause::Rate) {
        counts.paused_rate.fetch_add(1, std::memory_order_relaxed);
        report({"connection_delayed_by_rate", "connection delayed: too many new connections"}, peer,
               "limits.connect_rate");
    } else if (reason == Pause::Handshakes) {
        counts.paused_handshakes.fetch_add(1, std::memory_order_relaxed);
        report({"connection_delayed_by_handshakes",
                "connection delayed: too many open TLS handshakes"},
               peer, "limits.max_tls_handshakes");
    } else if (reason == Pause::Unauthenticated) {
        report({"connection_delayed_by_unauthenticated",
                "connection delayed: too many unauthenticated sockets"},
               peer, "limits.max_unauthenticated");
    }
}

void Listener::report(LogMessage message, const PeerAddress& peer, std::string_view option) const {
    if (report_) report_({message, peer.host(), option});
}

void Listener::pause_because(Pause reason) {
    pause_ = reason;
    if (reason == Pause::Descriptors) {
        starved_ = OpenCount(group_.starved_loops_);
        group_.counts_.paused_descriptors.fetch_add(1, std::memory_order_relaxed);
        report({"file_descriptors_exhausted",
                "connections delayed: out of file descriptors; raise the open file limit"},
               PeerAddress(), "limits.fd_reserve");
    }
    update_watch();
    retry_.start(kRetryInterval);
}

bool Listener::descriptors_left() const {
    UniqueFd lowest(::fcntl(socket_.get(), F_DUPFD_CLOEXEC, 0));
    return lowest && lowest.get() < highest_descriptor_;
}

void Listener::try_again() {
    bool gone = pause_ == Pause::Descriptors ? descriptors_left() : make_room();
    if (!gone) {
        retry_.start(kRetryInterval);
        return;
    }
    pause_ = Pause::None;
    starved_ = {};
    update_watch();
}

}  // namespace quorate::broker
