#include "broker/console/console_server.h"

#include <algorithm>
#include <map>
#include <thread>
#include <utility>

#include <pthread.h>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "broker/console/browser_connection.h"
#include "broker/console/openapi.h"

namespace quorate::broker::console {
namespace {

constexpr LoopId kConsoleLoop{0xFFFE};     // not the number of any other loop
constexpr uint32_t kConnectionsMax = 128;  // of browsers, and as many of the REST API
// With the REST API, connections that have sent no request yet need room of their own.
constexpr uint32_t kConnectionsWithRestMax = 4 * kConnectionsMax;
constexpr uint32_t kConnectionsPerAddress = 48;  // a browser opens six
constexpr std::chrono::seconds kSuperviseEvery{1};

bool certificate_names(const TlsContext& context, const std::string& host) {
    X509* const leaf = SSL_CTX_get0_certificate(context.get());
    return context.identities().front()->names(host) ||
           (leaf != nullptr && X509_check_ip_asc(leaf, host.c_str(), 0) == 1);
}

RouterOptions router_options(const ConsoleOptions& from, AdminServer& admin) {
    RouterOptions options;
    options.hosts = from.hosts;
    if (from.hosts.empty()) {
        options.hosts = {"localhost", "127.0.0.1", "::1"};
        // Browsers let any page reach the wildcard addresses, which are nobody's name.
        if (from.host != "0.0.0.0" && from.host != "::") options.hosts.push_back(from.host);
        if (from.tls != nullptr) {
            options.other_host = [tls = from.tls](const std::string& host) {
                return certificate_names(*tls->get(), host);
            };
        }
    }
    options.tls = from.tls != nullptr;
    options.idle_timeout = from.idle_timeout;
    options.files = assets();
    options.holder_of = [&admin](std::string_view token) -> TokenHolder {
        const AdminLogin login = admin.log_in(token);
        if (login.accepted()) return TokenHolder{login.who, std::string(to_string(login.role))};
        Code code = Code::Unauthenticated;
        if (login.verdict == AdminLogin::Verdict::NoRole) code = Code::PermissionDenied;
        if (login.verdict == AdminLogin::Verdict::Unavailable) code = Code::Unavailable;
        return {.refusal = Failure{code, login.refusal}};
    };
    options.note = [&admin](const LoginEvent& event) {
        const std::string peer =
            (event.caller == Caller::Rest ? kRestPeerPrefix : kConsolePeerPrefix) +
            std::string(event.peer);
        admin.note({event.who, peer, event.act, "", event.answer, "", "", !event.who.empty()});
    };
    options.seed = system_seed();
    if (from.rest) {
        options.rest_bytes_max = AdminServer::kRequestBytesMax;
        options.openapi = openapi_document();
    }
    return options;
}

}  // namespace

class ConsoleServer::Impl final : private ConnectionHandler, private LoopHooks {
  public:
    Impl(std::unique_ptr<ListenerGroup> group, const ConsoleOptions& options, AdminServer& admin,
         MetricsShard& metrics, const Clock& clock)
        : group_(std::move(group)),
          proxies_(options.proxies),
          rest_(options.rest),
          jwt_header_(options.jwt_header),
          metrics_(metrics),
          loop_(kConsoleLoop, clock),
          router_(router_options(options, admin)),
          calls_(admin.console_channel(), options.streams_max, [this] { loop_.wakeup(); }),
          listener_(loop_, *group_, 0, *this) {
        loop_.set_hooks(this);
    }
    ~Impl() override {
        if (!thread_.joinable()) return;
        loop_.stop();
        thread_.join();
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    [[nodiscard]] Status start() {
        if (Status status = listener_.start(); !status.ok()) return status;
        thread_ = std::thread([this] {
            ::pthread_setname_np(::pthread_self(), "console");
            loop_.run();
        });
        return {};
    }
    [[nodiscard]] uint16_t port() const { return group_->port(); }

  private:
    // Without `seat`: whether it may wait for its first request.
    [[nodiscard]] bool has_room(const Connection& connection, std::optional<Caller> seat) const {
        const uint64_t network = connection.peer().network_hash(0);
        uint32_t all = 0;
        uint32_t same = 0;
        for (const auto& [other, browser] : browsers_) {
            if (other == &connection || (rest_ && browser.seat() != seat)) continue;
            ++all;
            if (other->peer().network_hash(0) == network) ++same;
        }
        if (seat && all >= kConnectionsMax) return false;
        if (proxies_ && proxies_->holds(connection.peer())) return true;
        // A back end opens its whole pool at once.
        const bool pool = rest_ && seat != Caller::Browser;
        return same < (pool ? kConnectionsMax : kConnectionsPerAddress);
    }

    void on_open(Connection& connection) override {
        if (!has_room(connection, std::nullopt)) {
            metrics_.add<Metric::ConsoleRequests>(ConsoleResult::Limited);
            return connection.abort();
        }
        connection.set_established();
        browsers_.try_emplace(
            &connection, connection,
            BrowserConnection::Parts{
                router_, calls_, metrics_, proxies_ ? &*proxies_ : nullptr, jwt_header_,
                [this, &connection](Caller seat) { return has_room(connection, seat); }});
    }
    std::size_t on_bytes(Connection& connection, ByteView bytes) override {
        if (const auto found = browsers_.find(&connection); found != browsers_.end())
            found->second.receive({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
        return bytes.size();
    }
    void on_writable(Connection& connection) override {
        if (const auto found = browsers_.find(&connection); found != browsers_.end())
            found->second.proceed();
    }
    void on_closed(Connection& connection, EndCause) override { browsers_.erase(&connection); }

    void on_wakeup() override {
        calls_.schedule();
        for (auto& [connection, browser] : browsers_)
            browser.proceed();
    }
    void on_tick(std::chrono::nanoseconds now) override {
        if (now - supervised_ < kSuperviseEvery) return;
        supervised_ = now;
        router_.expire(now);
        for (auto& [connection, browser] : browsers_)
            browser.supervise();
    }

    const std::unique_ptr<ListenerGroup> group_;
    const std::optional<TrustedProxies> proxies_;
    const bool rest_;
    const std::string jwt_header_;
    MetricsShard& metrics_;
    EventLoop loop_;
    Router router_;
    AdminCalls calls_;
    Listener listener_;
    std::map<Connection*, BrowserConnection> browsers_;
    std::chrono::nanoseconds supervised_{0};
    std::thread thread_;
};

// A thread of the admin server is still busy for a moment after its call has ended or was
// cancelled, so both limits have room to spare.
ConsoleShare ConsoleServer::admin_share(uint32_t streams_max) {
    constexpr int kEndingStreamsMax = 8;
    const int tails =
        static_cast<int>(streams_max + AdminCalls::kRestStreamsMax) + kEndingStreamsMax;
    constexpr std::size_t kCallsMax = AdminCalls::kRunningMax + AdminCalls::kRestRunningMax;
    return {tails + 3 * static_cast<int>(kCallsMax), tails};
}

ConsoleServer::ConsoleServer(Passkey, std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

ConsoleServer::~ConsoleServer() = default;

Result<std::unique_ptr<ConsoleServer>> ConsoleServer::open(const ConsoleOptions& options,
                                                           AdminServer& admin,
                                                           MetricsShard& metrics,
                                                           const Clock& clock) {
    ListenerOptions listen;
    listen.address.kind = options.tls != nullptr ? TransportKind::Https : TransportKind::Http;
    listen.address.host = options.host;
    listen.address.port = options.port;
    listen.tls = options.tls;
    listen.connections_max = options.rest ? kConnectionsWithRestMax : kConnectionsMax;
    listen.connect_limits.per_address = 0;  // open connections are limited instead
    listen.reserved_descriptors = options.reserved_descriptors;
    auto group = ListenerGroup::open(listen, 1);
    if (!group.ok()) return group.error();
    auto impl = std::make_unique<Impl>(std::move(group).value(), options, admin, metrics, clock);
    if (Status started = impl->start(); !started.ok()) return started.error();
    return std::make_unique<ConsoleServer>(Passkey{}, std::move(impl));
}

uint16_t ConsoleServer::port() const {
    return impl_->port();
}

}  // namespace quorate::broker::console
