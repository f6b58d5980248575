// The post office of a node: how a thread hands its parcels to the other threads of the node.
//
// Each thread fills an `Outbound` during its turn and flushes it at the end: at most one parcel,
// one post and one wake-up per destination and turn.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "cluster/exchange/fan_out_limits.h"
#include "cluster/exchange/leaders.h"
#include "cluster/exchange/peers.h"
#include "cluster/exchange/remote_outbound.h"
#include "cluster/exchange/traffic.h"
#include "proto/base/environment.h"
#include "proto/base/ids.h"
#include "proto/base/mailbox.h"
#include "proto/base/task.h"

namespace quorate::cluster {

// Who lives at which port, and how parcels reach them.
//
// Thread: made before the threads start, then read by all. Owner: the Cluster.
class Exchange {
  public:
    using LoopMailbox = Mailbox<std::unique_ptr<LoopParcel>>;
    using PostToWorker = std::function<void(WorkerId, std::unique_ptr<WorkerParcel>)>;

    // `unread_bytes_max`: with more of them unread a port gets no further QoS 0 messages.
    Exchange(uint16_t loops, uint16_t workers, uint64_t unread_bytes_max = 32ULL << 20)
        : loops_(loops),
          workers_(workers),
          unread_bytes_max_(unread_bytes_max),
          doors_(loops),
          unread_(std::size_t{loops} + workers) {}

    // Tells a loop of a parcel in its mailbox; see Cluster::make_port.
    using Tell = std::function<void(std::optional<LoopId> sender)>;
    // Once. What other nodes sent it before waits in its mailbox, and is told of now: a node that
    // joins is written to before its loops begin.
    void set_loop(LoopId loop, Tell tell);
    // Before traffic begins.
    void set_workers(PostToWorker post) { post_to_worker_ = std::move(post); }
    // Before any Outbound is made.
    void set_fan_out(const FanOutLimits& limits) { fan_out_ = limits; }
    [[nodiscard]] const FanOutLimits& fan_out() const { return fan_out_; }

    [[nodiscard]] uint16_t loops() const { return loops_; }
    [[nodiscard]] uint16_t workers() const { return workers_; }
    [[nodiscard]] uint16_t ports() const { return static_cast<uint16_t>(loops_ + workers_); }
    [[nodiscard]] bool is_loop(PortId port) const { return port.value() < loops_; }
    [[nodiscard]] PortId port_of(LoopId loop) const { return PortId(loop.value()); }
    // Where GroupHost pins a group.
    [[nodiscard]] WorkerId worker_of(GroupId group) const {
        return WorkerId(static_cast<uint16_t>(group.value() % workers_));
    }
    [[nodiscard]] PortId port_of(WorkerId worker) const {
        return PortId(static_cast<uint16_t>(loops_ + worker.value()));
    }
    // Requires: is_loop(port), or not.
    [[nodiscard]] LoopId loop_at(PortId port) const { return LoopId(port.value()); }
    [[nodiscard]] WorkerId worker_at(PortId port) const {
        return WorkerId(static_cast<uint16_t>(port.value() - loops_));
    }

    // Parcels are bounded by what their senders are allowed to have unanswered, and for QoS
    // 0, which nobody answers, by Outbound::admit; so a post cannot fail. Thread: any.
    // `on`: the loop in whose turn this is, if that is not the sender.
    void post(LoopId loop, std::unique_ptr<LoopParcel> parcel, std::optional<LoopId> on = {});
    void post(WorkerId worker, std::unique_ptr<WorkerParcel> parcel);
    // Posts the notice to every loop or worker of this node that it is for. Thread: any.
    void broadcast(const PortRef& from, const TransferNotice& notice);
    // The loops have stopped for good and answer nothing more. Thread: any.
    void note_loops_stopped() { loops_stopped_.store(true); }
    [[nodiscard]] bool loops_stopped() const { return loops_stopped_.load(); }
    // A group has lost commands that it had answered, so this incarnation cannot go on.
    // 0: none has. Thread: any.
    void note_rollback(GroupId group) { rolled_back_.store(group); }
    [[nodiscard]] GroupId rolled_back() const { return rolled_back_.load(); }
    // Held while a thread posts to the workers; see Outbound::post_atomically.
    [[nodiscard]] std::mutex& posting() { return posting_; }
    // Thread: the loop's; its size() from any.
    [[nodiscard]] LoopMailbox& mailbox(LoopId loop) { return doors_[loop.value()].mailbox; }
    // The receiver is done with a parcel of so many message_bytes().
    void done(PortId receiver, uint64_t bytes) {
        unread_[receiver.value()].bytes.fetch_sub(bytes, std::memory_order_relaxed);
    }

