#include "broker/connector/bridge/core/crossings.h"

#include <algorithm>
#include <utility>

#include "broker/connector/bridge/core/mutants.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr uint64_t kCrossingTokens = uint64_t{1} << 59U;  // of fences and of publishes
constexpr std::size_t kCrossingTopicsMax = 250'000;
constexpr std::size_t kWinnerBytesMax = std::size_t{8} << 20U;
constexpr Time kCrossingRound{500};
// A busy bridge is never calm. It writes a winner that has stood this long, and each time waits
// twice as long for the next, since it cannot see that the sides agree.
constexpr Time kWinnerPatience{5000};
constexpr Time kWinnerPatienceMax{320'000};
// The write itself may be what ends the connections.
constexpr unsigned kUnansweredWritesMax = 4;

uint64_t payload_hash(const mqtt::Message& message) {
    return hash64(message.payload) | 1U;
}

std::size_t winner_cost(const mqtt::Message& message) {
    return 256 + 2 * message.topic.size() + message.forward.size() + message.payload.size();
}

}  // namespace

Crossings::Crossings(Parts& parts, const Outbound& outbound, const Inbound& inbound)
    : parts_(parts),
      outbound_(outbound),
      inbound_(inbound),
      two_way_(may_echo(parts.options) && !mutated(Mutant::CrossingKept)),
      limits_(parts.options.limits),
      patience_(kWinnerPatience) {}

void Crossings::on_delivered(Time now, const mqtt::Message& message) {
    if (!two_way_ || !message.retain || message.publisher == parts_.session.info().publisher)
        return;
    if (!parts_.options.via || !parts_.via.must_stay(message.forward))
        on_value(now, message, Local);
}

void Crossings::on_inbound(Time now, const mqtt::Message* message) {
    heard_ = true;
    if (two_way_ && message != nullptr && message->retain) on_value(now, *message, Remote);
}

void Crossings::on_value(Time now, const mqtt::Message& message, Side side) {
    const std::optional<std::string> remote = map_topic(parts_.options.out, message.topic);
    if (!limits_.retain || !remote || map_topic(parts_.options.in, *remote) != message.topic)
        return;
    const uint64_t name = hash64(message.topic);
    if (topics_.size() >= kCrossingTopicsMax && !topics_.contains(name)) return;
    if (topics_.empty()) round_at_ = now + kCrossingRound;
    Topic& topic = topics_[name];
    topic.payloads.at(side) = payload_hash(message);
    topic.round = round_;
    // Until a write is confirmed, equal hashes may only say that it has begun.
    const auto old = winners_.find(message.topic);
    const bool unwritten = old != winners_.end() && old->second.written;
    forget_winner(message.topic);
    const auto [local, far] = topic.payloads;
    if (!unwritten && (local == 0 || far == 0 || local == far)) return;
    if (!winners_.empty() && winner_bytes_ + winner_cost(message) > kWinnerBytesMax) {
        return parts_.reporter.warn(
            "too many retained messages have changed on both sides at once; some may now differ");
    }
    winner_bytes_ += winner_cost(message);
    winners_[message.topic] = {message, side, now};
    topic.has_winner = true;
}

void Crossings::forget_winner(const std::string& topic) {
    const auto old = winners_.extract(topic);
    if (!old) return;
    winner_bytes_ -= winner_cost(old.mapped().message);
    topics_[hash64(topic)].has_winner = false;
}

void Crossings::on_fenced(uint64_t token) {
    if (token == kCrossingTokens + round_) fenced_ = true;
}

void Crossings::on_published(const Published& answer) {
    if (write_ && write_->packet_id == 0 && write_->token == answer.token)
        on_written(answer.reason);
}

bool Crossings::on_ack(const mqtt::Ack& ack) {
    if (!write_ || write_->packet_id != ack.packet_id.value() ||
        ack.type != mqtt::PacketType::Puback)
        return false;
    on_written(ack.reason);
    return true;
}

void Crossings::on_connected(const RemoteLimits& limits) {
    limits_ = limits;
    phase_ = Phase::Resting;
    due_.clear();
    write_.reset();
    holds_outbound_ = false;
}

Time Crossings::work(Time now) {
    for (Phase before = phase_;; before = phase_) {
        const Time until = step(now);
        if (phase_ == before) return until;
    }
}

Time Crossings::step(Time now) {
    switch (phase_) {
        case Phase::Resting:
            if (topics_.empty()) break;
            if (now < round_at_) return round_at_;
            ++round_;
            outbound_to_ = outbound_.position();
            inbound_to_ = inbound_.position();
            phase_ = Phase::Settling;
            break;
        case Phase::Settling:
            if (outbound_.first_unsettled() <= outbound_to_ ||
                inbound_.first_unsettled() <= inbound_to_)
                return now + kCrossingRound;  // QoS 0 settles without an event
            fenced_ = false;
            heard_ = !inbound_.idle();
            ping_ = parts_.send_ping();
            parts_.session.fence(kCrossingTokens + round_);
            phase_ = Phase::Asking;
            break;
        case Phase::Asking:
            if (fenced_ && parts_.pongs >= ping_) on_answered(now);
            break;
        case Phase::Repairing:
            return repair(now);
    }
    return kNever;
}

