// What a loop and the nodes say to each other in a survey of retained messages; see
// retained_survey.h. On links they need Feature::RetainedSurvey.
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

// Which of the shards that the receiver leads may have a retained match of these filters?
struct SurveyQuestion {
    static constexpr std::size_t kFiltersMax = 256;
    // The longest filter fits.
    static constexpr std::size_t kBytesMax = sizeof(uint32_t) + UINT16_MAX;

    uint64_t token = 0;   // the loop's
    SharedBytes filters;  // each as RecordWriter::text
};

// The term that one of the answering node's replicas was in, after the question had arrived.
struct ShardTerm {
    ShardId shard;
    ReplicaId replica;
    Term term;
};

// The same of a leader that has applied an entry of its term, with what its index holds.
struct ShardFinding {
    ShardTerm leader;
    std::vector<ReplicaId> voters;                     // of the newest configuration in its log,
    std::vector<ReplicaId> outgoing;                   // and its other half while that is joint
    std::bitset<SurveyQuestion::kFiltersMax> maybe{};  // by the filter's place in the question
};

// One for each node, whatever the number of its workers.
struct SurveyAnswer {
    uint64_t token = 0;
    std::vector<ShardFinding> led;
    std::vector<ShardTerm> followed;
};

// By a filter's place in the question, then by shard: true if the shard need not be read.
using SurveyResult = std::vector<std::vector<bool>>;

}  // namespace quorate::cluster
