// How one worker distributes publishes: StandaloneWorker, or WorkerNodes in a cluster. The
// WorkerRouter chooses at construction. This class has what both do alike.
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

    // The steps of WorkerRouter::receive, in their order.
    virtual void before_parcel() {}
    virtual void receive_owned(const WorkerParcel& parcel) = 0;
    // Of what nobody answers: false when a later owner is known, by what it has sent or announced.
    [[nodiscard]] virtual bool hear(const SourceFence& /*owner*/) { return true; }
    virtual void receive_hand_over(const HandOver& entry) = 0;
    // WorkerParcel::taken, and before it the sections that only a cluster has.
    virtual void receive(const WorkerParcel& parcel) = 0;
    virtual void route_answered(uint32_t /*token*/, bool /*made*/) {}

    // The steps of WorkerRouter::end_turn, in their order.
    virtual void look() {}
    // True when the groups need another turn.
    [[nodiscard]] virtual bool end_turn() = 0;
    // After the turn's parcels were posted. True when it has added to the parcels.
    [[nodiscard]] virtual bool after_flush() = 0;

    void follow(GroupId group) override;
    void give(const Unconfirmed& what) final;
    // See CopyDesk::refused, pass_to_leader.
    [[nodiscard]] virtual uint64_t refused() const { return 0; }
    [[nodiscard]] Owner& owner() { return owner_; }
    [[nodiscard]] RetainedReplayer& replayer() { return replayer_; }
    // Before traffic begins; without it, reads of histories get no answer. Both outlive their use.
    void serve_histories(Worker& worker, HistoryExecutor& executor) {
        histories_.emplace(services_, runners_, worker, executor);
    }
    [[nodiscard]] std::optional<HistoryReadHandler>& histories() { return histories_; }

  protected:
    void retain(ShardId shard, uint64_t token, const Retain& body) override;
    static constexpr uint64_t kWaitingBytesMax = uint64_t{256} << 20U;

    // Of commands in the name of the owner of that shard's topics.
    [[nodiscard]] virtual std::optional<SourceFence> owner_fence(ShardId /*of*/) const {
        return std::nullopt;
    }
    // The owner has sent something that the leader of `shard` will answer.
    virtual void sent_to_leader(ShardId /*shard*/) {}
    void pass_to_loops(uint64_t loops, const Series& series) override {
        outbound_.pass_to_loops(loops, series);
    }
    void report(const mqtt::Sighting& sighting) final { services_.report(sighting); }
    // A traced message of another node goes on to these loops.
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
