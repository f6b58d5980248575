// The cluster as the broker sees it: the one header of this folder tree that a front-end includes
// besides loop_port.h.
//
// Opens the data directory, recovers all groups, gives this start of the node its incarnation, and
// hands every front-end loop its port. On a single node every group has this one voter; the rules
// are those of a cluster of many.
//
// Thread: one at a time, the program's main thread, unless a method says otherwise. Owner: the
// broker. Errors: of `open` and `start`: Locked, Corrupt, Io with text for the operator (exit 3).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/backup/import_data.h"
#include "cluster/backup/salvage_report.h"
#include "cluster/group/group_host.h"
#include "cluster/link/link.h"
#include "cluster/meta/meta_anew.h"
#include "cluster/meta/staging.h"
#include "cluster/node/node_summary.h"
#include "cluster/port/loop_port.h"
#include "cluster/sessions/shared_dispatcher.h"
#include "cluster/shard/shard_state.h"
#include "cluster/worker/leader/user_tally.h"
#include "cluster/worker/services/will_judge.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/log.h"
#include "proto/base/metrics.h"
#include "proto/base/result.h"

namespace quorate::cluster {

class QueueTable;

// What makes this process one node of many.
struct NodeOptions {
    struct TlsFiles {
        std::string cert;  // PEM
        std::string key;   // PEM
        std::string ca;    // PEM
    };

