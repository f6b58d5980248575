#include "storage/memtable/write_back_buffer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/keys.h"

namespace quorate::storage {
namespace {

// A worker waits while a partition is written back: this and the number of keys keep that short.
constexpr std::size_t kPartitionBytesMax = std::size_t{4} << 20;

// New keys are messages, which mostly go soon. Other keys mostly stay, so holding many of them
// would only cost memory. The limits differ, or an even load would fill all partitions at once.
//
// Messages that are written back need tombstones, which fill the partition again. So one whose
// messages do go may hold more: enough for a few full windows.
bool too_many_keys(const PendingChanges& changes, std::size_t partition) {
    constexpr std::size_t kKeysMin = 2048;
    constexpr std::size_t kOtherKeyWeight = 4;
    constexpr std::size_t kFlowFactor = 3;
    const std::size_t limit = kKeysMin + partition * 797 % kKeysMin;
    const std::size_t messages = changes.new_keys() + changes.tombstones();
    const bool flows =
        changes.new_keys() > 0 && changes.cancelled() + changes.tombstones() > limit / 8;
    return messages + kOtherKeyWeight * (changes.size() - messages) >
           limit * (flows ? kFlowFactor : 1);
}

bool one_group(std::string_view from, std::string_view to) {
    return from.size() >= sizeof(uint32_t) && to.starts_with(from.substr(0, sizeof(uint32_t)));
}

}  // namespace

WriteBackBuffer::WriteBackBuffer(std::size_t bytes_max, Writer writer)
    : bytes_max_(bytes_max),
      partition_bytes_max_(std::min(bytes_max / 4, kPartitionBytesMax)),
      writer_(std::move(writer)) {}

std::size_t WriteBackBuffer::index_of(std::string_view key) {
    return KeyReader(key).u32() % kPartitions;
}

Status WriteBackBuffer::add(const StateBatch& batch) {
    std::vector<StateChange> all;
    all.reserve(batch.count());
    bool across_groups = false;
    batch.for_each([&](const StateChange& change) {
        all.push_back(change);
        if (change.op == StateOp::RemoveRange && !one_group(change.key, change.value))
            across_groups = true;
    });
    if (across_groups) {
        const Status written = write_back_all();
        return written ? writer_(all) : written;
    }
    for (auto first = all.begin(); first != all.end();) {
        const std::size_t index = index_of(first->key);
        const auto end = std::find_if(first, all.end(), [index](const StateChange& change) {
            return index_of(change.key) != index;
        });
        if (Status added = add(index, {first, end}); !added) return added;
        if (Status kept = keep_to_budget(); !kept) return kept;
        first = end;
    }
    return {};
}

Status WriteBackBuffer::add(std::size_t index, std::span<const StateChange> changes) {
    std::size_t size = 0;
    for (const StateChange& change : changes)
        size += change.key.size() + change.value.size();
    Partition& partition = partitions_[index];
    const std::lock_guard lock(partition.mutex);
    if (size > partition_bytes_max_) {
        // They could not stay, so they are not copied.
        const Status written = write_back(partition);
        return written ? writer_(changes) : written;
    }
    for (const StateChange& change : changes)
        partition.changes.apply(change);
    count_bytes(partition);
    const bool full =
        partition.changes.bytes() > partition_bytes_max_ || too_many_keys(partition.changes, index);
    return full ? write_back(partition) : Status();
}

Status WriteBackBuffer::keep_to_budget() {
    while (bytes() > bytes_max_) {
        Partition& largest = *std::ranges::max_element(partitions_, {}, [](const Partition& one) {
            return one.bytes.load(std::memory_order_relaxed);
        });
        const std::lock_guard lock(largest.mutex);
        if (Status written = write_back(largest); !written) return written;
    }
    return {};
}

void WriteBackBuffer::count_bytes(Partition& partition) {
    const std::size_t now = partition.changes.bytes();
    const std::size_t before = partition.bytes.load(std::memory_order_relaxed);
    if (now == before) return;
    partition.bytes.store(now, std::memory_order_relaxed);
    bytes_.fetch_add(now - before, std::memory_order_relaxed);  // wraps around when it is less
}

Status WriteBackBuffer::write_back(Partition& partition) {
    if (partition.changes.size() == 0) return {};
    if (Status written = writer_(partition.changes.list()); !written) return written;
    partition.changes.clear();
    count_bytes(partition);
    return {};
}

Status WriteBackBuffer::write_back(std::string_view from, std::string_view to) {
    std::span<Partition> partitions = partitions_;
    if (one_group(from, to)) partitions = partitions.subspan(index_of(from), 1);
    for (Partition& partition : partitions) {
        const std::lock_guard lock(partition.mutex);
        if (!partition.changes.overlaps(from, to)) continue;
        if (Status written = write_back(partition); !written) return written;
    }
    return {};
}

Lookup WriteBackBuffer::find(std::string_view key, std::string& value) {
    Partition& partition = partitions_[index_of(key)];
    const std::lock_guard lock(partition.mutex);
    return partition.changes.find(key, value);
}

}  // namespace quorate::storage
