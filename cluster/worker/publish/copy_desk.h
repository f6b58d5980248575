// Publishes for memory sessions of other nodes, on one worker: copies out to them as an owner, and
// copies in from the owners of other nodes, matched again by this node's loops.
//
//   owner ─ send() ─► NodeCopy ─► worker of the same shard there ─ arrived() ─► its loops
//   done(token) ◄── NodeCopyAnswer ◄── taken() when every loop has it
//
// All copies of a shard's topics pass the same worker of a node, so that one place judges their
// order, their term and repeats, before any loop sees them.
//
// Thread: its worker's. Owner: the WorkerNodes. Errors: none; what is stale is nobody's. Bounded
// by a window to each node, beyond which publishes are refused and counted, and outbox entries
// wait. Spec.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/exchange/fan_out_limits.h"
#include "cluster/exchange/peers.h"
#include "cluster/exchange/traffic.h"
#include "cluster/sessions/repeat_filter.h"
#include "cluster/stream/copy_link.h"
#include "cluster/stream/node_fence.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// What the desk needs of its worker; implemented by WorkerNodes.
class CopyDeskHost {
  public:
    virtual ~CopyDeskHost() = default;
    virtual void send(const NodeCopy& copy) = 0;
    virtual void answer(const PortRef& owner, const NodeCopyAnswer& answer) = 0;
    // To this node's loops that have subscribers; the number of loops that answer taken(ticket).
    // `owed`: see PublishBatch::kOwed.
    [[nodiscard]] virtual uint32_t to_loops(uint64_t ticket, const mqtt::MessageView& message,
                                            bool owed) = 0;
    // The same with a run of QoS 0, which none answers.
    virtual void pass_to_loops(std::string_view run) = 0;
    // QoS 0 messages of a former owner, which are dropped.
    virtual void count_lost(uint64_t /*messages*/) {}
    // A copy is done; the ticket is its token. Stale: by a node that has heard a later owner.
    virtual void copied(const TakenBatch::Taken& taken, bool stale, const SourceFence& of) = 0;
};

class CopyDesk {
  public:
    // Tickets of to_loops() have this bit.
    static constexpr uint64_t kTicketBit = uint64_t{1} << 63U;

    CopyDesk(CopyDeskHost& host, uint32_t shards, const FanOutLimits& limits = {})
        : host_(host), copies_max_(limits.copies_max), fence_(shards) {}

    // This node owns the shard's topics from now on; what earlier terms have finished is forgotten.
    void lead(ShardId shard, Term term);
    // As the owner: `token` comes back by copied().
    void send(Incarnation to, uint64_t token, Copy copy);
    // A run of QoS 0, which nobody answers; it leaves at the end of the turn.
    void pass_on(Incarnation to, const SourceFence& from, std::string_view more);
    void end_turn();
    void answered(const NodeCopyAnswer& answer);

    void arrived(const PortRef& from, Incarnation owner, const Copy& copy);
    void taken(const TakenBatch::Taken& taken);
    // False: this node has heard a later owner of the shard.
    [[nodiscard]] bool hear(const SourceFence& owner) { return fence_.hear(owner); }
    // Whether this node's own loops have not had it, and count it as taken.
    [[nodiscard]] bool first_time(const OutboxSource& source) {
        const RepeatVerdict verdict = repeats_.take(source);
        refused_ += verdict == RepeatVerdict::Refused ? 1 : 0;
        return verdict == RepeatVerdict::First;
    }

    // As in RepeatFilters.
    void refuse(const OutboxSource& source) { repeats_.refuse(source); }
    [[nodiscard]] bool refuses(const OutboxSource& source) const;

    // `before` and `now` differ: incarnations went down, links began anew.
    void peers_changed(const PeerMap& before, const PeerMap& now);

    [[nodiscard]] std::size_t waiting() const { return waiting_.size(); }
    // Publishes beyond the window, and copies with a malformed source.
    [[nodiscard]] uint64_t refused() const { return refused_ + receiver_.refused(); }

  private:
    struct SenderName {
        Incarnation to;
        SourceFence from;
        auto operator<=>(const SenderName&) const = default;
    };
    void flush_run(const SenderName& name, std::string& run);

    // A copy that this node's loops have not all taken.
    struct Waiting {
        PortRef owner;
        NodeCopyAnswer answer;
        uint32_t awaited = 0;
        std::optional<OutboxSource> source;  // of a loop's publish
    };
    void answer_repeats();
    void flush(const SenderName& name, CopySender& sender);
    void tell(const std::vector<CopySender::Done>& done, const NodeCopyAnswer& answer);
    [[nodiscard]] bool over(const SenderName& name, const CopySender& sender) const;

    CopyDeskHost& host_;
    uint32_t copies_max_;

    std::map<SenderName, CopySender> senders_;
    std::map<SenderName, std::string> runs_;  // of QoS 0, since the turn began
    std::map<ShardId, Term> led_;             // the last term
    NodeFence fence_;
    RepeatFilters repeats_;
    CopyReceiver receiver_{fence_, repeats_};
    std::map<uint64_t, Waiting> waiting_;  // by ticket
    // The loops may still refuse the first copy, so a repeat waits for the tickets below its own.
    std::deque<std::pair<uint64_t, Waiting>> repeats_waiting_;
    uint64_t next_ticket_ = 1;
    uint64_t refused_ = 0;
};

}  // namespace quorate::cluster