    bool clustered = false;    // false: alone; it opens no link and reads nothing else here
    Logger* logger = nullptr;  // of the links; outlives the cluster
    // The cluster has ended this incarnation: stop() is all that is left. A new Cluster may take
    // the next one, unless another process has. Once, on a thread of its own.
    std::function<void(const link::Fencing&)> fenced;
    bool rejoins = false;            // this process has had an incarnation before
    std::string name;                // unique in the cluster
    std::string zone;                // empty: the recorded one stays
    std::string listen;              // of the links: a numeric address and a port
    std::string advertise;           // host:port that others use to reach it
    std::vector<std::string> seeds;  // host:port of any nodes
    uint32_t expect = 1;             // nodes with empty disks that form a new cluster
    uint32_t replication_factor = 3;
    uint32_t feature_level = kFeatureLevel;  // the most that this node offers, also when alone
    std::optional<TlsFiles> tls;
    bool allow_plaintext = false;  // links without TLS beyond loopback
    uint64_t abandoned = 0;        // a cluster that is given up; 0: none
    // Called some times a second, on another thread, while open() or start() waits for other nodes,
    // with what for, for people. False ends the wait: Unavailable.
    std::function<bool(const std::string& waits_for)> waiting{};
    // The node can never take part again with this data directory. Once, on a worker.
    std::function<void(const std::string& why)> cannot_rejoin{};
    // How much more memory the process may use; any thread. Null: large messages never wait.
    std::function<uint64_t()> free_memory{};
    uint32_t link_threads = 1;
    link::WritePace write_pace{};
};

// Has a start repair the files of the data directory first.
struct RepairOrder {
    bool read_errors_last = false;     // so unreadable files count as damaged
    std::set<GroupId> granted{};       // replicas that it may give up for those without asking
    std::set<std::string> suspects{};  // see storage::RepairRequest
};

struct ClusterOptions {
    GroupHostOptions host;
    NodeOptions node;
    uint16_t loops = 1;
    ShardLayout layout{64, 0};  // as stored in the data directory, once it has been made
    ShardOptions shard;
    // Budgets of the node for the queues of all its replicas (G11).
    uint64_t queue_disk_bytes = 0;  // 0: half the size of the data directory's file system
    uint64_t queue_index_bytes = UINT64_MAX;
    uint64_t group_memory_bytes = UINT64_MAX;
    uint64_t tail_cache_bytes = 64ULL << 20;
    uint64_t qos0_bytes = UINT64_MAX;   // see QueueBudgetLimits::qos0
    uint64_t delayed_max = UINT64_MAX;  // these two as in QueueBudgetLimits
    uint32_t delayed_rate = 10'000;
    uint64_t log_cache_bytes = UINT64_MAX;     // applied entries that all shards keep for followers
    uint64_t publish_bytes_max = 64ULL << 20;  // of each loop, see LoopCredit
    uint64_t retained_max = 1'000'000;         // topics with a retained message, over all shards
    uint64_t retained_user_max = 0;            // the same of one user; 0: no limit
    bool count_users = false;                  // so that users() can be asked
    uint32_t shared_member_window = 32;        // messages a connection may have from a shared group
    SharedStrategy shared_strategy = SharedStrategy::RoundRobin;
    uint32_t shared_handover_delay_ms = 0;              // see SharedLeaderOptions
    uint32_t shared_spread_rate = 500;                  // messages a second; 0: never
    uint64_t unread_bytes_max = 32ULL << 20;            // of each thread, see Exchange
    std::chrono::milliseconds publish_timeout{10'000};  // among other nodes
    WillJudge may_publish_will{};                       // null: everybody may
    WillRewriter rewrite_will{};                        // null: wills stay as they are
    WillTracer trace_will{};                            // null: none is traced
    DelayJudge awaits_right{};                          // null: no delayed message does
    mqtt::SightingSink* sightings = nullptr;            // outlives the cluster; or null
    // Users, access rules or connectors have changed; see Cluster::obey(). Called on a worker,
    // perhaps often.
    std::function<void()> rights_changed{};
    // Asked by open() when the data directory was found usable, before it is changed. An error
    // ends the start.
    std::function<Status()> may_start{};
    uint64_t scrub_rate = 0;              // see storage::Scrubber
    std::optional<RepairOrder> repair{};  // by the start before this one
    std::function<void()> repaired{};     // by open(), also unasked
    uint64_t seed = 1;
};

// Begins the data directory of `options`, which must be empty, with a backup: see
// cluster/backup/restore.h, also for `keep_record`. Thread: main, in place of a Cluster.
[[nodiscard]] Status restore_backup(const ClusterOptions& options, const std::string& file,
                                    const RestoreConnectors& restore_connectors,
                                    const std::function<bool(std::string_view)>& keep_record);
// The same with what another broker has stored: see cluster/backup/import.h.
[[nodiscard]] Status import_state(const ClusterOptions& options, const ImportData& data,
                                  const ImportProgress& progress);
// Writes a backup from the data directory of `options` and those of `others`, whose nodes are all
// stopped: see cluster/backup/salvage.h. Thread: main, in place of a Cluster.
[[nodiscard]] Status salvage_backup(const ClusterOptions& options, std::vector<std::string> others,
                                    const std::string& version, const SalvageSink& sink);

// Sums over all shards, for metrics and $SYS.
struct ClusterCounts {
    ShardCounts shards;
    ShardCounters counters;
    uint64_t filters = 0;         // in the directory
    uint64_t unread_bytes = 0;    // of messages between threads, see Exchange
    uint64_t unread_dropped = 0;  // QoS 0, because of them
    // QoS 0; see Exchange::lost.
    uint64_t leader_change_dropped = 0;
    uint64_t publishes_cut_off = 0;  // at owners, see Owner::cut_off; or CopyDesk::refused
    uint64_t not_retained = 0;       // at owners, see Owner::not_retained
    uint64_t not_retained_qos0 = 0;  // see Owner::not_retained_qos0
    uint64_t disk_headroom = 0;      // see DiskWatch::headroom
    uint64_t disk_reserve = 0;       // bytes in the reserve file
    uint64_t disk_refusals = 0;      // see WorkerServices::disk_refusals
    uint64_t link_dropped = 0;       // items for other nodes, see PostOffice::dropped
    uint64_t link_strange = 0;       // items of theirs that are nobody's
    uint64_t queue_disk_used = 0;    // these four: see QueueBudgets
    uint64_t queue_disk_limit = 0;
    uint64_t queue_index_used = 0;
    uint64_t queue_index_limit = 0;
    double delayed_fill = 0;  // see QueueBudgets::delayed_fill()
    uint32_t groups = 0;
    uint32_t groups_leading = 0;
    uint64_t loop_parcels = 0;  // that wait for the loops
};

// Called once, on any thread.
using BrokerReply = std::function<void(Result<std::string>)>;
using BrokerAnswer = std::function<void(std::string question, BrokerReply reply)>;

class DamageWatch;
class NodeLook;
struct DiskVerdict;

class Cluster {
    struct Passkey {};  // only open() makes one
    class Impl;

