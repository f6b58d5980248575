// The retained messages that follow a SUBSCRIBE of this loop's clients, read page by page at the
// workers of their topics.
//
// A page is asked for when its client has room: output for QoS 0, half of its queue for QoS 1 and 2
// (of a durable session its shard says, see RetainedQuery). What a page has beyond that is thrown
// away and read again later, never kept: kept, it could follow a newer live value of its topic
// . So a replay drops no message, live or retained, and lasts as long as its reader takes; it
// ends with the connection and with the subscription.
//
// In a cluster, a filter that can match in any shard is surveyed first, and only shards that may
// have a match are read; see cluster/stream/retained_survey.h.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: pages under way on the loop; per
// client see ReplaySchedule. Spec: R-4; MQTT 5 §3.3.1.3, §3.8.4, §3.10.4.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/frontend/access_desk.h"
#include "broker/frontend/live_holds.h"
#include "broker/frontend/replay_schedule.h"

namespace quorate::broker {

class RetainedDesk {
  public:
    RetainedDesk(LoopContext& loop, LiveHolds& holds) : loop_(loop), holds_(holds) {}

    // A SUBSCRIBE begins a hold, which the next two take over.
    [[nodiscard]] LiveHolds& holds() { return holds_; }

    // Of a memory session. `entry.qos` is what was granted.
    void begin(Client& client, const SubscribeEntry& entry, uint32_t subscription_id,
               uint64_t hold);
    // Of a durable session, whose shard knows how far it has come: from the start after a
    // SUBSCRIBE, from anywhere after a CONNECT.
    void go_on(Client& client, std::string_view filter, const cluster::PendingReplay& from,
               uint64_t hold = 0);
    void cancel(Client& client, std::string_view filter);
    void drop(Client& client);
    void on_page(const cluster::RetainedPage& page);
    void on_surveyed(const cluster::SurveyResult& result);
    // Before the port's flush: the filters of one turn share a survey, and a batch.
    void end_turn();
    // Pages that were asked for at the shard may be lost: they are asked for again.
    void on_moved(ShardId shard);
    // After anything that may have made room for a client that waits for it.
    void on_room(Client& client);
    // The same for all of them; also for durable sessions, whose queues other events empty too.
    void sweep();
    // Pages that have not come for long are asked for again: a link between two other nodes may
    // have lost them, of which nobody here is told.
    void give_up_old();

    // Since the last call, for the metrics: replays begun, and those of them that found as many
    // pages under way as there may be.
    [[nodiscard]] uint64_t take_begun() { return std::exchange(begun_, 0); }
    [[nodiscard]] uint64_t take_delayed() { return std::exchange(delayed_, 0); }

  private:
    using Then = ReplaySchedule::Then;
    using Survey = ReplaySchedule::Survey;

    void add(Client& client, ReplaySchedule::Replay&& replay);
    void ask_next();
    void ask(Client& client, ReplaySchedule::Replay& replay, uint32_t room);
    // Of a durable session; see replay_batch.h. False: its next page goes alone.
    [[nodiscard]] bool ask_batch(Client& client);
    void plan_ahead(ReplaySchedule::Replay& replay) const;
    [[nodiscard]] Then take_ahead(ReplaySchedule::Replay& replay, ShardId asked,
                                  const cluster::RetainedPage& page) const;
    [[nodiscard]] uint64_t batch_bytes() const {
        return loop_.channels.limits.max_output_bytes / 2;
    }
    // A small page of each shard in `todo`, for a memory session.
    void ask_together(Client& client, ReplaySchedule::Replay& replay, uint32_t room);
    void describe_durable(const Client& client, const ReplaySchedule::Replay& replay,
                          cluster::RetainedQuery& query);
    // Of a memory session that has no shard left to read.
    void finish(Client& client, uint64_t hold);
    // While pages are large, fewer are under way, and one serves all who wait for the same.
    [[nodiscard]] uint32_t pages_max() const;
    // Beside those; see RetainedQuery::Kind::SmallPage.
    [[nodiscard]] uint32_t small_pages_max() const;
    void add_riders(const cluster::RetainedQuery& query);
    void on_page(uint64_t token, const cluster::RetainedPage& page);
    void give_up(const ReplaySchedule::Page& page);
    Then take(Client& client, ReplaySchedule::Replay& replay, uint64_t token,
              const cluster::RetainedPage& page);
    void offer(Client& client, const ReplaySchedule::Replay& replay, const SharedBytes& flat);
    // Messages that may be asked for; of a durable session its shard decides.
    [[nodiscard]] uint32_t room(const Client& client, const SubscribeEntry& entry) const;
    // Whether one more message of a page is taken.
    [[nodiscard]] bool takes(const Client& client, const SubscribeEntry& entry,
                             std::size_t bytes) const;
    [[nodiscard]] Client* client_of(ReplaySchedule::Who who);

    LoopContext& loop_;
    LiveHolds& holds_;
    ReplaySchedule schedule_;
    uint64_t next_token_ = 1;
    std::map<uint64_t, uint64_t> riders_;  // by a query's token: how many follow it
    uint64_t page_bytes_ = 0;              // of the last page that had messages
    uint64_t old_before_ = 1;              // lower tokens were given out before the last look
    LoopTime next_look_{0};
    uint64_t begun_ = 0;
    uint64_t delayed_ = 0;
    bool added_ = false;  // a replay of a durable session, in this turn
};

}  // namespace quorate::broker
