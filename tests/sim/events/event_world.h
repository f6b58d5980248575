// Clients that come, go and take each other's sessions on three replicas of a real shard, while
// nodes and leaders fail, the wall clock steps, events are turned on and off, and the topics' owner
// takes none for a while. It checks M16 and the bounds of R-14.
//
// Thread: the simulation's.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/events/event_checker.h"
#include "tests/sim/sleepers/replica_set.h"

namespace quorate::sim::events {

class EventWorld {
  public:
    explicit EventWorld(uint64_t seed);

    // The first violation, or nothing.
    [[nodiscard]] std::string run();
    [[nodiscard]] const EventChecker& seen() const { return checker_; }
    // Connections that were not announced at once because too much was pending.
    [[nodiscard]] uint64_t delayed() const { return delayed_; }

  private:
    struct Holder {
        ConnectionRef connection;
        SessionId session;
        Epoch epoch;
        bool durable = false;
    };

    void step();
    // Through elections, until it is applied; at times twice. `node` 0: the leader's own.
    cluster::Actions apply(uint32_t node, const cluster::CommandBody& body);
    void commit(const std::string& command, cluster::Actions& first);
    void read_outbox();
    void connect();
    void disconnect();
    void lose_node(uint32_t node);
    void publish();
    void set_options(bool clients, bool online);
    void announce();
    void forward();
    void check_rest();
    [[nodiscard]] Incarnation incarnation(uint32_t node) const;
    void complain(std::string violation);

    Random random_;
    sleepers::ReplicaSet replicas_;
    EventChecker checker_;
    ClusterTime now_{1};
    uint64_t wall_ms_ = 1'800'000'000'000;
    std::array<uint32_t, 4> starts_{};
    std::map<cluster::Lane, CommandNumber> numbers_;
    std::map<uint32_t, std::string> asking_;  // client IDs, by the slot of their connection
    std::map<std::string, Holder> holders_;
    std::map<OutboxNumber, std::string> pending_;  // flat if it is to be retained
    OutboxNumber read_;
    SessionId announce_after_;
    uint32_t slots_ = 0;
    bool on_ = false;
    bool owner_away_ = false;
    uint64_t delayed_ = 0;
    std::string violation_;
};

}  // namespace quorate::sim::events
