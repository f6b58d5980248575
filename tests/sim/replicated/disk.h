// The disk of one replica: its stores, what is under way to the log, and what a power loss leaves.
//
// A write is atomic and writes become durable in order, so a crash keeps a prefix of what was under
// way, whether or not anybody was told; the state is as of its last flush or of a later batch.
// *Thread*: one. *Owner*: Replica; outlives the process on it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "storage/disk_watch.h"
#include "storage/log_writer.h"
#include "storage/memory_stores.h"
#include "tests/sim/replicated/checkers.h"
#include "tests/sim/replicated/faulty_state.h"
#include "tests/sim/replicated/stage.h"

namespace quorate::sim::replicated {

// Reads that fail with Io although nothing is damaged.
struct ReadErrors {
    Micros until = 0;
    uint32_t one_in = 1;
    bool log = false;
    bool state = false;
};

// The log store with a blind eye: under Mutant::VoteAfterAmnesia a log that lost what it promised
// looks sound, under Mutant::AmnesiaOnce it does so from the second start on. Each read asks
// `may_read` first.
class BlindLog final : public storage::LogStore {
  public:
    BlindLog(storage::MemoryLogStore& store, Mutant mutant, std::function<Status()> may_read)
        : store_(store),
          may_read_(std::move(may_read)),
          mutant_(mutant),
          blind_(mutant == Mutant::VoteAfterAmnesia) {}

    [[nodiscard]] Status write(std::span<const storage::LogBatch> batches,
                               storage::Durability durability) override {
        return store_.write(batches, durability);
    }
    [[nodiscard]] Status sync() override { return store_.sync(); }
    [[nodiscard]] Result<std::vector<GroupId>> groups() const override { return store_.groups(); }
    [[nodiscard]] Result<storage::GroupMeta> meta(GroupId group) const override {
        return store_.meta(group);
    }
    [[nodiscard]] Result<storage::GroupLog> load(GroupId group) override {
        if (const Status readable = may_read_(); !readable) return readable.error();
        Result<storage::GroupLog> log = store_.load(group);
        if (!log || log->amnesia.empty()) return log;
        if (blind_) log->amnesia.clear();
        blind_ = blind_ || mutant_ == Mutant::AmnesiaOnce;
        return log;
    }
    [[nodiscard]] Status read(GroupId group, LogIndex from, LogIndex to, std::size_t bytes_max,
                              const EntryCallback& callback) const override {
        if (Status readable = may_read_(); !readable) return readable;
        return store_.read(group, from, to, bytes_max, callback);
    }
    [[nodiscard]] Status write_durable_mark() override { return store_.write_durable_mark(); }

  private:
    storage::MemoryLogStore& store_;
    const std::function<Status()> may_read_;
    const Mutant mutant_;
    bool blind_;
};

class Disk final : public storage::LogSink {
  public:
    Disk(Stage& stage, Checkers& checkers, uint32_t replica);

    void submit(storage::LogRequest request) override;
    // The write under way is durable: everybody who waits is told.
    void synced();
    // A power loss. `damage`: and the disk has lost or changed what was on it.
    void crash(bool damage);
    void begin_life(uint32_t life) { life_ = life; }
    // At one key of the state, or of a snapshot that is arriving.
    void damage_state(Random& random);
    void damage_state_at(std::string key) { faulty_state_.damage(std::move(key)); }
    // Requires: no process runs.
    void wipe_state();
    // Neither the state that the log names is damaged or lost, nor one that may take its place.
    [[nodiscard]] bool state_sound() const;
    void fail_reads(const ReadErrors& errors) { read_errors_ = errors; }

    [[nodiscard]] Status flush();
    [[nodiscard]] storage::LogStore& log() { return log_; }
    [[nodiscard]] storage::StateStore& state() { return faulty_state_; }
    [[nodiscard]] storage::DiskWatch& watch() { return watch_; }
    void write_mark();
    // In percent.
    void fill(uint64_t used) { used_ = used; }
    // Writes of all lives: begun, and come to their end.
    [[nodiscard]] uint64_t submitted() const { return written_ + waiting_.size(); }
    [[nodiscard]] uint64_t written() const { return written_; }
    [[nodiscard]] bool syncing() const { return syncing_ > 0; }
    // The last crash left a part of a write.
    [[nodiscard]] bool torn() const { return torn_; }

  private:
    // What waits for a write is told when it begins.
    [[nodiscard]] bool early() const;
    void begin_sync();
    void write(std::size_t count, bool tell);
    void damage();
    [[nodiscard]] Status may_read(bool affected, Count failure);
    // 0: the log names none, or is damaged.
    [[nodiscard]] Generation named_generation() const;

    Stage& stage_;
    Checkers& checkers_;
    const uint32_t replica_;
    storage::MemoryLogStore store_;
    storage::MemoryStateStore state_;
    BlindLog log_;
    FaultyState faulty_state_;
    ReadErrors read_errors_;
    std::optional<Generation> wiped_;  // after the log had been cut
    uint64_t used_ = 10;
    storage::DiskWatch watch_;
    std::deque<storage::LogRequest> waiting_;
    std::size_t syncing_ = 0;  // of waiting_
    uint64_t written_ = 0;
    uint32_t life_ = 0;
    bool torn_ = false;
};

}  // namespace quorate::sim::replicated
