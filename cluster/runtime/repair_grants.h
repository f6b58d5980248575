// Gets the cluster's consent before this node discards a replica or restarts for a repair.
//
//   a replica is lost, or a file is damaged ─► survey ─► safe without it? ─► GrantRepair in `meta`
//   ─► it is discarded and rebuilt ─► EndRepair, or the group is configured without its old ID
//
// A node whose stores do not open has no `meta` to check with, so it asks another node to do all of
// this for it (kRepairQuestion).
//
// Thread: any; the work runs on the thread `repair`. Owner: the DamageWatch; the Cluster stops it
// before the links. Errors: a refused request is repeated each second, and waits_for() says why.
// Bounded: at most kQuestionsMax requests of other nodes wait. Spec: R-8.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "cluster/control/safety.h"
#include "cluster/runtime/membership.h"
#include "proto/base/periodic_thread.h"
#include "storage/damage/scrubber.h"

namespace quorate::cluster {

// The request is an encoded GrantRepair without versions. An empty answer grants the repair.
inline constexpr link::QuestionKind kRepairQuestion{9};

class RepairGrants {
  public:
    static constexpr std::size_t kQuestionsMax = 8;

    // Everything that the Context refers to outlives the RepairGrants.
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

    // Sets the groups whose replicas here are lost and have no grant in `meta`.
    void set_lost(const std::set<GroupId>& lost);
    // Sets whether damaged files require a restart. Once that is granted, returns the groups whose
    // replicas the repair may discard.
    [[nodiscard]] std::optional<std::set<GroupId>> may_restart(bool wanted);
    void on_question(NodeId from, std::string_view bytes, BrokerReply reply);
    // Returns why this node's repair is not granted, or "" if no repair is waiting.
    [[nodiscard]] std::string waits_for() const;

  private:
    struct Question {
        NodeId node;
        std::set<GroupId> groups;
        BrokerReply reply;
    };
    // `grant` lists the groups that are safe without the node; `objection` says why another is not.
    struct Verdict {
        GrantRepair grant;
        std::string objection{};
    };

    [[nodiscard]] PeriodicThread::Pause run_round();
    void step(const std::set<GroupId>& lost, bool restart);
    [[nodiscard]] std::string ask_to_replace(const std::set<GroupId>& lost, const MetaState& meta,
                                             const ClusterSurvey& survey);
    [[nodiscard]] std::string ask_to_restart(const MetaState& meta, const ClusterSurvey& survey);
    void answer(const Question& question);
    void end_grants(const MetaState& meta, bool restart);
    [[nodiscard]] static Verdict check(NodeId node, const std::set<GroupId>& groups,
                                       const MetaState& meta, const ClusterSurvey& survey);
    // Commits the grant in `meta`. Returns why it was refused, or "" if it is granted.
    [[nodiscard]] std::string commit(const GrantRepair& grant);
    void note_waiting(std::string objection);

    const Context context_;
    const Log log_;
    const SystemClock clock_{};
    Incarnation self_;
    std::optional<std::chrono::nanoseconds> logged_at_;  // when the wait was last logged

    mutable std::mutex mutex_;  // guards the rest
    std::set<GroupId> lost_;
    bool restart_wanted_ = false;
    std::optional<std::set<GroupId>> restart_granted_;
    std::deque<Question> questions_;
    std::string waits_for_;
    PeriodicThread thread_{"repair"};
};

}  // namespace quorate::cluster
