// Gives the lines of a trace their outcomes, from what all nodes have reported about each packet.
//
// A node notes a packet as `pending` when it arrives. The line is held, and those behind it, until
// the client has been answered and every destination of the message has reported. After kHeldMax it
// is shown as pending, and comes again when its outcome is known or nothing more is to be expected.
//
// Thread: its owner's. Errors: none. Bounded: kHeldBytesMax of lines, and more are counted as
// dropped; kLateMax pending lines; reports for as long as their line, or for kOrphanMax without
// one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>
#include <vector>

#include <quorate/v1/admin.pb.h>

namespace quorate::broker {

// Both are about the same packet.
void merge_report(const v1::TraceReport& more, v1::TraceReport& into);

// For a recording, which has all its lines and reports at once.
void join_recording(v1::TraceTailReply& reply);

class TraceJoin {
  public:
    using Time = std::chrono::milliseconds;
    static constexpr Time kHeldMax{2'000};
    static constexpr Time kReportsWithin{10'000};
    static constexpr Time kAnswerWithin{60'000};
    static constexpr Time kOrphanMax{3'000};
    static constexpr std::size_t kHeldBytesMax = std::size_t{8} << 20U;
    static constexpr std::size_t kReplyBytesMax = std::size_t{2} << 20U;
    static constexpr std::size_t kLateMax = 1'000;

    // Takes the lines and reports of one round out of `reply`, and puts in the lines that are due.
    // `now` rises from call to call. After the `last` round nothing is held.
    void pass(v1::TraceTailReply& reply, Time now, bool last);

  private:
    struct Held {
        v1::TraceLine line;
        Time since{0};
    };
    struct Known {
        v1::TraceReport report;
        Time changed{0};
        bool has_line = false;
    };

    void take(v1::TraceTailReply& reply, Time now);
    [[nodiscard]] bool settled(const v1::TraceLine& line, Time now) const;
    // Returns the bytes that it has added.
    [[nodiscard]] std::size_t follow_up(v1::TraceTailReply& reply, Time now, bool last);
    // With all that is known. `gives_up`: a packet without an answer is not pending any more.
    void finish(v1::TraceLine&& line, bool gives_up, v1::TraceTailReply& reply);

    std::deque<Held> held_;       // by time
    std::size_t held_bytes_ = 0;  // with late_
    std::vector<Held> late_;      // shown as pending
    std::unordered_map<uint64_t, Known> known_;
};

}  // namespace quorate::broker
