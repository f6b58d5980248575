// The first entry of each of the latest terms that a state has applied. Snapshots carry the list,
// so that a replica can tell whether a snapshot continues its own entries or replaces them.
//
// An older release adds no entries, so the list may have gaps, but every listed entry is correct.
// Thread: the owner's; this is a plain value. Errors: Corrupt, and the store's Io. Spec: R-8.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/ids.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {

class TermStarts {
  public:
    static constexpr std::size_t kMax = 64;

    // Requires: `first` is committed, and is the first entry of its term.
    void add(EntryId first) {
        if (starts_.size() >= kMax) starts_.erase(starts_.begin());
        starts_.push_back(first);
    }
    // Returns true if no log can hold both the listed entries and `entry`. In one log, an entry
    // lies at or after the start of a term exactly if its own term is at least that term.
    [[nodiscard]] bool contradict(EntryId entry) const {
        return std::ranges::any_of(starts_, [entry](EntryId start) {
            return (start.index <= entry.index) != (start.term <= entry.term);
        });
    }

    void write(storage::StateBatch& batch) const {
        batch.put_with(key(), [this](RecordWriter& out) {
            for (const EntryId start : starts_) {
                out.id(start.index);
                out.id(start.term);
            }
        });
    }
    [[nodiscard]] static Result<TermStarts> read(const storage::StateStore& state) {
        std::string value;
        if (const Result<bool> found = state.get(key(), value); !found) return found.error();
        TermStarts list;
        RecordReader in(value);
        while (!in.failed() && !in.rest().empty())
            list.add({in.id<LogIndex>(), in.id<Term>()});
        if (in.failed()) return Error{ErrorCode::Corrupt, "the record of past terms is corrupt"};
        return list;
    }

  private:
    static std::string key() { return {static_cast<char>(storage::kGroupFamily), 'T'}; }

    std::vector<EntryId> starts_;
};

}  // namespace quorate::cluster
