// What shards and `wildcards` have in common as state machines of a group that answers lanes:
// taking commands in, holding back what the group refuses for the moment, and letting answers out.
//
// Thread: the group's worker. Owner: the Cluster. Errors: see StateMachine.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/group/group.h"
#include "cluster/group/state_machine.h"
#include "cluster/topics/route_table.h"
#include "cluster/worker/services/worker_services.h"
#include "proto/base/ids.h"
#include "proto/base/log.h"

namespace quorate::cluster {

class GroupRunnerBase : public StateMachine {
  public:
    GroupRunnerBase(GroupId group, WorkerServices& services, const Log& log)
        : group_id_(group), services_(services), log_(log) {}

    // Before the host starts serving; the group outlives the runner's use of it. Null: this node
    // has no copy any more.
    void set_group(Group* group) { group_ = group; }

    // An encoded command of a lane, or of this leader itself. What the group refuses because too
    // much is in flight waits here, in order; lanes bound how much that can be. On a disk that is
    // nearly full a client's command that grows the state is replaced by its refusal: the asker is
    // answered LimitExceeded at once, and what frees or was accepted before goes through. So is a
    // command that no link takes, whoever sent it: what is behind it goes on.
    void propose(std::string_view command);
    // Once a turn, after what was applied was told. True when it proposed something: the groups
    // need another turn.
    bool end_turn() { return work_due_ && run_turn(); }

    void on_leader(Term term) final;
    void on_follower(Term term) final;
    void on_following(ReplicaId self, Term term) final {
        if (first_term_ == Term()) first_term_ = term;
        if (const OtherNodes* others = services_.context().others)
            others->leaders.own_terms().set(group_id_, self, term);
    }
    // A shard among other nodes drains its QoS 0 first; see TransferDrain.
    bool prepare_transfer(ReplicaId to) final;
    // As the owner of a topic it is distributing a large message to many shards.
    [[nodiscard]] bool broadcasts() const;
    // From here on it may act for the outside: the node's incarnation is known, and the tables of
    // all groups are shown. An outbox driven earlier would match its messages against nothing.
    void start_serving();
    // This replica leads the group, and its state has the rules that a leader relies on.
    [[nodiscard]] bool led() const { return office_ == Office::Led; }
    // All routes of its state, for a table that has none of them. Requires: led().
    [[nodiscard]] virtual std::vector<DirectoryOp> table_ops() const = 0;

    // Among other nodes, of the leader: what table_ops() said when `term` began is shown now. From
    // here on it owns, and says so.
    virtual void tables_shown(Term term);
    // Of `wildcards`: every table of this node shows all entries up to this one.
    virtual void shown(LogIndex /*index*/) {}
    // Another node leads that group now, or has lost what it was sent.
    virtual void moved(GroupId /*group*/) {}
    // Incarnations have ended or begun.
    virtual void peers_changed(const std::vector<NodeId>& /*linked*/) {}
    // `done` with true once a quorum has confirmed this leader. False: it leads no more.
    [[nodiscard]] bool confirm(std::function<void(bool)> done);

    // True while the disk refuses growth. Thread: any.
    [[nodiscard]] bool disk_full() const {
        return group_ != nullptr && group_->disk() != storage::DiskState::Ample;
    }

    // True while it refuses every write.
    [[nodiscard]] bool disk_stopped() const {
        return group_ != nullptr && group_->disk() == storage::DiskState::Stop;
    }

    // Leads, and serves.
    [[nodiscard]] bool leading() const { return led() && started_; }
    [[nodiscard]] bool serving() const { return leading() && group_ != nullptr; }
    // What a runner of this node may be asked for. Alone every group is led here, and what comes
    // before it is waits; among others whoever asks is to look for the leader again.
    [[nodiscard]] bool accepts_work() const { return leading() || !policy().lanes_resend; }
    [[nodiscard]] WorkerServices& services() const { return services_; }
    [[nodiscard]] Term term() const { return term_; }
    [[nodiscard]] GroupId group_id() const { return group_id_; }
    // Null: this node has no copy.
    [[nodiscard]] const Group* replica() const { return group_; }

