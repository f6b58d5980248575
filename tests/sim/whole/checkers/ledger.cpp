#include "tests/sim/whole/checkers/ledger.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include <fmt/format.h>

#include "cluster/exchange/large_message.h"
#include "proto/mqtt/topic.h"

namespace quorate::sim::whole {

constexpr Micros kPublishTimeout_us = 9 * kSecond_us;  // 10 s on the fastest clock

bool is_retained(std::string_view topic) {
    return topic.starts_with("r/");
}

MessageNo Ledger::publish(uint32_t client, uint32_t node, std::string_view topic, mqtt::QoS qos) {
    Message message;
    message.client = client;
    message.node = node;
    message.connection = connections_[client];
    message.topic = topic;
    message.qos = qos;
    message.sent = stage_.now();
    message.by_outbox =
        qos == mqtt::QoS::ExactlyOnce && client < sessions_.size() && sessions_[client].durable;
    messages_.push_back(std::move(message));
    return messages_.size();
}

MessageNo Ledger::will(uint32_t client, std::string_view topic, mqtt::QoS qos) {
    const MessageNo number = publish(client, kNodesMax, topic, qos);
    messages_.back().will = true;
    return number;
}

void Ledger::sent_again(MessageNo number, uint32_t node) {
    Message& message = messages_[number - 1];
    message.sent_again = stage_.now();
    message.attempts.try_emplace(message.node, message.sent);
    message.attempts.try_emplace(node, stage_.now());
}

// Its publisher would not know, if it no longer read that connection or speaks MQTT 3. A retained
// value that was replaced before its resend is refused in the same way, but at once (G4).
bool Ledger::may_have_timed_out(const Message& message) const {
    const Micros wait = is_retained(message.topic) ? 0 : kPublishTimeout_us;
    return std::ranges::any_of(message.attempts, [&](const auto& attempt) {
        const Micros due = attempt.second + wait;
        return message.sent_again >= due && stage_.timed_out_at(attempt.first) >= due;
    });
}

// A node does not count a time-out on a connection that was taken over, so the times must tell.
bool Ledger::was_due_before(const Message& message, const Message& newer) {
    return std::ranges::any_of(message.attempts, [&](const auto& attempt) {
        const Micros due = attempt.second + kPublishTimeout_us;
        return attempt.second <= newer.sent && newer.sent < due && due <= newer.came &&
               due <= message.sent_again;
    });
}

// Whether a topic may retain it after `newer`: its publisher, who does not know that it arrived,
// has sent it again since.
bool Ledger::may_follow(MessageNo number, MessageNo newer) const {
    return messages_[number - 1].sent_again >= messages_[newer - 1].sent;
}

void Ledger::forbid(MessageNo number) {
    Message& message = messages_[number - 1];
    message.forbidden = true;
    if (message.came != 0) forbidden_came(number);
}

void Ledger::forbidden_came(MessageNo number) {
    const bool will = messages_[number - 1].will;
    stage_.violate((will ? "M6: a will that is void came: "
                         : "M7: what was sent after another connection had its CONNACK came: ") +
                   text_of(number));
}

std::string Ledger::payload_of(MessageNo message) {
    return fmt::format("m{}", message);
}

void Ledger::pad(MessageNo number, std::size_t bytes) {
    std::string& padding = messages_[number - 1].padding;
    padding.assign(bytes, ' ');
    Random random(number);
    for (std::size_t at = 1; at + sizeof(uint64_t) <= bytes; at += sizeof(uint64_t)) {
        const uint64_t word = random.next();
        std::memcpy(&padding[at], &word, sizeof word);
    }
}

void Ledger::acknowledged(MessageNo message, uint32_t node, Micros sent) {
    const Micros alone = stage_.alone_since(node);
    if (alone != 0 && sent > alone) {
        stage_.violate(fmt::format("M10: node {} reaches no other since {:.6f} and acknowledges {}",
                                   node + 1, static_cast<double>(alone) / kSecond_us,
                                   text_of(message)));
    }
    messages_[message - 1].acknowledged = stage_.now();
    ++stage_.counts[Count::Acknowledged];
    note_known(message);
}

// Of QoS 1, which is answered when the topic holds it; QoS 2 when its session's outbox does, and of
// what differs in QoS no order is promised.
void Ledger::note_known(MessageNo number) {
    const Message& message = messages_[number - 1];
    if (!is_retained(message.topic) || message.qos != mqtt::QoS::AtLeastOnce) return;
    MessageNo& known = known_[message.topic];
    known = std::max(known, number);
}

void Ledger::session_began(uint32_t client, bool durable) {
    Session& session = sessions_[client];
    if (session.exists && session.durable) {
        stage_.violate(fmt::format("M1: the session of client {} is lost", client));
    }
    session = {};
    ++connections_[client];
    session.exists = true;
    session.durable = durable;
}

void Ledger::session_resumed(uint32_t client) {
    if (!sessions_[client].exists) {
        stage_.violate(fmt::format("M1: client {} resumes a session that it ended", client));
    }
    ++connections_[client];
    ++stage_.counts[Count::SessionsResumed];
}

void Ledger::session_ended(uint32_t client) {
    if (newest(client, std::string(kSharedFilter)) != nullptr) {
        const Plan& plan = stage_.plan;
        const uint32_t most = plan.limits.max_inflight;
        shared_qos2_at_risk_ += plan.mqtt3 ? most : std::min(most, plan.receive_maximum);
    }
    sessions_[client] = {};
}

Ledger::Subscription* Ledger::newest(uint32_t client, const std::string& filter) {
    auto& all = sessions_[client].subscriptions;
    const auto found = std::find_if(
        all.rbegin(), all.rend(), [&](const Subscription& each) { return each.filter == filter; });
    return found == all.rend() ? nullptr : &*found;
}

void Ledger::subscribing(uint32_t client, const std::string& filter, mqtt::QoS qos) {
    Subscription* known = newest(client, filter);
    if (known != nullptr && known->leaving == 0) return;  // asked again
    Subscription made;
    made.filter = filter;
    made.qos = qos;
    for (const auto& [topic, number] : known_) {
        if (mqtt::filter_matches(filter, topic)) made.known[topic] = number;
    }
    sessions_[client].subscriptions.push_back(std::move(made));
}

void Ledger::subscribed(uint32_t client, const std::string& filter) {
    Subscription* known = newest(client, filter);
    if (known == nullptr || known->made != 0) return;
    known->made = stage_.now();
    ++stage_.counts[Count::Subscribed];
}

void Ledger::unsubscribing(uint32_t client, const std::string& filter) {
    Subscription* known = newest(client, filter);
    if (known != nullptr && known->leaving == 0) known->leaving = stage_.now();
}

void Ledger::unsubscribed(uint32_t client, const std::string& filter) {
    ++stage_.counts[Count::Unsubscribed];
    for (Subscription& each : sessions_[client].subscriptions) {
        if (each.filter == filter && each.leaving != 0 && each.ended == 0) {
            each.ended = stage_.now();
        }
    }
}

std::string Ledger::text_of(MessageNo number) const {
    const Message& message = messages_[number - 1];
    return fmt::format("message {} (client {}, {}, QoS {}, sent at {:.6f})", number, message.client,
                       message.topic, static_cast<int>(message.qos),
                       static_cast<double>(message.sent) / kSecond_us);
}

void Ledger::delivered(uint32_t client, uint32_t node, std::string_view topic,
                       std::string_view payload, mqtt::QoS qos, bool retained, bool dup) {
    MessageNo number = 0;
    if (payload.starts_with("m")) {
        std::from_chars(payload.data() + 1, payload.data() + payload.size(), number);
    }
    if (number == 0 || number > messages_.size() || messages_[number - 1].topic != topic) {
        return stage_.violate(fmt::format("M2: client {} gets what nobody sent", client));
    }
    Message& message = messages_[number - 1];
    if (payload.substr(payload_of(number).size()) != message.padding) {
        return stage_.violate(fmt::format("M2: other bytes than were sent: client {} gets {}",
                                          client, text_of(number)));
    }
    if (payload.size() > cluster::kUnfragmentedPacketMax) ++stage_.counts[Count::LargeDelivered];
    Session& session = sessions_[client];
    stage_.mix(number << 8U ^ client);
    note_known(number);
    if (message.came == 0) message.came = stage_.now();
    if (message.forbidden) forbidden_came(number);
    if (message.will && !session.had.contains(number)) ++stage_.counts[Count::Wills];
    if (retained) return read_retained(client, session, number, dup);
    ++stage_.counts[Count::Delivered];
    if (!session.durable) ++stage_.counts[Count::MemoryDelivered];
    if (message.node != node) ++stage_.counts[Count::FromOtherNode];
    // No other filter of a member matches it.
    if (topic == kSharedTopic && newest(client, std::string(kSharedFilter)) != nullptr)
        return read_shared(client, number);
    if (!dup && qos == mqtt::QoS::AtLeastOnce) check_resend(client, session, number);
    bool wanted = false;
    bool steady = false;  // subscribed since before it was sent
    // A node knows a repeated will by its outbox number, also at QoS 1.
    const bool numbered = message.will && !session.durable && qos == mqtt::QoS::AtLeastOnce;
    bool twice = qos != mqtt::QoS::ExactlyOnce && !numbered;
    for (Subscription& each : session.subscriptions) {
        if (!mqtt::filter_matches(each.filter, topic)) continue;
        if (each.ended == 0 && is_retained(topic)) {
            if (each.made != 0 && each.known.contains(message.topic) &&
                !each.newest.contains(message.topic))
                ++stage_.counts[Count::ScanOvertaken];
            MessageNo& newest_here = each.newest[message.topic];
            if (message.qos == mqtt::QoS::AtLeastOnce) newest_here = std::max(newest_here, number);
        }
        if (each.filter.find_first_of("+#") != std::string::npos) {
            ++stage_.counts[Count::WildcardDelivered];
        }
        wanted = wanted || each.ended == 0 || message.sent < each.ended;
        steady = steady || (each.made != 0 && each.made < message.sent && each.leaving == 0);
        twice = twice || each.qos != mqtt::QoS::ExactlyOnce;
    }
    if (!wanted) {
        stage_.violate(fmt::format("M4: client {} gets {}, sent after it had unsubscribed", client,
                                   text_of(number)));
    }
    const uint32_t times = ++session.had[number];
    if (times > 1 && !twice) {
        stage_.violate(fmt::format("M2: client {} gets {} twice", client, text_of(number)));
    }
    if (times > 1) ++stage_.counts[Count::Redelivered];
    // Where QoS 0 was asked for a copy may be lost, and a later one be the first to come; what its
    // publisher sends again may be matched by a subscription that was made meanwhile.
    const bool lossy = qos == mqtt::QoS::AtMostOnce && message.qos != mqtt::QoS::AtMostOnce;
    const bool refused = message.given_up || may_have_timed_out(message);
    if (times == 1 && (steady || message.sent_again == 0) && !lossy && !message.will && !refused)
        check_order(client, session, number, message);
    const bool ordered = stage_.plan.ordered && (topic.starts_with("t/") || is_retained(topic));
    if (ordered && times == 1 && steady && qos == message.qos && !message.by_outbox)
        order_.delivered({client, message.client, message.connection, qos, number});
}

// The resends between nodes must not show.
void Ledger::check_resend(uint32_t client, const Session& session, MessageNo number) {
    const Message& message = messages_[number - 1];
    if (message.sent_again != 0 || message.will) return;
    if (session.had.contains(number)) {
        stage_.violate(
            fmt::format("M3: client {} gets {} again without DUP", client, text_of(number)));
    }
    if (message.given_up || message.qos != mqtt::QoS::AtLeastOnce) return;
    for (const Subscription& each : session.subscriptions) {
        const auto newest = each.newest.find(message.topic);
        if (newest == each.newest.end() || newest->second <= number) continue;
        stage_.violate(fmt::format("M5: client {} gets {} live after {}", client, text_of(number),
                                   text_of(newest->second)));
    }
}

void Ledger::read_shared(uint32_t client, MessageNo number) {
    Message& message = messages_[number - 1];
    ++stage_.counts[Count::SharedDelivered];
    const Micros ended = newest(client, std::string(kSharedFilter))->ended;
    if (ended != 0 && message.sent >= ended) {
        stage_.violate(fmt::format("M4: client {} gets {}, sent after it had left the group",
                                   client, text_of(number)));
    }
    const std::optional<uint32_t> earlier = std::exchange(message.member, client);
    if (!earlier) return;
    if (*earlier != client) ++stage_.counts[Count::SharedHandedOn];
    if (message.qos != mqtt::QoS::ExactlyOnce) return;
    stage_.violate(
        fmt::format("M2: members {} and {} both get {}", *earlier, client, text_of(number)));
}

void Ledger::check_order(uint32_t client, Session& session, MessageNo number,
                         const Message& message) {
    MessageNo& last = session.newest[fmt::format("{} {} {}", message.client, message.topic,
                                                 static_cast<int>(message.qos))];
    if (number > last) {
        last = number;
        return;
    }
    const bool late =
        message.qos == mqtt::QoS::AtMostOnce && message.connection < messages_[last - 1].connection;
    if (late || was_due_before(message, messages_[last - 1])) return;
    stage_.violate(
        fmt::format("M3: client {} gets {} after {}", client, text_of(number), text_of(last)));
}

void Ledger::read_retained(uint32_t client, Session& session, MessageNo number, bool dup) {
    const Message& message = messages_[number - 1];
    ++stage_.counts[Count::RetainedRead];
    // QoS 1 repeats what was not acknowledged, and the newer value behind it too (G5).
    const bool repeated = !session.read.insert(number).second && dup;
    bool wanted = false;
    uint32_t matching = 0;
    for (Subscription& each : session.subscriptions) {
        if (!mqtt::filter_matches(each.filter, message.topic)) continue;
        wanted = wanted || each.ended == 0 || message.sent < each.ended;
        MessageNo& newest_here = each.newest[message.topic];
        // What an earlier subscription had asked for may still come, and proves nothing of this
        // one.
        if (++matching > 1 || repeated || message.qos != mqtt::QoS::AtLeastOnce) continue;
        if (number < newest_here && !may_follow(number, newest_here)) {
            stage_.violate(fmt::format("M5: client {} gets the retained {} after {}", client,
                                       text_of(number), text_of(newest_here)));
        }
        newest_here = number;
        const auto known = each.known.find(message.topic);
        if (known != each.known.end() && number < known->second &&
            !may_follow(number, known->second)) {
            stage_.violate(fmt::format("M5: client {} reads {}, and {} was known before", client,
                                       text_of(number), text_of(known->second)));
        }
    }
    if (!wanted) {
        stage_.violate(
            fmt::format("M4: client {} gets the retained {}, to which it has no "
                        "subscription",
                        client, text_of(number)));
    }
}

bool Ledger::replaced_by_qos0(MessageNo number) const {
    const std::string& topic = messages_[number - 1].topic;
    const auto later = messages_.begin() + static_cast<std::ptrdiff_t>(number);
    return std::any_of(later, messages_.end(), [&topic](const Message& message) {
        return message.qos == mqtt::QoS::AtMostOnce && message.topic == topic;
    });
}

// Subscriptions that have not got what was retained when they were made.
std::string Ledger::unread() const {
    for (uint32_t client = 0; client < sessions_.size(); ++client) {
        for (const Subscription& each : sessions_[client].subscriptions) {
            if (each.made == 0 || each.leaving != 0) continue;
            for (const auto& [topic, number] : each.known) {
                if (each.newest.contains(topic) || each.qos == mqtt::QoS::AtMostOnce) continue;
                if (replaced_by_qos0(number)) continue;
                return fmt::format("client {} has not read {} by {}, made at {:.6f}", client,
                                   text_of(number), each.filter,
                                   static_cast<double>(each.made) / kSecond_us);
            }
        }
    }
    return "";
}

bool Ledger::lacks(const Session& session, const Subscription& by, MessageNo number) const {
    const Message& message = messages_[number - 1];
    if (by.filter != kSharedFilter)
        return !session.had.contains(number) && mqtt::filter_matches(by.filter, message.topic);
    return message.topic == kSharedTopic && !message.member;
}

// Of what was acknowledged; 0: nothing.
MessageNo Ledger::missing(const Session& session) const {
    for (const Subscription& each : session.subscriptions) {
        if (each.made == 0 || each.leaving != 0 || each.qos == mqtt::QoS::AtMostOnce) continue;
        const auto first = std::ranges::upper_bound(messages_, each.made, {}, &Message::sent);
        uint64_t at_risk = each.filter == kSharedFilter ? shared_qos2_at_risk_ : 0;
        for (auto at = first; at != messages_.end(); ++at) {
            const auto number = static_cast<MessageNo>(at - messages_.begin()) + 1;
            if (at->qos == mqtt::QoS::AtMostOnce || at->acknowledged == 0) continue;
            if (!lacks(session, each, number)) continue;
            if (at->qos != mqtt::QoS::ExactlyOnce || at_risk == 0) return number;
            --at_risk;
        }
    }
    return 0;
}

std::string Ledger::owed() const {
    for (uint32_t client = 0; client < sessions_.size(); ++client) {
        if (const MessageNo number = missing(sessions_[client])) {
            return fmt::format(
                "client {}{} has not got {}, acknowledged at {:.6f}", client,
                sessions_[client].durable ? "" : " (in memory)", text_of(number),
                static_cast<double>(messages_[number - 1].acknowledged) / kSecond_us);
        }
    }
    return unread();
}

void Ledger::judge_order() {
    const auto sent_once = [this](MessageNo number) {
        const Message& message = messages_[number - 1];
        return message.acknowledged != 0 && message.sent_again == 0 && !message.given_up;
    };
    for (const OrderCheck::Overtaken& each : order_.overtaken()) {
        if (!sent_once(each.message) || !sent_once(each.by)) continue;
        stage_.violate(fmt::format("M12: acknowledged messages: client {} gets {} after {}",
                                   each.subscriber, text_of(each.message), text_of(each.by)));
    }
}

void Ledger::judge() {
    judge_order();
    if (const std::string what = owed(); !what.empty()) stage_.violate("owed: " + what);
}

}  // namespace quorate::sim::whole
