#include "broker/connector/api/dialer.h"

#include <atomic>
#include <thread>

#include <netdb.h>

#include "tests/unit/catch.h"
#include "tests/unit/connector_api/no_threads.h"

namespace {

std::atomic<bool> dns_answers{true};

}  // namespace

// Replaces the system's resolver in this program. It knows no name.
extern "C" int getaddrinfo(const char* /*host*/, const char* /*port*/, const addrinfo* hints,
                           addrinfo** /*found*/) {
    if ((hints->ai_flags & AI_NUMERICHOST) == 0) dns_answers.wait(false);
    return EAI_NONAME;
}

namespace quorate::broker::connector {
namespace {

using namespace std::chrono_literals;

struct SilentDns {
    SilentDns() { dns_answers = false; }
    ~SilentDns() {
        dns_answers = true;
        dns_answers.notify_all();
    }
    SilentDns(const SilentDns&) = delete;
    SilentDns& operator=(const SilentDns&) = delete;
};

std::string lookup_error(std::chrono::milliseconds limit, const Interrupt& interrupt = {}) {
    const std::string message = resolve("plc", 502, interrupt, limit).error().message;
    return message.substr(message.find(": ") + 2);
}

// One case, since the lookups that it abandons count for the whole process.
TEST_CASE("Lookups are bounded, end at the interrupt, and free their place however they end") {
    {
        const NoThreads none;
        for (int i = 0; i <= kLookupsMax; ++i)
            REQUIRE(lookup_error(0ms).starts_with("cannot start a thread"));
    }
    {
        const SilentDns silent;
        Interrupt interrupt;
        interrupt.request();
        CHECK(lookup_error(1h, interrupt) == "DNS did not answer in time");
        for (int i = 1; i < kLookupsMax; ++i)
            REQUIRE(lookup_error(0ms) == "DNS did not answer in time");
        CHECK(lookup_error(0ms) == "too many DNS queries are unanswered");
    }
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    while (lookup_error(60s) != ::gai_strerror(EAI_NONAME) &&
           std::chrono::steady_clock::now() < deadline)
        std::this_thread::yield();
    CHECK(lookup_error(60s) == ::gai_strerror(EAI_NONAME));
}

}  // namespace
}  // namespace quorate::broker::connector
