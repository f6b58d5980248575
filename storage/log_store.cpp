#include "storage/log_store.h"

namespace quorate::storage {

void LogBatch::append(GroupId group, EntryId id, uint8_t kind, SharedBytes data) {
    ++entries_;
    bytes_ += data.size();
    changes_.emplace_back(LogAppend{group, id, kind, std::move(data)});
}

void LogBatch::truncate(GroupId group, LogIndex from) {
    changes_.emplace_back(LogTruncate{group, from});
}

void LogBatch::cut(GroupId group, EntryId base, std::string configuration) {
    changes_.emplace_back(LogCut{group, base, std::move(configuration)});
}

void LogBatch::hard_state(GroupId group, const HardState& state, bool commit_may_lag) {
    changes_.emplace_back(LogHardState{group, state, commit_may_lag});
}

void LogBatch::meta(GroupId group, GroupMeta meta) {
    changes_.emplace_back(LogMeta{group, std::move(meta)});
}

void LogBatch::generation(GroupId group, Generation generation) {
    changes_.emplace_back(LogGeneration{group, generation});
}

void LogBatch::remove(GroupId group) {
    changes_.emplace_back(LogRemove{group});
}

void LogBatch::clear() {
    changes_.clear();
    entries_ = 0;
    bytes_ = 0;
}

}  // namespace quorate::storage
