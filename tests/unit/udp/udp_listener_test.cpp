#include "broker/edge/udp/udp_listener.h"

#include <functional>
#include <thread>

#include "broker/frontend/front_end.h"
#include "tests/unit/udp/support.h"

namespace quorate::broker::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

struct EchoHandler final : UdpHandler {
    explicit EchoHandler(UdpHost& own) : host(own) {}

    void on_datagram(const UdpPath& path, ByteView datagram) override {
        received.push_back(text(datagram));
        last = path;
        host.send(path, datagram);
    }
    void work() override { works += 1; }
    std::optional<nanoseconds> flush() override { return std::nullopt; }
    void close_all() override { host.send(last, datagram_of("bye")); }

    UdpHost& host;
    std::vector<std::string> received;
    UdpPath last;
    int works = 0;
};

// The listeners of one group on two loops, which the test's thread turns. Stands in for the
// front-end's end of a turn, which needs a cluster.
class UdpRig {
  public:
    explicit UdpRig(const FrontEndOptions& options = {}) {
        for (uint16_t i = 0; i < 2; ++i) {
            Side& side = *sides_.emplace_back(std::make_unique<Side>(*this, i, options));
            listeners.push_back(
                std::make_unique<UdpListener>(side.loop, side.front_end, *group, 64));
            side.endpoint = listeners.back().get();
            auto handler = std::make_unique<EchoHandler>(*listeners.back());
            handlers.push_back(handler.get());
            REQUIRE(listeners.back()->start(std::move(handler)).ok());
        }
        UdpListener::join(listeners);
    }

    bool until(const std::function<bool()>& done) {
        const auto deadline = clock.now() + std::chrono::seconds(10);
        while (!done()) {
            if (clock.now() > deadline) return false;
            for (const auto& side : sides_)
                side->loop.run_once(milliseconds(1));
        }
        return true;
    }
    [[nodiscard]] EventLoop& loop(std::size_t number) { return sides_[number]->loop; }
    [[nodiscard]] PeerAddress address() const { return udp_address("127.0.0.1", group->port()); }
    [[nodiscard]] std::size_t received() const {
        return handlers[0]->received.size() + handlers[1]->received.size();
    }
    [[nodiscard]] uint64_t dropped(DatagramDrop cause) const {
        return metrics.value<Metric::DatagramsDropped>(cause);
    }

    SystemClock clock;
    Metrics metrics;
    NodeStatus status;
    std::unique_ptr<ListenerGroup> group = bind_udp(plain(TransportKind::MqttSn), 2);

  private:
    struct Side final : LoopHooks {
        Side(UdpRig& rig, uint16_t number, const FrontEndOptions& options)
            : loop(LoopId(number), rig.clock),
              front_end(loop, options, rig.status, rig.metrics.make_shard(),
                        Log(*rig.logger_, "mqtt"), 1) {
            loop.set_hooks(this);
        }
        void before_poll() override {
            endpoint->work();
            endpoint->flush();
        }
        void after_poll() override { before_poll(); }

        EventLoop loop;
        FrontEnd front_end;
        Endpoint* endpoint = nullptr;
    };

    std::unique_ptr<Logger> logger_ = Logger::open({}).value();
    std::vector<std::unique_ptr<Side>> sides_;

  public:
    std::vector<std::unique_ptr<UdpListener>> listeners;
    std::vector<EchoHandler*> handlers;
};

}  // namespace

TEST_CASE("empty, oversized and foreign datagrams are counted and reach no handler", "[udp]") {
    UdpRig rig;
    rig.group->set_allow_from(std::vector<std::string>{"127.0.0.0/31"});
    for (const auto& each : rig.listeners)
        each->reconfigure();
    UdpPeer("127.0.0.2").send(rig.address(), "foreign");
    REQUIRE(rig.until([&] { return rig.dropped(DatagramDrop::NotAllowed) == 1; }));
    UdpPeer peer;
    for (const std::size_t size : {0U, 65U, 64U})
        peer.send(rig.address(), std::string(size, 'x'));
    REQUIRE(rig.until([&] { return rig.received() == 1; }));
    CHECK(peer.receive().front().bytes.size() == 64);
    CHECK(rig.dropped(DatagramDrop::Malformed) == 1);
    CHECK(rig.dropped(DatagramDrop::Oversized) == 1);
    CHECK(rig.metrics.value<Metric::BytesSent>(TransportLabel::MqttSn) == 64);
}

TEST_CASE("a stopped listener admits nobody, serves its peers and sends its last output", "[udp]") {
    UdpRig rig;
    for (const auto& each : rig.listeners) {
        each->stop_listening();
        CHECK_FALSE(each->listening());
        CHECK_FALSE(each->admit(udp_address("127.0.0.1")));
    }
    UdpPeer peer;
    peer.send(rig.address(), "ping");
    REQUIRE(rig.until([&] { return rig.received() == 1; }));
    CHECK(text(peer.receive().front().bytes) == "ping");
    rig.listeners[rig.handlers[0]->received.empty() ? 1 : 0]->close_all();
    CHECK(text(peer.receive().front().bytes) == "bye");
}

TEST_CASE("max_connections and the switch of a listener hold across its loops", "[udp]") {
    UdpRig rig;
    const PeerAddress peer = udp_address("127.0.0.1");
    rig.group->set_connections_max(1);
    auto held = rig.listeners[0]->admit(peer);
    REQUIRE(held);
    CHECK_FALSE(rig.listeners[1]->admit(peer));
    held.reset();
    CHECK(rig.listeners[1]->admit(peer));
    rig.group->set_enabled(false);
    CHECK_FALSE(rig.listeners[1]->admit(peer));
    const ListenerCounts counts = rig.group->counts();
    CHECK(counts.accepted == 2);
    CHECK(counts.refused_full == 2);
    CHECK(counts.connections == 0);
}

