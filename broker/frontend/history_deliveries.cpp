// Fetches the pages for subscriptions to histories, and delivers their messages (G9, G13).
#include <algorithm>

#include "broker/frontend/history_replayer.h"
#include "broker/history/history_properties.h"

namespace quorate::broker {
namespace {

// A query is repeated after this time, because a link between nodes can lose it without notice.
constexpr LoopTime kHistoryAnswerTime{5'000};
constexpr LoopTime kHistoryRetryPause{200};
constexpr LoopTime kHistoryPatience{60'000};
// While pages exceed their budget, a client that cannot take messages keeps its page this long.
constexpr LoopTime kHistoryPageKept{1'000};
constexpr uint64_t kHistoryPageBytesMin = uint64_t{16} << 10U;
constexpr std::size_t kHistoryMessagesPerTurn = 128;

}  // namespace

uint64_t HistoryReplayer::pages_budget() const {
    return loop_.channels.limits.queue_memory_bytes / 4;
}

void HistoryReplayer::count_page(Subscription& subscription) {
    const uint64_t bytes = subscription.cursor.page_bytes();
    const uint64_t before = std::exchange(subscription.counted_bytes, bytes);
    if (bytes != before) loop_.status.queue_memory.history_pages.fetch_add(bytes - before);
}

void HistoryReplayer::ask(const Client& client, Subscription& subscription) {
    if (subscription.token == 0) {
        subscription.token = next_token_++;
        subscription.asked_at = loop_.now;
        asked_.emplace(subscription.token, client.key());
    }
    subscription.repeat_at = loop_.now + kHistoryAnswerTime;
    const bool scarce = loop_.channels.queue_pressure || loop_.overloaded(1);
    const uint64_t share = pages_budget() / std::max(1U, loop_.status.history_readers.load());
    const uint64_t bytes = std::clamp<uint64_t>(scarce ? 0 : share, kHistoryPageBytesMin,
                                                cluster::HistoryQuery::kBytesMax);
    loop_.port->history(subscription.position.shard, subscription.token,
                        subscription.cursor.query(static_cast<uint32_t>(bytes)));
}

void HistoryReplayer::on_page(uint64_t token, cluster::HistoryPage& page) {
    const auto asked = asked_.find(token);
    Client* const client = asked != asked_.end() ? loop_.find(asked->second) : nullptr;
    // Re-authentication can change the user's groups.
    if (client == nullptr || !review(*client)) return;
    Subscription& subscription =
        *std::ranges::find(readers_.at(client->key()).subscriptions, token, &Subscription::token);
    const HistoryCursor::Outcome outcome = subscription.cursor.take(page, loop_.now);
    if (outcome == HistoryCursor::Outcome::Retry) {
        subscription.repeat_at = loop_.now + kHistoryRetryPause;
        return;
    }
    if (outcome != HistoryCursor::Outcome::Taken)
        return refuse_or_end(*client, subscription, outcome);
    asked_.erase(std::exchange(subscription.token, 0));
    subscription.position.session = subscription.cursor.session();
    count_page(subscription);
    answer_waiters(subscription, mqtt::ReasonCode::Success);
    on_room(*client);
}

void HistoryReplayer::refuse_or_end(Client& client, Subscription& subscription,
                                    HistoryCursor::Outcome outcome) {
    using Outcome = HistoryCursor::Outcome;
    const bool failed = outcome == Outcome::Failed;
    const bool placed = subscription.cursor.placed();
    const char* why = "the next message has been deleted from the history";
    if (failed) why = "the history could not be read";
    if (outcome == Outcome::Foreign)
        why = placed ? "the history has been removed" : "the position is not one of this history";
    if (placed) {
        return disconnect(
            client, failed ? mqtt::ReasonCode::UnspecifiedError : mqtt::ReasonCode::QuotaExceeded,
            why);
    }
    log_refused(client, subscription.entry.filter, why);
    remove(client, subscription, mqtt::ReasonCode::ImplementationSpecificError);
}

void HistoryReplayer::on_moved(ShardId shard) {
    for (auto& [key, reader] : readers_) {
        for (Subscription& each : reader.subscriptions) {
            if (each.position.shard == shard) each.repeat_at = loop_.now;
        }
    }
}

void HistoryReplayer::tick() {
    if (readers_.empty()) return;
    const auto late = [this](const Subscription& each) {
        return !each.cursor.placed() && loop_.now - each.asked_at >= loop_.options.publish_timeout;
    };
    for (Client* const client : clients()) {
        while (client->replay.reads_history) {
            std::vector<Subscription>& all = readers_.at(client->key()).subscriptions;
            const auto found = std::ranges::find_if(all, late);
            if (found == all.end()) break;
            log_refused(*client, found->entry.filter, "no answer within mqtt.publish_timeout");
            remove(*client, *found, mqtt::ReasonCode::ImplementationSpecificError);
        }
    }
    for (Client* const client : clients()) {
        bool unanswered = false;
        for (Subscription& each : readers_.at(client->key()).subscriptions) {
            if (each.token != 0) {
                unanswered = unanswered || loop_.now - each.asked_at >= kHistoryPatience;
                if (loop_.now >= each.repeat_at) ask(*client, each);
            } else if (loop_.status.queue_memory.history_pages.load() > pages_budget() &&
                       loop_.now - each.cursor.page_taken_at() >= kHistoryPageKept &&
                       !client->channel().writes_at_once(each.entry.qos)) {
                each.cursor.release_page();
                count_page(each);
            }
        }
        if (unanswered) {
            disconnect(*client, mqtt::ReasonCode::ServerUnavailable,
                       "the history's shard has not answered for a minute");
        } else {
            on_room(*client);  // Polls, because no event announces that a lease is back.
        }
    }
}

void HistoryReplayer::on_room(const Client& client) {
    Reader& reader = readers_.at(client.key());
    const auto has_work = [](const Subscription& each) { return each.started && each.token == 0; };
    if (reader.ready || std::ranges::none_of(reader.subscriptions, has_work)) return;
    reader.ready = true;
    // An output can drain after the iteration has ended, so the loop must not go to sleep.
    if (ready_.empty()) loop_.wakeup();
    ready_.push_back(client.key());
}

void HistoryReplayer::serve_ready() {
    // Without a lease, the access rules and `readers` of this node may be out of date.
    const bool leased = loop_.port->may_accept();
    std::size_t left = kHistoryMessagesPerTurn;
    while (!ready_.empty() && left > 0) {
        const ClientKey key = ready_.front();
        ready_.pop_front();
        const auto found = readers_.find(key);
        Client* const client = loop_.find(key);
        if (found == readers_.end() || client == nullptr) continue;
        found->second.ready = false;
        if (!leased) continue;
        std::vector<Subscription>& all = found->second.subscriptions;
        std::size_t next = 0;
        for (std::size_t i = 0; i < all.size(); ++i) {
            const std::size_t passed = serve(*client, all[i], left);
            left -= passed;
            if (passed > 0 && next == 0) next = i + 1;
        }
        // Without the rotation, the first subscription would take every free place in the window.
        std::rotate(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(next), all.end());
        if (left == 0) on_room(*client);
    }
    if (!ready_.empty()) loop_.wakeup();
}

std::size_t HistoryReplayer::serve(Client& client, Subscription& subscription,
                                   std::size_t messages_max) {
    if (!subscription.started || subscription.token != 0) return 0;
    std::size_t passed = 0;
    for (; passed < messages_max; ++passed) {
        const Channel& channel = client.channel();
        if (!channel.writes_at_once(subscription.entry.qos)) {
            if (!channel.output_has_room()) client.await_drain();
            break;
        }
        const auto item = subscription.cursor.front(loop_.now);
        if (!item) {
            ask(client, subscription);
            break;
        }
        if (!subscription.entry.no_local || item->message.publisher != client.publisher()) {
            const Clearance clearance = access_.clear(client, item->message, true);
            if (clearance == Clearance::Unknown) break;  // the hook's answer resumes the client
            if (clearance == Clearance::Allowed) send(client, subscription, *item);
        }
        subscription.cursor.pop();
    }
    count_page(subscription);
    return passed;
}

void HistoryReplayer::send(Client& client, Subscription& subscription,
                           const HistoryCursor::Item& item) {
    mqtt::MessageView message = item.message;
    message.stamp = 0;  // Its time in the history must not count as latency of the broker.
    std::string properties;
    if (client.channel().version() == mqtt::ProtocolVersion::V5) {
        subscription.position.number = item.number;
        subscription.position.cluster = subscription.cursor.timeline_of(item.number);
        properties = with_history_properties(message.forward, subscription.position, item.time_ms);
    }
    message.forward = properties;
    std::string topic;
    if (!subscription.prefix.empty()) {
        message.topic = topic.append(subscription.prefix).append(message.topic);
        if (topic.size() > mqtt::kTopicBytesMax)
            return client.channel().count_drop(DropCause::TooLarge);
    }
    Offer offer;
    offer.message = &message;
    offer.cleared = true;  // serve() has checked access, by the topic without the prefix.

    offer.qos = subscription.entry.qos;
    if (subscription.subscription_id != 0)
        offer.subscription_ids = {&subscription.subscription_id, 1};
    // Only the client's Maximum Packet Size can drop the message; the channel counts and logs that.
    (void)client.channel().offer(loop_.now, offer);
}

}  // namespace quorate::broker
