// SUBSCRIBE and UNSUBSCRIBE of this loop's clients.
//
// A session that outlives its connection keeps its subscriptions in its shard; the others are kept
// here, in memory. Either way the answer comes when every route is made and shown to all threads of
// the node (G3). Shared subscriptions of memory sessions are memberships at the group's shard.
// Filters that name a history are passed to the HistoryReplayer.
//
// A packet with many filters is taken in slices, one at a time and one command each, so that it
// neither holds up the loop nor exceeds what a link carries. The client's later packets keep their
// order.
//
// Thread: the loop's. Owner: the front-end. Errors: reason codes per filter. Bounded: subscriptions
// and groups per client. Spec: R-4, G10; MQTT 5 §3.8 to §3.11.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "broker/frontend/access_desk.h"
#include "broker/frontend/grant_desk.h"
#include "broker/frontend/history_replayer.h"
#include "broker/frontend/local_subscriptions.h"
#include "proto/mqtt/prefix_index.h"

namespace quorate::broker {

class EventNotices;
class JobDesk;
class RetainedDesk;
class SuspensionDesk;
class SysTopicHandler;

class SubscriptionDesk {
  public:
    SubscriptionDesk(LoopContext& loop, LocalSubscriptions& local, RetainedDesk& retained,
                     HistoryReplayer& histories, SysTopicHandler& sys, SessionDesk& sessions,
                     AccessDesk& access, EventNotices& notices, SuspensionDesk& suspensions,
                     JobDesk& jobs)
        : loop_(loop),
          local_(local),
          retained_(retained),
          histories_(histories),
          sys_(sys),
          sessions_(sessions),
          access_(access),
          notices_(notices),
          suspensions_(suspensions),
          jobs_(jobs) {}

    void subscribe(Client& client, SubscribeRequest&& request);
    void unsubscribe(Client& client, UnsubscribeRequest packet);
    // See cluster::Detached::recalls.
    [[nodiscard]] std::vector<std::string> recalled_queues(const Client& client) const;
    // The connection's end: its own subscriptions and memberships end with it.
    void drop_all(Client& client);

    // Tells the client's groups its present window and grant, unless they know them.
    void tell_window(Client& client);
    // Of a durable session.
    [[nodiscard]] bool holds_shared(const Client& client) const;
    // The subscriptions of a durable session, by their whole filters.
    [[nodiscard]] const std::map<std::string, mqtt::QoS>& held_by(const Client& client) const;
    // Requires: the filter is valid.
    [[nodiscard]] static SubscribeEntry entry_of(const std::string& whole_filter, mqtt::QoS qos);
    // A durable session is here again. What access rules have taken away meanwhile is suspended or
    // ends; the client is told when it subscribes again.
    void resumed(Client& client, const cluster::AttachResult& session);
    // Access rules may have changed: suspends or ends what the client may not have any more, and
    // disconnects it if any has ended. More subscriptions than a slice are reviewed over the next
    // turns.
    void look_again(Client& client);
    [[nodiscard]] bool reviewing() const { return !reviews_.empty(); }
    // Whether a shard has yet to confirm a grant that changed rules have given or taken.
    [[nodiscard]] bool awaits_grants() const { return grants_.waits(); }
    // Runs once a second.
    void sweep_grants() { grants_.sweep(); }
    [[nodiscard]] std::size_t count_of(const Client& client) const;
    // The whole filters of its shared subscriptions.
    [[nodiscard]] std::vector<std::string> groups_of(const Client& client) const;
    // Subscriptions of this loop's memory sessions, shared ones included.
    [[nodiscard]] uint64_t in_memory() const { return local_.size() + memberships_; }

    // Their filters. The ID of a client is its slot plus 1.
    [[nodiscard]] const mqtt::PrefixIndex& filters() const { return filters_; }

    bool on_answer(uint64_t token, const cluster::Answer& answer);
    void on_shown(uint64_t token);
    void on_history_answer(HistoryReplayer::Waiter waiter, mqtt::ReasonCode code);
    // Lanes may have room for memberships that have ended.
    void on_credit();
    // The auth hook has answered: a SUBSCRIBE that has waited for it goes on.
    void on_cleared(const Client& client);
    // What waits longer than `limit` is refused: 0x83 for each filter (version 3: 0x80; an
    // UNSUBSCRIBE, whose answer has no codes there, ends the connection). Subscriptions that the
    // refused SUBSCRIBE makes after all are ended when that is known, unless the client has named
    // the filter again or is gone.
    void sweep(LoopTime now, LoopTime limit);

