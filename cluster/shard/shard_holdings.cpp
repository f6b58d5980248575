// Who holds what of a node's budgets (G17).

#include <algorithm>

#include "cluster/shard/shard_impl.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

// A broadcast is stored once, so its receivers must not rank as if each had a copy. The share is
// taken from a sample, since a queue may have millions of entries. `usual` is that of the shard.
void add_body_shares(Holding& holding, const SessionQueue& queue, const MessageStore& bodies,
                     double usual) {
    constexpr uint64_t kSamples = 16;
    if (queue.body_bytes() == 0) return;
    const uint64_t samples = std::min(kSamples, queue.span());
    double bytes = 0;
    double own_bytes = 0;
    double own_bodies = 0;
    for (uint64_t i = 0; i < samples; ++i) {
        const QueuedMessage* entry =
            queue.find(MessageNumber(queue.next().value() - 1 - i * queue.span() / samples));
        if (entry == nullptr || entry->body == BodyId()) continue;
        const double share = 1.0 / bodies.references(entry->body);
        bytes += entry->bytes;
        own_bytes += share * entry->bytes;
        own_bodies += share;
    }
    const auto scaled = [](uint64_t amount, double factor) {
        return static_cast<uint64_t>(static_cast<double>(amount) * factor);
    };
    holding.disk += scaled(queue.body_bytes(), bytes > 0 ? own_bytes / bytes : usual);
    holding.index += scaled(queue.span() * QueueUsage::kBodyIndexBytes,
                            own_bodies / static_cast<double>(samples));
}

}  // namespace

void ShardState::Impl::add_holdings(const Session& session, std::vector<Holding>& out) const {
    const auto add = [&](Holding::Kind kind, uint64_t messages, uint64_t bytes) -> Holding& {
        return out.emplace_back(
            Holding{kind, session.id, {}, terms_of(session).user, messages, bytes, bytes});
    };
    const SessionQueue& queue = session.durable->queue;
    if (queue.messages() > 0) {
        Holding& holding = add(Holding::Kind::Queue, queue.messages(), queue.bytes());
        holding.disk -= queue.body_bytes();
        holding.index = queue.span() * QueueUsage::kIndexBytes;
        const uint64_t referred =
            std::max({queued_bytes_ - inline_bytes_, bodies_.bytes(), uint64_t{1}});
        add_body_shares(holding, queue, bodies_,
                        static_cast<double>(bodies_.bytes()) / static_cast<double>(referred));
        const QueueLimits limits = limits_of(session);
        holding.account = limits.account;
        holding.total_bytes = limits.total_bytes;
        holding.cap = session.durable->flow.cap;
    }
    if (const DeadLetterCounts kept = dead_letter_counts(session.id); kept.messages > 0) {
        add(Holding::Kind::DeadLetters, kept.messages, kept.bytes).index =
            kept.messages * (QueueUsage::kLetterIndexBytes + QueueUsage::kBodyIndexBytes);
    }
    if (const HistoryLog* log = histories_.find(session.id))
        add(Holding::Kind::History, 0, log->bytes());
}

std::size_t ShardState::holdings(HoldingCursor& cursor, std::size_t steps_max,
                                 std::vector<Holding>& out) const {
    std::size_t steps = 0;
    if (!cursor.group) {
        for (const Session* session : impl_->sessions_.ordered(cursor.session, steps_max)) {
            ++steps;
            cursor.session = session->id;
            if (session->durable) impl_->add_holdings(*session, out);
        }
    }
    const auto& groups = impl_->groups_.all();
    for (auto at = groups.upper_bound(cursor.group.value_or(""));
         at != groups.end() && steps < steps_max; ++at, ++steps) {
        const SharedGroup& group = at->second;
        cursor.group = group.name;
        if (group.messages.empty()) continue;
        const QueueLimits limits = impl_->limits_of(group);
        const uint64_t messages = group.messages.size();
        out.push_back({Holding::Kind::Group,
                       {},
                       group.name,
                       group.terms.user != 0 ? group.terms.user : ~hash64(group.name),
                       messages,
                       group.bytes,
                       group.bytes,
                       messages * (QueueUsage::kGroupIndexBytes + QueueUsage::kBodyIndexBytes),
                       limits.account,
                       limits.total_bytes,
                       group.cap});
    }
    cursor.done = steps < steps_max;
    return steps;
}

}  // namespace quorate::cluster
