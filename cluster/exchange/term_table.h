// The term in which each of this node's replicas follows a leader, for threads that send witnesses.
//
// A group's worker withdraws the entry before it sends a vote of a later term. So a thread that
// reads a term here knows that the replica has not yet helped to elect a later leader.
//
// Thread: any; each group has one writer. Owner: the Leaders. Errors: none; a replica whose group
// or term does not fit the table is no witness. Bounded: one word per group. Spec: R-1.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "cluster/meta/replica_id.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

class TermTable {
  public:
    struct Entry {
        uint32_t replica_number = 0;  // the replica's number among this node's replicas
        Term term;                    // 0: no witness
    };

    explicit TermTable(uint32_t groups_end) : words_(groups_end) {}

    // Term 0 withdraws the entry.
    void set(GroupId group, ReplicaId replica, Term term) {
        if (group.value() >= words_.size()) return;
        const bool fits = term.value() <= UINT32_MAX;
        words_[group.value()].store(fits ? term.value() << 32U | number_of(replica) : 0);
    }
    [[nodiscard]] Entry at(GroupId group) const {
        if (group.value() >= words_.size()) return {};
        const uint64_t word = words_[group.value()].load();
        return {static_cast<uint32_t>(word), Term(word >> 32U)};
    }

  private:
    std::vector<std::atomic<uint64_t>> words_;
};

}  // namespace quorate::cluster
