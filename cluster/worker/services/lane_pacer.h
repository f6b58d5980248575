// Paces the commands of a large fan-out.
//
// A message for durable sessions is a command to each of their shards, and each command is copied
// many times on its way through links, logs and stores. So a worker keeps only a few megabytes of
// them unanswered. The others wait here without a number, sharing one copy of their message.
//
// Other commands overtake them, unless they have a key in common with one that waits for the same
// group: messages of one publisher or one topic keep their order (G4, G5). A group that answers
// nothing for kStalledAfter gives up its part of the budget and gets no more until it answers.
//
// Pure. Thread: the worker's. Owner: WorkerLanes. Errors: none. Bounded: like the lanes, by what
// loops and outboxes may have unanswered at the worker.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "proto/base/ids.h"
#include "proto/base/task.h"

namespace quorate::cluster {

class LanePacer {
  public:
    using Time = std::chrono::nanoseconds;
    static constexpr std::chrono::seconds kStalledAfter{1};

    struct Command {
        GroupId group;
        uint64_t token = 0;  // unique among the group's unanswered commands
        uint64_t bytes = 0;
        // The size of all commands for this message. With 0 it is not paced and only keeps order.
        uint64_t total_bytes = 0;
        std::vector<uint64_t> keys;
        Task send;
        std::optional<ShardId> owner;  // the topic's shard, if its next owner would resend this
    };
    struct Backlog {
        std::size_t commands = 0;
        uint64_t bytes = 0;
    };

    // Sends the command at once, or keeps it for advance().
    void submit(Command command, uint64_t budget, Time now);
    void answered(GroupId group, uint64_t token, Time now);
    // Sends what has become due.
    void advance(uint64_t budget, Time now);
    // Drops the waiting commands of a deposed owner, and returns their tokens.
    [[nodiscard]] std::vector<uint64_t> withdraw(ShardId owner);

    // Returns true if nothing waits and no paced command is unanswered.
    [[nodiscard]] bool idle() const { return groups_.empty(); }
    [[nodiscard]] Backlog waiting(GroupId group) const;
    // Returns whether a command with this key waits for any group.
    [[nodiscard]] bool waits(uint64_t key) const;
    // Returns whether a large fan-out of this owner has commands that wait or are unanswered.
    [[nodiscard]] bool broadcasts(ShardId owner, uint64_t budget) const;

  private:
    struct Waiting {
        uint64_t place = 0;  // its order of arrival among the commands of all groups
        Command command;
    };
    struct Sent {
        uint64_t bytes = 0;
        bool large = false;
        std::optional<ShardId> owner;
    };
    // Counts unanswered bytes. Modest and large fan-outs each have a budget of their own.
    struct Usage {
        uint64_t modest = 0;
        uint64_t large = 0;
    };
    struct Group {
        std::deque<Waiting> waiting;
        uint64_t waiting_bytes = 0;
        std::map<uint64_t, uint32_t> keys;    // how many waiting commands have each key
        std::map<uint64_t, Sent> unanswered;  // by token
        Usage usage;
        Time progress_at{0};

        [[nodiscard]] bool stalled(Time now) const {
            return !unanswered.empty() && now - progress_at >= kStalledAfter;
        }
    };

    [[nodiscard]] Usage used(Time now) const;
    static void send(Group& group, Command& command, uint64_t budget, Time now);
    static void uncount(Group& group, const Command& waiting);
    static void send_first(Group& group, uint64_t budget, Time now);
    void forget_idle_groups();

    std::map<GroupId, Group> groups_;
    std::size_t waiting_ = 0;
    uint64_t next_place_ = 0;
};

}  // namespace quorate::cluster
