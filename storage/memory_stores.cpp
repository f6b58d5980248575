#include "storage/memory_stores.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "proto/base/assert.h"
#include "proto/base/hash.h"
#include "storage/keys.h"
#include "storage/records.h"

namespace quorate::storage {
namespace {

class MemoryCursor final : public StateCursor {
  public:
    MemoryCursor(std::mutex& mutex, std::shared_ptr<const MemoryRecords::Map> records,
                 std::string_view from, std::string_view to)
        : mutex_(mutex),
          records_(std::move(records)),
          from_(from),
          to_(to),
          end_(to.empty() ? records_->end() : records_->lower_bound(to)) {
        seek(from);
    }
    ~MemoryCursor() override {
        const std::lock_guard lock(mutex_);
        records_.reset();
    }

    [[nodiscard]] bool valid() const override { return at_ != end_ && status_.ok(); }
    [[nodiscard]] std::string_view key() const override { return at_->first; }
    [[nodiscard]] std::string_view value() const override { return value_; }
    void next() override {
        ++at_;
        open();
    }
    void seek(std::string_view key) override {
        key = std::max<std::string_view>(key, from_);
        if (!to_.empty()) key = std::min<std::string_view>(key, to_);
        at_ = records_->lower_bound(key);
        open();
    }
    [[nodiscard]] Status status() const override { return status_; }

  private:
    void open() {
        if (at_ == end_) return;
        const Result<std::string_view> body = open_frame(at_->first, at_->second);
        if (body) {
            value_ = *body;
        } else {
            status_ = body.error();
        }
    }

    std::mutex& mutex_;  // of the store, whose next write looks who reads
    std::shared_ptr<const MemoryRecords::Map> records_;
    const std::string from_;
    const std::string to_;
    const MemoryRecords::Map::const_iterator end_;
    MemoryRecords::Map::const_iterator at_;
    std::string_view value_;
    Status status_;
};

class MapRecords final : public LogRecords {
  public:
    explicit MapRecords(const MemoryRecords& records) : records_(records.map()) {}

    [[nodiscard]] Result<bool> get(std::string_view key, std::string& value) const override {
        const auto found = records_.find(key);
        if (found == records_.end()) return false;
        value = found->second;
        return true;
    }
    [[nodiscard]] Status scan(std::string_view from, std::string_view to,
                              const Callback& callback) const override {
        for (auto at = records_.lower_bound(from); at != records_.end() && at->first < to; ++at) {
            if (!callback(at->first, at->second)) break;
        }
        return {};
    }

