// The `meta` group on this node: the StateMachine around MetaState, what its leader has to propose,
// and the state as everybody else on the node reads it.
//
// After each turn a copy of the state is published; readers on other threads hold it as long as
// they like. As leader it proposes the forming of the cluster, what the Planner wants, and the end
// of incarnations whose leases ran out; again until it is applied.
//
// Thread: the group's worker as a StateMachine and for `propose`, `begin`, `end`; views any; the
// setters before the host starts. Owner: the Cluster; outlives the host.
// Errors: see StateMachine. Spec: design §6 (Join, drain, leave); rules "Bootstrap".
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/control/liveness.h"
#include "cluster/control/planner.h"
#include "cluster/group/group.h"
#include "cluster/group/state_machine.h"
#include "cluster/group/worker.h"
#include "cluster/lease/table_granter.h"
#include "cluster/link/link.h"
#include "cluster/meta/meta_state.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::cluster {

// What `meta` says, as of an entry of its log.
struct MetaView {
    // style-exempt(shared_ptr): readers on many threads, each done with it at a time of its own.
    std::shared_ptr<const MetaState> state;  // never null
    LogIndex applied;
};

class MetaRunner final : public StateMachine {
  public:
    using Watcher = std::function<void(const MetaView&)>;
    using Reports = std::function<std::vector<TableGranter::Report>()>;
    using Contacts = std::function<std::optional<link::LinkContact>(NodeId, Incarnation)>;

    explicit MetaRunner(const Log& log, const PlannerOptions& options = {});

    // Called on the worker after every turn with applied entries, and after each load.
    void watch(Watcher watcher) { watchers_.push_back(std::move(watcher)); }
    // Called on the worker before the state falls back, since this copy begins anew.
    void set_falls_back(std::function<void()> falls_back) { falls_back_ = std::move(falls_back); }
    // Called on the worker: with each answer that was applied here, whoever had asked.
    void set_answered(std::function<void(const MetaAnswer&)> answered) {
        answered_ = std::move(answered);
    }
    // Called on the worker: this node leads the group, or does not any more.
    void set_leadership(std::function<void(Term)> leads, std::function<void()> follows);
    // Of the leases of this table, asked on the worker while it leads.
    void set_reports(Reports reports) { reports_ = std::move(reports); }
    // What the links know of a node's start, asked on the worker while it leads.
    void set_contacts(Contacts contacts) { contacts_ = std::move(contacts); }
    // Asked on the worker while it leads.
    void set_small_probe(Planner::IsSmall probe) { planner_.set_small_probe(std::move(probe)); }
    // A change of users, access rules or connectors is answered by the leader alone, once made()
    // has come for it. On the worker: `obeyed`, this node acts on everything up to an entry;
    // `behind`: obey() is awaited.
    void answer_when_made(std::function<void(LogIndex)> obeyed, std::function<void()> behind);
    // What a leader of a group without a cluster forms.
    void set_formation(const FormCluster& formation);

    // The group runs here; `planning`: a leader looks after groups and nodes.
    void begin(Worker& worker, Group& group, bool planning);
    void end();
    // An encoded command. As Group::propose.
    [[nodiscard]] Status propose(std::string_view command);
    // Proposes RaiseLevel if this node leads and enough members have started. On the worker.
    void raise_level(bool older_nodes_run);
    // Null: it does not run here.
    [[nodiscard]] Group* group() const { return group_; }
    // The clients of this node are treated as these say, which a view had. Before the first call
    // there are none, and it acts on all that is applied. On the worker.
    // style-exempt(shared_ptr): see MetaState::users.
    void obey(std::shared_ptr<const MetaUsers> users, std::shared_ptr<const MetaRules> rules,
              std::shared_ptr<const MetaTexts> connectors);  // style-exempt(shared_ptr): the same
    // Every node acts on everything up to `index`. On the worker.
    void made(LogIndex index);

    [[nodiscard]] MetaView view() const;
    // The view with the highest index so far. It differs from view() while a renewed copy catches
    // up, which passes through an empty state and older ones. Users, bans, tokens and access rules
    // are read from here, so that none of them is lost and no revoked one returns.
    [[nodiscard]] MetaView newest_view() const;

    Status load(storage::StateStore& store, LogIndex applied, ClusterTime time) override;
    Status apply(const CommandEntry& entry, storage::StateBatch& batch) override;
    void applied(LogIndex index) override;
    void on_leader(Term term) override;
    void on_follower(Term term) override;
    void unloaded() override;

  private:
    using Time = std::chrono::nanoseconds;
    struct Applied {
        MetaAnswer answer;
        bool of_rights = false;  // and answered when made
    };

    void publish(LogIndex applied, bool changed);
    void tell_obeyed();
    // Whether it has to wait, or is another's to give.
    [[nodiscard]] bool holds_back(const Applied& each, LogIndex index);
    // Asked again, of this leader or the next, it is applied again, to find nothing left to do.
    [[nodiscard]] MetaAnswer first_answer(const MetaAnswer& answer);
    void work_soon();
    void tick();
    void work();
    void plan(Time now);
    void end_incarnations(Time now);
    [[nodiscard]] NodeContact contact_of(NodeId node, Incarnation incarnation, Time now) const;
    void propose_own(const MetaCommandBody& body);

    Log log_;
    MetaState state_;
    Planner planner_;
    StageWatch stages_;
    std::vector<Watcher> watchers_;
    std::function<void(const MetaAnswer&)> answered_;
    std::function<void(Term)> leads_;
    std::function<void()> follows_;
    std::function<void()> falls_back_;
    Reports reports_;
    Contacts contacts_;
    std::string formation_;  // encoded; empty: none

    Worker* worker_ = nullptr;
    Group* group_ = nullptr;
    bool planning_ = false;
    bool leading_ = false;
    bool ticking_ = false;
    bool all_heard_ = false;  // every running node has asked for its lease lately
    bool working_soon_ = false;
    std::vector<Applied> answers_;  // of this turn
    std::function<void(LogIndex)> obeyed_;
    std::function<void()> behind_;
    // What obey() was told; null: nothing yet. style-exempt(shared_ptr): as there.
    std::shared_ptr<const MetaUsers> obeyed_users_;
    // style-exempt(shared_ptr): the same.
    std::shared_ptr<const MetaRules> obeyed_rules_;
    // style-exempt(shared_ptr): the same.
    std::shared_ptr<const MetaTexts> obeyed_connectors_;
    std::deque<std::pair<LogIndex, MetaAnswer>> unmade_;  // of a leader; bounded by who asks
    std::deque<MetaAnswer> changed_rights_;  // the last ones, whoever led; since the start
    std::set<uint64_t> planned_;  // tokens of what the last plan proposed, not applied yet
    Time plan_at_{};              // at the latest
    // Which start of each node this leader has seen, and since when: the leases' reports are of
    // what was heard, so a node that has only just started is silent in them.
    std::map<NodeId, std::pair<Incarnation, Time>> started_;
    std::map<NodeId, Time> ended_at_;  // proposed last
    Time form_at_{};
    Time raise_at_{};
    Random tokens_;

    mutable std::mutex mutex_;
    MetaView view_;    // guarded by mutex_
    MetaView newest_;  // guarded by mutex_
};

// A token for a command that is asked once. Thread: any.
[[nodiscard]] uint64_t new_token();

}  // namespace quorate::cluster
