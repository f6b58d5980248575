#include "cluster/worker/flow/dead_letter_guard.h"

#include <algorithm>

#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kLettersSampled = 128;
constexpr uint64_t kSampleBytesMax = uint64_t{16} << 20U;  // The worker reads them in one turn.
// A node that is above a budget says so in each of its rounds, which are far closer than this.
constexpr uint64_t kOverBudgetForMs = 3'000;

// Turns the "name:dead/filter" of dead letters into the "name/filter" of their queue.
std::string queue_of_letters(std::string group) {
    return group.erase(group.find('/') - kDeadLetterSuffix.size(), kDeadLetterSuffix.size());
}

bool is_letters_group(std::string_view group) {
    return group.substr(0, group.find('/')).ends_with(kDeadLetterSuffix);
}

}  // namespace

bool DeadLetterGuard::refuses(const ShardState& state, const KeepDeadLetter& letter,
                              ClusterTime now) {
    const bool repeat = letter.kind == DeadLetterKind::Queued &&
                        state.dead_letter_of(letter.session, letter.number) != 0;
    if (repeat) return false;
    const auto found = watched_.try_emplace({letter.session, {}}).first;
    found->second.limit = {letter.messages_max, letter.bytes_max};
    if (const auto queue = state.queue_status(letter.session)) found->second.epoch = queue->epoch;
    // No queue is ahead of a letter that was not queued, so no account can be refused for it.
    if (review(state, found->first, found->second, now))
        return found->second.waits || letter.kind == DeadLetterKind::Inbound;
    watched_.erase(found);
    return false;
}

void DeadLetterGuard::over_budget(SessionId connector, ClusterTime now) {
    watched_[{connector, {}}].over_budget_until = ClusterTime(now.value() + kOverBudgetForMs);
}

void DeadLetterGuard::touch(const ShardState& state, std::string_view group, ClusterTime now) {
    if (!is_letters_group(group) || !state.group_queue(group).full()) return;
    const auto found = watched_.try_emplace({SessionId(), std::string(group)}).first;
    if (!review(state, found->first, found->second, now)) watched_.erase(found);
}

void DeadLetterGuard::tick(const ShardState& state, ClusterTime now) {
    for (auto at = watched_.begin(); at != watched_.end();)
        at = review(state, at->first, at->second, now) ? std::next(at) : watched_.erase(at);
}

bool DeadLetterGuard::review(const ShardState& state, const Name& name, Watch& watch,
                             ClusterTime now) {
    const auto& [session, group] = name;
    Size size;
    Size behind;  // the limits of the queue that the letters come from
    bool kept = false;
    bool over_budget = now < watch.over_budget_until;
    if (!group.empty()) {
        const ShardState::GroupQueue letters = state.group_queue(group);
        size = {letters.messages, letters.bytes};
        behind = watch.limit = {letters.limits.messages_max, letters.limits.bytes_max};
        kept = letters.never_drops && letters.declared != nullptr && letters.declared->dead_letters;
        over_budget = letters.cap != 0 && letters.messages + letters.held >= letters.cap;
    } else if (const auto queue = state.queue_status(session)) {
        const DeadLetterCounts letters = state.dead_letter_counts(session);
        size = {letters.messages, letters.bytes};
        behind = {queue->limits.messages_max, queue->limits.bytes_max};
        kept = queue->limits.policy == QueuePolicy::Reject;
        // A new connection may have another definition, whose limits come with its next letter.
        if (watch.epoch != queue->epoch) watch.limit = {UINT64_MAX, UINT64_MAX};
    }
    const bool by_bytes = size.bytes >= watch.limit.bytes;
    const bool at_limit = by_bytes || size.messages >= watch.limit.messages;
    if (!kept || size.messages == 0 || !state.limits().has(ShardRules::KeptMessages) ||
        !(at_limit || over_budget)) {
        set_hold(name, watch, std::nullopt, now);
        return false;
    }
    const auto [fewer, more] = std::minmax(size.messages, watch.sampled_at);
    if (more - fewer > fewer / 8) {
        watch.sampled_at = size.messages;
        watch.culprit = find_culprit(state, name, by_bytes, now);
    }
    // What the account has queued, or its workers hold, may still fail. Twice that is from others,
    // who could otherwise take turns at being the largest.
    const Size half{size.messages / 2, size.bytes / 2};
    const bool beyond_queue =
        half.messages - std::min(half.messages, behind.messages) >= watch.limit.messages ||
        half.bytes - std::min(half.bytes, behind.bytes) >= watch.limit.bytes;
    watch.waits = watch.culprit == 0 || over_budget || beyond_queue;
    std::optional<TopicHold> hold;
    if (!watch.waits) {
        hold = group.empty() ? state.topics_of(session)
                             : TopicHold{.filters = {group.substr(group.find('/') + 1)},
                                         .grant = state.group_grant(group)};
        hold->account = watch.culprit;
    } else if (!group.empty()) {
        hold = TopicHold{.reader = queue_of_letters(group)};
    }
    set_hold(name, watch, hold, now);
    return true;
}

uint64_t DeadLetterGuard::find_culprit(const ShardState& state, const Name& name, bool by_bytes,
                                       ClusterTime now) {
    const auto& [session, group] = name;
    const ShardState::GroupQueue queue = state.group_queue(group);
    const uint64_t first =
        group.empty() ? state.dead_letter_trim_point(session, 0) : queue.first.value();
    const uint64_t end =
        group.empty() ? state.dead_letter_counts(session).next : queue.last.value() + 1;
    std::map<uint64_t, uint64_t> weights;
    uint64_t total = 0;
    uint64_t bytes = 0;
    const auto note = [&](const mqtt::MessageView& letter) {
        const uint64_t size = letter.topic.size() + letter.payload.size();
        weights[Account::number_of(letter)] += by_bytes ? size : 1;
        total += by_bytes ? size : 1;
        bytes += size;
        return false;
    };
    const bool all = end - first <= kLettersSampled;
    for (uint64_t at = 0; at < std::min(end - first, kLettersSampled) && bytes < kSampleBytesMax;
         ++at) {
        // Even steps could fall in with accounts that take turns.
        const uint64_t from = first + (all ? at : hash64("letter", at) % (end - first));
        const Status read =
            group.empty()
                ? state.read_dead_letters(session, from,
                                          [&](const auto& each) { return note(each.message); })
                : state.read_group(group, MessageNumber(from), 1, now,
                                   [&](MessageNumber, const auto& each) { return note(each); });
        if (!read.ok()) return 0;
    }
    const auto most = std::ranges::find_if(
        weights, [total](const auto& each) { return each.second > total / 2; });
    return most != weights.end() ? most->first : 0;
}

// Any shard can be a source of the account's messages, or hold a part of the queue.
void DeadLetterGuard::set_hold(const Name& name, Watch& watch, const std::optional<TopicHold>& hold,
                               ClusterTime now) {
    const auto send = [&](bool release) {
        for (uint32_t shard = 0; watch.hold && shard < layout_.shards; ++shard)
            holds_.send({name.first, name.second, ShardId(shard), 0, watch.hold}, release);
    };
    const auto renew_ms = static_cast<uint64_t>(HoldRule::kRenewAfter.count());
    if (hold == watch.hold && now.value() < watch.sent_at.value() + renew_ms) return;
    if (hold != watch.hold) send(true);
    watch.hold = hold;
    watch.sent_at = now;
    send(false);
}

}  // namespace quorate::cluster