    // Bytes of messages that were posted to a port and that it is not done with. Thread: any.
    [[nodiscard]] uint64_t unread(PortId port) const {
        return unread_[port.value()].bytes.load(std::memory_order_relaxed);
    }
    [[nodiscard]] uint64_t unread() const;
    // QoS 0 messages that were dropped because their receiver had too much unread. Thread: any.
    [[nodiscard]] uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }
    void count_drop(uint64_t messages = 1) {
        dropped_.fetch_add(messages, std::memory_order_relaxed);
    }
    // QoS 0 messages that were lost because a shard's leader changed or was unknown. Thread: any.
    [[nodiscard]] uint64_t lost() const { return lost_.load(std::memory_order_relaxed); }
    void count_lost(uint64_t messages = 1) { lost_.fetch_add(messages, std::memory_order_relaxed); }
    [[nodiscard]] uint64_t unread_bytes_max() const { return unread_bytes_max_; }

  private:
    uint16_t loops_;
    uint16_t workers_;
    PostToWorker post_to_worker_;
    uint64_t unread_bytes_max_;
    FanOutLimits fan_out_;
    struct Door {
        LoopMailbox mailbox{SIZE_MAX, [] {}};  // only `push_reserved` is used: see post
        Tell tell;
        std::atomic<bool> open{false};  // `tell` is set
    };
    std::vector<Door> doors_;  // by loop
    struct alignas(64) Unread {
        std::atomic<uint64_t> bytes{0};
    };
    std::vector<Unread> unread_;  // by port
    std::atomic<uint64_t> dropped_{0};
    std::atomic<uint64_t> lost_{0};
    std::atomic<bool> loops_stopped_{false};
    std::atomic<GroupId> rolled_back_{GroupId()};
    std::mutex posting_;
};

// The right to match with this node's tables. Thread: any. Owner: the Cluster.
class TableLeases {
  public:
    virtual ~TableLeases() = default;
    // Both are valid now. Ask after the bytes were read and the table was loaded.
    [[nodiscard]] virtual bool valid() const = 0;
    // If they are missing, the cause is likely this node's own disk.
    [[nodiscard]] virtual bool disk_is_slow() const { return false; }
};

// How threads reach groups and ports that are elsewhere. Thread: any. Owner: the Cluster.
struct OtherNodes {
    NodeId self;
    Leaders& leaders;
    RemoteOffice& office;
    const Peers& peers;
    const TableLeases& leases;
    const Clock& clock;
};

// What a thread has gathered for the others in this turn. Thread, Owner: that thread's.
class Outbound {
  public:
    // During its life nobody waits for what is added, so that starts no write to another node.
    class Background {
      public:
        Background(Outbound& outbound, bool applies)
            : remote_(applies && outbound.remote_ ? &*outbound.remote_ : nullptr),
              before_(remote_ != nullptr && remote_->set_background(true)) {}
        ~Background() {
            if (remote_ != nullptr) remote_->set_background(before_);
        }
        Background(const Background&) = delete;
        Background& operator=(const Background&) = delete;

      private:
        RemoteOutbound* const remote_;
        const bool before_;
    };

    // `others` null: there is no other node, and every group is led here.
    Outbound(Exchange& exchange, PortId self, const OtherNodes* others = nullptr);

