// The two stores in memory, for tests and simulations: same records, same checks, no disk.
//
// They also stand in for a disk that forgets: `crash` drops or keeps what was not synced, the way a
// power loss would. *Thread*: one at a time (MemoryStateStore: any). *Owner*: the test.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/environment.h"
#include "storage/log_store.h"
#include "storage/log_table.h"
#include "storage/state_store.h"

namespace quorate::storage {

// An ordered map of which the latest writes can be taken back, as a power loss does. A snapshot
// shares the map until the next write; who lets go of one holds the lock of the store.
class MemoryRecords {
  public:
    using Map = std::map<std::string, std::string, std::less<>>;

    [[nodiscard]] const Map& map() const { return *map_; }
    // As it is now, whatever is written later.
    [[nodiscard]] std::shared_ptr<const Map> snapshot() const { return map_; }

    // What follows is one write.
    void begin_write() { writes_.emplace_back(); }
    void put(std::string_view key, std::string value);
    void remove(std::string_view key);
    // [from, to); an empty `to`: to the end.
    void remove_range(std::string_view from, std::string_view to);

    // Writes that can still be taken back.
    [[nodiscard]] std::size_t writes() const { return writes_.size(); }
    // The newest so many. Requires: there are as many.
    void take_back(std::size_t count);
    // The oldest so many stay for ever. Requires: there are as many.
    void keep(std::size_t count);

    // Damages one bit of a value, if there is any. No write, so it cannot be taken back.
    void flip_bit(Random& random);

  private:
    // What was under each key that a write changed, in the order of its changes.
    struct Write {
        struct Before {
            std::size_t key_size = 0;
            std::optional<std::string> value;  // none: nothing
        };
        std::string keys;  // one after the other
        std::vector<Before> before;

        void note(std::string_view key, std::optional<std::string> value);
    };
    [[nodiscard]] Map& own();
    void removing(Map::iterator from, Map::iterator to);

    std::shared_ptr<Map> map_ = std::make_shared<Map>();
    std::deque<Write> writes_;
};

class MemoryStateStore final : public StateStore {
  public:
    [[nodiscard]] Status write(const StateBatch& batch) override;
    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override;
    [[nodiscard]] std::unique_ptr<StateCursor> cursor(std::string_view from,
                                                      std::string_view to) const override;
    [[nodiscard]] Status flush() override;
    [[nodiscard]] uint64_t approximate_bytes() const override;
    [[nodiscard]] bool congested() const override { return congested_; }

    // Requires: no other thread uses the store.
    void set_congested(bool congested) { congested_ = congested; }
    // Power loss: back to the last flush, or to a later batch that a background flush had kept
    // (chosen by `random`; batches are never split and never kept out of order).
    void crash(Random& random);
    // So many batches since the last flush are kept. Requires: there are as many.
    void crash(std::size_t kept);
    // Batches since the last flush.
    [[nodiscard]] std::size_t unflushed() const;
    // Damages one bit of a stored record, if there is any.
    void flip_bit(Random& random);
    // All records, framed as stored: two stores with equal contents are equal here.
    [[nodiscard]] uint64_t digest() const;
    // Changes whose hint was not true. This store ignores hints; the one on RocksDB relies on them.
    [[nodiscard]] uint64_t false_hints() const {
        const std::lock_guard lock(mutex_);
        return false_hints_;
    }

  private:
    mutable std::mutex mutex_;
    bool congested_ = false;
    uint64_t false_hints_ = 0;
    MemoryRecords records_;  // those that can be taken back: since the last flush
};

class MemoryLogStore final : public LogStore {
  public:
    [[nodiscard]] Status write(std::span<const LogBatch> batches, Durability durability) override;
    [[nodiscard]] Status sync() override;
    [[nodiscard]] Result<std::vector<GroupId>> groups() const override;
    [[nodiscard]] Result<GroupMeta> meta(GroupId group) const override;
    [[nodiscard]] Result<GroupLog> load(GroupId group) override;
    [[nodiscard]] Status read(GroupId group, LogIndex from, LogIndex to, std::size_t bytes_max,
                              const EntryCallback& callback) const override;
    [[nodiscard]] Status write_durable_mark() override;

    // Power loss: unsynced writes survive up to a point chosen by `random`, never out of order.
    void crash(Random& random);
    // Damages one bit of a stored record, if there is any.
    void flip_bit(Random& random);
    // Forgets the last `count` durable writes: what a disk does that lies about its cache.
    void forget_writes(std::size_t count);

  private:
    void begin_again(std::size_t lost);

    mutable std::mutex mutex_;
    LogTable table_;
    MemoryRecords records_;    // the newest durable writes can be taken back, too
    std::size_t durable_ = 0;  // of those
    std::string mark_;
};

}  // namespace quorate::storage
