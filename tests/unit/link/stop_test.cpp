// A host stops whatever is under way. QUORATE_LINK_STOPS sets the number of rounds.
#include <atomic>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/link/node.h"

namespace {

using namespace quorate;
using namespace quorate::link;

// Offers items and asks questions until it is destroyed.
class Chatter {
  public:
    Chatter(TestNode& from, const TestNode& to)
        : thread_([this, &from, node = to.id(), address = to.address()] {
              const std::string item(2000, 'x');
              while (!over_) {
                  (void)from.host().gather({node, TrafficClass::Publishes}, as_bytes(item));
                  from.host().flush();
                  const Status sent = from.host().ask({address, QuestionKind(1)}, "q",
                                                      [this](const auto&) { ++answered; });
                  if (sent.ok()) ++asked;
                  std::this_thread::yield();
              }
          }) {}
    ~Chatter() {
        over_ = true;
        thread_.join();
    }
    Chatter(const Chatter&) = delete;
    Chatter& operator=(const Chatter&) = delete;
    Chatter(Chatter&&) = delete;
    Chatter& operator=(Chatter&&) = delete;

    std::atomic<uint64_t> asked{0};
    std::atomic<uint64_t> answered{0};

  private:
    std::atomic<bool> over_{false};
    std::thread thread_;
};

// Forwards TCP connections to a loopback port. freeze() makes it neither read nor close those that
// are open, like a host that has vanished.
class FreezingRelay {
  public:
    explicit FreezingRelay(uint16_t target)
        : target_(target), listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
        sockaddr_in at = loopback(0);
        socklen_t size = sizeof(at);
        REQUIRE(::bind(listener_, generic(at), size) == 0);
        REQUIRE(::listen(listener_, 16) == 0);
        ::getsockname(listener_, generic(at), &size);
        port_ = ntohs(at.sin_port);
        thread_ = std::thread([this] { run(); });
    }
    ~FreezingRelay() {
        over_ = true;
        thread_.join();
        for (const int each : sockets_)
            ::close(each);
        ::close(listener_);
    }
    FreezingRelay(const FreezingRelay&) = delete;
    FreezingRelay& operator=(const FreezingRelay&) = delete;
    FreezingRelay(FreezingRelay&&) = delete;
    FreezingRelay& operator=(FreezingRelay&&) = delete;

    [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
    void freeze() { freeze_ = true; }

  private:
    static sockaddr_in loopback(uint16_t port) {
        sockaddr_in at{};
        at.sin_family = AF_INET;
        at.sin_port = htons(port);
        at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        return at;
    }
    static sockaddr* generic(sockaddr_in& at) {
        return static_cast<sockaddr*>(static_cast<void*>(&at));
    }
    void run() {
        std::vector<pollfd> watched{{listener_, POLLIN, 0}};  // then pairs
        std::vector<char> bytes(1 << 16);
        while (!over_) {
            if (freeze_.exchange(false)) watched.resize(1);
            if (::poll(watched.data(), watched.size(), 5) <= 0) continue;
            for (std::size_t i = 1; i < watched.size(); ++i) {
                if (watched[i].revents == 0) continue;
                pollfd& other = watched[i % 2 == 1 ? i + 1 : i - 1];
                const ssize_t size = ::read(watched[i].fd, bytes.data(), bytes.size());
                if (size > 0) ::send(other.fd, bytes.data(), std::size_t(size), MSG_NOSIGNAL);
                if (size <= 0) watched[i].fd = other.fd = -1;
            }
            if (watched.front().revents == 0) continue;
            sockaddr_in to = loopback(target_);
            for (const int each :
                 {::accept(listener_, nullptr, nullptr), ::socket(AF_INET, SOCK_STREAM, 0)}) {
                sockets_.push_back(each);
                watched.push_back({each, POLLIN, 0});
            }
            if (::connect(sockets_.back(), generic(to), sizeof(to)) != 0)
                ::shutdown(sockets_[sockets_.size() - 2], SHUT_RDWR);
        }
    }

    const uint16_t target_;
    const int listener_;
    uint16_t port_ = 0;
    std::vector<int> sockets_;
    std::atomic<bool> over_{false};
    std::atomic<bool> freeze_{false};
    std::thread thread_;
};

// The dialer's socket towards that address takes next to nothing from now on.
void shrink_send_buffers(const std::string& address) {
    for (int each = 0; each < 1024; ++each) {
        sockaddr_in peer{};
        socklen_t size = sizeof(peer);
        if (::getpeername(each, static_cast<sockaddr*>(static_cast<void*>(&peer)), &size) != 0 ||
            !address.ends_with(":" + std::to_string(ntohs(peer.sin_port)))) {
            continue;
        }
        const int bytes = 4096;
        ::setsockopt(each, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
    }
}

}  // namespace

TEST_CASE("a write that waits for a vanished peer holds up neither a new stream nor the stop",
          "[link]") {
    TestNode one(1);
    TestNode two(2);
    FreezingRelay relay(two.host().port());
    two.knows({&one});
    one.host().set_members({{two.id(), "n2", {relay.address()}}});
    const auto block_a_write = [&] {
        REQUIRE(one.wait_up(two));
        shrink_send_buffers(relay.address());
        relay.freeze();
        const std::string item(std::size_t{3} << 20U, 'x');
        for (int i = 0; i < 3; ++i)
            (void)one.send(two, TrafficClass::Publishes, item);
        const std::size_t before = one.recorder.heard().down.size();
        REQUIRE(one.recorder.wait([&](const auto& heard) { return heard.down.size() > before; }));
    };
    const auto ups = [&] { return one.recorder.heard().up.size(); };
    REQUIRE(eventually([&] { return ups() == 6; }));
    block_a_write();
    REQUIRE(eventually([&] { return ups() >= 9; }));
    block_a_write();
    one.host().stop();
}

TEST_CASE("hosts stop amid dials, writes and questions, and every question is answered", "[link]") {
    const char* given = std::getenv("QUORATE_LINK_STOPS");
    const uint64_t rounds = given != nullptr ? std::strtoull(given, nullptr, 10) : 40;
    Random random(rounds);
    for (uint64_t round = 0; round < rounds; ++round) {
        const auto few = [](LinkOptions& options) {
            options.questions_max = 4;
            options.question_bytes_max = 128U << 10U;
        };
        TestNode one(1, 1, few);
        TestNode two(2, 1, few);
        one.knows({&two});
        two.knows({&one});
        const Chatter forth(one, two);
        const Chatter back(two, one);
        const uint64_t answers = random.below(12);
        REQUIRE(eventually([&] { return forth.answered >= answers; }));
        if (random.below(2) == 0) {
            std::thread other([&] { two.host().stop(); });
            one.host().stop();
            other.join();
        } else {
            one.host().stop();
            two.host().stop();
        }
        REQUIRE(eventually(
            [&] { return forth.asked == forth.answered && back.asked == back.answered; }));
    }
}
