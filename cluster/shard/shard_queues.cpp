// Declared queues: shared groups that exist without members, and their dead letters (G18, R-17).
#include <algorithm>
#include <set>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/sessions/denials.h"
#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

bool is_home_of(const ShardState::Identity& identity, std::string_view group) {
    const std::string filter = share_filter_of(group);
    const auto parsed = mqtt::parse_filter(filter);
    return parsed && parsed->shared() && shard_of_group(group, identity.layout) == identity.shard;
}

}  // namespace

void ShardState::Impl::on(const DeclareQueue& body) {
    if (!is_home_of(identity_, body.group)) return answer(AnswerCode::Malformed);
    if (!body.settings && groups_.find(body.group) == nullptr) return answer(AnswerCode::NotFound);
    SharedGroup& group = groups_.get(body.group);
    if (!body.settings && body.only_if_empty &&
        (!group.messages.empty() || outbox_.of_group(group.name).entries > 0))
        return answer(AnswerCode::LimitExceeded);
    set_settings(group, body.settings);
    // A member of QoS 0 would lose whatever it is given.
    if (body.settings)
        std::erase_if(group.members, [](const auto& each) { return each.qos == mqtt::QoS{}; });
    group.sum_up();
    const auto parts = group.is_spread() ? subscriptions_.parts(share_filter_of(group.name))
                                         : std::vector<RouteKey>();
    for (const RouteKey& part : parts)
        subscriptions_.renew_shared(part, *batch_);
    actions_->routes_wanted = true;
    actions_->group_messages.push_back(group.name);
    group_changed(group);
    answer(AnswerCode::Applied);
}

void ShardState::Impl::set_settings(SharedGroup& group,
                                    const std::optional<QueueSettings>& settings) {
    // A part does not learn why its queue has ended, so its members get what it has.
    if (group.declared && !settings && !(group.is_part() && keeps_messages()))
        drop_group_messages(group, DropReason::Purged);
    const bool kept = group.declared && group.declared->keeps_old_policy && settings &&
                      !settings->chosen && settings->limits.policy == QueuePolicy::Pace;
    group.declared = settings;
    if (kept) group.declared->keeps_old_policy = true;
    groups_.mark(group);
}

// An upgrade must stop no publisher, so a queue that would soon refuse goes on dropping.
void ShardState::Impl::begin_keeping_queues() {
    for (const auto& [name, each] : groups_.all()) {
        if (!each.declared || each.is_part()) continue;
        SharedGroup& group = *groups_.find(name);
        QueueLimits& limits = group.declared->limits;
        // Dead letters had DropOldest, whatever their queue's policy was.
        if (group.declared->dead_letters) limits.policy = QueuePolicy::Pace;
        group.declared->keeps_old_policy = limits.policy == QueuePolicy::Pace &&
                                           !group.declared->chosen &&
                                           (group.messages.size() > limits.messages_max / 2 ||
                                            group.bytes > limits.bytes_max / 2 || group.cap != 0);
        groups_.mark(group);
        actions_->group_messages.push_back(name);
    }
}

// The dead letter starts without its count, so that a redrive gives it all its attempts again.
bool ShardState::Impl::becomes_dead_letter(const SharedGroup& group, mqtt::MessageView message,
                                           OutboxMark mark) {
    const uint32_t most = group.declared->deliveries_max;
    const bool refused = mark == OutboxMark::Rejected && !group.declared->dead_letters;
    if (!refused && (most == 0 || Denials::attempts_of(message) < most)) return false;
    message.author = {};
    std::string flat;
    mqtt::encode_message(flat, message);
    OutboxEntry entry;
    entry.body = bodies_.add(flat, *batch_);
    entry.bytes = mqtt::counted_size(flat);
    entry.expires_at = expiry_of(message.message_expiry_s);
    entry.qos = static_cast<uint8_t>(message.qos);
    return_to_group(share_filter_of(dead_letter_group(group.name)), std::move(entry));
    ++counters_.queue_dead_letters;
    return true;
}

// Dead letters come from an outbox and cannot be refused, so a drop policy acts afterwards.
void ShardState::Impl::trim_dead_letters(SharedGroup& group) {
    if (keeps_messages() && never_drops(group)) return;
    QueueLimits limits = limits_of(group);
    // A lowered limit stops the growth, and deletes no backlog.
    if (keeps_messages() && !group.messages.empty()) {
        limits.messages_max =
            std::max(limits.messages_max, static_cast<uint32_t>(group.messages.size() - 1));
        limits.bytes_max =
            std::max(limits.bytes_max, group.bytes - group.messages.rbegin()->second.bytes);
    }
    for (uint32_t step = 0; step < TrimQueue::kStep && group.messages.size() > 1; ++step) {
        if (group.messages.size() <= limits.messages_max && group.bytes <= limits.bytes_max) return;
        drop_from_group(group, group.messages.begin()->first, DropReason::QueueMessages);
    }
}

// A consumer that crashes on one message also leaves the later ones unacknowledged. The culprit is
// most likely its oldest, so that one returns last, and the others get their next attempt first.
void ShardState::Impl::return_unacknowledged(std::vector<OutboxEntry> entries) {
    std::set<std::pair<std::string, Destination>> seen;
    std::vector<OutboxEntry> suspects;
    const auto give_back = [this](OutboxEntry& entry) {
        const std::string filter = share_filter_of(entry.group);
        entry.member = {};
        entry.granted.reset();
        entry.attempted = !mutated(RuleMutant::AttemptNotCounted);
        return_to_group(filter, std::move(entry));
    };
    for (OutboxEntry& entry : entries) {
        if (seen.emplace(entry.group, entry.member).second) {
            suspects.push_back(std::move(entry));
        } else {
            give_back(entry);
        }
    }
    std::ranges::for_each(suspects, give_back);
}