  private:
    // A SUBSCRIBE or UNSUBSCRIBE on its way to its answer.
    struct Request {
        ClientKey client;
        PacketId packet_id;
        uint32_t subscription_id = 0;
        bool subscribe = true;
        std::vector<SubscribeEntry> entries;  // of an UNSUBSCRIBE: names only
        std::vector<mqtt::ReasonCode> codes;
        std::vector<bool> is_new;
        std::vector<bool> of_history;            // of a SUBSCRIBE, once judged
        std::vector<bool> partly;                // of memory sessions, see LocalSubscriber::partly
        std::vector<cluster::ReplayId> replays;  // of durable ones
        std::vector<uint64_t> holds;             // until a replay takes them over; see LiveHolds
        std::size_t taken = 0;                   // entries of the slices so far
        std::size_t judged = 0;                  // entries that have their verdict
        uint32_t awaited = 0;
        uint64_t rules = 0;  // the version that judged it
        LoopTime since{0};
        bool told = false;  // that it is refused

        // Whether the entry changes a subscription with a route.
        [[nodiscard]] bool routed(std::size_t entry) const {
            return codes[entry] != mqtt::ReasonCode::NotAuthorized &&
                   codes[entry] != mqtt::ReasonCode::ImplementationSpecificError &&
                   !(subscribe && of_history[entry]);
        }
    };
    // The end of a membership, for which its lane had no room.
    struct Leaving {
        std::string filter;
        cluster::Destination member;
        RouteSerial serial;
    };
    struct CommandOf {
        uint64_t request = 0;
        std::optional<std::size_t> entry;    // of a membership; none: the session's shard
        std::vector<std::size_t> entries{};  // which the session's shard was asked about
    };
    // Entries of a request, from `begin` up to `end`.
    struct Slice {
        std::size_t begin = 0;
        std::size_t end = 0;
    };
    // Subscriptions that are still to be judged by changed access rules.
    struct Review {
        std::vector<std::string> filters;
        std::size_t done = 0;
        bool tell = true;  // the client, if any was revoked
        bool revoked = false;
    };
    static constexpr std::size_t kSliceFilters = 4096;
    static constexpr std::size_t kSliceBytes = std::size_t{1} << 20U;

