// Keeps the messages of subscriptions that have lost their right, and puts them back into the queue
// when it returns (G9, R-20).
//
// Applying reads no message, so the shard cannot tell which queued messages a suspension concerns.
// The connection hands those back (SetAside). New ones leave the queue as soon as they have their
// number (divert).
#include <algorithm>
#include <utility>

#include "cluster/shard/shard_impl.h"

namespace quorate::cluster {
namespace {

using BacklogRelease = SuspendedMessages::Release;

// Messages that one step looks at. Part of the stored format.
constexpr uint64_t kSuspendedStep = 4096;

// Returns the limit that the queue and the backlog exceed together, with one more message of
// `added` bytes if that is given.
std::optional<QueueLimit> exceeded_together(const SessionQueue& queue,
                                            const SuspendedMessages::Backlog& backlog,
                                            const QueueLimits& limits,
                                            std::optional<uint64_t> added = {}) {
    if (backlog.messages.empty()) return std::nullopt;
    if (queue.messages() + backlog.messages.size() + (added ? 1 : 0) > limits.messages_max)
        return QueueLimit::Messages;
    if (queue.bytes() + backlog.bytes + added.value_or(0) > limits.bytes_max)
        return QueueLimit::Bytes;
    return std::nullopt;
}

bool drops_oldest_when_full(QueuePolicy policy) {
    return policy == QueuePolicy::Pace || policy == QueuePolicy::DropOldest;
}

}  // namespace

void ShardState::Impl::on(const Suspend& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    const SessionQueue& queue = session->durable->queue;
    // One release at a time: what returns to the queue must stay ahead of what is still here.
    release_suspended(*session, UINT64_MAX);
    const SuspendedMessages::Backlog* backlog = suspended_.find(session->id);
    SuspendedMessages::Progress progress{queue.next(), BacklogRelease::None, {}};
    if (body.change != SuspendChange::Widen && backlog != nullptr) {
        // A queued message that the connection has yet to hand back would overtake older ones.
        bool unsorted = false;
        queue.for_each(body.next, [&](MessageNumber number, const QueuedMessage&) {
            unsorted = number < backlog->progress.unsorted_end;
            return false;
        });
        if (unsorted && !backlog->messages.empty()) return answer(AnswerCode::NotFound);
        progress = {
            backlog->progress.unsorted_end,
            body.change == SuspendChange::Restore ? BacklogRelease::Restore : BacklogRelease::Drop,
            {}};
    }
    Suspensions rights = body.rights;
    rights.date(backlog != nullptr ? backlog->rights : Suspensions(),
                static_cast<int64_t>(now_.value()));
    suspended_.set_rights(session->id, std::move(rights), *batch_);
    suspended_.set_progress(session->id, progress, *batch_);
    release_suspended(*session, kSuspendedStep);
    if (!session->durable->shares.empty()) actions_->presence.push_back(session->id);
    answer(AnswerCode::Applied);
}

// The connection sends nothing else until it has this answer, so the stored list tells.
void ShardState::Impl::duplicate_suspend(const Suspend& body) {
    if (attached_session(body.session, body.epoch) == nullptr) return;
    const SuspendedMessages::Backlog* backlog = suspended_.find(body.session);
    const bool applied = backlog != nullptr ? backlog->rights == body.rights : body.rights.empty();
    answer(applied ? AnswerCode::Duplicate : AnswerCode::NotFound);
}

void ShardState::Impl::on(const SetAside& body) {
    Session* session = attached_session(body.session, body.epoch);
    if (session == nullptr) return;
    const auto view = decode(body.message);
    if (!view) return answer(AnswerCode::Malformed);
    SessionQueue& queue = session->durable->queue;
    const QueuedMessage* queued = queue.find(body.number);
    // A QoS 2 message that an earlier connection may have sent must keep its packet ID.
    if (queued == nullptr || queued->state != QueuedState::Open ||
        body.number > queue.sent_mark() ||
        (queued->qos == mqtt::QoS::ExactlyOnce && body.number <= queue.mark()))
        return answer(AnswerCode::NotFound);
    EntryRecord entry;
    entry.qos = queued->qos;
    entry.retain = view->retain;
    entry.share = queued->share;
    entry.expires_at = queued->expires_at;
    entry.queued_at_s = queued->queued_at_s;
    entry.body = queued->body;
    entry.bytes = entry.body != BodyId() ? queued->bytes : mqtt::counted_size(body.message);
    entry.subscription_ids = body.subscription_ids;
    release_suspended(*session, UINT64_MAX);
    const SuspendedMessages::Backlog* backlog = suspended_.find(session->id);
    // No release would ever take a message that is not withheld, so that stays in the queue.
    const bool withheld = backlog != nullptr && backlog->rights.withholds(view->topic);
    if (!withheld || queue.find(body.number) == nullptr) return answer(AnswerCode::NotFound);
    if (entry.share != 0 && entry.qos != mqtt::QoS::AtMostOnce) {
        // Its group keeps it for this member too, unless only the message is denied.
        const std::string& filter = session->durable->shares.at(entry.share);
        return_entry(*session, body.number, !is_suspended(session->id, filter));
    } else if (entry.share != 0) {
        settle(*session, body.number,
               drop(DropReason::Denied, discarded(session->client_id.view())));
    } else {
        set_aside(*session, body.number, std::move(entry), {body.message, *view, {}});
    }
    advance_window(*session);
    answer(AnswerCode::Applied, AckResult{queue.first_unacked(), queue.next()});
}

void ShardState::Impl::set_aside(Session& session, MessageNumber number, EntryRecord entry,
                                 const Incoming& message) {
    if (entry.body == BodyId()) {
        entry.body = bodies_.add(message.flat, *batch_);
    } else {
        bodies_.hold(entry.body);
    }
    arm_purge(session, entry.expires_at);
    sessions_.count_queued(session, entry.bytes);
    suspended_.add(session.id, number, std::move(entry), message.view.topic, *batch_);
    settle(session, number, Ending::moved());
    session.durable->queue.advance();
}

std::optional<QueueLimit> ShardState::Impl::full_with_suspended(const Session& session,
                                                                uint64_t bytes) const {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr) return std::nullopt;
    const QueueLimits limits = limits_of(session);
    if (drops_oldest_when_full(limits.policy)) return std::nullopt;
    return exceeded_together(session.durable->queue, *backlog, limits, bytes);
}

