// What everything on the stage of one run shares: virtual time, what is to happen, which processes
// run and which stand still, the first violation, the trace.
//
// *Thread*: one. *Owner*: the simulation. *Errors*: the first violation is kept and ends the run.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "tests/sim/kernel/event_queue.h"
#include "tests/sim/kernel/named_random.h"
#include "tests/sim/whole/counters.h"
#include "tests/sim/whole/plan.h"

namespace quorate::sim::whole {

using Work = std::function<void()>;
using Trace = std::function<void(const std::string&)>;

// The options `events.clients` and `events.online` of a node.
struct EventOptions {
    bool clients = false;
    bool online = false;
};

class Stage {
  public:
    Stage(const Plan& drawn, Trace to);

    // Happens in any case.
    void after(Micros delay, Work work) { push(now_ + delay, {kWorld, 0, std::move(work)}); }
    // Is done by the process that runs on the node now: waits while that stands still, and never
    // happens when it has ended.
    void after(Micros delay, uint32_t node, Work work) {
        push(now_ + delay, {node, lives_[node], std::move(work)});
    }
    // Runs what is next.
    void step();

    // A process begins on the node, and ends. Its life's number, which is never used again.
    void begin_life(uint32_t node) { lives_[node] = ++last_life_; }
    void end_life(uint32_t node) {
        lives_[node] = 0;
        asleep_until_[node] = 0;
        parked_[node].clear();
    }
    // 0: no process runs there.
    [[nodiscard]] uint64_t life(uint32_t node) const { return lives_[node]; }
    // The process does nothing until then; what is for it waits. 0: it goes on now.
    void stand_still(uint32_t node, Micros until);
    [[nodiscard]] bool asleep(uint32_t node) const { return asleep_until_[node] > now_; }

    // Whether its machine exists: not before it joins, nor after it has left or was lost.
    void set_present(uint32_t node, bool present) { present_[node] = present; }
    [[nodiscard]] bool present(uint32_t node) const { return present_[node]; }
    // That node, or the next one that is present.
    [[nodiscard]] uint32_t present_from(uint32_t node) const;

    // The cluster has ended that start of the node.
    void incarnation_ended(uint32_t node, Incarnation incarnation) {
        if (incarnation <= ended_[node]) return;
        ended_[node] = incarnation;
        ended_at_[node] = now_;
    }
    // It may have taken clients after its incarnation had ended.
    void fenced(uint32_t node) { ended_at_[node] = now_; }
    // It has refused a publish after mqtt.publish_timeout.
    void timed_out(uint32_t node) { timed_out_at_[node] = now_; }
    [[nodiscard]] Micros timed_out_at(uint32_t node) const { return timed_out_at_[node]; }
    [[nodiscard]] bool ended_since(uint32_t node, Micros time) const {
        return ended_at_[node] >= time;
    }

    // It and any other node do not hear each other both ways.
    void set_alone(uint32_t node, bool alone) {
        if (!alone) alone_since_[node] = 0;
        if (alone && alone_since_[node] == 0) alone_since_[node] = now_;
    }
    // 0: it is not.
    [[nodiscard]] Micros alone_since(uint32_t node) const { return alone_since_[node]; }

    [[nodiscard]] Micros now() const { return now_; }
    [[nodiscard]] uint64_t steps() const { return steps_; }
    // What happened, as one number: the same for two runs of a seed.
    [[nodiscard]] uint64_t hash() const { return hash_; }
    void mix(uint64_t value) {
        hash_ = (hash_ ^ value) * 0xBF58476D1CE4E5B9ULL;
        hash_ ^= hash_ >> 29U;
    }

    void violate(const std::string& what) {
        if (violation_.empty()) violation_ = what;
    }
    [[nodiscard]] const std::string& violation() const { return violation_; }
    [[nodiscard]] bool broken() const { return !violation_.empty(); }

    [[nodiscard]] bool tracing() const { return trace_ != nullptr; }
    void note(std::string_view line);

    [[nodiscard]] Random random(std::string_view name) const {
        return named_random(plan.seed, name);
    }

    const Plan plan;
    Counts counts;
    std::array<EventOptions, kNodesMax> events{};
    bool budgets_enforced = false;  // the nodes' queue budgets are too small for the other clients

  private:
    static constexpr uint32_t kWorld = kNodesMax;
    struct Event {
        uint32_t node = kWorld;
        uint64_t life = 0;
        Work work;
    };
    void go_on(uint32_t node);
    void push(Micros time, Event event) { queue_.push(time, std::move(event)); }

    Trace trace_;
    EventQueue<Event> queue_;
    Micros now_ = 0;
    uint64_t steps_ = 0;
    uint64_t hash_ = 0;
    uint64_t last_life_ = 0;
    std::array<bool, kNodesMax> present_{};
    std::array<uint64_t, kNodesMax> lives_{};
    std::array<Micros, kNodesMax> asleep_until_{};
    std::array<std::vector<Event>, kNodesMax> parked_;  // in the order in which it came
    std::array<Micros, kNodesMax> alone_since_{};
    std::array<Incarnation, kNodesMax> ended_{};  // the last of each node,
    std::array<Micros, kNodesMax> ended_at_{};    // and when that was known
    std::array<Micros, kNodesMax> timed_out_at_{};
    std::string violation_;
};

// About `time`: between a half and one and a half of it.
[[nodiscard]] inline Micros around(Random& random, Micros time) {
    return time / 2 + random.below(time + 1);
}

}  // namespace quorate::sim::whole
