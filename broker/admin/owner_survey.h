// Asks every member of the cluster whether it can log in the owners of some sessions. The names
// that arrive during one round of questions share the next.
//
// Thread: ask() any; the callbacks come on a thread of its own, or within ask(). Owner: the broker,
// which stops it before the loops. Errors: OwnerState::Unknown. Bounded: kWaitingMax names wait.
#pragma once

#include <cstddef>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"
#include "broker/admin_types/owner_state.h"
#include "broker/auth/work_pool.h"

namespace quorate::broker {

class OwnerSurvey {
  public:
    static constexpr std::size_t kWaitingMax = 8192;
    static constexpr std::size_t kNamesPerQuestion = 256;

    OwnerSurvey(NodeDoor door, std::function<Result<cluster::ClusterSummary>()> summary);

    void ask(std::string owner, std::string tenant, std::function<void(OwnerState)> answer);
    // No callback comes from its thread after this.
    void stop() { thread_.stop(); }

  private:
    struct Question {
        std::string owner;
        std::string tenant;
        std::function<void(OwnerState)> answer;
    };

    void run_round();
    [[nodiscard]] std::vector<OwnerState> survey(const std::vector<Question>& questions) const;

    const NodeAsker asker_;
    const std::function<Result<cluster::ClusterSummary>()> summary_;
    std::mutex mutex_;
    std::vector<Question> waiting_;                    // guarded by mutex_
    WorkPool thread_{"owner-survey", 1, kWaitingMax};  // last: its tasks use the rest
};

}  // namespace quorate::broker