void Crossings::on_answered(Time now) {
    const bool calm = !heard_ && outbound_.first_unwritten() > outbound_.position();
    for (const auto& [name, winner] : winners_) {
        const Topic& topic = topics_[hash64(name)];
        if (topic.round < round_ && (calm || now - winner.passed_at >= patience_))
            due_.push_back(name);
    }
    if (calm) {
        patience_ = kWinnerPatience;
        std::erase_if(topics_, [this](const auto& each) {
            return each.second.round < round_ && !each.second.has_winner;
        });
    } else if (!due_.empty()) {
        patience_ = std::min(2 * patience_, kWinnerPatienceMax);
    }
    phase_ = Phase::Repairing;
}

// One at a time. A write that is refused for now is repeated in a later round.
Time Crossings::repair(Time now) {
    if (write_ && now < write_->deadline) return write_->deadline;
    write_.reset();
    for (; !due_.empty() && !write_; due_.pop_back()) {
        const auto found = winners_.find(due_.back());
        if (found == winners_.end() || topics_[hash64(found->first)].round == round_) continue;
        Winner& winner = found->second;
        holds_outbound_ = winner.side == Remote;
        if (holds_outbound_ && !outbound_.idle()) return kNever;
        // The write may itself cross a newer value, so it counts as one from the other side.
        topics_[hash64(found->first)].payloads.at(winner.side == Local ? Remote : Local) =
            payload_hash(winner.message);
        winner.written = true;
        if (winner.attempts++ == kUnansweredWritesMax) {
            forget_winner(due_.back());
        } else if (winner.side == Remote) {
            write_there(now, winner.message);
        } else {
            write_here(now, winner.message);
        }
    }
    if (write_) return write_->deadline;
    holds_outbound_ = false;
    round_at_ = now + kCrossingRound;
    phase_ = Phase::Resting;
    return kNever;
}

void Crossings::write_here(Time now, const mqtt::Message& message) {
    Outgoing outgoing;
    outgoing.message.topic = message.topic;
    outgoing.message.payload = message.payload;
    outgoing.message.forward = message.forward;
    if (parts_.options.via) parts_.via.mark_entering(outgoing.message.forward);
    outgoing.message.message_expiry_s = message.message_expiry_s;
    outgoing.message.qos = mqtt::QoS::AtLeastOnce;
    outgoing.message.retain = true;
    outgoing.token = kCrossingTokens + ++writes_;
    write_ = {message.topic, payload_hash(message), outgoing.token, 0,
              now + parts_.options.timeout};
    parts_.session.publish(std::move(outgoing));
}

void Crossings::write_there(Time now, const mqtt::Message& message) {
    const Options& options = parts_.options;
    const std::string topic = map_topic(options.out, message.topic).value_or("");
    std::string properties = message.forward;
    if (options.via) parts_.via.mark_leaving(properties);
    mqtt::PublishFields fields;
    fields.topic = topic;
    fields.payload = message.payload;
    fields.forward = properties;
    fields.message_expiry_s = message.message_expiry_s;
    fields.qos = std::min(mqtt::QoS::AtLeastOnce, limits_.max_qos);
    fields.retain = true;
    fields.packet_id = PacketId(outbound_.spare_id());
    write_ = {message.topic, payload_hash(message), 0, fields.packet_id.value(),
              now + options.timeout};
    if (violation(limits_, fields, mqtt::publish_size(options.version, fields).total) != nullptr)
        return on_written(mqtt::ReasonCode::PacketTooLarge);
    mqtt::append_publish(parts_.output, options.version, fields);
    if (fields.qos == mqtt::QoS::AtMostOnce) on_written(mqtt::ReasonCode::Success);
}

void Crossings::on_written(mqtt::ReasonCode reason) {
    const Write write = std::exchange(write_, std::nullopt).value_or(Write());
    const auto found = winners_.find(write.topic);
    const bool refused = mqtt::is_failure(reason);
    if (refused)
        parts_.reporter.warn("a retained message that both sides had changed was refused: " +
                             mqtt::describe(reason));
    Topic& topic = topics_[hash64(write.topic)];
    if (refused && !is_permanent(reason)) {
        if (found != winners_.end()) found->second.attempts = 0;
        return;
    }
    if (found != winners_.end() && payload_hash(found->second.message) != write.payload) return;
    topic.round = round_;
    forget_winner(write.topic);
}

}  // namespace quorate::broker::connector::bridge
