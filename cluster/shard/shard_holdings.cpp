// Reports how much of a node's budgets each session and group of the shard uses (G17).

#include <algorithm>

#include "cluster/shard/shard_impl.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

// Adds the queue's share of its bodies to `holding`. A broadcast is stored once, so its receivers
// must not rank as if each had a copy. The share is an estimate: one body is looked up for each
// 64th of the bytes, and a very long queue is sampled. Returns about how many entries were visited.
uint64_t add_body_shares(Holding& holding, const SessionQueue& queue, const MessageStore& bodies) {
    constexpr uint64_t kEntriesMax = 65'536;
    if (queue.body_bytes() == 0) return 0;
    const uint64_t stride = queue.span() / kEntriesMax + 1;
    uint64_t left = queue.body_bytes();
    uint64_t bytes = 0;
    uint64_t entries = 0;
    uint64_t references = 1;
    for (uint64_t back = 0; back < queue.span() && left > 0; back += stride) {
        const QueuedMessage* entry = queue.find(MessageNumber(queue.next().value() - 1 - back));
        if (entry == nullptr || entry->body == BodyId()) continue;
        bytes = std::min(bytes + stride * entry->bytes, left);
        entries += stride;
        if (bytes < std::min(queue.body_bytes() / 64, left)) continue;
        references = bodies.references(entry->body);
        left -= bytes;
        holding.disk += std::exchange(bytes, 0) / references;
        holding.index += std::exchange(entries, 0) * QueueUsage::kBodyIndexBytes / references;
    }
    holding.disk += left / references;
    return queue.span() / stride;
}

}  // namespace

std::size_t ShardState::Impl::add_holdings(const Session& session,
                                           std::vector<Holding>& out) const {
    constexpr uint64_t kEntriesPerStep = 16;
    constexpr uint32_t kWillBytesMin = 1024;  // Smaller wills would only bloat the trim plan.
    const auto add = [&](Holding::Kind kind, uint64_t messages, uint64_t bytes) -> Holding& {
        const uint64_t holder = session.of_tenant ? mqtt::tenant_holder(session.own_name().tenant)
                                                  : terms_of(session).user;
        return out.emplace_back(Holding{kind, session.id, {}, holder, messages, bytes, bytes});
    };
    std::size_t steps = 1;
    if (session.will && session.will->bytes >= kWillBytesMin)
        add(Holding::Kind::Will, 1, session.will->bytes);
    if (!session.durable) return steps;
    const SessionQueue& queue = session.durable->queue;
    if (queue.messages() > 0 || session.durable->flow.cap != 0) {
        Holding& holding = add(Holding::Kind::Queue, queue.messages(), queue.bytes());
        holding.disk -= queue.body_bytes();
        holding.index = queue.span() * QueueUsage::kIndexBytes;
        steps += add_body_shares(holding, queue, bodies_) / kEntriesPerStep;
        const QueueLimits limits = limits_of(session);
        holding.account = limits.account;
        holding.total_bytes = limits.total_bytes;
        holding.of_tenant = session.of_tenant;
        holding.cap = session.durable->flow.cap;
    }
    if (const DeadLetterCounts kept = dead_letter_counts(session.id); kept.messages > 0) {
        add(Holding::Kind::DeadLetters, kept.messages, kept.bytes).index =
            kept.messages * (QueueUsage::kLetterIndexBytes + QueueUsage::kBodyIndexBytes);
    }
    if (const HistoryLog* log = histories_.find(session.id))
        add(Holding::Kind::History, 0, log->bytes());
    return steps;
}

std::size_t ShardState::holdings(HoldingCursor& cursor, std::size_t steps_max,
                                 std::vector<Holding>& out) const {
    std::size_t steps = 0;
    if (!cursor.group) {
        for (const Session* session : impl_->sessions_.ordered(cursor.session, steps_max)) {
            cursor.session = session->id;
            steps += impl_->add_holdings(*session, out);
            if (steps >= steps_max) return steps;
        }
    }
    const auto& groups = impl_->groups_.all();
    for (auto at = groups.upper_bound(cursor.group.value_or(""));
         at != groups.end() && steps < steps_max; ++at, ++steps) {
        const SharedGroup& group = at->second;
        cursor.group = group.name;
        if (group.messages.empty() && group.cap == 0) continue;
        const QueueLimits limits = impl_->limits_of(group);
        const uint64_t messages = group.messages.size();
        // A spread group is an account of its own, because a part knows only some of the members.
        const bool of_user = group.terms.user != 0 && !group.is_spread() && !group.declared;
        out.push_back({Holding::Kind::Group,
                       {},
                       group.name,
                       of_user ? group.terms.user : ~hash64(group.name),
                       messages,
                       group.bytes,
                       group.bytes,
                       messages * (QueueUsage::kGroupIndexBytes + QueueUsage::kBodyIndexBytes),
                       limits.account,
                       limits.total_bytes,
                       group.cap});
        if (const auto tenant = mqtt::tenant_of_share_name(group.name); !tenant.empty()) {
            out.back().holder = mqtt::tenant_holder(tenant);
            out.back().of_tenant = true;
        }
    }
    cursor.done = steps < steps_max;
    if (!cursor.done) return steps;
    for (const auto& [holder, use] : impl_->delayed_.holders()) {
        const bool of_tenant = !holder.tenant.empty();
        out.push_back({.kind = Holding::Kind::Will,
                       .holder = of_tenant ? mqtt::tenant_holder(holder.tenant) : holder.user,
                       .messages = use.messages,
                       .bytes = use.bytes,
                       .disk = use.bytes,
                       .index = use.messages * QueueUsage::kDelayedIndexBytes,
                       .of_tenant = of_tenant});
    }
    return steps;
}

}  // namespace quorate::cluster
