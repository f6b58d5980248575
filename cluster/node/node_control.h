// Makes this process a node of a cluster and keeps it one: what the Cluster needs of this folder.
//
//   enter ─► add_groups ─► (GroupHost::start) ─► start_incarnation ─► await_floor ─► (serve) ─►
//   stop
//
// A thread of its own looks at each change of `meta`: who is a member of the links, which copies of
// groups belong here, whether this incarnation still counts.
//
// Thread: the steps above: one, which they may block; on_question: the link thread; stop_waiting,
// standing, waits_for: any. Owner: the Cluster; stopped before links and host are, destroyed after
// them.
// Errors: texts for the operator; Corrupt and InvalidArgument where he has to change something.
// Bounded: kNewcomersMax that ask for admission at a time.
// Spec: design §6 (Join, drain, leave); rules "Bootstrap", R-0, R-8; G10 (standing).
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "cluster/control/bootstrap.h"
#include "cluster/control/liveness.h"
#include "cluster/group/group_host.h"
#include "cluster/link/link.h"
#include "cluster/node/address_cache.h"
#include "cluster/node/bootstrap_driver.h"
#include "cluster/node/copy_keeper.h"
#include "cluster/node/level_gate.h"
#include "cluster/node/meta_asker.h"
#include "cluster/node/meta_renewal.h"
#include "cluster/node/meta_runner.h"
#include "cluster/node/name_reconciler.h"
#include "cluster/node/names.h"
#include "cluster/node/standing.h"
#include "cluster/node/zone_reconciler.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct NodeControlOptions {
    std::string data_dir;
    BootstrapOptions bootstrap;  // the name, the addresses, what a new cluster begins with
    GroupOptions group;          // of every group, but for its id and who takes part
    uint64_t seed = 0;
    uint32_t feature_level = kFeatureLevel;
    std::optional<link::LinkTlsFiles> tls;  // of the links
    bool rejoins = false;      // this process has been in the cluster, so its seeds were checked
    std::string zone;          // empty: the recorded one stays
    bool sole = false;         // the data directory knows of no other member
    bool member_seed = false;  // a seed has the address of a member
};

// Which start of a node counts; also of this one.
struct PeerState {
    NodeId node;
    Incarnation running;   // 0: none
    Incarnation first_up;  // lower ones are down
    bool operator==(const PeerState&) const = default;
};

struct NodeControlHooks {
    GroupHooks groups;
    AskGrants ask_grants;
    // An error ends enter() before the data directory is changed. May be null.
    std::function<Status(const BootstrapRecord&)> may_enter;
    // All nodes, after each change. Thread: the one of this object.
    std::function<void(const std::vector<PeerState>&)> peers;
    // Who takes part in `meta` besides those that its copy here names, as other nodes say: it has
    // to listen to them. Empty: nobody, from now on. Thread: as above.
    std::function<void(const std::vector<ReplicaId>&)> speakers;
    // This incarnation is down. Called once. Thread: as above.
    std::function<void(const link::Fencing&)> fenced;
    // The node has left the cluster for good, as it was asked to. As `fenced`, in its place.
    std::function<void(const std::string& why)> left;
    // The node can never take part again with this data directory. Once, on the worker of `meta`.
    std::function<void(const std::string& why)> cannot_rejoin;
    // What the leases of both tables say at this moment; empty: they are always valid. Thread: any.
    std::function<TableView()> meta_lease;
    std::function<TableView()> wildcards_lease;
};

// Who this process is.
struct Identity {
    uint64_t cluster_id = 0;
    NodeId node;
    ShardLayout layout;
};

class NodeControl {
  public:
    static constexpr std::size_t kNewcomersMax = 64;

    // Requires: `meta` is what hooks.groups.machine gives for kMetaGroup.
    NodeControl(NodeControlOptions options, GroupHost& host, link::LinkHost& links,
                MetaRunner& meta, NodeControlHooks hooks, const Log& log);
    ~NodeControl();
    NodeControl(const NodeControl&) = delete;
    NodeControl& operator=(const NodeControl&) = delete;

    // Blocks until this process knows which node of which cluster it is, or stop_waiting().
    [[nodiscard]] Result<Identity> enter();
    // Those on the disk, and those it begins with. Requires: entered.
    [[nodiscard]] Status add_groups();
    // Tells everybody of the groups that are open, then blocks until `meta` has given this start of
    // the node its incarnation, or stop_waiting(). Requires: the host has started.
    [[nodiscard]] Result<Incarnation> start_incarnation();
    // Blocks until the cluster is at kFeatureFloor, or stop_waiting(). Requires: an incarnation.
    [[nodiscard]] Status await_floor();
    void stop_waiting();
    // Nothing is looked after any more. Idempotent.
    void stop();

