// What the groups of a worker say to those of other nodes all the time, in one message per node;
// and which workers of other nodes are alive, for groups that say nothing.
//
//   groups ─ send() ─► gathered ─ flush(), with each turn ─► send_beats(): one message per node
//   other nodes ─ heard() ─► ticks of silence ─ unheard() ─► groups that sleep
//
// A quiescent group has no heartbeats of its own. With each tick it asks here for how long the
// others were silent: a follower for its leader's node, a leader for those of its followers. Who is
// asked for is also told, each other tick, that this worker is alive, since the other side of a
// sleeping group relies on that as much. So an idle group costs a look at a number, and two nodes
// exchange the same few messages whether they share one group or a thousand.
//
// It is workers that are watched, not nodes: one that stands still leads nothing. Nor does a
// replica that has stopped, though its worker lives: so beats carry a number that changes with each
// leader that stops and with each start of the process, and that wakes everybody who relies on the
// worker.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/raft/messages.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// A Heartbeat or HeartbeatReply of one group.
struct GroupBeat {
    GroupId group;
    raft::Message message;
};

// From one worker to a node; perhaps of no group, to say that it is there.
struct Beats {
    WorkerId worker;       // that sends; a group is on the one with the number id mod workers
    uint16_t workers = 1;  // of its node
    std::vector<GroupBeat> of_groups;
    uint32_t stopped = 0;  // rises with each leader that stops; another life begins elsewhere
};

// All but the groups' messages come first.
inline constexpr std::size_t kBeatsHeadBytes = 8;
void encode(std::string& out, const Beats& beats);
// Nothing for bytes that are none. Which messages are believed, Raft decides.
[[nodiscard]] std::optional<Beats> decode_beats(std::string_view bytes);

// Carries Raft messages to the other replicas. Dropping is lawful, blocking is not. *Thread*: the
// worker of the group.
class MessageSink {
  public:
    virtual ~MessageSink() = default;
    virtual void send(GroupId group, raft::Message message) = 0;
    // Whose a replica is. 0, as here: nobody knows. Then heartbeats travel as all else does, and no
    // group sleeps.
    [[nodiscard]] virtual NodeId node_of(ReplicaId /*replica*/) const { return {}; }
    virtual void send_beats(NodeId /*to*/, const Beats& /*beats*/) {}
    // What was sent may wait until this is called: at the end of each turn at the latest.
    virtual void flush() {}

    // The caller begins to work on a message of this size; see GracePeriod. *Thread*: any.
    virtual void expect_pause(std::size_t /*bytes*/) {}
    [[nodiscard]] virtual std::chrono::nanoseconds grace_until() const { return {}; }
};

// *Thread*: the worker's. *Owner*: its GroupRunner; the sink outlives it. Bounded by the nodes that
// have replicas of its groups.
class Heartbeats final : public MessageSink {
  public:
    // What relies on this worker hears of it at least so often: as often as of a leader.
    static constexpr uint32_t kBeatTicks = 2;
    static constexpr uint32_t kStopped = 1U << 20U;  // longer than any election timeout

    // `life` differs from that of the processes before: a worker that was away for less than a
    // timeout may have come back without the group that it led.
    Heartbeats(MessageSink& out, WorkerId worker, uint16_t workers, uint32_t life)
        : out_(out), worker_(worker), workers_(workers), stopped_(life) {}

    // Heartbeats and answers to them wait for `flush`, all else is passed on at once.
    void send(GroupId group, raft::Message message) override;
    [[nodiscard]] NodeId node_of(ReplicaId replica) const override { return out_.node_of(replica); }
    void expect_pause(std::size_t bytes) override { out_.expect_pause(bytes); }
    [[nodiscard]] std::chrono::nanoseconds grace_until() const override {
        return out_.grace_until();
    }

    // Moves time on, before groups ask.
    void tick();
    // For how many ticks the worker that has this group on the replica's node has been silent.
    // Nobody asked for its node in the tick before: it was heard just now. A leader of that worker
    // has stopped: kStopped, for a tick.
    [[nodiscard]] uint32_t unheard(GroupId group, ReplicaId replica);
    // Sends what was gathered, and what is due to those that rely on this worker.
    void flush() override;
    void heard(NodeId from, const Beats& beats);
    // A group that led here has stopped. The others shall speak, or theirs would be taken for it.
    void leader_stopped() {
        ++stopped_;
        speak_ = true;
    }
    // Whether groups that lead here have to wake theirs; once.
    [[nodiscard]] bool take_speak() { return std::exchange(speak_, false); }

  private:
    struct Watched {
        uint32_t unheard = 0;             // in ticks
        bool asked_for = false;           // since the last tick
        std::optional<uint32_t> stopped;  // as last heard
        uint32_t alarm = 0;               // ticks for which groups are still told
    };
    struct Peer {
        std::vector<GroupBeat> gathered;
        std::vector<Watched> workers{1};  // of its node; one until it has told how many
        bool told = false;
        uint32_t unsent = 0;  // ticks since it was sent anything

        [[nodiscard]] bool asked_for() const;
    };

    MessageSink& out_;
    const WorkerId worker_;
    const uint16_t workers_;
    uint32_t stopped_;
    bool speak_ = false;
    std::map<NodeId, Peer> peers_;
};

}  // namespace quorate::cluster
