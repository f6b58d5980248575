// Creates and removes subscriptions to histories. history_deliveries.cpp delivers their messages.
#include "broker/frontend/history_replayer.h"

#include <algorithm>

#include "broker/frontend/limit_events.h"
#include "proto/base/hash.h"

namespace quorate::broker {
namespace {

uint64_t history_now_ms() {
    return static_cast<uint64_t>(SystemClock().wall().count());
}

bool is_reader(const Client& client, const HistoryDirectory::Entry& history) {
    const Proof* const proof = client.auth.proof.get();
    return proof != nullptr
               ? history.readers.include(proof->username, proof->stored.allowing(proof->groups))
               : history.readers.anyone;
}

}  // namespace

const HistoryDirectory::Entry* HistoryReplayer::history_of(std::string_view filter) const {
    if (directory_ == nullptr) return nullptr;
    const auto found = directory_->by_name.find(history_name_of(filter));
    return found != directory_->by_name.end() ? &found->second : nullptr;
}

HistoryReplayer::Subscription* HistoryReplayer::find(const Client& client,
                                                     std::string_view filter) {
    if (!client.replay.reads_history) return nullptr;
    for (Subscription& each : readers_.at(client.key()).subscriptions) {
        if (each.entry.filter == filter) return &each;
    }
    return nullptr;
}

void HistoryReplayer::log_refused(const Client& client, std::string_view filter,
                                  std::string_view why) const {
    loop_.log.info({"history_subscription_refused", "subscription to a history refused"},
                   {{"client", client.client_id()}, {"filter", filter}, {"why", why}});
}

mqtt::ReasonCode HistoryReplayer::check(const Client& client, const SubscribeEntry& entry,
                                        HistoryFilter& parsed) const {
    const auto refused = [&](mqtt::ReasonCode code, std::string_view why) {
        log_refused(client, entry.filter, why);
        return code;
    };
    const HistoryDirectory::Entry* const history = history_of(entry.filter);
    if (history == nullptr || !is_reader(client, *history))
        return refused(mqtt::ReasonCode::NotAuthorized, "the client is not among its readers");
    auto filter = parse_history_filter(entry.filter, history_now_ms());
    if (!filter || !entry.share_name.empty()) {
        return refused(mqtt::ReasonCode::TopicFilterInvalid,
                       "expected $history/NAME/START/FILTER, not shared");
    }
    if (client.session.durable)
        return refused(mqtt::ReasonCode::ImplementationSpecificError, "the session is durable");
    if (directory_->cluster.empty())  // Positions contain the cluster's ID.
        return refused(mqtt::ReasonCode::ImplementationSpecificError, "the node is still starting");
    if (filter->start == HistoryFilter::Start::Position &&
        filter->after.shard != shard_of(history->client_id, loop_.port->layout().shards)) {
        return refused(mqtt::ReasonCode::ImplementationSpecificError,
                       "the position is not one of this history");
    }
    parsed = std::move(*filter);
    return mqtt::ReasonCode::Success;
}

mqtt::ReasonCode HistoryReplayer::screen(const Client& client, const SubscribeEntry& entry,
                                         SubscribeEntry& topics) const {
    HistoryFilter parsed;
    const mqtt::ReasonCode code = check(client, entry, parsed);
    topics.filter = std::move(parsed.topics);
    topics.qos = granted_qos(entry);
    return code;
}

bool HistoryReplayer::take_place(Client& client) {
    const auto refuse = [&](std::string_view limit) {
        loop_.metrics.add<Metric::Throttled>(LimitLabel::HistoryReaders);
        log_limit_on(loop_, client,
                     {"history_readers_reached",
                      "subscription refused: too many subscriptions to histories"},
                     limit);
        return false;
    };
    if (client.replay.reads_history &&
        readers_.at(client.key()).subscriptions.size() >= kPerClientMax) {
        return refuse("4 per connection");
    }
    std::atomic<uint32_t>& count = loop_.status.history_readers;
    const bool room = count.fetch_add(1) < loop_.options.subscriptions.history_readers_max;
    const auto [rule, account] = client.quota();
    const uint32_t most =
        rule != nullptr ? rule->history_readers_max.value_or(UINT32_MAX) : UINT32_MAX;
    if (room && loop_.status.budgets.enter_history(account, most)) return true;
    count.fetch_sub(1);
    return refuse(room ? "history_readers in mqtt.queue_rules" : "limits.history_readers");
}

std::optional<mqtt::ReasonCode> HistoryReplayer::subscribe(Client& client,
                                                           const SubscribeEntry& entry,
                                                           uint32_t subscription_id,
                                                           Waiter waiter) {
    // Repeats the check of screen(), since the request may have waited for the auth hook.
    HistoryFilter parsed;
    if (const auto code = check(client, entry, parsed); mqtt::is_failure(code)) return code;
    Subscription* subscription = find(client, entry.filter);
    if (subscription == nullptr) {
        if (!take_place(client)) return mqtt::ReasonCode::QuotaExceeded;
        const std::string& client_id = history_of(entry.filter)->client_id;
        const ShardId shard = shard_of(client_id, loop_.port->layout().shards);
        const HistoryPosition start{directory_->cluster, shard, SessionId(), 0};
        subscription = &readers_[client.key()].subscriptions.emplace_back(Subscription{
            entry, parsed.topics, start, HistoryCursor(parsed, client_id, directory_->cluster)});
        subscription->prefix = parsed.prefix;
        subscription->account = client.quota().account;
        client.replay.reads_history = true;
        loop_.metrics.add<Metric::HistorySubscriptions>();
        ask(client, *subscription);
    }
    subscription->entry = entry;
    subscription->entry.qos = granted_qos(entry);
    subscription->subscription_id = subscription_id;
    if (subscription->cursor.placed()) return mqtt::ReasonCode::Success;
    subscription->waiters.push_back(waiter);
    return std::nullopt;
}

void HistoryReplayer::start(Client& client, std::string_view filter) {
    Subscription* const subscription = find(client, filter);
    if (subscription != nullptr && subscription->cursor.placed()) subscription->started = true;
}

void HistoryReplayer::abandon(Client& client, std::string_view filter) {
    Subscription* const subscription = find(client, filter);
    if (subscription != nullptr && !subscription->started)
        remove(client, *subscription, mqtt::ReasonCode::ImplementationSpecificError);
}

bool HistoryReplayer::unsubscribe(Client& client, std::string_view filter) {
    Subscription* const subscription = find(client, filter);
    if (subscription == nullptr) return false;
    remove(client, *subscription, mqtt::ReasonCode::Success);
    return true;
}

void HistoryReplayer::drop(Client& client) {
    while (client.replay.reads_history) {
        remove(client, readers_.at(client.key()).subscriptions.back(),
               mqtt::ReasonCode::UnspecifiedError);
    }
}

void HistoryReplayer::answer_waiters(Subscription& subscription, mqtt::ReasonCode code) {
    for (const Waiter waiter : std::exchange(subscription.waiters, {}))
        loop_.post([this, waiter, code] { answer_(waiter, code); });
}

void HistoryReplayer::remove(Client& client, Subscription& subscription, mqtt::ReasonCode code) {
    answer_waiters(subscription, code);
    asked_.erase(subscription.token);
    subscription.cursor.release_page();
    count_page(subscription);
    loop_.status.history_readers.fetch_sub(1);
    loop_.status.budgets.leave_history(subscription.account);
    loop_.metrics.sub<Metric::HistorySubscriptions>();
    std::vector<Subscription>& all = readers_.at(client.key()).subscriptions;
    all.erase(all.begin() + (&subscription - all.data()));
    if (!all.empty()) return;
    readers_.erase(client.key());
    client.replay.reads_history = false;
}

void HistoryReplayer::disconnect(Client& client, mqtt::ReasonCode reason, const char* text) {
    drop(client);
    loop_.ending.push_back({client.key(), reason, text});
    loop_.wakeup();
}

bool HistoryReplayer::still_allowed(const Client& client) {
    if (!client.replay.reads_history) return true;
    return std::ranges::all_of(readers_.at(client.key()).subscriptions,
                               [&](const Subscription& each) {
                                   SubscribeEntry topics;
                                   topics.filter = each.topics;
                                   topics.qos = each.entry.qos;
                                   return access_.may_subscribe(client, topics).allowed;
                               });
}

bool HistoryReplayer::review(Client& client) {
    for (const Subscription& each : readers_.at(client.key()).subscriptions) {
        const HistoryDirectory::Entry* const history = history_of(each.entry.filter);
        if (history == nullptr) {
            disconnect(client, mqtt::ReasonCode::QuotaExceeded, "the history has been removed");
            return false;
        }
        if (!is_reader(client, *history)) {
            disconnect(client, mqtt::ReasonCode::NotAuthorized,
                       "the client is not among the history's readers");
            return false;
        }
    }
    return true;
}

std::vector<SubscribeEntry> HistoryReplayer::entries_of(const Client& client) const {
    std::vector<SubscribeEntry> out;
    if (!client.replay.reads_history) return out;
    for (const Subscription& each : readers_.at(client.key()).subscriptions)
        out.push_back(each.entry);
    std::ranges::sort(out, {}, &SubscribeEntry::filter);
    return out;
}

std::vector<Client*> HistoryReplayer::clients() const {
    std::vector<Client*> out;
    for (const auto& [key, reader] : readers_) {
        if (Client* const client = loop_.find(key)) out.push_back(client);
    }
    return out;
}

void HistoryReplayer::reconfigure() {
    if (directory_ == loop_.options.histories) return;
    directory_ = loop_.options.histories;
    for (Client* const client : clients())
        review(*client);
    if (directory_ != nullptr) end_ordinary_subscriptions();
}

// A client that subscribed before the history was created has an ordinary subscription, and would
// wait for the history's messages for ever.
void HistoryReplayer::end_ordinary_subscriptions() {
    for (const uint32_t slot : early_slots_) {
        Client* const client = loop_.client(slot);
        if (client == nullptr) continue;
        const auto is_read = [&](const std::string& filter) {
            return claims(*client, filter) && parse_history_filter(filter, 0).has_value();
        };
        if (std::ranges::any_of(client->subscriptions.filters, is_read)) {
            disconnect(*client, mqtt::ReasonCode::ImplementationSpecificError,
                       "a filter names a history that has been created; subscribe again");
        }
    }
}

}  // namespace quorate::broker
