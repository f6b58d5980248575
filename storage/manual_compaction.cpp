#include "storage/manual_compaction.h"

#include <algorithm>
#include <set>
#include <vector>

#include <rocksdb/db.h>

#include "storage/rocks_state.h"

namespace quorate::storage {
namespace {

struct KeyRange {
    std::string first;
    std::string last;
};

// For each file of the level, a narrow range that moves it down. RocksDB does that only if the
// range has keys in the file and below it, and it compacts all of the range in the lower levels.
std::vector<KeyRange> steps(rocksdb::DB& db, std::size_t level, const KeyRange& bounds) {
    rocksdb::ColumnFamilyMetaData all;
    db.GetColumnFamilyMetaData(&all);
    std::vector<KeyRange> found;
    for (const rocksdb::SstFileMetaData& file : all.levels.at(level).files) {
        if (file.largestkey < bounds.first) continue;
        if (!bounds.last.empty() && file.smallestkey > bounds.last) continue;
        const std::string* last = nullptr;
        for (std::size_t lower = level + 1; lower < all.levels.size(); ++lower) {
            const auto& files = all.levels[lower].files;
            const auto next = std::ranges::upper_bound(files, file.smallestkey, {},
                                                       &rocksdb::SstFileMetaData::largestkey);
            if (next != files.end() && (last == nullptr || next->largestkey < *last))
                last = &next->largestkey;
        }
        found.push_back({file.smallestkey, last != nullptr ? *last : file.smallestkey});
    }
    return found;
}

}  // namespace

// One call for the whole range would rewrite all that lies between two files: between the removals
// at the head of a queue and the messages at its tail, that is the whole queue.
Status compact_range(rocksdb::DB& db, const std::string& from, const std::string& to,
                     std::atomic<bool>& cancel) {
    rocksdb::Status first_failure;
    std::set<std::string> failed_at;  // another step into the same file would fill the disk again
    rocksdb::CompactRangeOptions options;
    options.exclusive_manual_compaction = false;
    options.allow_write_stall = true;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kSkip;
    options.canceled = &cancel;
    const auto levels = static_cast<std::size_t>(db.NumberLevels());
    for (std::size_t level = 0; level + 1 < levels; ++level) {
        for (const KeyRange& step : steps(db, level, {from, to})) {
            if (cancel || failed_at.contains(step.last)) continue;
            const rocksdb::Slice first(step.first);
            const rocksdb::Slice last(step.last);
            const rocksdb::Status done = db.CompactRange(options, &first, &last);
            if (!done.ok()) failed_at.insert(step.last);
            if (first_failure.ok()) first_failure = done;
        }
    }
    return first_failure.ok() ? Status() : rocks_error("compacting", first_failure);
}

}  // namespace quorate::storage
