// Assigns the packet identifiers of a queue whose window counts messages.
//
// Identifiers are given in order: 1 + ((number + offset) mod 65,535). The offset starts at 0 and
// rises only to skip an identifier that an old, unacknowledged message still holds, so a few runs
// describe them all. The identifier of a *pinned* entry is stored explicitly, outside the runs.
//
// Pure. Thread: the shard's worker. Owner: SessionQueue. Errors: read() fails on damaged bytes.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class PacketIds {
  public:
    static constexpr uint64_t kCount = 65'535;

    // Requires: the number was given an identifier, and is pinned or not yet forgotten.
    [[nodiscard]] PacketId of(MessageNumber number) const;
    // Returns number + offset. Positions less than kCount apart have different identifiers.
    [[nodiscard]] uint64_t position(MessageNumber number) const;
    // Returns whether a pinned entry has the identifier that `number` would get.
    [[nodiscard]] bool collides(MessageNumber number) const;
    // Shifts the identifiers from `number` on by one. Requires: no later number has one yet.
    void skip(MessageNumber number);

    void pin(MessageNumber number);
    void unpin(MessageNumber number);
    [[nodiscard]] const std::map<MessageNumber, PacketId>& pinned() const { return pinned_; }
    // Discards the runs below `first`. Afterwards, only pinned numbers below it may be looked up.
    void forget_below(MessageNumber first);

    void write(RecordWriter& out) const;
    [[nodiscard]] bool read(RecordReader& in);

  private:
    struct Run {
        MessageNumber from;
        uint64_t offset = 0;
    };

    std::vector<Run> runs_;  // ascending; before the first the offset is 0
    std::map<MessageNumber, PacketId> pinned_;
    std::set<PacketId> pinned_ids_;
};

}  // namespace quorate::cluster
