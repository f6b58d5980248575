// Serves the subscriptions of this loop's clients to `$history/NAME/START/FILTER`.
//
// They have no route, so no publish reaches them: every message comes from a page of the history's
// log. A message is offered only when the channel writes it at once, and the next page is requested
// only when the last is used up and the client has room. So no queue limit drops a message, and a
// slow reader holds one page and slows no publisher. Clients are served round-robin at the end of
// each loop iteration.
//
// Thread: the event loop's. Owner: the front-end. Errors: SUBACK reports them; a later one ends the
// connection. Bounded: subscriptions are limited per client and per node, and pages to about a
// quarter of limits.queue_memory_bytes. Spec: G9, G13; docs/history.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/frontend/access_desk.h"
#include "broker/history/history_cursor.h"

namespace quorate::broker {

class HistoryReplayer {
  public:
    static constexpr std::size_t kPerClientMax = 4;

    // An entry of a SUBSCRIBE that awaits its reason code.
    struct Waiter {
        uint64_t request = 0;
        std::size_t entry = 0;
    };
    // Is called once for each waiter, from a task of the loop. Success grants the subscription.
    using Answer = std::function<void(Waiter, mqtt::ReasonCode)>;

    HistoryReplayer(LoopContext& loop, AccessDesk& access, Answer answer)
        : loop_(loop), access_(access), answer_(std::move(answer)) {}

    [[nodiscard]] static mqtt::QoS granted_qos(const SubscribeEntry& entry) {
        return std::min(entry.qos, mqtt::QoS::AtLeastOnce);
    }
    // Returns true if the filter names an existing history. Any other filter is an ordinary one.
    [[nodiscard]] bool claims(const Client& client, std::string_view filter) const {
        return directory_ != nullptr && !client.policy().trusted &&
               directory_->by_name.contains(history_name_of(filter));
    }
    // Checks a filter for which claims() is true. Returns the refusal, or Success with the
    // subscription that the ACL has to allow in `topics`.
    [[nodiscard]] mqtt::ReasonCode screen(const Client& client, const SubscribeEntry& entry,
                                          SubscribeEntry& topics) const;
    // Returns the reason code, or nothing if the code follows through Answer. An existing
    // subscription keeps its position [MQTT-3.8.4-4]. Requires: the ACL allows the subscription.
    [[nodiscard]] std::optional<mqtt::ReasonCode> subscribe(Client& client,
                                                            const SubscribeEntry& entry,
                                                            uint32_t subscription_id,
                                                            Waiter waiter);
    // Starts the delivery of messages, after SUBACK has granted the subscription.
    void start(Client& client, std::string_view filter);
    // Removes a subscription that SUBACK has refused for a timeout, unless it has already started.
    void abandon(Client& client, std::string_view filter);
    // Returns false if the client has no such subscription.
    bool unsubscribe(Client& client, std::string_view filter);
    void drop(Client& client);
    // Returns true if the changed access rules still allow all of the client's subscriptions.
    [[nodiscard]] bool still_allowed(const Client& client);
    // Lists the client's subscriptions for inspection, with whole filters and the granted QoS.
    [[nodiscard]] std::vector<SubscribeEntry> entries_of(const Client& client) const;

    void on_page(uint64_t token, cluster::HistoryPage& page);
    void on_moved(ShardId shard);
    // Schedules a client that may have room for more messages. Requires:
    // ReplayState::reads_history.
    void on_room(const Client& client);
    // Must be called after the options have changed.
    void reconfigure();
    // Call it for each new subscription of a clean session that does not read a history.
    void note_ordinary(const Client& client, std::string_view filter) {
        if (!history_name_of(filter).empty()) early_slots_.insert(client.slot());
    }
    void tick();
    // Must be called before the port is flushed.
    void end_turn() {
        if (!ready_.empty()) serve_ready();
    }

  private:
    struct Subscription {
        SubscribeEntry entry;
        std::string topics;
        HistoryPosition position;  // the position of the last message that was offered
        HistoryCursor cursor;
        std::string prefix{};  // see HistoryFilter
        uint32_t subscription_id = 0;
        std::vector<Waiter> waiters{};
        bool started = false;
        // Identifies the pending query, also when that is repeated. It is 0 if there is none.
        uint64_t token = 0;
        LoopTime asked_at{0};  // when the query was first sent
        LoopTime repeat_at{0};
        uint64_t counted_bytes = 0;  // its share of QueueMemory::history_pages
        uint64_t account = 0;        // see QueueMatch
    };
    struct Reader {
        std::vector<Subscription> subscriptions;  // never empty; the first is served first
        bool ready = false;                       // The client is in ready_.
    };

    [[nodiscard]] mqtt::ReasonCode check(const Client& client, const SubscribeEntry& entry,
                                         HistoryFilter& parsed) const;
    void log_refused(const Client& client, std::string_view filter, std::string_view why) const;
    [[nodiscard]] bool take_place(Client& client);
    [[nodiscard]] const HistoryDirectory::Entry* history_of(std::string_view filter) const;
    [[nodiscard]] Subscription* find(const Client& client, std::string_view filter);
    // Removes the subscription, and answers its waiters with `code`.
    void remove(Client& client, Subscription& subscription, mqtt::ReasonCode code);
    void answer_waiters(Subscription& subscription, mqtt::ReasonCode code);
    // Ends the client's subscriptions at once, and its connection at the end of the iteration.
    void disconnect(Client& client, mqtt::ReasonCode reason, const char* text);
    // Disconnects the client and returns false if one of its histories is gone or closed to it.
    bool review(Client& client);
    void end_ordinary_subscriptions();
    [[nodiscard]] std::vector<Client*> clients() const;

    void ask(const Client& client, Subscription& subscription);
    void refuse_or_end(Client& client, Subscription& subscription, HistoryCursor::Outcome outcome);
    void serve_ready();
    // Sends or skips up to `messages_max` messages, and returns their number.
    std::size_t serve(Client& client, Subscription& subscription, std::size_t messages_max);
    void send(Client& client, Subscription& subscription, const HistoryCursor::Item& item);
    void count_page(Subscription& subscription);
    [[nodiscard]] uint64_t pages_budget() const;

    LoopContext& loop_;
    AccessDesk& access_;
    Answer answer_;
    std::shared_ptr<const HistoryDirectory> directory_;
    std::map<ClientKey, Reader> readers_;
    std::map<uint64_t, ClientKey> asked_;  // by token
    std::deque<ClientKey> ready_;
    std::set<uint32_t> early_slots_;  // whose clients may have named a history that did not exist
    uint64_t next_token_ = 1;
};

}  // namespace quorate::broker