void ShardState::Impl::divert(Session& session, MessageNumber number, const EntryRecord& entry,
                              const Incoming& incoming) {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr || restoring_) return;
    const std::string_view topic = incoming.view.topic;
    const bool follows =
        backlog->progress.release == BacklogRelease::Restore && backlog->topics.contains(topic);
    const bool withheld = entry.share == 0 && (topic.empty() || backlog->rights.withholds(topic));
    // Without a connection it stays queued: the numbers of a queue that is not read must not run
    // away from its oldest message.
    if ((follows && entry.share == 0) || (withheld && !topic.empty() && session.attached())) {
        set_aside(session, number, entry, incoming);
        std::vector<LongQueue>& paced = actions_->long_queues;
        if (!paced.empty() && paced.back().session == session.id &&
            paced.back().answer == actions_->answers.size())
            paced.pop_back();
    } else if (withheld) {
        SuspendedMessages::Progress progress = backlog->progress;
        progress.unsorted_end = number.next();
        suspended_.set_progress(session.id, progress, *batch_);
    }
    // What cannot be delivered gives way first, so it never costs another topic a message.
    const QueueLimits limits = limits_of(session);
    const uint64_t bytes_before = backlog->bytes;
    for (uint64_t step = 0; step < kSuspendedStep && drops_oldest_when_full(limits.policy);
         ++step) {
        const auto limit = exceeded_together(session.durable->queue, *backlog, limits);
        if (!limit || !drop_suspended(session, MessageNumber(UINT64_MAX), limit)) break;
        // As in make_room(), a lowered limit only stops the growth of such a queue.
        if (limits.policy == QueuePolicy::DropOldest &&
            backlog->bytes + entry.bytes <= bytes_before)
            break;
    }
}

void ShardState::Impl::release_suspended(Session& session, uint64_t steps) {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr || restoring_) return;
    SuspendedMessages::Progress progress = backlog->progress;
    if (progress.release != BacklogRelease::None) {
        restoring_ = true;
        auto at = backlog->messages.lower_bound(progress.released_to);
        for (; at != backlog->messages.end() && steps > 0; --steps) {
            const MessageNumber number = at->first;
            const bool stays = backlog->rights.withholds(at->second.topic->first);
            ++at;
            if (stays) continue;
            if (progress.release == BacklogRelease::Restore) {
                restore_suspended(session, number);
            } else {
                end_suspended(session, number,
                              drop(DropReason::Denied, discarded(session.client_id.view())));
            }
        }
        restoring_ = false;
        const bool done = at == backlog->messages.end();
        if (done) progress.release = BacklogRelease::None;
        progress.released_to = done ? MessageNumber() : at->first;
        suspended_.set_progress(session.id, progress, *batch_);
        if (!done) {
            timers_.set(session.purge_at, ClusterTime(now_.value() + 1), TimerKind::QueuePurge,
                        session.id.value());
            return sessions_.mark(session, SessionTable::kCursor);
        }
    }
    if (backlog->messages.empty() && backlog->rights.empty()) suspended_.erase(session.id, *batch_);
}