    // Where the slice ends that begins at `begin` of `count` filters.
    template <typename BytesOf>
    [[nodiscard]] static std::size_t slice_end(std::size_t begin, std::size_t count,
                                               const BytesOf& bytes_of) {
        std::size_t end = begin;
        for (std::size_t bytes = 0;
             end < count && end - begin < kSliceFilters && bytes < kSliceBytes; ++end) {
            bytes += bytes_of(end);
        }
        return end;
    }
    [[nodiscard]] static Slice slice_from(const Request& request, std::size_t begin);
    void start(Client& client, uint64_t id, Request& request);
    // True when it was the last.
    [[nodiscard]] bool take_slice(Client& client, uint64_t id, Request& request);
    [[nodiscard]] bool awaits_routes(uint64_t id, const Request& request) const;
    [[nodiscard]] bool awaits_lane(const Request& request) const;
    // Has work() called in the next turn.
    void plan_work();
    void work();
    // False: no request is ready for its next slice.
    [[nodiscard]] bool work_on_backlog();
    void work_on_review();
    [[nodiscard]] bool begin_review(Client& client, bool tell);
    // Takes the next slice of it. True when that was the last.
    [[nodiscard]] bool review_slice(Client& client, Review& review);
    // Disconnects the client: no other packet could tell it that a subscription ended. A durable
    // session keeps its other subscriptions and its queue, and an allowed will is published.
    void tell_revoked(Client& client);
    // False when any of them is revoked.
    [[nodiscard]] bool review_local(Client& client, std::span<const std::string> filters);
    [[nodiscard]] bool review_held(Client& client, std::span<const std::string> filters);
    void note_refused(Client& client, bool groups);
    [[nodiscard]] static std::string whole_filter(const std::string& share_name,
                                                  const std::string& filter);
    // Entries that access rules deny have their code then. False: one waits for the auth hook.
    [[nodiscard]] bool judge(Client& client, Request& request, Slice slice);
    // Prepares an allowed shared subscription. Returns false if a declared queue refuses it.
    [[nodiscard]] bool prepare_member(Client& client, SubscribeEntry& entry);
    // Of a durable session: what it is subscribed to, as far as this loop knows.
    void note_held(Client& client, const Request& request);
    void subscribe_durable(Client& client, uint64_t id, Request& request, Slice slice);
    void unsubscribe_durable(Client& client, uint64_t id, Request& request, Slice slice);
    void subscribe_local(Client& client, uint64_t id, Request& request, std::size_t index);
    void subscribe_histories(Client& client, uint64_t id, Request& request, Slice slice);
    void join_group(Client& client, uint64_t id, Request& request, std::size_t index);
    [[nodiscard]] cluster::Route member_route(const Client& client, std::string_view filter,
                                              mqtt::QoS qos);
    void leave_group(Client& client, const std::string& filter, ShardId shard);
    [[nodiscard]] bool send(ShardId shard, const Leaving& leaving);
    void remove_route(const std::string& filter);
    mqtt::ReasonCode unsubscribe_one(Client& client, const SubscribeEntry& entry);
    void forget_filter(Client& client, uint32_t place);
    void arrived(uint64_t id);
    void answer(uint64_t id);
    void refuse_late(uint64_t id, Request& request);
    // Of a memory session: what a refused SUBSCRIBE has made.
    void undo_local(Client& client, uint64_t id, const Request& request);
    void undo_durable(uint64_t id, const Request& request, Slice slice);
    template <typename Entry>
    [[nodiscard]] Request& open(uint64_t id, const Client& client, PacketId packet_id,
                                const std::vector<Entry>& entries);
    [[nodiscard]] Request close(uint64_t id);
    // Whether its client has named the filter again: then it is as that asked, whatever becomes of
    // request `id`.
    [[nodiscard]] bool named_since(uint64_t id, const Request& request,
                                   const SubscribeEntry& entry) const;
    // To traces and the log.
    void report(const Client& client, const Request& request,
                std::span<const mqtt::ReasonCode> codes);
    void tell_sys_topics(Client& client, const Request& request);
    void send_notices(const Client& client, const Request& request);
    // Unless an UNSUBSCRIBE has come before the answer.
    void replay_retained(Client& client, Request& request);
    void begin_holds(Client& client, Request& request, Slice slice);
    void end_holds(Client& client, Request& request);
    // Of a memory session.
    [[nodiscard]] bool subscribed(const Client& client, const std::string& filter);
    [[nodiscard]] uint64_t next_token();

    LoopContext& loop_;
    LocalSubscriptions& local_;
    RetainedDesk& retained_;
    HistoryReplayer& histories_;
    SysTopicHandler& sys_;
    SessionDesk& sessions_;
    AccessDesk& access_;
    EventNotices& notices_;
    SuspensionDesk& suspensions_;
    JobDesk& jobs_;
    const SubscriptionLimits& limits_ = loop_.options.subscriptions;
    GrantDesk grants_{loop_, access_};
    uint64_t next_token_ = 2;  // even: this desk's
    std::unordered_map<uint64_t, Request> requests_;
    std::unordered_map<uint64_t, CommandOf> commands_;
    // Of a client that has requests open: how many, and which was the last to name a filter.
    struct Naming {
        std::size_t open = 0;
        std::unordered_map<std::string, uint64_t> last;
        std::vector<uint64_t> subscribing;  // unanswered SUBSCRIBEs of a durable session, ascending
    };
    std::unordered_map<uint32_t, Naming> naming_;
    // By the slot of their client, until it detaches:
    std::map<uint32_t, std::deque<uint64_t>> backlog_;  // requests with slices left, in order
    std::set<uint32_t> asking_;                         // the first of them waits for the auth hook
    std::map<uint32_t, Review> reviews_;
    std::unordered_map<uint32_t, std::map<std::string, mqtt::QoS>> held_;  // see note_held()
    uint32_t last_served_ = 0;  // of backlog_, whose clients take turns
    bool work_planned_ = false;
    std::map<ShardId, std::deque<Leaving>> leaving_;  // each in order
    // A route of this loop that is not shown to all yet.
    struct Route {
        std::string filter;
        std::vector<uint64_t> requests;  // that wait for it
    };
    uint64_t next_route_ = 1;
    std::unordered_map<uint64_t, Route> routes_;        // by the token it was asked with
    std::unordered_map<std::string, uint64_t> adding_;  // the last token, by filter
    mqtt::PrefixIndex filters_;
    uint64_t next_serial_ = 1;  // of this loop's memberships
    uint64_t memberships_ = 0;
    std::set<ClientKey> untold_;  // a lane had no room for their windows
};

}  // namespace quorate::broker
