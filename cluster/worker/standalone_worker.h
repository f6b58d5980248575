// The WorkerMode of a standalone node. Loops match publishes themselves, and send a worker only
// what must be committed or sequenced. Nothing is lost on the way, and no leader changes.
#pragma once

#include "cluster/worker/publish/sequencer.h"
#include "cluster/worker/worker_mode.h"

namespace quorate::cluster {

class StandaloneWorker final : public WorkerMode {
  public:
    StandaloneWorker(WorkerServices& services, const RunnerTable& runners)
        : WorkerMode(services, runners, {}),
          sequencer_(owner_, outbound_, services.layout(), [&services](std::string_view topic) {
              return services.lanes().topic_waits(topic);
          }) {}

  private:
    bool has(Feature feature) const override {
        return allows(services_.context().feature_level, feature);
    }
    bool reachable(Incarnation start) const override { return start == services_.incarnation(); }
    bool ended(Incarnation start) const override { return start < services_.incarnation(); }

    void receive_owned(const WorkerParcel& parcel) override;
    void receive_hand_over(const HandOver& entry) override { owner_.hand_over(entry); }
    void receive(const WorkerParcel& parcel) override;
    bool end_turn() override {
        sequencer_.end_turn(replayer_.oldest_replay());
        return false;
    }
    bool after_flush() override { return sequencer_.after_flush(replayer_.oldest_replay()); }

    void to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                  const OutboxSource* source) override;
    bool to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) override;
    void count_lost(uint64_t messages) override { services_.exchange().count_lost(messages); }
    void answer(PortRef asker, const TakenBatch::Taken& taken) override;
    void answer(const HandOverDone& done) override {
        outbound_.leader(group_of(done.source)).done.push_back(done);
    }

    void read_retained(const RetainedQuery& query) override { replayer_.scan_retained(query); }
    void send_live(ShardId shard, Term owner, const mqtt::MessageView& message) override;

    Sequencer sequencer_;
};

}  // namespace quorate::cluster