void ShardState::Impl::restore_suspended(Session& session, MessageNumber number) {
    const EntryRecord entry = suspended_.take(session.id, number, *batch_);
    sessions_.count_queued(session, -int64_t{entry.bytes});
    EnqueueResult counted;
    // A limit that was lowered meanwhile may drop it.
    if (append(session, entry, {}, counted) == MessageNumber() && !device_commands_.empty())
        end_device_command(entry.body, Ending::reason_of(DropReason::QueueMessages));
    bodies_.release(entry.body);
}

void ShardState::Impl::end_suspended(Session& session, MessageNumber number, Ending why) {
    const EntryRecord entry = suspended_.take(session.id, number, *batch_);
    const BodyId body = entry.body;
    sessions_.count_queued(session, -int64_t{entry.bytes});
    if (!device_commands_.empty()) end_device_command(body, why.reason());
    holds_.dropped(session.id, number, *batch_);
    bodies_.release(body);
}

bool ShardState::Impl::drop_suspended(Session& session, MessageNumber before,
                                      std::optional<QueueLimit> limit) {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr || backlog->messages.empty()) return false;
    const MessageNumber oldest = backlog->messages.begin()->first;
    if (oldest >= before) return false;
    end_suspended(session, oldest,
                  limit ? count_drop(session, *limit)
                        : drop(DropReason::Purged, discarded(session.client_id.view())));
    return true;
}

void ShardState::Impl::tend_suspended(Session& session) {
    // In the middle of an Attach the queue has no window yet, so only the timer is set.
    const bool attaching = session.attached() != session.durable->queue.attached();
    release_suspended(session, attaching ? 0 : kSuspendedStep);
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr || backlog->expiring == 0 ||
        backlog->progress.release != BacklogRelease::None)
        return;
    uint64_t dropped = 0;
    ClusterTime earliest;
    for (auto at = backlog->messages.begin(); at != backlog->messages.end();) {
        const MessageNumber number = at->first;
        const ClusterTime expires_at = (at++)->second.entry.expires_at;
        if (expires_at == ClusterTime()) continue;
        if (expires_at <= message_now() && dropped++ < kSuspendedStep) {
            end_suspended(session, number,
                          drop(DropReason::Expired, discarded(session.client_id.view())));
        } else if (earliest == ClusterTime() || expires_at < earliest) {
            earliest = expires_at;
        }
    }
    arm_purge(session, earliest);
}

void ShardState::Impl::end_suspensions(Session& session) {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr) return;
    const Ending why = drop(DropReason::SessionEnded,
                            discarded(session.client_id.view(), backlog->messages.size()));
    while (!backlog->messages.empty())
        end_suspended(session, backlog->messages.begin()->first, why);
    suspended_.erase(session.id, *batch_);
}

// Reads.

bool ShardState::Impl::is_suspended(SessionId session, std::string_view filter) const {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session);
    return backlog != nullptr && backlog->rights.state_of(filter) != Suspensions::State::Allowed;
}

bool ShardState::Impl::hands_back(const Session& session) const {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    return backlog != nullptr &&
           session.durable->queue.window_end().next() < backlog->progress.unsorted_end &&
           backlog->rights.any(Suspensions::State::Suspended);
}

void ShardState::Impl::describe_suspensions(const Session& session, AttachResult& result) const {
    const SuspendedMessages::Backlog* backlog = suspended_.find(session.id);
    if (backlog == nullptr || backlog->rights.empty()) return;
    Suspensions rights = backlog->rights;
    rights.shift(-static_cast<int64_t>(now_.value()));
    // style-exempt(shared_ptr): see AttachResult::suspensions
    result.suspensions = std::make_shared<const Suspensions>(std::move(rights));
}

MessageNumber ShardState::Impl::suspended_trim_point(const Session& session, uint64_t keep) const {
    const SessionQueue& queue = session.durable->queue;
    const auto& aside = suspended_.find(session.id)->messages;
    uint64_t left = queue.messages() + aside.size();
    MessageNumber before;
    auto at = aside.begin();
    const auto pass_aside = [&](MessageNumber end) {
        for (; at != aside.end() && at->first < end && left > keep; ++at, --left)
            before = at->first.next();
    };
    queue.for_each({}, [&](MessageNumber number, const QueuedMessage& entry) {
        pass_aside(number);
        if (left <= keep) return false;
        if (queue.droppable(number, entry)) --left;
        before = number.next();
        return true;
    });
    pass_aside(queue.next());
    return before;
}

bool ShardState::is_suspended(SessionId session, std::string_view filter) const {
    return impl_->is_suspended(session, filter);
}

}  // namespace quorate::cluster