  public:
    Cluster(Passkey, std::unique_ptr<Impl> impl);
    [[nodiscard]] static Result<std::unique_ptr<Cluster>> open(ClusterOptions options,
                                                               const Log& log);
    ~Cluster();
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;

    // Recovers and begins to serve; afterwards ports can be made.
    [[nodiscard]] Status start();
    // Every group led and every owed NodeDown proposed: a broker that is ready serves at once.
    [[nodiscard]] bool wait_until_serving(std::chrono::milliseconds limit);
    // Before the clients are told of a wanted stop: other nodes shall lead from now on.
    void hand_over();
    // As GroupHost::give_up_reads.
    void give_up_reads();
    // After the loops have stopped. Idempotent.
    void stop();

    // What the cluster wants of this node; alone: to serve. Thread: any.
    [[nodiscard]] NodeWish wish() const;
    // For administrators: what they see, and what they ask of any node. Blocks for some seconds at
    // most; Unavailable without a leader of `meta`.
    // Thread: any but those of the cluster.
    [[nodiscard]] Result<ClusterSummary> summary() const;
    // What nodes on their way out lead they are asked themselves. Blocks for some seconds at most.
    [[nodiscard]] Result<ClusterSummary> asked_summary() const;
    [[nodiscard]] Result<MetaCode> order(const NodeOrder& order);
    [[nodiscard]] Result<MetaCode> place(const PlaceGroup& group);

    // What brokers ask each other for administrators; the bytes are theirs. `answer` gets the
    // questions of other nodes and of this one, on whatever thread, which it must not hold up.
    // Once, when the loops are made; what it needs lives until stop().
    void answer_brokers(BrokerAnswer answer);
    // Of a node of running(). `reply` is called within the call or within some seconds. Thread:
    // any.
    void ask_broker(NodeId node, std::string question, BrokerReply reply);
    // This one too, ascending. Thread: any.
    [[nodiscard]] std::vector<NodeId> running() const;
    // What the shards that are led here know: shard_look.h.
    [[nodiscard]] const NodeLook& look() const;

    // A backup of all nodes as one (cluster/backup): `sink` gets it piece by piece and ends it with
    // false. Blocks until then. Unavailable without a leader of every group. As order().
    [[nodiscard]] Status backup(const std::string& version,
                                const std::function<bool(std::string_view)>& sink);

    // Users of the brokers, as `meta` knows them here; another object after each change. Thread:
    // any. style-exempt(shared_ptr): readers on many threads.
    [[nodiscard]] std::shared_ptr<const MetaUsers> users() const;
    // Lists of access rules, in the same way. Null: what was decided before this node started has
    // not arrived here yet. style-exempt(shared_ptr): as users().
    [[nodiscard]] std::shared_ptr<const MetaRules> rules() const;
    // Records of connectors by name, as users(). Never null. style-exempt(shared_ptr): as users().
    [[nodiscard]] std::shared_ptr<const MetaTexts> connectors() const;
    // The three above as of one moment, and the stages. Thread: any.
    [[nodiscard]] BrokerRecords records() const;
    // All clients of this node are treated as these say, which the three above gave. From the
    // first call on the cluster waits for the next one after each change: this node acts on
    // no PUBLISH when it has not come in time. Thread: any.
    // style-exempt(shared_ptr): as users().
    void obey(std::shared_ptr<const MetaUsers> users, std::shared_ptr<const MetaRules> rules,
              std::shared_ptr<const MetaTexts> connectors);  // style-exempt(shared_ptr): the same
    // The one write of users, ACL lists, connectors, tenants and queues: all changes of the plan,
    // or none. It answers when every node obeys them, or has lost the right to act. As order(), but
    // alone as well. Errors: those of the plan and of refusal_in().
    [[nodiscard]] Result<NewRevisions> change(const ChangePlan& plan,
                                              ChangeMode mode = ChangeMode::Wait);
    // These two are for what lies beside the users, and are answered likewise. The first removes
    // the record if there is no `text`, and the second waits as ChangeMode::Brief.
    [[nodiscard]] Result<MetaCode> change_user(const std::string& name,
                                               const std::optional<std::string>& text);
    [[nodiscard]] Result<MetaCode> change_users_briefly(std::vector<TextChange> changes);
    // A switch is answered like those.
    [[nodiscard]] Result<MetaAnswer> stage(const StageChanges& command);
    [[nodiscard]] Result<MetaAnswer> switch_stage(const SwitchStage& command);
    // By `meta` as it is known here. Thread: any.
    [[nodiscard]] bool has(Feature feature) const;

