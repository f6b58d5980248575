// What filters that were made to be expensive cost a match in the node's table. Hidden, since it
// measures time: `router_test "[.cost]"`. Spec: reliability §5 (subscription bomb).
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "cluster/routes/directory_table.h"
#include "proto/base/environment.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

constexpr uint32_t kFilters = 100'000;
constexpr std::size_t kMatches = 300;

std::string repeated(const std::string& level, std::size_t levels) {
    std::string out = level;
    for (std::size_t i = 1; i < levels; ++i)
        out += "/" + level;
    return out;
}

// Filter `n` of those that have `a` or `+` at each of so many levels.
std::string branching(uint32_t n, std::size_t levels) {
    std::string out;
    for (std::size_t level = 0; level < levels; ++level)
        out += (n >> level & 1U) != 0 ? "/+" : "/a";
    return out.substr(1);
}

struct Attack {
    const char* name;
    std::string (*filter)(uint32_t n);
    std::string topic;  // the dearest
};

// What ends 12 levels down, or goes on there.
std::string wide(uint32_t n) {
    constexpr uint32_t kWays = 1U << 12U;
    const uint32_t more = n / kWays;
    const std::string end = more == 1 ? "/#" : "/" + std::to_string(more);
    return branching(n % kWays, 12) + (more == 0 ? "" : end);
}

const Attack kAttacks[] = {
    {"a or + at 12 levels, topic of 12", wide, repeated("a", 12)},
    {"a or + at 17 levels", [](uint32_t n) { return branching(n, 17); }, repeated("a", 17)},
    {"a or + at 17 levels, and 20 levels behind each",
     [](uint32_t n) { return branching(n, 17) + "/" + repeated("a", 20); }, repeated("a", 37)},
    {"+ at up to 62 levels, among others",
     [](uint32_t n) {
         return n < 62 ? repeated("+", n + 1) + "/#" : "+/" + std::to_string(n) + "/+";
     },
     repeated("a", 64)},
};

void measure(const Attack& attack) {
    DirectoryTable table;
    for (uint32_t n = 0; n < kFilters; ++n) {
        DirectoryOp op;
        op.filter = attack.filter(n);
        op.loop = LoopId(static_cast<uint16_t>(n % 2));
        table.apply(op);
    }
    std::vector<double> microseconds;
    bool whole = true;
    for (std::size_t i = 0; i < kMatches; ++i) {
        Destinations out;
        const auto began = std::chrono::steady_clock::now();
        whole = table.match(attack.topic, out) && whole;
        const std::chrono::duration<double, std::micro> took =
            std::chrono::steady_clock::now() - began;
        microseconds.push_back(took.count());
        CHECK(out.loops == 3);
    }
    std::ranges::sort(microseconds);
    WARN(attack.name << ": " << table.filters() << " filters, p50 " << microseconds[kMatches / 2]
                     << " us, p99 " << microseconds[kMatches * 99 / 100] << " us"
                     << (whole ? "" : ", cut off"));
}

TEST_CASE("a match among 100,000 hostile filters", "[.cost]") {
    for (const Attack& attack : kAttacks)
        measure(attack);
}

}  // namespace
}  // namespace quorate::cluster
