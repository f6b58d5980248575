// A connector with an exactly-once cursor, whose far side rejects messages at random, and an
// operator who redrives and purges. The holder, the replicas and the leader fail between any two
// steps. It checks R-12: every message is stored once, unless its dead letter was purged or
// dropped.
//
// Thread: the simulation's.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/sleepers/replica_set.h"

namespace quorate::sim::letters {

class LetterWorld {
  public:
    struct Counts {
        uint64_t redriven = 0;
        uint64_t dropped = 0;
        uint64_t purged = 0;
        uint64_t repeats = 0;             // of commands that were applied already
        uint64_t crashes_before_ack = 0;  // of a message whose dead letter is kept
    };

    LetterWorld(uint64_t seed, Counts& counts) : random_(seed), counts_(counts) {}

    // The first violation, or nothing.
    [[nodiscard]] std::string run();

  private:
    struct Item {
        MessageNumber number;  // in the queue
        std::string payload;
    };
    using Letters = std::map<uint64_t, Item>;

    // Through elections, until it is applied.
    cluster::Answer apply(cluster::LaneClass lane, const cluster::CommandBody& body);
    void attach();
    void crash_holder();
    void publish();
    void forward(bool may_reject);
    void keep(const Item& item);
    void flush_acks();
    void take(cluster::DeadLetterFate fate, bool all);
    void check_end();
    [[nodiscard]] std::vector<Item> queued(MessageNumber from) const;
    [[nodiscard]] Letters letters() const;
    void complain(std::string violation);

    Random random_;
    Counts& counts_;
    sleepers::ReplicaSet replicas_{random_};
    uint64_t commands_ = 0;
    SessionId session_;
    Epoch epoch_;
    MessageNumber next_read_;
    std::vector<cluster::AckItem> acks_;  // that the holder has not sent yet
    MessageNumber cursor_;                // of the far side
    uint64_t published_ = 0;
    uint64_t dropped_ = 0;
    std::set<std::string> stored_;
    std::set<std::string> given_up_;
    std::string violation_;
};

}  // namespace quorate::sim::letters
