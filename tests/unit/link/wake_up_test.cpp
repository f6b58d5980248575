// What keeps threads from being woken must not hold a link up.
#include <atomic>
#include <future>
#include <string>

#include <linux/sockios.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/link/system/corked_socket.h"
#include "proto/base/inline_runner.h"
#include "tests/unit/catch.h"
#include "tests/unit/link/node.h"

namespace quorate::link {
namespace {

TEST_CASE("links go on while work that the link thread runs is blocked", "[link]") {
    struct Blocked final : InlineWork {
        void run_inline() noexcept override {
            entered = true;
            go_on.get_future().wait();
        }
        void wake_thread() noexcept override {}
        std::atomic<bool> entered{false};
        std::promise<void> go_on;
    } work;
    TestNode one(1);
    TestNode two(2);
    two.recorder.on_ask = [&work](const QuestionView& /*question*/, AnswerDoor answer) {
        (void)InlineRunner::defer(work);
        answer.answer(std::string("taken"));
    };
    two.knows({&one});
    one.knows({&two});
    REQUIRE(one.wait_up(two));
    REQUIRE(one.host().ask({two.address(), QuestionKind(1)}, "block", [](const auto&) {}).ok());
    REQUIRE(eventually([&work] { return work.entered.load(); }));
    CHECK(one.push(two, TrafficClass::Consensus, "heartbeat"));
    CHECK(eventually([&] { return !two.received(one, TrafficClass::Consensus).empty(); }));
    work.go_on.set_value();
}

TEST_CASE("a corked socket sends at each flush and stays corked", "[link]") {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* name = static_cast<sockaddr*>(static_cast<void*>(&address));
    socklen_t size = sizeof(address);
    const int listening = ::socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(::bind(listening, name, size) == 0);
    REQUIRE(::listen(listening, 1) == 0);
    REQUIRE(::getsockname(listening, name, &size) == 0);
    const int dialer = ::socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(::connect(dialer, name, size) == 0);
    const int acceptor = ::accept(listening, nullptr, nullptr);
    const auto unsent = [acceptor] {
        int bytes = -1;
        (void)::ioctl(acceptor, SIOCOUTQNSD, &bytes);
        return bytes;
    };
    {
        const CorkedSocket cork(::dup(acceptor));
        // The kernel lifts a cork after 200 ms, so a slow machine may need several attempts.
        for (int round = 0; round < 2; ++round) {
            CHECK(eventually([&] { return ::send(acceptor, "x", 1, 0) == 1 && unsent() > 0; }));
            cork.flush();
            CHECK(unsent() == 0);
        }
    }
    for (const int each : {acceptor, dialer, listening})
        ::close(each);
}

}  // namespace
}  // namespace quorate::link
