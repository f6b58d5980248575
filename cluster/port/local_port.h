// The LoopPort of an event loop on a standalone node. The loop matches its publishes itself, and
// sends them straight to the workers and the other loops.
//
// Credit: LoopCredit limits the publishes and bytes that a loop has unanswered at the
// workers, and at each other loop. Beyond that, `publish_to_owner`, `publish_to_group` and
// `loops_ready` refuse, and the front-end stops taking PUBLISH from that socket.
// `LoopSink::on_credit` follows when half of the credit is free again.
#pragma once

#include <deque>
#include <vector>

#include "cluster/port/port_base.h"
#include "cluster/stream/credit.h"

namespace quorate::cluster {

class LocalPort final : public PortBase {
  public:
    LocalPort(const Context& context, LoopSink& sink);

    bool publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                          bool skip_loops) override;
    bool publish_in_order(WorkerId via, Ticket ticket, const mqtt::MessageView& message,
                          bool skip_loops) override;
    bool owner_distributes() const override { return false; }
    bool has(Feature feature) const override { return allows(context_.feature_level, feature); }
    bool may_accept() override { return true; }
    void publisher_gone(uint64_t /*publisher*/) override {}
    void publish_to_shard(ShardId shard, const mqtt::MessageView& message) override;
    bool publish_to_group(const GroupRoute& group, Ticket ticket,
                          const mqtt::MessageView& message) override;
    bool loops_ready(uint64_t loops) override;
    void publish_to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                         const SharedBytes& payload) override;
    void receive() override;
    void flush() override;

  private:
    void on_taken(const LoopParcel& parcel);
    void send_routes();
    [[nodiscard]] bool take_credit(std::size_t bytes);
    void return_credit();
    void return_loop_credit(LoopId loop, std::size_t answers);
    // Returns true if at most half of every credit is in use.
    [[nodiscard]] bool relaxed() const;

    Credit at_workers_;                    // for publishes that the workers have not answered
    std::deque<std::size_t> outstanding_;  // the sizes of those publishes, oldest first
    // For each loop, the publishes from this loop that it has not answered. An answer returns the
    // average size of those publishes.
    std::vector<Credit> at_loops_;
};

}  // namespace quorate::cluster