void ShardState::Impl::recall_unacknowledged(Session& session, std::string_view filter,
                                             bool spares) {
    const auto found = session.durable->subscriptions.find(filter);
    if (found == session.durable->subscriptions.end() || found->second.share == 0) return;
    const uint16_t share = found->second.share;
    SessionQueue& queue = session.durable->queue;
    std::vector<MessageNumber> sent;
    queue.for_each(MessageNumber(), [&](MessageNumber number, const QueuedMessage& entry) {
        if (spares || number > queue.sent_mark()) return false;
        if (entry.share == share && entry.qos == mqtt::QoS::AtLeastOnce) sent.push_back(number);
        return true;
    });
    std::vector<OutboxEntry> entries;
    for (const MessageNumber number : sent) {
        const QueuedMessage taken = take_entry(session, number, Ending::moved());
        entries.push_back({taken.body, taken.bytes, taken.expires_at,
                           static_cast<uint8_t>(taken.qos), std::string(*shared_group_of(filter)),
                           Destination()});
    }
    return_shared(session, share);
    return_unacknowledged(std::move(entries));
}

bool ShardState::Impl::return_failed(Session& session, const FailedJob& job) {
    const SessionQueue& queue = session.durable->queue;
    const QueuedMessage* const found = queue.find(job.number);
    if (found == nullptr || job.number > queue.sent_mark() || found->share == 0 ||
        found->qos != mqtt::QoS::AtLeastOnce)
        return false;
    const QueuedMessage taken = take_entry(session, job.number, Ending::moved());
    OutboxEntry entry{taken.body,
                      taken.bytes,
                      taken.expires_at,
                      static_cast<uint8_t>(taken.qos),
                      {},
                      Destination::to_session(identity_.shard, session.id)};
    entry.failure = job.failure;
    return_to_group(session.durable->shares.at(taken.share), std::move(entry));
    ++session.attachment->acknowledged;
    ++actions_->acknowledged;
    return true;
}

void ShardState::Impl::release_retries() {
    constexpr uint32_t kRetriesStep = 1024;  // part of the stored format
    for (uint32_t step = 0; step < kRetriesStep; ++step) {
        const auto first = groups_.first_retry();
        if (!first || retry_due(first->first) > message_now()) return;
        SharedGroup& group = *groups_.find(first->second);
        push_group(group, *groups_.take(group, first->first, Ending::moved(), *batch_));
    }
}

void ShardState::Impl::take_from_group(SharedGroup& group, MessageNumber number,
                                       std::string_view to) {
    if (to.empty()) return drop_from_group(group, number, DropReason::Purged);
    const GroupMessage message = *groups_.take(group, number, Ending::moved(), *batch_);
    return_to_group(share_filter_of(to),
                    {message.body, message.bytes, message.expires_at, message.qos, {}, {}});
    ++counters_.dead_letters_taken;
}

void ShardState::Impl::on(const TakeFromGroup& body) {
    SharedGroup* group = groups_.find(body.group);
    const bool redrives = !body.to.empty();
    if (group == nullptr || (!group->declared && (redrives || !keeps_messages())))
        return answer(AnswerCode::NotFound);
    if (redrives && !outbox_.takes_outputs()) return answer(AnswerCode::LimitExceeded);
    for (const MessageNumber number : body.numbers) {
        if (group->messages.contains(number)) take_from_group(*group, number, body.to);
    }
    for (uint32_t step = 0; step < TakeFromGroup::kStep && body.numbers.empty(); ++step) {
        auto next = group->messages.begin();
        if (next != group->messages.end() && next->first >= body.before)
            next = group->messages.lower_bound(kFirstRetry);
        if (next == group->messages.end()) break;
        take_from_group(*group, next->first, body.to);
    }
    answer(AnswerCode::Applied);
}

std::optional<uint64_t> ShardState::oldest_job_ms(std::string_view group,
                                                  ClusterTime leader_now) const {
    std::optional<uint64_t> oldest;
    const auto note = [&oldest](MessageNumber, const mqtt::MessageView& message) {
        if (const auto at = job_queued_at_ms(message)) oldest = std::min(*at, oldest.value_or(*at));
        return false;
    };
    // A read that fails is reported when the job is picked.
    for (const MessageNumber from : {MessageNumber(), kFirstRetry})
        (void)read_group(group, from, 1, leader_now, note);
    return oldest;
}

uint64_t ShardState::held_by_members(std::string_view group) const {
    const std::string filter = share_filter_of(group);
    uint64_t held = 0;
    for (const SessionId member : impl_->subscriptions_.members(filter))
        held += shared_messages(member, filter);
    return held;
}

std::map<std::string, QueueSettings> ShardState::declared_queues() const {
    std::map<std::string, QueueSettings> found;
    for (const auto& [name, group] : impl_->groups_.all()) {
        if (!group.declared || group.is_part()) continue;
        found.emplace(name, *group.declared).first->second.keeps_old_policy = false;
    }
    return found;
}

}  // namespace quorate::cluster
