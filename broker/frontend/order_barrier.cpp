#include "broker/frontend/order_barrier.h"

#include <algorithm>

#include "broker/frontend/publish_desk.h"
#include "broker/frontend/session_desk.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {

bool OrderBarrier::wait(Client& client) {
    client.order.waits = true;
    note_wait(client);
    return false;
}

void OrderBarrier::resume(Client& client) {
    if (!client.order.waits) return;
    client.order.waits = false;
    client.channel().resume(loop_.now);
    loop_.after_event(client);
}

bool OrderBarrier::ordered(std::string_view topic) const {
    const auto matches = [this](std::string_view name) {
        return std::ranges::any_of(loop_.options.ordered_topics, [name](std::string_view filter) {
            const bool possible = filter.starts_with(name.front()) || filter.starts_with('+') ||
                                  filter.starts_with('#');
            return possible && mqtt::filter_matches(filter, name);
        });
    };
    if (matches(topic)) return true;
    if (loop_.options.tenants == nullptr) return false;
    const std::string_view own = loop_.options.tenants->own_topic(topic);
    return !own.empty() && own.size() != topic.size() && matches(own);
}

bool OrderBarrier::may_publish(Client& client, const mqtt::MessageView& message,
                               const PublishDesk& publishes) {
    const ConnectionOrder& order = client.order;
    if (client.channel().awaits_subscription()) {
        note_wait(client);  // the SUBACK or UNSUBACK resumes the channel
        return false;
    }
    if (order.awaits_will && !will_allows(client, message.topic)) return wait(client);
    return order.in_turn == 0 || publishes.may_follow(client, message) || wait(client);
}

bool OrderBarrier::may_subscribe(Client& client) {
    if (client.order.retained > 0) return wait(client);
    if (!client.order.outbox_retains) return true;
    const auto [at, added] = retained_.try_emplace(client.key());
    if (added) {
        at->second.since = loop_.now;
        query(client, at->second, false);
    }
    return wait(client);
}

WorkerId OrderBarrier::sequencer_for(Client& client, std::string_view topic) const {
    ConnectionOrder& order = client.order;
    // The worker changes only while nothing is in flight, so one Sequencer orders all messages.
    if (order.under_way == 0)
        order.worker = loop_.port->worker_of(cluster::shard_of_topic(topic, loop_.port->layout()));
    return order.worker;
}

void OrderBarrier::sent(Client& client, OrderMarks marks, std::string_view topic) {
    ConnectionOrder& order = client.order;
    ++order.under_way;
    if (marks.retained) ++order.retained;
    if (marks.in_turn && order.in_turn++ == 0) order.topic = hash64(topic);
}

void OrderBarrier::settled(Client& client, OrderMarks marks) {
    ConnectionOrder& order = client.order;
    const bool turn_passed = marks.in_turn && --order.in_turn == 0;
    const bool all_retained = marks.retained && --order.retained == 0;
    if (--order.under_way == 0 && client.session.detaching) sessions_.nothing_under_way(client);
    if (turn_passed || all_retained) resume(client);
}

void OrderBarrier::await_receipt(Client& client, OrderMarks marks, std::string_view topic) {
    ConnectionOrder& order = client.order;
    // A request leaves at the end of the loop iteration, so its receipt also covers the later
    // messages of the same topic in that iteration.
    const bool shareable = marks.in_turn && !marks.retained;
    if (shareable && order.receipt_turn == turn_ && order.in_turn > 0) return;
    if (!loop_.port->request_receipt(topic, first_receipt_ + receipts_.size())) return;
    if (shareable) order.receipt_turn = turn_;
    receipts_.push_back({client.key(), marks, loop_.now + kReceiptWait});
    sent(client, marks, topic);
}

void OrderBarrier::on_receipt(uint64_t token) {
    if (token < first_receipt_ || token - first_receipt_ >= receipts_.size()) return;
    give(receipts_[token - first_receipt_]);
    for (; !receipts_.empty() && receipts_.front().given; ++first_receipt_)
        receipts_.pop_front();
}

void OrderBarrier::give(AwaitedReceipt& receipt) {
    if (std::exchange(receipt.given, true)) return;
    if (Client* client = loop_.find(receipt.who)) settled(*client, receipt.marks);
}

void OrderBarrier::retained_in_outbox(Client& client) {
    client.order.outbox_retains = true;
    settled(client, {.retained = true});
}

void OrderBarrier::await_will(Client& client) {
    client.order.awaits_will = true;
    OutboxWait& state = wills_[client.key()];
    state.since = loop_.now;
    query(client, state, true);
}

void OrderBarrier::query(Client& client, OutboxWait& state, bool wills) {
    state.next_query = loop_.now + kQueryAgain;
    loop_.port->query_outbox({client.session.shard, client.ref(), client.publisher(), wills});
}

