#include "tests/sim/whole/stage.h"

#include <utility>

#include <fmt/format.h>

#include "proto/base/assert.h"
#include "tests/sim/kernel/last_words.h"

namespace quorate::sim::whole {

Stage::Stage(const Plan& drawn, Trace to) : plan(drawn), trace_(std::move(to)) {
    for (uint32_t node = 0; node < plan.founders(); ++node)
        present_[node] = true;
}

uint32_t Stage::present_from(uint32_t node) const {
    while (!present_[node])
        node = (node + 1) % plan.nodes;
    return node;
}

void Stage::step() {
    ASSERT(!queue_.empty(), "clocks never stop");
    auto item = queue_.pop();
    now_ = item.time;
    Event& event = item.event;
    if (event.node != kWorld) {
        if (event.life == 0 || event.life != lives_[event.node]) return;
        const bool waits = asleep(event.node) || !parked_[event.node].empty();
        if (waits) return parked_[event.node].push_back(std::move(event));
    }
    set_step(++steps_);
    mix(now_ << 4U ^ event.node);
    event.work();
}

void Stage::stand_still(uint32_t node, Micros until) {
    asleep_until_[node] = until;
    if (until <= now_) return go_on(node);
    after(until - now_, [this, node] { go_on(node); });
}

void Stage::go_on(uint32_t node) {
    if (asleep(node)) return;
    for (Event& event : std::exchange(parked_[node], {}))
        push(now_, std::move(event));
}

void Stage::note(std::string_view line) {
    if (trace_) {
        trace_(fmt::format("{:>6}.{:06} {}", now_ / kSecond_us, now_ % kSecond_us, line));
    }
}

}  // namespace quorate::sim::whole
