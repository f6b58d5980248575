// The Membership of a standalone node, which is the only voter of every group.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/runtime/membership.h"

namespace quorate::cluster {

class StandaloneNode final : public Membership {
  public:
    // `options` must outlive the StandaloneNode. `readiness` is Cluster::not_ready.
    StandaloneNode(const ClusterOptions& options, const Log& log,
                   std::function<std::string()> readiness)
        : options_(options), readiness_(std::move(readiness)), meta_(log.as("meta")) {}

    Result<ShardLayout> enter(GroupHost& host, Machine machine, Here here) override;
    std::unique_ptr<WildcardsRunnerBase> make_wildcards(WorkerServices& services,
                                                        const Log& log) override {
        return std::make_unique<StandaloneWildcardsRunner>(services, log);
    }
    Status add_groups() override;
    Result<Incarnation> join(Exchange& exchange, Directory& directory) override;
    bool healthy(const GroupRunnerBase& runner) const override { return runner.serving(); }
    ClusterSummary summary() const override;
    MetaRunner& meta() override { return meta_; }
    void ask_backup(NodeId node, const CutRequest& /*request*/, StateCuts::Reply reply) override {
        ask_broker(node, {}, std::move(reply));
    }
    void ask_broker(NodeId node, std::string question, BrokerReply reply) override;
    std::vector<NodeId> running() const override { return {self_}; }

  private:
    MetaAsker& asker() override { return *asker_; }
    // Calls `work` for each runner on that runner's worker, and returns when all calls are done.
    void on_each_runner(const std::function<void(GroupRunnerBase&)>& work);
    Status show_tables(Directory& directory);
    std::string unsound_groups();

    const ClusterOptions& options_;
    std::function<std::string()> readiness_;
    GroupHost* host_ = nullptr;
    Machine machine_;
    std::vector<GroupId> groups_;  // all groups except `meta`
    MetaRunner meta_;
    std::unique_ptr<MetaAsker> asker_;
    NodeId self_;
};

}  // namespace quorate::cluster
