// The thread that waits for the disk: it takes what all workers want to append,
// writes one batch, syncs once, and tells each worker.
//
// Batching is natural: whatever gathered while the last sync was under way is the next batch.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "proto/base/result.h"
#include "proto/base/task.h"
#include "storage/log_store.h"

namespace quorate::storage {

// What one worker wants on disk. `done` runs on the log writer's thread once it is durable (in the
// chosen mode) and must only post. Requests of one worker complete in the order submitted.
struct LogRequest {
    LogBatch batch;
    Task done;
    // Requests of other workers are expected within this time. The writer waits for them.
    std::chrono::microseconds gather{0};
};

// Where a worker hands its appends: the log writer, or a simulated disk.
class LogSink {
  public:
    virtual ~LogSink() = default;
    // Never blocks and never refuses: a worker proposes nothing new while `kLogRequestsInFlight`
    // requests with its proposals are under way, and what other leaders send is bounded by Raft's
    // window. That bounds the queue.
    virtual void submit(LogRequest request) = 0;
};

// One request being synced and one waiting keep the disk busy; more would only make smaller
// entries.
inline constexpr std::size_t kLogRequestsInFlight = 2;

// How fast the disk writes the log. Times leave out what the size of a write explains.
struct DiskPace {
    std::chrono::nanoseconds last{};     // of the last complete write
    std::chrono::nanoseconds waiting{};  // of the one under way
    std::chrono::nanoseconds idle{};     // since the last one, unless another is under way
    uint64_t writes = 0;
};

// *Thread*: one at a time. *Owner*: who writes the log; time is an argument.
class LogPace {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr Time kPerByte{20};  // 50 MB/s

    void began(Time now, std::size_t bytes) {
        writing_ = true;
        since_ = now + kPerByte * static_cast<int64_t>(bytes);
    }
    void ended(Time now) {
        last_ = at(now).waiting;
        ++writes_;
        writing_ = false;
        since_ = now;
    }
    [[nodiscard]] DiskPace at(Time now) const {
        const Time passed = std::max(now - since_, Time(0));
        return {last_, writing_ ? passed : Time(0), writing_ ? Time(0) : passed, writes_};
    }

  private:
    bool writing_ = false;
    Time since_{};
    Time last_{};
    uint64_t writes_ = 0;
};

// Figures of one round. `sync` is zero in interval mode unless this round synced.
struct LogRound {
    std::size_t entries = 0;
    std::size_t bytes = 0;
    std::size_t requests = 0;
    std::chrono::nanoseconds write{};  // with its sync
};

struct LogWriterOptions {
    // 0: sync every round. Otherwise completions come after the unsynced write and a sync follows
    // within this time: a power loss costs that much, in the single-node mode that says so.
    std::chrono::milliseconds sync_interval{0};
    // After each round, on the log writer's thread.
    std::function<void(const LogRound&)> on_round;
    // A failed write or sync. Nobody knows what reached the disk, so nothing is retried and no
    // request completes any more. Default: fatal. Tests of crashes put their own here.
    std::function<void(const Error&)> on_failure;
};

// *Thread*: `submit` from any thread; `start` and `stop` from the owner.
// *Owner*: the group host; the store outlives it.
// *Errors*: see `on_failure`.
class LogWriter final : public LogSink {
  public:
    LogWriter(LogStore& store, LogWriterOptions options);
    ~LogWriter() override;
    LogWriter(const LogWriter&) = delete;
    LogWriter& operator=(const LogWriter&) = delete;

    void start();
    // Writes what was submitted, syncs, completes it, and ends the thread.
    void stop();

    void submit(LogRequest request) override;
    // From any thread. An empty request measures the disk.
    [[nodiscard]] DiskPace pace() const;

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::storage
