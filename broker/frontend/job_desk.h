// Watches the jobs of this loop's workers: it limits how many each holds, takes back those that are
// refused or overdue, and finds the one that has crashed a worker (G18, R-17).
//
// Only the loop sees when a job is sent and answered, so a deadline costs no commit, and it goes on
// running while the queue's shard changes its leader.
//
// Thread: the event loop's. Owner: the front-end. Errors: a job that cannot be sent returns to its
// queue. Bounded: held jobs count among the loop's parked messages.
#pragma once

#include <set>
#include <unordered_map>
#include <vector>

#include "broker/frontend/loop_context.h"
#include "cluster/meta/queue_table.h"

namespace quorate::broker {

class JobDesk {
  public:
    JobDesk(LoopContext& loop, FrontEnd& front_end) : loop_(loop), front_end_(front_end) {}

    // Whether the client's messages from declared queues are jobs.
    [[nodiscard]] bool judges(const Client& client) const;
    // Returns null unless this client gets the group's messages as jobs. `group` is the hash64 of
    // its "name/filter".
    [[nodiscard]] const cluster::JobSettings* settings_of(const Client& client, uint64_t group);
    // Call it before the group hears of the member, so that the first pick keeps to its prefetch.
    void join(Client& client, uint64_t group);
    // Returns the window that a clean session's group is to be told.
    [[nodiscard]] uint16_t window_of(const Client& client, uint64_t group);

    enum class Turn : uint8_t { Now, Later, NoRoom };
    // Requires: settings_of() is not null. Later: call hold() instead of sending the job.
    [[nodiscard]] Turn begin(Client& client, uint64_t name, uint64_t group,
                             const mqtt::MessageView& message);
    void hold(Client& client, uint64_t name, uint64_t group, const Offer& offer, bool dup);
    // Returns true if the outcome concerns a job and is dealt with. Requires: it is a worker.
    [[nodiscard]] bool settle(Client& client, uint64_t name, AckKind kind);
    // Whether a durable worker would run out of jobs while its acknowledgements wait.
    [[nodiscard]] static bool needs_acks_now(const Client& client);
    // The connection has ended.
    void end(Client& client);

    // Sends the held jobs whose turn has come.
    void end_turn();
    void tick();

  private:
    void follow_queues();
    [[nodiscard]] bool is_member(const Client& client, uint64_t group) const;
    void release(Client& client);
    void send_held(Client& client, HeldJob held);
    [[nodiscard]] HeldJob take_held(WorkerState& worker);
    // Returns all but the first `kept` to their queues.
    void return_held(Client& client, std::size_t kept);
    void give_back(Client& client, OpenJobs::Failed job, std::string_view detail = {});
    void tell_load(Client& client);
    void watch(Client& client);

    LoopContext& loop_;
    FrontEnd& front_end_;
    cluster::QueueTable::Shared followed_;
    std::unordered_map<uint64_t, cluster::JobSettings> queues_;  // of `followed_`, by group
    std::set<ClientKey> workers_;
    std::vector<ClientKey> releasing_;
};

}  // namespace quorate::broker
