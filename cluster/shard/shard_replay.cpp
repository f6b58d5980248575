// Orders a durable session's live messages behind its retained ones (R-4, docs/ordering.md).
#include <algorithm>

#include "cluster/shard/shard_impl.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

// These three are part of the stored format.
constexpr uint64_t kStallMs = 10'000;
constexpr uint64_t kHeldMax = 250'000;       // one command moves them all into the queue
constexpr std::size_t kFiltersMatched = 64;  // more replays count as matching every topic

bool replays_topic(const DurableState& durable, std::string_view topic) {
    return durable.replays.size() > kFiltersMatched ||
           std::ranges::any_of(durable.replays, [topic](const auto& replay) {
               return mqtt::filter_matches(replay.first, topic);
           });
}

// Returns the IDs of the oldest and the newest pending replay. Requires: there is one.
std::pair<ReplayId, ReplayId> replay_range(const DurableState& durable) {
    const auto [oldest, newest] = std::ranges::minmax_element(
        durable.replays, {}, [](const auto& replay) { return replay.second.id; });
    return {oldest->second.id, newest->second.id};
}

// Returns the limit that leaves no room to hold `bytes` more, if any. Holding stops at half the
// queue's limits, because pacing begins there and does not see held messages.
std::optional<QueueLimit> hold_limit(const DurableState& durable, const QueueLimits& limits,
                                     const ReplayHolds::Hold& hold, uint64_t bytes) {
    const uint64_t messages = durable.queue.messages() + hold.held.size();
    if (durable.flow.cap != 0 && messages >= durable.flow.cap) return QueueLimit::Cap;
    if (hold.held.size() >= kHeldMax || messages >= limits.messages_max / 2)
        return QueueLimit::Messages;
    if (durable.queue.bytes() + hold.bytes + bytes > limits.bytes_max / 2) return QueueLimit::Bytes;
    return std::nullopt;
}

bool stalled(const ReplayHolds::Hold& hold, ClusterTime now) {
    return now.value() >= hold.progress_at.value() + kStallMs;
}

}  // namespace

void ShardState::Impl::push_during_replay(Session& session, const Incoming& incoming,
                                          EntryRecord entry, EnqueueResult& result) {
    const DurableState& durable = *session.durable;
    const mqtt::MessageView& message = incoming.view;
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    // Once a message is held, no later one may overtake it, whatever its topic.
    const bool behind = hold != nullptr && !hold->held.empty();
    if (!behind &&
        !((session.attached() || message.retain) && replays_topic(durable, message.topic))) {
        (void)append(session, entry, incoming, result);
        return;
    }
    if (hold == nullptr) holds_.note_progress(session.id, now_, *batch_);
    hold = holds_.find(session.id);

    // QoS 0 for a sleeping client must be queued, or later live copies would overtake it.
    const bool may_wait = session.attached() && entry.qos != mqtt::QoS::AtMostOnce;
    auto limit = hold_limit(durable, limits_of(session), *hold, entry.bytes);
    if (!limit && stalled(*hold, now_)) limit = QueueLimit::ReplayStall;
    const bool waits = may_wait && !limit;
    if (!waits && (behind || may_wait))
        abandon_hold(session, limit.value_or(QueueLimit::ReplayStall));

    const uint64_t topic = hash64(message.topic);
    ReplayHolds::Mark mark;
    if (waits || message.retain) mark.after = replay_range(durable).second;
    if (waits) {
        // The body is the key of a held message, so a further copy needs its own.
        if (entry.body == BodyId() || hold->held.contains(entry.body)) {
            entry.body = bodies_.add(incoming.flat, *batch_);
        } else {
            bodies_.hold(entry.body);
        }
        mark.held = entry.body;
        holds_.hold(session.id, {mark.after, topic, std::move(entry)}, *batch_);
        ++result.queued;
        arm_purge(session, message_now().next());  // see check_hold()
    } else {
        mark.number = append(session, entry, incoming, result);
        if (mark.number == MessageNumber()) return;
    }
    if (!message.retain) return;
    mark.payload = hash64(message.payload);
    holds_.set_mark(session.id, topic, mark, *batch_);
}

bool ShardState::Impl::gets_live(Session& session, const ReplayId& replay,
                                 const mqtt::MessageView& message, bool own_copy) {
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    if (hold == nullptr) return false;
    const auto found = hold->marks.find(hash64(message.topic));
    if (found == hold->marks.end()) return false;
    const ReplayHolds::Mark& mark = found->second;
    const bool held = mark.held != BodyId();
    // Skip the retained value if the same value arrives live. A message that was held before this
    // subscription existed does not count if the subscription wants a copy of its own.
    if (mark.payload == hash64(message.payload) && ((held && !own_copy) || mark.after >= replay))
        return true;
    // A live message of this topic is held and may be older, so it must be queued first (G4).
    if (held) release_held(session);
    return false;
}

void ShardState::Impl::release_held(Session& session, const std::optional<ReplayId>& pending) {
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    while (hold != nullptr && !hold->held.empty()) {
        if (pending && hold->held.begin()->second.after >= *pending) return;
        const ReplayHolds::Held first = holds_.take_first(session.id, *batch_);
        EnqueueResult counted;
        const MessageNumber number = append(session, first.entry, {}, counted);
        bodies_.release(first.entry.body);
        const auto found = hold->marks.find(first.topic);
        if (found == hold->marks.end() || found->second.held != first.entry.body) continue;
        std::optional<ReplayHolds::Mark> mark;
        if (number != MessageNumber()) mark = {first.after, found->second.payload, {}, number};
        holds_.set_mark(session.id, first.topic, mark, *batch_);
    }
}

void ShardState::Impl::abandon_hold(Session& session, QueueLimit limit) {
    actions_->limited.push_back({LimitAction::Kind::Reordered, limit, session.id, {}, 1});
    release_held(session);
}

void ShardState::Impl::advance_hold(Session& session, bool progress) {
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    if (hold == nullptr) return;
    if (session.durable->replays.empty()) {
        release_held(session);
        return holds_.erase(session.id, *batch_);
    }
    if (!hold->held.empty()) release_held(session, replay_range(*session.durable).first);
    if (progress) holds_.note_progress(session.id, now_, *batch_);
}

// Gives up a hold whose replay has stalled. The shard of some retained messages may have no quorum,
// and that must not stop the session's other messages.
void ShardState::Impl::check_hold(Session& session) {
    const ReplayHolds::Hold* hold = holds_.find(session.id);
    if (hold == nullptr || hold->held.empty()) return;
    if (stalled(*hold, now_)) return abandon_hold(session, QueueLimit::ReplayStall);
    arm_purge(session, message_now().next());
}

}  // namespace quorate::cluster
