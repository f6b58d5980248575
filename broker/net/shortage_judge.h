// Decides whether a node is short of something that larger batches would save.
//
//   none ──two samples in a row reach a limit────────────────► short
//        ◄──the node is idle for 1 s────────────────────────────
//        ◄──the requests are a third fewer than then, for 1 s───
//        ◄──all is a quarter below its limit, for 5 s: a trial──
//
// Batches relieve what they were started for, so relief does not show that they can end. Fewer
// requests do. The trial is for a shortage that something else has caused. Each relapse doubles the
// last two times, so a steady load soon keeps its batches.
//
// Pure. Thread: one at a time; time is an argument. Owner: the ShortageWatch. Errors: none.
#pragma once

#include <chrono>
#include <cstdint>

namespace quorate::broker {

enum class Shortage : uint8_t { None, Processor, Thread, Disk };

// Says what is short, for the log.
[[nodiscard]] const char* shortage_text(Shortage shortage);

// What the threads that handle messages have done since the last sample.
struct NodeSample {
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kRateWindow{2};
    // Fewer requests and commands in a second share no batches.
    static constexpr double kRateMin = 100;

    Time passed{};
    // Publishes and connects a second, which do not depend on the batches. Loops report them once a
    // second, so this is the mean of the last kRateWindow.
    double rate = 0;
    bool idle = false;  // It is below kRateMin with its commands, so the rest was not read.
    Time busiest{};     // the CPU time of the thread that has most
    Time waited{};      // by all of them, for a processor or for the CPU quota
    uint64_t runs = 0;  // how often any of them got a processor
    Time syncing{};
    uint64_t syncs = 0;
};

class ShortageJudge {
  public:
    using Time = NodeSample::Time;

    // Call it about four times a second. Requires: time has passed.
    [[nodiscard]] Shortage judge(Time now, const NodeSample& sample);

  private:
    void begin(Time now, Shortage shortage);
    void end(Time relapse_until);

    Shortage shortage_ = Shortage::None;
    bool suspect_ = false;  // The last sample has reached a limit.
    Time began_at_{};
    double short_rate_ = 0;    // the highest in the first kRateWindow of the shortage
    Time loaded_at_{};         // the last sample that had about that many
    double usual_strain_ = 0;  // the smoothed share of the nearest limit
    Time strained_at_{};       // when that was last near 1
    Time active_at_{};         // the last sample that was not idle
    int patience_ = 1;         // multiplies the times until an end
    Time relapse_until_{};
};

}  // namespace quorate::broker
