// A history and an offline queue on three replicas of the real shard, with a model of their Raft
// log. Followers lag, restart and install snapshots. Leaders change, and their wall clocks jump.
// Purges, new limits and a follower's budget delete while reads are under way, also at replicas
// that have been deposed. It checks M17.
//
// Thread: the simulation's.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/shard/shard_state.h"
#include "proto/base/environment.h"
#include "storage/memory_stores.h"
#include "tests/sim/history/history_model.h"

namespace quorate::sim::histories {

class HistoryWorld {
  public:
    struct Counts {
        uint64_t messages_read = 0;
        uint64_t gone = 0;
        uint64_t overtaken = 0;  // reads, by a deletion
        uint64_t stale_reads = 0;
        uint64_t snapshots = 0;
        uint64_t dropped_age = 0;
        uint64_t dropped_bytes = 0;
        uint64_t dropped_budget = 0;
        uint64_t dropped_purged = 0;
    };

    HistoryWorld(uint64_t seed, Counts& counts) : random_(seed), counts_(counts) {}

    // The first violation, or nothing.
    [[nodiscard]] std::string run();

  private:
    struct Entry {
        ClusterTime time;
        uint64_t wall_ms = 0;
        std::vector<std::string> commands;
    };
    struct Replica {
        std::unique_ptr<storage::MemoryStateStore> store;
        std::unique_ptr<cluster::ShardState> state;
        std::size_t applied = 0;
    };

    [[nodiscard]] Replica& leader() { return replicas_[leader_]; }
    [[nodiscard]] Replica& any_replica() { return replicas_[random_.below(replicas_.size())]; }
    [[nodiscard]] static const cluster::HistoryLog& log_of(const Replica& replica);
    [[nodiscard]] std::string encode(const cluster::CommandBody& body);
    void commit(std::vector<std::string> commands);
    void apply_next(Replica& replica);
    void catch_up(Replica& replica);
    void load(Replica& replica);
    void install_snapshot(Replica& replica);

    void set_up();
    void attach_history();
    void publish();
    void pass_time();
    void purge();
    void keep_budget();
    void change();
    void disturb();
    [[nodiscard]] cluster::HistoryQuery draw_query();
    void read();
    void check_store(const Replica& replica, bool ended);
    void complain(std::string violation);

    Random random_;
    Counts& counts_;
    std::array<Replica, 3> replicas_;
    std::size_t leader_ = 0;
    std::vector<Entry> log_;
    ClusterTime now_{1000};
    uint64_t wall_ms_ = 1'800'000'000'000;
    uint64_t commands_ = 0;
    Epoch epoch_;
    bool recording_ = false;
    HistoryModel model_;
    std::string violation_;
};

}  // namespace quorate::sim::histories
