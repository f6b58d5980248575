// Gets the cluster's consent before this node discards a replica or restarts for a repair.
//
//   a replica is lost, or a file is damaged ─► survey ─► safe without it? ─► GrantRepair in `meta`
//   ─► it is discarded and rebuilt ─► EndRepair, or the group is configured without its old ID
//
// Below Feature::RepairGrants the check alone decides. A node whose stores do not open has no
// `meta` to check with, so it asks another node to do all of this for it (kRepairQuestion).
//
// Thread: any; it works on one of its own. Owner: the Cluster, which stops it before the links.
// Errors: what is refused is asked again each second, and waits_for() says why.
// Bounded: kQuestionsMax of other nodes. Spec: R-8.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "cluster/control/safety.h"
#include "cluster/runtime/membership.h"
#include "storage/damage/scrubber.h"

namespace quorate::cluster {

// Its bytes are those of a GrantRepair without versions. An empty answer grants it.
inline constexpr link::QuestionKind kRepairQuestion{9};

class RepairGrants {
  public:
    static constexpr std::size_t kQuestionsMax = 8;

    // All of them outlive it.
    struct Context {
        Membership& nodes;
        GroupHost& host;
        const storage::Scrubber& scrubber;
        std::function<ClusterSurvey()> survey;
    };

    RepairGrants(Context context, const Log& log) : context_(std::move(context)), log_(log) {}
    ~RepairGrants() { stop(); }
    RepairGrants(const RepairGrants&) = delete;
    RepairGrants& operator=(const RepairGrants&) = delete;

    void start(Incarnation self);
    void stop();

    // These groups have lost replicas here, for which `meta` shows no grant. Answers those that may
    // be replaced without one, each once.
    [[nodiscard]] std::set<GroupId> may_replace(std::set<GroupId> lost);
    // Whether damaged files call for a restart. Answers the groups that it may cost, once granted.
    [[nodiscard]] std::optional<std::set<GroupId>> may_restart(bool wanted);
    void on_question(NodeId from, std::string_view bytes, BrokerReply reply);
    // Why a repair of this node is not granted; empty: none waits.
    [[nodiscard]] std::string waits_for() const;

  private:
    struct Question {
        NodeId node;
        std::set<GroupId> groups;
        BrokerReply reply;
    };
    // What may be asked of `meta`, and why the rest may not.
    struct Verdict {
        GrantRepair grant;
        std::string objection{};
    };

    void run() noexcept;
    void step(const std::set<GroupId>& lost, bool restart);
    [[nodiscard]] std::string ask_to_replace(const std::set<GroupId>& lost, const MetaState& meta,
                                             const ClusterSurvey& survey);
    [[nodiscard]] std::string ask_to_restart(const MetaState& meta, const ClusterSurvey& survey);
    void answer(const Question& question);
    void end_grants(const MetaState& meta, bool restart);
    [[nodiscard]] static Verdict check(NodeId node, const std::set<GroupId>& groups,
                                       const MetaState& meta, const ClusterSurvey& survey);
    // Why it is not granted; empty: it is.
    [[nodiscard]] std::string commit(const GrantRepair& grant, const MetaState& meta);
    void note_waiting(std::string objection);

    const Context context_;
    const Log log_;
    const SystemClock clock_{};
    Incarnation self_;
    std::optional<std::chrono::nanoseconds> safe_since_;  // a restart, below the feature level
    std::optional<std::chrono::nanoseconds> logged_at_;   // that it waits

    mutable std::mutex mutex_;  // guards the rest
    std::condition_variable changed_;
    bool stopping_ = false;
    std::set<GroupId> lost_;
    std::set<GroupId> replaceable_;
    bool restart_wanted_ = false;
    std::optional<std::set<GroupId>> restart_granted_;
    std::deque<Question> questions_;
    std::string waits_for_;
    std::thread thread_;
};

}  // namespace quorate::cluster
