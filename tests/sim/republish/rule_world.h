// A rule on a replicated shard with a small outbox. Answers are lost, holders are superseded and go
// on, the outbox stalls, and inputs expire or are purged. It checks R-15: each input gives all its
// outputs or one dead letter, once and in order, and outputs leave room in the outbox.
//
// Thread: the simulation's.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/republish/rule_holder.h"
#include "tests/sim/sleepers/replica_set.h"

namespace quorate::sim::republish {

class RuleWorld {
  public:
    struct Counts {
        uint64_t outputs = 0;
        uint64_t letters = 0;
        uint64_t lost_answers = 0;
        uint64_t lost_refusals = 0;  // of those
        uint64_t stale = 0;          // commands of superseded holders
        uint64_t gone = 0;           // Forwards with an input that had left the queue
    };

    RuleWorld(uint64_t seed, Counts& counts);

    // The first violation, or nothing.
    [[nodiscard]] std::string run();

  private:
    struct Fate {
        uint32_t outputs = 0;
        uint32_t published_letters = 0;
        uint32_t kept_letters = 0;
    };

    cluster::Answer commit(std::string command);
    cluster::Answer apply(const cluster::CommandBody& body);
    void take_over();
    void enqueue();
    void commit_for(RuleHolder& holder, bool may_lose);
    void drain_outbox(uint32_t most);
    void receive(const mqtt::MessageView& message);
    void remove_inputs();
    void step();
    void check_end();
    [[nodiscard]] std::set<uint64_t> queued() const;
    void complain(std::string violation);

    Random random_;
    Counts& counts_;
    sleepers::ReplicaSet replicas_;
    RuleHolder::Time now_{1000};
    uint64_t commands_ = 0;
    SessionId session_;
    std::vector<std::unique_ptr<RuleHolder>> holders_;  // the last one is current
    bool stalled_ = false;                              // nothing leaves the outbox
    uint64_t inputs_ = 0;                               // the last one, which is also its number
    std::set<uint64_t> removed_;                        // expired or purged
    std::map<uint64_t, Fate> fates_;
    std::map<std::string, std::pair<uint64_t, char>> last_outputs_;  // by topic
    std::string violation_;
};

}  // namespace quorate::sim::republish