    // Of the kinds that bootstrap_driver.h names.
    void on_question(const link::QuestionView& question, link::AnswerDoor door);

    [[nodiscard]] NodeStanding standing() const;
    // What it waits for before it serves; empty: for nothing.
    [[nodiscard]] std::string waits_for() const;
    [[nodiscard]] MetaAsker& asker() { return asker_; }

  private:
    using Time = std::chrono::nanoseconds;

    [[nodiscard]] Result<std::optional<NodeRecord>> read_record();
    [[nodiscard]] Status check_name(const DiskName& name) const;
    [[nodiscard]] Status take_disk(const DiskName& name);
    [[nodiscard]] bool on_disk(GroupId group) const;
    [[nodiscard]] Status add_group(GroupId group, ReplicaId self,
                                   const raft::Configuration& configuration);
    [[nodiscard]] Error unknown_to_cluster() const;
    void form_what_it_founded(const NodeRecord& record);
    // Requires: mutex_ is held, so that the links get the last of concurrent changes.
    void introduce_self();
    void tell_of_groups();
    void group_here(GroupId id, Group* group);
    void watch_contact();

    // The thread.
    void run();
    void look();
    void learn_level(const MetaState& meta);
    void name_members(const MetaView& now);
    [[nodiscard]] bool is_lost();
    [[nodiscard]] std::vector<std::string> seeds_elsewhere() const;
    void look_at(const MetaState& meta);
    void fence(const link::Fencing& fencing);
    void set_members(std::vector<link::Member> members);
    void cache_addresses();
    [[nodiscard]] std::vector<std::string> other_addresses() const;
    // While nothing is heard, or it is on its way out: whether the others still know this node, and
    // who they are.
    void ask_whether_it_left();
    void take_reply(const Result<std::string>& reply);
    void tell_that_it_left();
    void renew_meta();
    void note_founded();
    void keep_files();
    void widen(const MetaState& meta);
    void poke();

    void admit(const link::QuestionView& question, link::AnswerDoor door);
    void admitted(uint64_t token, const Result<MetaAnswer>& answer);
    // Says `what`, unless nodes that are too old are the reason.
    void wait_on(const char* what);

    const NodeControlOptions options_;
    GroupHost& host_;
    link::LinkHost& links_;
    MetaRunner& meta_;
    const NodeControlHooks hooks_;
    const Log log_;
    const NodeFile file_;
    const SystemClock clock_{};
    const Time made_at_ = clock_.now();
    MetaAsker asker_;
    NameReconciler name_reconciler_{options_.bootstrap.name, options_.tls, asker_, log_};
    ZoneReconciler zone_reconciler_{options_.zone, asker_, log_};
    std::unique_ptr<CopyKeeper> keeper_;
    std::unique_ptr<MetaRenewal> renewal_;  // from the incarnation on; the thread's
    std::unique_ptr<BootstrapDriver> driver_;
    std::atomic<BootstrapDriver*> driving_{nullptr};  // for the link thread
    std::atomic<bool> serving_{false};                // the host runs: `meta` can be asked
    std::atomic<uint64_t> incarnation_{0};
    const uint64_t start_token_;

    Identity identity_;
    Arrival arrival_;
    bool converts_ = false;  // a standalone node's directory, which has no node file yet
    std::vector<std::string> elsewhere_;  // other nodes' addresses, as of the start

    // The thread's own.
    std::vector<link::Member> members_;
    AddressCache address_cache_{options_.data_dir};
    Time cache_at_{};  // not before
    Time files_at_{};  // likewise
    uint32_t level_kept_ = 0;
    std::vector<PeerState> peers_;
    std::vector<ReplicaId> speakers_;  // as hooks_ was told
    Time heard_at_{};                  // not in a minority, last
    bool caught_up_ = false;
    bool fence_told_ = false;
    Time widen_at_{};                 // not before
    std::size_t asked_standing_ = 0;  // how often
    Time standing_at_{};              // not before

    mutable std::mutex mutex_;  // guards the rest
    std::condition_variable changed_;
    bool waiting_stopped_ = false;
    bool stopped_ = false;
    bool poked_ = false;
    std::string waits_for_;
    LevelGate gate_;
    NodeView view_;
    std::optional<link::Fencing> ended_;  // as the others say
    bool fenced_ = false;
    bool left_ = false;
    bool unknown_ = false;  // to a node that serves
    bool asking_standing_ = false;
    StandingReply told_;  // of members, as long as the copy of `meta` here is behind it
    std::map<uint64_t, link::AnswerDoor> newcomers_;  // by token
    std::thread thread_;
};

}  // namespace quorate::cluster
