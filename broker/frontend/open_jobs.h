// The jobs that one worker has been sent and has not answered, and which of them is to blame when
// the worker hangs or leaves (G18).
//
// MQTT does not say when a worker begins a job. It has begun the oldest one, and those that a later
// answer has overtaken. Any other job may still be waiting, so its time starts anew with each
// answer.
//
// Pure. Thread: the event loop's. Owner: the Client. Errors: none. Bounded by the client's window.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

#include "broker/mqtt/adaptive_window.h"
#include "cluster/sessions/job.h"

namespace quorate::broker {

class OpenJobs {
  public:
    struct Job {
        uint64_t name = 0;   // its ticket, or its number in a durable session
        uint64_t queue = 0;  // hash64 of "name/filter"
        uint32_t timeout_ms = 0;
        bool suspect = false;
        bool was_overdue = false;
    };
    struct Failed {
        uint64_t name = 0;
        cluster::JobFailure::Cause cause = cluster::JobFailure::Cause::None;
        bool operator==(const Failed&) const = default;
    };
    enum class Found : uint8_t { No, Open, Overdue };

    // Whether the job may be sent now. A suspect is sent alone, so that a crash proves its guilt.
    [[nodiscard]] bool admits(const Job& job, uint16_t fixed_prefetch) const;
    void sent(const Job& job, LoopTime now);
    // `answered` is false for a job that never reached the worker.
    Found settle(uint64_t name, bool answered, LoopTime now);
    // Returns the jobs whose time is over. They stay overdue until the worker answers them.
    [[nodiscard]] std::vector<Failed> take_overdue(LoopTime now);
    // The broker has kept the worker from getting its jobs until now.
    void restart_clocks(LoopTime now) { answered_at_ = now; }
    // Lowers the prefetch until the next answer, and returns true, if a job has waited for its turn
    // since then without any answer for a while.
    [[nodiscard]] bool stalls_behind(LoopTime since, LoopTime now);
    // Returns the open jobs of a worker that has left.
    [[nodiscard]] std::vector<Failed> take_all(bool by_own_fault);

    [[nodiscard]] const cluster::WorkerLoad& load() const { return load_; }
    // Without the overdue ones.
    [[nodiscard]] std::size_t size() const { return jobs_.size() - load_.overdue; }
    [[nodiscard]] bool has(uint64_t name) const {
        return std::ranges::contains(jobs_, name, &Job::name);
    }
    // Requires: it has a job, which may be overdue.
    [[nodiscard]] uint64_t oldest() const { return jobs_.front().name; }
    // Whether the last job that timed out has had as much time again.
    [[nodiscard]] bool is_long_overdue(LoopTime now) const { return now >= long_overdue_at_; }

  private:
    struct Open : Job {
        LoopTime since{0};
        bool overtaken = false;
        bool overdue = false;
    };

    std::deque<Open> jobs_;  // in the order of sending
    cluster::WorkerLoad load_;
    AdaptiveWindow pace_;
    LoopTime answered_at_{0};
    LoopTime stalled_at_{0};
    LoopTime long_overdue_at_{0};
    bool has_suspect_ = false;
    bool hangs_ = false;  // It has answered nothing since a job timed out.
};

}  // namespace quorate::broker