bool OrderBarrier::will_allows(Client& client, std::string_view topic) {
    OutboxWait& state = wills_.at(client.key());
    const bool of_will =
        state.topics.empty() || std::ranges::count(state.topics, hash64(topic)) > 0;
    // Other topics wait for kWillWait at most. The will's own topic waits until the will is
    // published, or the will could replace the newer message; watch_will() bounds that wait.
    if (!of_will) {
        state.blocked_since.reset();
        return loop_.now - state.since >= kWillWait;
    }
    if (!state.blocked_since) state.blocked_since = loop_.now;
    return false;
}

void OrderBarrier::on_outbox(const cluster::OutboxReport& report) {
    const ClientKey who{report.connection.slot, report.connection.generation};
    auto& waits = report.wills ? wills_ : retained_;
    const auto found = waits.find(who);
    Client* client = loop_.find(who);
    if (found == waits.end() || client == nullptr) return;
    if (!report.done) {
        found->second.topics = report.topics;
    } else {
        waits.erase(found);
        if (report.wills) client->order.awaits_will = false;
        if (!report.wills) client->order.outbox_retains = false;
    }
    resume(*client);
}

void OrderBarrier::begin_takeover(const Client& client) {
    takeovers_.try_emplace(client.key(), Takeover{loop_.now + kTakeoverWait});
    loop_.wakeup();
}

bool OrderBarrier::takeover_pending(const Client& client) const {
    return takeovers_.contains(client.key());
}

bool OrderBarrier::watch_will(Client& client, OutboxWait& state) {
    const LoopTime now = loop_.now;
    if (now >= state.next_query) query(client, state, true);
    if (!state.blocked_since) {
        if (now - state.since >= kWillWait) resume(client);
        return true;
    }
    if (now - *state.blocked_since < loop_.options.publish_timeout) return true;
    // Publishing now could let the will replace the newer message, and QoS 0 cannot be refused.
    loop_.note_unanswered();
    loop_.log_limit(
        {{"will_wait_timed_out",
          "connection closed: the will of the client's earlier connection is not yet published"},
         client.channel().client_id(),
         "mqtt.publish_timeout"});
    client.channel().disconnect(mqtt::ReasonCode::ImplementationSpecificError,
                                "an earlier will on this topic is not yet published");
    loop_.after_event(client);
    return false;
}

bool OrderBarrier::watch_retained(Client& client, OutboxWait& state) {
    const LoopTime now = loop_.now;
    if (now - state.since < loop_.options.publish_timeout) {
        if (now >= state.next_query) query(client, state, false);
        return true;
    }
    client.order.outbox_retains = false;
    resume(client);
    return false;
}

bool OrderBarrier::watch_takeover(Client& client, const Takeover& state) {
    if (state.polls_left > 0) return true;
    if (client.channel().has_packets_left()) {
        if (loop_.now < state.deadline) return true;
        loop_.log_limit({{"ordered_packets_dropped",
                          "packets dropped: the session was taken over while they waited for "
                          "earlier messages"},
                         client.channel().client_id(),
                         "mqtt.ordered_topics"});
    }
    finish_takeover(client);
    return false;
}

void OrderBarrier::finish_takeover(Client& client) {
    client.channel().let_go(loop_.now, mqtt::ReasonCode::SessionTakenOver);
    loop_.after_event(client);
}

Client* OrderBarrier::connected(ClientKey who) const {
    Client* client = loop_.find(who);
    const bool open = client != nullptr && client->channel().state() == Channel::State::Connected;
    return open ? client : nullptr;
}

void OrderBarrier::after_poll() {
    for (auto& [who, state] : takeovers_) {
        Client* client = connected(who);
        if (state.polls_left == 0 || client == nullptr) continue;
        // An iteration that ran out of time leaves input unhandled, so its poll does not count. If
        // a packet waits for earlier ones, watch_takeover() finishes the takeover instead.
        const bool cut_short = loop_.channels.enough && client->channel().has_packets_left();
        if ((cut_short && loop_.now < state.deadline) || --state.polls_left > 0) {
            loop_.wakeup();
        } else if (!client->order.has_waited) {
            finish_takeover(*client);
        }
    }
}

void OrderBarrier::tick() {
    const LoopTime now = loop_.now;
    while (!receipts_.empty() && receipts_.front().until <= now)
        on_receipt(first_receipt_);
    for (auto at = wills_.begin(); at != wills_.end();) {
        Client* client = connected(at->first);
        at =
            client != nullptr && watch_will(*client, at->second) ? std::next(at) : wills_.erase(at);
    }
    for (auto at = retained_.begin(); at != retained_.end();) {
        Client* client = connected(at->first);
        const bool goes_on = client != nullptr && watch_retained(*client, at->second);
        at = goes_on ? std::next(at) : retained_.erase(at);
    }
    std::erase_if(takeovers_, [this](const auto& entry) {
        Client* client = connected(entry.first);
        return client == nullptr || !watch_takeover(*client, entry.second);
    });
}

}  // namespace quorate::broker