    // One for each loop, before its thread runs. `tell` is called when something has come for
    // LoopPort::receive(), by the thread that sent it: with the sender's loop when it was sent in
    // that loop's turn, with nothing when it came from another thread.
    [[nodiscard]] std::unique_ptr<LoopPort> make_port(
        LoopId loop, LoopSink& sink, std::function<void(std::optional<LoopId> sender)> tell);

    [[nodiscard]] Incarnation incarnation() const;
    [[nodiscard]] const ShardLayout& layout() const;
    // The counts as the workers last reported them, at most a second old. Thread: any.
    [[nodiscard]] ClusterCounts counts() const;
    // To other nodes. Thread: any but that of the links, which it waits for.
    [[nodiscard]] std::vector<link::LinkState> links() const;
    // Sessions of all shards, as of the last applied entries. Thread: any.
    [[nodiscard]] const std::atomic<int64_t>& sessions() const;
    // The same for topics with a retained message.
    [[nodiscard]] const std::atomic<int64_t>& retained() const;
    // What each user has; null: not counted. Thread: any.
    [[nodiscard]] const UserTally* tally() const;
    // See TrimRounds::set_tenant_totals. Thread: any.
    void set_tenant_totals(const std::vector<TenantTotal>& changed);
    // Why this node should be sent no clients, for people; empty: it should. A group is unsound or
    // not led, the disk is full, or among other nodes: no quorum, suspended. There a shard without
    // a leader does not count, since no other node could serve it either. Thread: any.
    [[nodiscard]] std::string not_ready() const;
    [[nodiscard]] std::vector<GroupReport> reports();
    // What the data directory stores of its cluster: ID and layout, encoded.
    [[nodiscard]] const std::string& disk_name() const;
    // Whether the disk refuses growth, and from which use on it does. Thread: any.
    [[nodiscard]] bool disk_full() const;
    // As of the last check. Thread: any; it never waits.
    [[nodiscard]] storage::DiskState disk_state() const;
    // Replaces ShardLimits::client_events and online_events of ClusterOptions::shard. The shards
    // that are led here follow at once. Thread: any, between start() and stop().
    void set_client_events(bool clients, bool online);
    // Returns the table of the last set_queues(), or null before it. Thread: any.
    // style-exempt(shared_ptr): see QueueTable::Shared
    [[nodiscard]] std::shared_ptr<const QueueTable> queues() const;
    // Before obey() for the records that `table` was read from. `rules_version` changes with the
    // ACL rules. Thread: any.
    // style-exempt(shared_ptr): see QueueTable::Shared
    void set_queues(std::shared_ptr<const QueueTable> table, uint64_t rules_version);
    void set_disk_marks(storage::DiskMarks marks);
    [[nodiscard]] Cadence& cadence();
    // About once a second, and after start() has failed. If there is one: stop, and open the next
    // Cluster with it.
    [[nodiscard]] std::optional<RepairOrder> repair_due();
    // Why some group is not safe without that node (control/safety.h); empty: all are. Asks the
    // other nodes, and blocks for some seconds at most. Thread: any but those of the cluster.
    [[nodiscard]] std::string why_needed(NodeId node) const;
    // These three from any thread.
    [[nodiscard]] DamageWatch& damage() const;
    [[nodiscard]] DiskVerdict disk_verdict() const;
    // Why this node could not take over from another one at once; empty: it could. Tries the disk,
    // and blocks for up to half a second.
    [[nodiscard]] std::string impairment() const;
    // As GroupHost::flush_now.
    [[nodiscard]] Status flush_now();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::cluster