    [[nodiscard]] LoopParcel& loop(LoopId loop);
    [[nodiscard]] WorkerParcel& worker(WorkerId worker);
    // For the worker that leads the group, here or on another node. While nobody is known to lead,
    // what is added goes nowhere: whoever waits for an answer sends again.
    [[nodiscard]] WorkerParcel& leader(GroupId group);
    // Of that worker, for many commands: a parcel for another node leaves when it has grown large.
    [[nodiscard]] std::function<CommandParcel&()> commands(GroupId group) {
        return [this, group]() -> CommandParcel& { return leader(group).commands; };
    }
    // For the loop of a connection, here or on another node.
    [[nodiscard]] LoopParcel& at(const ConnectionRef& connection);
    [[nodiscard]] LoopParcel& at(const PortRef& loop_port);
    // For the shard's worker on that start of a node (0: this one), whether it leads there or not.
    [[nodiscard]] WorkerParcel& shard_on(Incarnation start, ShardId shard);
    // Answers for whoever asked.
    [[nodiscard]] std::vector<TakenBatch::Taken>& taken(const PortRef& asker);
    [[nodiscard]] std::vector<GroupAnswer>& answers(const PortRef& asker);
    [[nodiscard]] std::vector<HistoryReply>& history_replies(const PortRef& asker);
    [[nodiscard]] std::vector<RetainedPage>& pages(const PortRef& asker);
    // The same for a page that may be newer than live messages that were added for the loop: it is
    // read after them.
    [[nodiscard]] std::vector<RetainedPage>& later_pages(LoopId loop);
    [[nodiscard]] std::vector<StreamAnswer>& stream_answers(const PortRef& loop);
    [[nodiscard]] std::vector<NodeCopyAnswer>& copy_answers(const PortRef& worker);
    // For workers of another node, each by the group that an item is about. Requires: others.
    [[nodiscard]] WorkerParcel& node(NodeId node) { return remote_->leaders(node); }
    // The next parcel to that worker of another node answers the query. Requires: others.
    void owe_witness(const PortRef& owner, const WitnessQuery& query) {
        if (auto& writer = remote_->witnesses()) writer->asked(owner, query);
    }

    // Whether a QoS 0 message of so many bytes may be added for that thread: not while it is so far
    // behind that it has Exchange::unread_bytes_max to read; then the message counts as dropped. A
    // message of any size is admitted when nothing else waits.
    [[nodiscard]] bool admit(LoopId loop, uint64_t bytes);
    [[nodiscard]] bool admit(WorkerId worker, uint64_t bytes);
    // The same for whoever leads the group, or for the loop of a connection. Of other nodes every
    // one is admitted: their links refuse what they have no room for.
    [[nodiscard]] bool admit(GroupId group, uint64_t bytes);
    [[nodiscard]] bool admit(const ConnectionRef& connection, uint64_t bytes);
    // QoS 0 for the connected durable sessions of a shard, if it is admitted; see live_ticket.h.
    void pass_live(GroupId group, Ticket ticket, const mqtt::MessageView& message);
    // The same for one of them. With DeliveryView::payload, a block of payloads(), that counts
    // once.
    void pass_live(DeliveryView& delivery);
    // This thread's large payloads; tidied by flush().
    [[nodiscard]] PayloadPool& payloads() { return payloads_; }
    [[nodiscard]] bool is_large(std::string_view payload) const {
        return payload.size() >= exchange_.fan_out().shared_from;
    }
    // Its loop, or the link to it, is behind with what it was sent in earlier turns.
    [[nodiscard]] bool congested(const ConnectionRef& connection) const;
    // QoS 0 for these loops, a bit each; dropped and counted for one that is far behind.
    void pass_to_loops(uint64_t loops, const Series& series);
    // Where the group leads; nothing: here. Node 0: nowhere.
    [[nodiscard]] std::optional<NodeId> elsewhere(GroupId group) const;
    // All workers see the parcels of the next flush in the same order relative to those of other
    // threads' flushes that asked for this.
    void post_atomically() { atomic_ = true; }
    // Hands everything over. `on`: see Exchange::post.
    void flush(std::optional<LoopId> on = {});
    [[nodiscard]] PortId self() const { return self_; }
    [[nodiscard]] Exchange& exchange() { return exchange_; }

  private:
    [[nodiscard]] bool admit(PortId port, uint64_t staged, uint64_t bytes);
    // `added`: what the staged parcel grows by, which is little if it has the payload already.
    [[nodiscard]] bool admit_shared(PortId port, const SharedBytes& payload, uint64_t added);
    [[nodiscard]] bool here(Incarnation node) const {
        return others_ == nullptr || node == Incarnation() || node_of(node) == others_->self;
    }
    [[nodiscard]] PortRef remote_port(const ConnectionRef& connection) const;

    Exchange& exchange_;
    PortId self_;
    const OtherNodes* others_;
    std::optional<RemoteOutbound> remote_;
    WorkerParcel nowhere_;
    PayloadPool payloads_;
    std::vector<std::unique_ptr<LoopParcel>> loops_;
    std::vector<std::unique_ptr<WorkerParcel>> workers_;
    // By port: bytes of QoS 0 admitted since the last flush, whichever section they went into.
    std::vector<uint64_t> admitted_ = std::vector<uint64_t>(exchange_.ports());
    std::vector<uint16_t> dirty_loops_;
    std::vector<uint16_t> dirty_workers_;
    bool atomic_ = false;
    bool nowhere_used_ = false;
};

}  // namespace quorate::cluster