  private:
    const MemoryRecords::Map& records_;
};

}  // namespace

// MemoryRecords.

void MemoryRecords::Write::note(std::string_view key, std::optional<std::string> value) {
    keys += key;
    before.push_back({key.size(), std::move(value)});
}

MemoryRecords::Map& MemoryRecords::own() {
    if (map_.use_count() > 1) map_ = std::make_shared<Map>(*map_);
    return *map_;
}

void MemoryRecords::put(std::string_view key, std::string value) {
    Map& map = own();
    const auto at = map.lower_bound(key);
    if (at != map.end() && at->first == key) {
        writes_.back().note(key, std::exchange(at->second, std::move(value)));
        return;
    }
    writes_.back().note(key, std::nullopt);
    map.emplace_hint(at, std::string(key), std::move(value));
}

void MemoryRecords::removing(Map::iterator from, Map::iterator to) {
    while (from != to) {
        writes_.back().note(from->first, std::move(from->second));
        from = map_->erase(from);
    }
}

void MemoryRecords::remove(std::string_view key) {
    Map& map = own();
    const auto at = map.find(key);
    if (at != map.end()) removing(at, std::next(at));
}

void MemoryRecords::remove_range(std::string_view from, std::string_view to) {
    if (!to.empty() && to <= from) return;
    Map& map = own();
    removing(map.lower_bound(from), to.empty() ? map.end() : map.lower_bound(to));
}

void MemoryRecords::take_back(std::size_t count) {
    ASSERT(count <= writes_.size(), "as many writes");
    Map& map = own();
    for (; count > 0; --count) {
        Write& write = writes_.back();
        std::string_view keys = write.keys;
        for (auto change = write.before.rbegin(); change != write.before.rend(); ++change) {
            const std::string_view key = keys.substr(keys.size() - change->key_size);
            keys.remove_suffix(change->key_size);
            if (change->value) {
                map.insert_or_assign(std::string(key), std::move(*change->value));
            } else {
                map.erase(map.find(key));
            }
        }
        writes_.pop_back();
    }
}

void MemoryRecords::keep(std::size_t count) {
    ASSERT(count <= writes_.size(), "as many writes");
    writes_.erase(writes_.begin(), writes_.begin() + static_cast<std::ptrdiff_t>(count));
}

void MemoryRecords::flip_bit(Random& random) {
    if (map_->empty()) return;
    Map& map = own();
    const auto victim =
        std::next(map.begin(), static_cast<std::ptrdiff_t>(random.below(map.size())));
    const std::size_t at = random.below(victim->second.size());
    victim->second[at] =
        static_cast<char>(static_cast<uint8_t>(victim->second[at]) ^ (1U << random.below(8)));
}

// MemoryStateStore.

namespace {

bool hint_is_true(const MemoryRecords::Map& map, const StateChange& change) {
    if (change.is_new) return !map.contains(change.key);
    if (!change.run) return true;
    const auto numbered = [&change](uint64_t number) {
        std::string key(change.key.substr(0, change.key.size() - sizeof(uint64_t)));
        append_key_u64(key, number);
        return key;
    };
    const std::string first = numbered(change.run->first);
    const std::string end = numbered(change.run->first + change.run->count);
    if (first < change.key || end > change.value) return false;
    return std::all_of(map.lower_bound(change.key), map.lower_bound(change.value),
                       [&](const auto& record) {
                           const std::string& key = record.first;
                           return key.size() == first.size() && key >= first && key < end;
                       });
}

}  // namespace

Status MemoryStateStore::write(const StateBatch& batch) {
    const std::lock_guard lock(mutex_);
    records_.begin_write();
    batch.for_each([&](const StateChange& change) {
        if (!hint_is_true(records_.map(), change)) ++false_hints_;
        switch (change.op) {
            case StateOp::Put: {
                std::string stored;
                stored.reserve(kFrameBytes + change.value.size());
                append_frame(stored, change.key, change.value);
                stored += change.value;
                records_.put(change.key, std::move(stored));
                break;
            }
            case StateOp::Remove:
                records_.remove(change.key);
                break;
            case StateOp::RemoveRange:
                records_.remove_range(change.key, change.value);
                break;
        }
    });
    return {};
}

Result<bool> MemoryStateStore::get(std::string_view key, std::string& value) const {
    const std::lock_guard lock(mutex_);
    const auto found = records_.map().find(key);
    if (found == records_.map().end()) return false;
    const Result<std::string_view> body = open_frame(key, found->second);
    if (!body) return body.error();
    value.assign(*body);
    return true;
}

std::unique_ptr<StateCursor> MemoryStateStore::cursor(std::string_view from,
                                                      std::string_view to) const {
    const std::lock_guard lock(mutex_);
    return std::make_unique<MemoryCursor>(mutex_, records_.snapshot(), from, to);
}

Status MemoryStateStore::flush() {
    const std::lock_guard lock(mutex_);
    records_.keep(records_.writes());
    return {};
}

uint64_t MemoryStateStore::approximate_bytes() const {
    const std::lock_guard lock(mutex_);
    uint64_t bytes = 0;
    for (const auto& [key, value] : records_.map()) {
        bytes += key.size() + value.size();
    }
    return bytes;
}

std::size_t MemoryStateStore::unflushed() const {
    const std::lock_guard lock(mutex_);
    return records_.writes();
}

void MemoryStateStore::crash(Random& random) {
    crash(random.below(unflushed() + 1));
}

void MemoryStateStore::crash(std::size_t kept) {
    const std::lock_guard lock(mutex_);
    records_.take_back(records_.writes() - kept);
    records_.keep(kept);
}

void MemoryStateStore::flip_bit(Random& random) {
    const std::lock_guard lock(mutex_);
    records_.flip_bit(random);
}

uint64_t MemoryStateStore::digest() const {
    const std::lock_guard lock(mutex_);
    uint64_t digest = 0;
    for (const auto& [key, value] : records_.map()) {
        digest = hash64(value, hash64(key, digest));
    }
    return digest;
}

// MemoryLogStore.

Status MemoryLogStore::write(std::span<const LogBatch> batches, Durability durability) {
    const std::lock_guard lock(mutex_);
    std::vector<LogOperation> operations;
    for (const LogBatch& batch : batches) {
        const Status translated = table_.translate(batch, MapRecords(records_), operations);
        if (!translated) return translated;
    }
    records_.begin_write();
    for (LogOperation& operation : operations) {
        switch (operation.op) {
            case LogOp::Put:
                operation.value.append(operation.data.text());
                records_.put(operation.key, std::move(operation.value));
                break;
            case LogOp::Remove:
                records_.remove(operation.key);
                break;
            case LogOp::RemoveRange:
                records_.remove_range(operation.key, operation.value);
                break;
        }
    }
    if (durability == Durability::Synced) durable_ = records_.writes();
    // So many can be taken back, for tests of disks that lie.
    constexpr std::size_t kApart = 64;
    if (durable_ > kApart) {
        records_.keep(durable_ - kApart);
        durable_ = kApart;
    }
    return {};
}

Status MemoryLogStore::sync() {
    const std::lock_guard lock(mutex_);
    durable_ = records_.writes();
    return {};
}

Result<std::vector<GroupId>> MemoryLogStore::groups() const {
    const std::lock_guard lock(mutex_);
    return group_list(MapRecords(records_));
}

Result<GroupMeta> MemoryLogStore::meta(GroupId group) const {
    const std::lock_guard lock(mutex_);
    return group_meta(MapRecords(records_), group);
}

Result<GroupLog> MemoryLogStore::load(GroupId group) {
    const std::lock_guard lock(mutex_);
    std::optional<DurableMark> mark;
    if (!mark_.empty()) {
        const Result<std::vector<DurableMark>> marks = decode_marks(mark_);
        if (!marks) return marks.error();
        for (const DurableMark& one : *marks) {
            if (one.group == group) mark = one;
        }
    }
    return table_.load(group, MapRecords(records_), mark);
}

Status MemoryLogStore::read(GroupId group, LogIndex from, LogIndex to, std::size_t bytes_max,
                            const EntryCallback& callback) const {
    const std::lock_guard lock(mutex_);
    return read_entries(MapRecords(records_), group, from, to, bytes_max, callback);
}

Status MemoryLogStore::write_durable_mark() {
    const std::lock_guard lock(mutex_);
    durable_ = records_.writes();
    std::vector<DurableMark> marks = table_.marks();
    const std::set<GroupId> gone = table_.gone();
    // Groups that were not loaded, and those that miss something, keep what was known of them.
    if (!mark_.empty()) {
        const Result<std::vector<DurableMark>> known = decode_marks(mark_);
        if (!known) return known.error();
        for (const DurableMark& one : *known) {
            const auto again = std::ranges::find(marks, one.group, &DurableMark::group);
            if (again == marks.end() && !gone.contains(one.group)) marks.push_back(one);
        }
    }
    mark_ = encode_marks(marks);
    return {};
}

void MemoryLogStore::crash(Random& random) {
    const std::lock_guard lock(mutex_);
    const std::size_t unsynced = records_.writes() - durable_;
    begin_again(unsynced - random.below(unsynced + 1));
}

void MemoryLogStore::flip_bit(Random& random) {
    const std::lock_guard lock(mutex_);
    records_.flip_bit(random);
}

void MemoryLogStore::forget_writes(std::size_t count) {
    const std::lock_guard lock(mutex_);
    begin_again(std::min(count, records_.writes()));
}

// Without the newest so many writes.
void MemoryLogStore::begin_again(std::size_t lost) {
    records_.take_back(lost);
    durable_ = records_.writes();
    table_.clear();
}

}  // namespace quorate::storage
