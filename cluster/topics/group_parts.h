// Describes the parts of a shared group that is spread, as the group's route lists them.
//
// Pure values; a copy shares its bytes. Thread: any. Spec: R-13.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/base/ids.h"
#include "proto/mqtt/types.h"

namespace quorate::cluster {

// Says how well a part keeps up, best first. The values are part of the link format.
enum class PartLoad : uint8_t {
    Ready,
    Lagging,  // its members have had no room for a while
    Stalled,  // none of them is connected, or none makes progress
    Closed,   // it is full, has no member or does not exist
};

// A part's answer carries its load as the reason code, and names no receiver if the part has not
// taken the message. Otherwise the number of receivers is its rate from level 18, and 1 below it.
// Neither reaches a client.
[[nodiscard]] mqtt::ReasonCode code_of(PartLoad load);
[[nodiscard]] PartLoad load_of(mqtt::ReasonCode code);

// Returns the shard of the part that serves `member`.
[[nodiscard]] ShardId part_of(const GroupMember& member, ShardId home, const ShardLayout& layout);

class GroupParts {
  public:
    struct Part {
        ShardId shard;
        uint32_t members = 0;
    };

    GroupParts() = default;
    // Requires: no count is 0.
    explicit GroupParts(const std::map<ShardId, uint32_t>& members);

    [[nodiscard]] bool empty() const { return bytes_.empty(); }
    [[nodiscard]] std::size_t size() const { return bytes_.size() / kPartBytes; }
    [[nodiscard]] bool has_one_member() const { return size() == 1 && at(0).members == 1; }
    // The parts are in ascending order of shard.
    [[nodiscard]] Part at(std::size_t index) const;
    // Returns the index of the part for `hash`, weighted by member count. Requires: !empty().
    [[nodiscard]] std::size_t index_of(uint64_t hash) const;

    void write(RecordWriter& out) const { out.text(bytes_.text()); }
    [[nodiscard]] static GroupParts read(RecordReader& in);

    bool operator==(const GroupParts& other) const {
        return bytes_.text().data() == other.bytes_.text().data() ||
               bytes_.text() == other.bytes_.text();
    }

  private:
    static constexpr std::size_t kPartBytes = 8;

    SharedBytes bytes_;
};

}  // namespace quorate::cluster
