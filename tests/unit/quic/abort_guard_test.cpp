#include "broker/edge/quic/abort_guard.h"

#include <array>
#include <csignal>
#include <cstdlib>

#include <ngtcp2/ngtcp2.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/catch.h"

namespace quorate::broker::quic {
namespace {

void fail_an_assertion_of_ngtcp2() {
    const std::array<uint8_t, NGTCP2_MAX_CIDLEN + 1> too_long{};
    ngtcp2_cid id{};
    ngtcp2_cid_init(&id, too_long.data(), too_long.size());
}

bool aborts_the_process(void (*call)()) {
    const pid_t child = ::fork();
    if (child == 0) {
        const rlimit no_core{};
        ::setrlimit(RLIMIT_CORE, &no_core);
        ::close(STDERR_FILENO);
        (void)std::signal(SIGABRT, SIG_DFL);
        call();
        std::_Exit(0);
    }
    int status = 0;
    return ::waitpid(child, &status, 0) == child && WIFSIGNALED(status) &&
           WTERMSIG(status) == SIGABRT;
}

TEST_CASE("a failed assertion of ngtcp2 returns to the innermost guard") {
    CHECK(guard_against_abort([] {}).empty());
    std::string_view inner;
    const std::string_view outer = guard_against_abort([&] {
        inner = guard_against_abort([] { fail_an_assertion_of_ngtcp2(); });
        fail_an_assertion_of_ngtcp2();
    });
    CHECK(inner.find("NGTCP2_MAX_CIDLEN") != std::string_view::npos);
    CHECK(outer == inner);
}

TEST_CASE("any other abort ends the process") {
    CHECK(aborts_the_process(fail_an_assertion_of_ngtcp2));
    CHECK(aborts_the_process([] { (void)guard_against_abort([] { std::abort(); }); }));
}

}  // namespace
}  // namespace quorate::broker::quic
