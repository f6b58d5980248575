// The base class for how one worker distributes publishes. The WorkerRouter chooses a subclass at
// construction: StandaloneWorker, or WorkerNodes in a cluster. This class has what both share.
//
// Thread: the worker's. Owner: the WorkerRouter. Errors: none. Spec.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/worker/history/history_read_handler.h"
#include "cluster/worker/publish/owner.h"
#include "cluster/worker/retained_replayer.h"
#include "cluster/worker/runner_table.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

// The defaults are those of a standalone node.
class WorkerMode : public LeaderMode, protected OwnerHost, protected ReplayHost {
  public:
    WorkerMode(WorkerServices& services, const RunnerTable& runners, Policy given);

    // WorkerRouter::receive calls these steps, in this order.
    virtual void before_parcel() {}
    virtual void receive_owned(const WorkerParcel& parcel) = 0;
    // Fences messages that get no answer. Returns false if a later owner is known, from what
    // that owner has sent or announced.
    [[nodiscard]] virtual bool hear(const SourceFence& /*owner*/) { return true; }
    virtual void receive_hand_over(const HandOver& entry) = 0;
    // Handles WorkerParcel::taken, and before it the sections that only a cluster has.
    virtual void receive(const WorkerParcel& parcel) = 0;
    virtual void route_answered(uint32_t /*token*/, bool /*made*/) {}

    // WorkerRouter::end_turn calls these, in this order. look() reacts to new leaders and peers.
    virtual void look() {}
    // Returns true if the groups need another iteration.
    [[nodiscard]] virtual bool end_turn() = 0;
    // Runs after the iteration's parcels were posted. Returns true if it has added to the parcels.
    [[nodiscard]] virtual bool after_flush() = 0;

    void follow(GroupId group) override;
    void give(const Unconfirmed& what) final;
    // See CopyDesk::refused.
    [[nodiscard]] virtual uint64_t refused() const { return 0; }
    [[nodiscard]] Owner& owner() { return owner_; }
    [[nodiscard]] RetainedReplayer& replayer() { return replayer_; }
    // Call it before traffic begins, or reads of histories get no answer. Both arguments must stay
    // alive while this object is used.
    void serve_histories(Worker& worker, HistoryExecutor& executor) {
        histories_.emplace(services_, runners_, worker, executor);
    }
    [[nodiscard]] std::optional<HistoryReadHandler>& histories() { return histories_; }

  protected:
    void retain(ShardId shard, uint64_t token, const Retain& body) override;
    static constexpr uint64_t kWaitingBytesMax = uint64_t{256} << 20U;

    // Returns the fence for commands that are sent as the owner of that shard's topics.
    [[nodiscard]] virtual std::optional<SourceFence> owner_fence(ShardId /*of*/) const {
        return std::nullopt;
    }
    // Called when the owner has sent something that the leader of `shard` will answer.
    virtual void sent_to_leader(ShardId /*shard*/) {}
    void pass_to_loops(uint64_t loops, const Series& series) override {
        outbound_.pass_to_loops(loops, series);
    }
    mqtt::TenantKey tenant_of(const mqtt::MessageView& message) final {
        return services_.tenant_of(message);
    }
    void report(const mqtt::Sighting& sighting) final { services_.report(sighting); }
    // Reports that a traced message from another node goes on to these loops, one bit for each.
    void report_copy(const mqtt::MessageView& message, uint64_t loops);

    WorkerServices& services_;
    const RunnerTable& runners_;
    Outbound& outbound_;
    Owner owner_;
    RetainedReplayer replayer_;
    std::optional<HistoryReadHandler> histories_;

  private:
    bool match(std::string_view topic, Destinations& out, bool whole) final {
        return services_.match(topic, out, whole);
    }
    bool may_retain(const mqtt::MessageView& message, bool accepted) final;
    bool disk_full(ShardId shard) final;
    void enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId of) final;
    bool paces(uint64_t total_bytes) const final {
        return total_bytes >= outbound_.exchange().fan_out().paced_from;
    }
    void enqueue_paced(ShardId shard, uint64_t token, const Enqueue& body, ShardId of,
                       const FanOut& fan_out) final;
    void to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                 const OutboxSource* source) final;
    void count_dropped(uint64_t messages) final { services_.exchange().count_drop(messages); }
};

}  // namespace quorate::cluster
