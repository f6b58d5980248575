// How full the disk under the data directory is, so that growth is refused before a write fails.
//
// When it is Full, commands that grow the state are refused; at Stop nothing is written, and what
// frees space passes until then. The *room* is what is free or in the reserve, less what buffers
// and accepted entries will still take. Checked once per `kPeriod` and after every eighth of a
// margin that was written, by whoever asks.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>

#include "storage/disk_plan.h"

namespace quorate::storage {

enum class DiskState : uint8_t { Ample, Full, Stop };

struct DiskUse {
    uint64_t bytes_total = 0;
    uint64_t bytes_used = 0;       // of what this user could ever use
    uint64_t bytes_reserved = 0;   // of the used ones, in the reserve
    uint64_t bytes_unflushed = 0;  // in memory, and still to be written
};

// In percent of the volume. Without a plan both apply as if the user had set them.
struct DiskMarks {
    uint32_t full = 90;
    uint32_t stop = 97;
    bool full_set = false;  // otherwise it does not apply while kAmpleFreeBytes are free
    bool stop_set = false;  // otherwise only the room stops writes
};

// The file system's own figures of the volume that holds `path`; zeros when it does not answer.
[[nodiscard]] DiskUse disk_use(const std::string& path);

struct Volume {
    uint64_t bytes = 0;      // 0: unknown
    bool too_small = false;  // below kVolumeBytesMin, allowing for the file system's own needs
};
// The one that holds `path`, or would hold it.
[[nodiscard]] Volume volume_of(const std::string& path);

struct DiskReading {
    DiskState state = DiskState::Ample;
    DiskUse use;
    int64_t room = INT64_MAX;
    int64_t headroom = INT64_MAX;  // bytes until it is Full
};

// `claimed`: bytes of Raft entries that are not applied yet. A limit in bytes that was reached
// `before` is left only with some distance.
[[nodiscard]] DiskReading judge_disk(const DiskUse& use, uint64_t claimed, const DiskMarks& marks,
                                     const DiskPlan& plan, DiskState before);

// *Thread*: any. *Owner*: the group host.
// *Errors*: a volume that does not answer counts as Ample: the write itself will tell.
class DiskWatch {
  public:
    using Probe = std::function<DiskUse()>;
    static constexpr std::chrono::milliseconds kPeriod{250};

    // Called on the thread that asked, and must not ask in turn. Each may be empty.
    struct Observer {
        std::function<void(DiskState before, const DiskReading&)> changed;
        std::function<void()> busy;  // much was written since the last check
    };

    explicit DiskWatch(Probe probe, DiskMarks marks = {}, const DiskPlan& plan = {},
                       Observer observer = {});

    // From the next check on.
    void set_marks(DiskMarks marks);
    // A start has to commit a few entries, so until it is over Stop waits for the last of the room.
    void set_starting(bool starting);

    // `now` is monotonic. Cheap: two atomic loads, except for a check.
    [[nodiscard]] DiskState state(std::chrono::nanoseconds now);
    // The same, as if an entry of so many bytes had been accepted.
    [[nodiscard]] DiskState state(std::chrono::nanoseconds now, uint64_t entry_bytes);
    // As of the last check, for threads that must not wait for a disk.
    [[nodiscard]] DiskState last_state() const { return state_.load(std::memory_order_relaxed); }
    [[nodiscard]] uint64_t headroom() const { return headroom_.load(std::memory_order_relaxed); }
    // Whether any check has found it Full or worse. What fills a disk often fails and frees it
    // again between two looks at its state.
    [[nodiscard]] bool has_been_full() const { return was_full_.load(std::memory_order_relaxed); }
    // Checks now.
    DiskState check();

    // A group had `before` bytes of entries that are not applied, and has `now`.
    void claim(uint64_t before, uint64_t now);
    // So much was written to the state.
    void wrote(uint64_t bytes);

    [[nodiscard]] const DiskPlan& plan() const { return plan_; }
    // How much log one group may hold back for a follower.
    [[nodiscard]] uint64_t held_log_max() const {
        return held_log_max_.load(std::memory_order_relaxed);
    }
    void set_held_log_max(uint64_t bytes) { held_log_max_.store(bytes, std::memory_order_relaxed); }

  private:
    const Probe probe_;
    const DiskPlan plan_;
    const Observer observer_;
    std::mutex mutex_;  // one check at a time; guards the next two
    DiskMarks marks_;
    bool starting_ = false;
    std::atomic<int64_t> next_probe_ns_{0};
    std::atomic<DiskState> state_{DiskState::Ample};
    std::atomic<bool> was_full_{false};
    std::atomic<int64_t> room_{INT64_MAX};
    std::atomic<uint64_t> headroom_{UINT64_MAX};
    std::atomic<uint64_t> held_log_max_{UINT64_MAX};
    std::atomic<uint64_t> claimed_{0};
    std::atomic<uint64_t> written_{0};  // since the last check
};

// The bytes of one group's entries that are not applied yet. The watch is told in steps, because
// all workers share it. *Thread*, *Owner*: the group's; the watch, which may be null, outlives it.
class DiskClaim {
  public:
    explicit DiskClaim(DiskWatch* watch) : watch_(watch) {}
    ~DiskClaim() { clear(); }
    DiskClaim(const DiskClaim&) = delete;
    DiskClaim& operator=(const DiskClaim&) = delete;

    void add(uint64_t bytes) { set(bytes_ + bytes); }
    void remove(uint64_t bytes) { set(bytes < bytes_ ? bytes_ - bytes : 0); }
    void clear() { set(0); }

  private:
    static constexpr uint64_t kStep = uint64_t{8} << 10U;

    void set(uint64_t bytes) {
        if (watch_ != nullptr && bytes / kStep != bytes_ / kStep)
            watch_->claim(bytes_ / kStep * kStep, bytes / kStep * kStep);
        bytes_ = bytes;
    }

    DiskWatch* const watch_;
    uint64_t bytes_ = 0;
};

}  // namespace quorate::storage
