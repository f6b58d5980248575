#include "cluster/worker/flow/source_holds.h"

#include <algorithm>

#include "cluster/worker/services/worker_services.h"
#include "proto/base/hash.h"
#include "proto/mqtt/publisher.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kHoldsUnansweredMax = 4096;

bool has_passed(std::chrono::milliseconds time, ClusterTime since, ClusterTime now) {
    return now.value() >= since.value() + static_cast<uint64_t>(time.count());
}

}  // namespace

void SourceHolds::send(const CrowdedQueue& queue, bool release) {
    const GroupId to = group_of(queue.source);
    if (services_.lanes().lane(to, LaneClass::Control).unanswered() >= kHoldsUnansweredMax) return;
    const uint64_t name = hash64(queue.group, queue.session.value() << 16U | shard_.value());
    services_.lanes().submit(to, LaneClass::Control, lane_token(LaneUser::Unwatched, 0),
                             std::nullopt,
                             CommandBody(HoldRule{queue.publisher, name, release, queue.topics}));
}

void SourceHolds::applied(const Actions& actions, ClusterTime now) {
    for (const CrowdedQueue& queue : actions.crowded) {
        const auto [sent, is_new] = sent_at_.try_emplace(queue);
        if (!is_new && !has_passed(HoldRule::kRepeatAfter, sent->second, now)) continue;
        sent->second = now;
        send(queue, false);
    }
    for (const HoldRule& hold : actions.rule_holds) {
        const Held held{hold.topics, hold.publisher, hold.queue};
        if (!hold.release) {
            held_at_[held] = now;
        } else if (held_at_.erase(held) > 0) {
            note_end(held);
        }
    }
}

void SourceHolds::tick(const ShardState& state, ClusterTime now, const Drops& drops) {
    for (auto at = sent_at_.begin(); at != sent_at_.end();) {
        const CrowdedQueue& queue = at->first;
        const bool release =
            !state.is_crowded(queue) || (!queue.group.empty() && drops(queue.group));
        if (release || has_passed(HoldRule::kRenewAfter, at->second, now)) {
            at->second = now;
            send(queue, release);
        }
        at = release ? sent_at_.erase(at) : std::next(at);
    }
    for (auto at = held_at_.begin(); at != held_at_.end();) {
        const bool lapsed = has_passed(HoldRule::kLasts, at->second, now);
        if (lapsed) note_end(at->first);
        at = lapsed ? held_at_.erase(at) : std::next(at);
    }
}

void SourceHolds::note_end(const Held& held) {
    if (held.topics && !held.topics->reader.empty()) freed_readers_.push_back(held.topics->reader);
}

bool SourceHolds::has(const TopicHold& hold) const {
    const auto found = held_at_.lower_bound({hold});
    return found != held_at_.end() && found->first.topics == hold;
}

bool SourceHolds::stops_reader(std::string_view group) const {
    return any() && has({.reader = std::string(group)});
}

bool SourceHolds::covers(const TopicHold& hold, const mqtt::MessageView& message) const {
    return hold.covers(message, services_.tenant_of(message));
}

const TopicHold* SourceHolds::covering(const mqtt::MessageView& message) const {
    for (const auto& [held, since] : held_at_) {
        if (held.topics && covers(*held.topics, message)) return &*held.topics;
    }
    return nullptr;
}

const TopicHold* SourceHolds::covering(std::string_view flat, bool of_account) const {
    std::optional<mqtt::MessageView> message;
    for (const auto& [held, since] : held_at_) {
        if (!held.topics || (of_account && held.topics->account == 0)) continue;
        if (!message) message = mqtt::decode_message(flat);
        if (!message || message->qos == mqtt::QoS::AtMostOnce) return nullptr;
        if (covers(*held.topics, *message)) return &*held.topics;
    }
    return nullptr;
}

bool SourceHolds::holds_rule(const ShardState& state, SessionId session,
                             std::span<const std::string_view> outputs) const {
    const auto rule = state.session(session);
    if (!rule) return false;
    const uint64_t publisher = mqtt::publisher_of(rule->client_id, rule->identity);
    const auto old = held_at_.lower_bound({std::nullopt, publisher});
    if (old != held_at_.end() && !old->first.topics && old->first.publisher == publisher)
        return true;
    return std::ranges::any_of(outputs, [&](std::string_view flat) {
        auto output = mqtt::decode_message(flat);
        if (!output || output->qos == mqtt::QoS::AtMostOnce) return false;
        output->publisher = publisher;  // as the shard will store it
        return covering(*output) != nullptr;
    });
}

std::optional<SourceHolds::Refusal> SourceHolds::refusal(const ShardState& state,
                                                         const Command& command) const {
    const TopicHold* hold = nullptr;
    bool waits = false;
    if (const auto* put = std::get_if<OutboxPut>(&command.body)) {
        hold = covering(put->message, false);
    } else if (const auto* sent = std::get_if<SendToDevice>(&command.body)) {
        hold = covering(sent->audience.receipt, false);
    } else if (const auto* forward = std::get_if<Forward>(&command.body)) {
        waits = holds_rule(state, forward->session, forward->outputs);
    } else if (const auto* enqueue = std::get_if<Enqueue>(&command.body)) {
        // A full queue refuses these two by itself, but knows nothing of accounts.
        hold = covering(enqueue->message, true);
    } else if (const auto* job = std::get_if<EnqueueGroup>(&command.body)) {
        hold = covering(job->message, true);
    }
    // may_refuse() exempts a resent command that was applied before: its answer must not change.
    if ((hold == nullptr && !waits) || !state.may_refuse(command)) return std::nullopt;
    if (waits) return Refusal();
    return Refusal{hold->account != 0 ? RefusalReason::DeadLettersFull : RefusalReason::QueueFull,
                   hold->filters.front()};
}

}  // namespace quorate::cluster
