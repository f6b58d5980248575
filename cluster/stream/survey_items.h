// Defines the messages between an event loop and the nodes in a survey of retained messages; see
// retained_survey.h.
//
// Pure values. Thread: any. Spec: R-4.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "proto/base/bytes.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// Asks which of the shards that the receiver leads may have a retained match of these filters.
struct SurveyQuestion {
    static constexpr std::size_t kFiltersMax = 256;
    // The longest filter fits.
    static constexpr std::size_t kBytesMax = sizeof(uint32_t) + UINT16_MAX;

    uint64_t token = 0;   // the event loop's correlation ID, which the answer repeats
    SharedBytes filters;  // Each filter is written with RecordWriter::text.
};

// Reports the term that one of the answering node's replicas was in after the request had arrived.
struct ShardTerm {
    ShardId shard;
    ReplicaId replica;
    Term term;
};

// Reports the term and the possible matches of a leader that has applied an entry of its term.
struct ShardFinding {
    ShardTerm leader;
    std::vector<ReplicaId> voters;    // the newest configuration in the leader's log
    std::vector<ReplicaId> outgoing;  // the old voters, while that one is joint
    std::bitset<SurveyQuestion::kFiltersMax> maybe{};  // Bit i is set if filter i may have a match.
};

// Each node sends one answer, whatever the number of its workers.
struct SurveyAnswer {
    uint64_t token = 0;
    std::vector<ShardFinding> led;
    std::vector<ShardTerm> followed;
};

// `result[filter][shard]` is true if that shard need not be read for the filter with that index.
using SurveyResult = std::vector<std::vector<bool>>;

}  // namespace quorate::cluster