TEST_CASE("connect rates refuse an address first, and then everybody", "[udp]") {
    FrontEndOptions options;
    options.connect_limits = {3, 2, std::chrono::hours(1), std::chrono::hours(1)};
    UdpRig rig(options);
    UdpListener& host = *rig.listeners[0];
    CHECK(host.admit(udp_address("127.0.0.1", 1)));
    CHECK(host.admit(udp_address("127.0.0.1", 2)));
    CHECK_FALSE(host.admit(udp_address("127.0.0.1", 3)));
    CHECK(rig.group->counts().refused_rate == 1);
    int admitted = 0;
    for (const char* other : {"127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"})
        admitted += host.admit(udp_address(other)) ? 1 : 0;
    CHECK(admitted == 1);
}

TEST_CASE("the last room for unauthenticated clients is kept for other addresses", "[udp]") {
    FrontEndOptions options;
    options.unauthenticated_max = 100;
    UdpRig rig(options);
    UdpListener& host = *rig.listeners[0];
    rig.status.unauthenticated = 80;
    std::vector<UdpAdmission> held;
    while (auto admitted = host.admit(udp_address("127.0.0.1")))
        held.push_back(std::move(*admitted));
    CHECK(held.size() == 32);
    // Two, because one address may share its counter with the first.
    CHECK((host.admit(udp_address("127.0.0.2")) || host.admit(udp_address("127.0.0.3"))));
    rig.status.unauthenticated = 100;
    CHECK_FALSE(host.admit(udp_address("127.0.0.4")));
}

TEST_CASE("answers to strangers and handshake steps are bounded", "[udp]") {
    UdpRig rig;
    UdpListener& host = *rig.listeners[0];
    uint32_t answers = 0;
    while (host.may_answer_stranger(udp_address("127.0.0.1")))
        answers += 1;
    CHECK(answers == UdpLimits::kAnswersPerAddress);
    for (int i = 0; i < 10'000; ++i) {
        const std::string other =
            "127.1." + std::to_string(i / 100) + "." + std::to_string(i % 100);
        answers += host.may_answer_stranger(udp_address(other)) ? 1U : 0U;
    }
    CHECK(answers == UdpLimits::kAnswersPerLoop);
    uint32_t steps = 0;
    while (host.may_compute_handshake())
        steps += 1;
    CHECK(steps == EventLoopOptions().handshakes_per_turn);
    host.flush();
    CHECK(host.may_compute_handshake());
}

TEST_CASE("forwarded datagrams reach the other loop in order, as far as they fit", "[udp]") {
    UdpRig rig;
    UdpPeer peer;
    const UdpPath path{udp_address("127.0.0.1", peer.port()), rig.address(), 0};
    std::vector<std::string> sent;
    for (std::size_t i = 0; i < UdpListener::kForwardedMax + 3; ++i)
        rig.listeners[0]->forward(1, path, datagram_of(sent.emplace_back(std::to_string(i))));
    sent.resize(UdpListener::kForwardedMax);
    REQUIRE(rig.until([&] { return rig.received() > 0; }));
    CHECK(rig.handlers[1]->received == sent);
    CHECK(rig.handlers[1]->last == path);
    CHECK(rig.dropped(DatagramDrop::Overload) == 3);
    CHECK(peer.receive().front().path.peer == rig.address());
}

TEST_CASE("a request for work is served before the loop sleeps", "[udp]") {
    UdpRig rig;
    const auto works_in_a_turn = [&rig] {
        rig.handlers[0]->works = 0;
        rig.loop(0).run_once(milliseconds(0));
        return rig.handlers[0]->works;
    };
    REQUIRE(rig.until([&] { return works_in_a_turn() == 1; }));
    rig.listeners[0]->request_work();
    CHECK(works_in_a_turn() > 1);
}

TEST_CASE("the deadline timer keeps the earliest deadline, whichever thread sets it", "[udp]") {
    UdpRig rig;
    int fired = 0;
    DeadlineTimer timer(rig.loop(0), [&fired] { fired += 1; });
    REQUIRE(timer.valid());
    const nanoseconds start = rig.clock.now();
    std::thread([&] {
        timer.wake_by(start + std::chrono::hours(1));
        timer.wake_by(start + milliseconds(20));
        timer.wake_by(start + std::chrono::hours(2));
    }).join();
    REQUIRE(rig.until([&] { return fired == 1; }));
    CHECK(rig.clock.now() - start >= milliseconds(20));
    timer.wake_by(start);
    CHECK(rig.until([&] { return fired == 2; }));
}

TEST_CASE("a deadline wakes the host that polls a guest loop", "[udp]") {
    UdpRig rig;
    bool fired = false;
    EventLoop& loop = rig.loop(0);
    DeadlineTimer timer(loop, [&fired] { fired = true; });
    static_cast<void>(loop.run_for_host());
    timer.wake_by(rig.clock.now() + milliseconds(5));
    while (!fired) {
        pollfd readable{loop.poll_descriptor(), POLLIN, 0};
        REQUIRE(::poll(&readable, 1, 10'000) == 1);
        static_cast<void>(loop.run_for_host());
    }
}

}  // namespace quorate::broker::test