    // Of routes as the state machines keep them: those to this node's loops are not among them.
    [[nodiscard]] static DirectoryOp directory_op(std::string_view filter,
                                                  const std::vector<RouteEntry>& routes);
    [[nodiscard]] static std::vector<DirectoryOp> all_directory_ops(const RouteTable& routes);

  protected:
    [[nodiscard]] const LeaderMode::Policy& policy() const { return services_.mode().policy; }
    // The command that brings the state to today's rules, or nothing if it has them. A leader
    // proposes it first, and acts as a follower until it is applied.
    [[nodiscard]] virtual std::optional<CommandBody> migration() const { return std::nullopt; }
    // Begins to lead once that is possible. A runner with migrations calls it after applied().
    void take_office();
    // Whatever a new leader does first, and what it stops doing.
    virtual void begin_leading() = 0;
    virtual void end_leading() {}
    // Whether the client behind a command may be told that there is no room.
    [[nodiscard]] virtual bool may_refuse(const Command& /*command*/) const { return false; }
    // The command was replaced by its refusal, because no link takes it.
    virtual void on_too_large(const Command& /*command*/) {}
    // True when the runner keeps the command, to give it to propose_now() later.
    [[nodiscard]] virtual bool defers(std::string_view /*command*/) { return false; }
    void propose_now(std::string_view command);
    // The same for a command that nobody waits for; see Group::propose_deferred.
    void propose_deferred(std::string_view command, std::chrono::milliseconds max_delay);
    // Somebody has come to wait for those commands.
    void end_deferral() {
        if (group_ != nullptr) group_->end_deferral();
    }
    // Whatever gives turn() or work() something to do has to call this: most runners are idle in
    // most turns, and are skipped.
    void schedule_work() { work_due_ = true; }
    // Some commands wait to be proposed.
    [[nodiscard]] bool has_refused() const { return !refused_.empty(); }
    // After turn() and work(): whether they are to run in the next turn too.
    [[nodiscard]] virtual bool has_work() const { return true; }
    // The leader's work at the end of a turn.
    virtual void work() {}
    // Every replica's.
    virtual void turn() {}
    // `token` comes back in the answer; 0 when nobody looks at it.
    void propose_own(const CommandBody& body, uint64_t token = 0);
    [[nodiscard]] std::string encode_own(const CommandBody& body, uint64_t token = 0) const;
    // A record that this leader needs cannot be read: the replica stops when the turn ends, and
    // another one leads.
    void damaged(const Error& found);
    // Ops are shown to all readers, then the answers go out. Both are taken over.
    void show(std::vector<DirectoryOp> ops, std::vector<GroupAnswer> then);
    void show(std::vector<DirectoryOp> ops, std::unique_ptr<WorkerParcel> then);
    // As a new leader: all of its routes, then tables_shown(). When it leads no more they go.
    void show_all();
    void hide_all();

    GroupId group_id_;
    WorkerServices& services_;
    Log log_;
    Group* group_ = nullptr;
    Term first_term_;  // that this process has led or followed

  private:
    bool run_turn();
    [[nodiscard]] bool try_propose(std::string_view command);
    // In the place of a command, under its number.
    [[nodiscard]] bool propose_refusal(const CommandHeader& header);

    void continue_transfer();

    struct PlannedTransfer {
        ShardId shard;
        ReplicaId to;
        bool begun = false;  // the drain is over
    };
    std::optional<PlannedTransfer> transfer_;
    // None ──on_leader──> Elected ──> Migrating ──> Led ──on_follower──> None
    enum class Office : uint8_t { None, Elected, Migrating, Led };
    Office office_ = Office::None;
    bool started_ = false;
    bool work_due_ = true;
    Term term_;
    bool proposed_ = false;  // since the last end_turn()
    std::string damage_;     // what was found in this turn
    std::deque<std::string> refused_;
};

}  // namespace quorate::cluster
