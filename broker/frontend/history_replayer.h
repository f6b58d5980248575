// Subscriptions of this loop's clients to `$history/NAME/START/FILTER`.
//
// They have no route, so no publish reaches them: every message comes from a page of the history's
// log. A message is offered only when the channel writes it at once, and the next page is asked for
// only when the last is used up and the client has room. So no queue limit drops a message, and a
// slow reader holds one page and paces nobody. Clients are served at the end of a turn, in turns.
//
// Thread: the loop's. Owner: the front-end. Errors: reason codes of SUBACK; afterwards the client
// is disconnected. Bounded: subscriptions per client and per node; pages to about a quarter of
// limits.queue_memory_bytes. Spec: G9, G13; docs/history.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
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
    // Called once for each waiter, from a task of the loop. Success: it is granted.
    using Answer = std::function<void(Waiter, mqtt::ReasonCode)>;

    HistoryReplayer(LoopContext& loop, AccessDesk& access, Answer answer)
        : loop_(loop), access_(access), answer_(std::move(answer)) {}

    [[nodiscard]] static mqtt::QoS granted_qos(const SubscribeEntry& entry) {
        return std::min(entry.qos, mqtt::QoS::AtLeastOnce);
    }
    // Whether the filter names an existing history. Any other is an ordinary one.
    [[nodiscard]] bool claims(const Client& client, std::string_view filter) const {
        return directory_ != nullptr && !client.policy().trusted &&
               directory_->by_name.contains(history_name_of(filter));
    }
    // Of such a filter: its refusal, or Success with what the ACL has to allow in `topics`.
    [[nodiscard]] mqtt::ReasonCode screen(const Client& client, const SubscribeEntry& entry,
                                          SubscribeEntry& topics) const;
    // Requires: the ACL allows it. Success grants it; none: the code follows through Answer. A
    // subscription that exists keeps its place [MQTT-3.8.4-4].
    [[nodiscard]] std::optional<mqtt::ReasonCode> subscribe(Client& client,
                                                            const SubscribeEntry& entry,
                                                            uint32_t subscription_id,
                                                            Waiter waiter);
    // SUBACK has granted it, so its messages may follow.
    void start(Client& client, std::string_view filter);
    // SUBACK has refused it for taking too long. One that has started stays.
    void abandon(Client& client, std::string_view filter);
    // False: the client does not have it.
    bool unsubscribe(Client& client, std::string_view filter);
    void drop(Client& client);
    // After a change of access rules: whether they allow all the client's subscriptions.
    [[nodiscard]] bool still_allowed(const Client& client);
    // For inspection: with their whole filters and the granted QoS.
    [[nodiscard]] std::vector<SubscribeEntry> entries_of(const Client& client) const;

    void on_page(uint64_t token, cluster::HistoryPage& page);
    void on_moved(ShardId shard);
    // After anything that may have made room. Requires: ReplayState::reads_history.
    void on_room(const Client& client);
    // After the options have changed.
    void reconfigure();
    void tick();
    // Before the port's flush.
    void end_turn() {
        if (!ready_.empty()) serve_ready();
    }

  private:
    struct Subscription {
        SubscribeEntry entry;
        std::string topics;
        HistoryPosition position;  // of the last message that was offered
        HistoryCursor cursor;
        std::string prefix{};  // see HistoryFilter
        uint32_t subscription_id = 0;
        std::vector<Waiter> waiters{};
        bool started = false;
        // Of the query under way, and kept when that is repeated. 0: there is none.
        uint64_t token = 0;
        LoopTime asked_at{0};  // first
        LoopTime repeat_at{0};
        uint64_t counted_bytes = 0;  // in QueueMemory::history_pages
        uint64_t account = 0;        // see QueueMatch
    };
    struct Reader {
        std::vector<Subscription> subscriptions;  // never empty; the first is served first
        bool ready = false;                       // in ready_
    };

    [[nodiscard]] mqtt::ReasonCode check(const Client& client, const SubscribeEntry& entry,
                                         HistoryFilter& parsed) const;
    void log_refused(const Client& client, std::string_view filter, std::string_view why) const;
    [[nodiscard]] bool take_place(Client& client);
    [[nodiscard]] const HistoryDirectory::Entry* history_of(std::string_view filter) const;
    [[nodiscard]] Subscription* find(const Client& client, std::string_view filter);
    // Its waiters get `code`.
    void remove(Client& client, Subscription& subscription, mqtt::ReasonCode code);
    void answer_waiters(Subscription& subscription, mqtt::ReasonCode code);
    // Ends the client's subscriptions, and its connection at the end of the turn.
    void disconnect(Client& client, mqtt::ReasonCode reason, const char* text);
    // False: it has lost a history or the right to it, and is disconnected.
    bool review(Client& client);
    void end_ordinary_subscriptions();
    [[nodiscard]] std::vector<Client*> clients() const;

    void ask(const Client& client, Subscription& subscription);
    void refuse_or_end(Client& client, Subscription& subscription, HistoryCursor::Outcome outcome);
    void serve_ready();
    // Looks at up to `messages_max` messages, and returns how many.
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
    uint64_t next_token_ = 1;
};

}  // namespace quorate::broker
