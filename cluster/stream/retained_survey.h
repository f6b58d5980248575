// Runs an event loop's survey: one request to each node, whose answers prove which shards have no
// retained match of new filters, so that those shards need not be read.
//
//     empty ──add──> filling ──ask──> open ──over, take_result──> empty
//
// A shard is skipped only if its leader found no match, and a quorum of that leader's configuration
// was in its term after the request left. No later leader had been elected when the request left,
// so the leader knew every value written before. A value that is applied after the leader's check
// is matched with the filter's route and arrives live. That needs the route to exist before the
// request leaves, so no filter joins an open survey. The timeout only ends the wait: a shard
// without such a proof is read.
//
// Pure. Thread: the event loop's. Owner: the NodeLoopPort. Errors: unrequested answers and unknown
// shards are ignored. Bounded: there is one open request, and one answer a node. Spec: R-4, G4.
#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/stream/survey_items.h"
#include "cluster/stream/term_witness.h"

namespace quorate::cluster {

class RetainedSurvey {
  public:
    // Waiting is cheaper: a slow leader is no quicker to read, and the reads would add to its load.
    static constexpr std::chrono::milliseconds kWait{500};

    explicit RetainedSurvey(uint32_t shards) : shard_count_(shards) {}

    // Returns the filter's index in the result, or nullopt if the survey is open or full.
    // Requires: the filter's route is made.
    [[nodiscard]] std::optional<uint32_t> add(std::string_view filter);
    [[nodiscard]] bool wants_to_ask() const { return !open_ && !places_.empty(); }
    // Opens the survey and returns the request to send to each of `nodes`.
    // Requires: wants_to_ask().
    [[nodiscard]] SurveyQuestion ask(std::set<NodeId> nodes, std::chrono::nanoseconds now);
    // Requires: the answer names only replicas of that node.
    void answered(NodeId from, const SurveyAnswer& answer);
    // Returns true once every leader is confirmed, every node has answered, or the time is up.
    [[nodiscard]] bool over(std::chrono::nanoseconds now) const;
    [[nodiscard]] SurveyResult take_result();

  private:
    struct Shard {
        TermWitness leader;  // the leader with the highest term that has answered; term 0 if none
        raft::Configuration configuration;
        std::bitset<SurveyQuestion::kFiltersMax> maybe;
        std::vector<TermWitness> witnesses;
        bool confirmed = false;
    };

    // Returns null if there is no such shard, or if it is confirmed already.
    [[nodiscard]] Shard* unconfirmed(ShardId id);
    void witness(Shard& shard, const TermWitness& witness);

    uint32_t shard_count_;
    std::map<std::string, uint32_t, std::less<>> places_;  // each filter's index in the request
    std::string filters_;                                  // encoded as SurveyQuestion::filters
    bool open_ = false;
    uint64_t token_ = 0;
    std::chrono::nanoseconds deadline_{0};
    std::set<NodeId> awaited_;
    std::vector<Shard> shards_;
    uint32_t confirmed_ = 0;
};

}  // namespace quorate::cluster
