// M16 in a whole cluster: a durable subscriber of all client events, at QoS 2, and the operator who
// turns them on and off.
//
// *Thread*: one. *Owner*: the simulation or a test. *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "tests/sim/events/event_checker.h"
#include "tests/sim/whole/clients/endpoint.h"
#include "tests/sim/whole/faults.h"

namespace quorate::sim::whole {

class EventMonitor final : public Endpoint {
  public:
    static constexpr const char* kId = "monitor";

    // Connects to that node and subscribes. Events have to stay off until subscribed().
    EventMonitor(Stage& stage, Lines& lines, const Sites& sites, uint32_t node = 0);

    // As a reload of one node does; also for its later processes.
    void set_options(uint32_t node, EventOptions options);
    // On all nodes, once it has subscribed. It ends vary_options().
    void keep_options(EventOptions options);
    // From its SUBACK on, some node gets other options now and then.
    void vary_options();

    [[nodiscard]] bool subscribed() const { return subscribed_; }
    [[nodiscard]] const EventChecker& seen() const { return checker_; }
    // What does not agree yet with the connections that the shards' leaders know. Requires: all
    // events are on.
    [[nodiscard]] std::string unsettled() const;

  private:
    void on_connected() override;
    void on_disconnected(bool /*closed_by_server*/) override {}
    void on_packet(const mqtt::Frame& frame) override;
    void on_suback(const mqtt::Frame& frame);
    void on_publish(const mqtt::Frame& frame);
    [[nodiscard]] Process* leader_of(GroupId group) const;

    const Sites& sites_;
    Random random_;
    EventChecker checker_;
    std::set<PacketId> unreleased_;
    bool subscribed_ = false;
    bool varies_ = true;
};

}  // namespace quorate::sim::whole
