#include "cluster/stream/shared_filter.h"

#include <iterator>

namespace quorate::cluster {

SharedFilter::Key SharedFilter::key_of(const SharedName& name) {
    if (!name.source) return {name.shard, false, name.term.value(), name.number};
    return {name.shard, true, name.source->stream.generation.value(), name.source->number.value()};
}

bool SharedFilter::hear(ShardId shard, Term term) {
    if (shard.value() >= shards_) return false;
    Term& heard = heard_[shard];
    if (term < heard) return false;
    heard = term;
    return true;
}

SharedFilter::Verdict SharedFilter::arrived(const SharedName& name, uint64_t ticket) {
    if (!hear(name.shard, name.term)) return {};
    learn(name);
    const Key key = key_of(name);
    const auto found = entries_.find(key);
    if (found != entries_.end()) {
        Entry& entry = found->second;
        entry.asker = {name.term, ticket};
        if (entry.outcome) return {Kind::Settled, 0, *entry.outcome};
        return {Kind::Waiting, 0, 0};
    }
    if (key.picked) {
        const Outbox& outbox = outboxes_[{key.shard, key.era}];
        if (outbox.done(name.source->number)) return {Kind::Settled, 0, done_};
    }
    if (unsettled_.size() >= limits_.waiting_max) return {Kind::Full, 0, 0};
    const uint64_t own = next_++;
    entries_.emplace(key, Entry{{name.term, ticket}, own, std::nullopt});
    unsettled_.emplace(own, key);
    return {Kind::New, own, 0};
}

bool SharedFilter::repeats_qos0(ShardId shard, const OutboxSource& source) {
    OutboxNumber& last = outboxes_[{shard, source.stream.generation.value()}].last_qos0;
    if (source.number <= last) return true;
    last = source.number;
    return false;
}

std::optional<SharedFilter::Asker> SharedFilter::settled(uint64_t ticket, Outcome outcome) {
    const auto waiting = unsettled_.find(ticket);
    if (waiting == unsettled_.end()) return std::nullopt;
    const auto found = entries_.find(waiting->second);
    unsettled_.erase(waiting);
    const Asker asker = found->second.asker;
    const bool leads = asker.term == heard_[found->first.shard];
    // What an earlier leader held in memory alone nobody asks for again.
    if (!leads && !found->first.picked) {
        entries_.erase(found);
        return std::nullopt;
    }
    found->second.outcome = outcome;
    // The next leader repeats a picked message until its end is committed.
    if (!found->first.picked) keep_settled(found->first);
    if (!leads) return std::nullopt;
    return asker;
}

// One message that is never settled must not keep all that come after it.
void SharedFilter::keep_settled(const Key& key) {
    std::deque<Key>& kept = settled_[key.shard];
    kept.push_back(key);
    if (kept.size() <= limits_.settled_max) return;
    const auto oldest = entries_.find(kept.front());
    if (oldest != entries_.end() && oldest->second.outcome) entries_.erase(oldest);
    kept.pop_front();
}

void SharedFilter::learn(const SharedName& name) {
    forget_held(name);
    if (!name.source) return;
    const uint64_t generation = name.source->stream.generation.value();
    Outbox& outbox = outboxes_[{name.shard, generation}];
    // An older view may be on its way for long.
    if (name.source->high < outbox.high) return;
    const auto& unfinished = name.source->unfinished;
    const std::set<OutboxNumber> listed(unfinished.begin(), unfinished.end());
    if (name.source->high == outbox.high) {
        std::erase_if(outbox.open, [&](OutboxNumber n) { return !listed.contains(n); });
    } else {
        outbox.high = name.source->high;
        outbox.open = listed;
    }
    forget_picked(name.shard, generation, outbox);
}

// What leaders held in memory: of this term up to `done`, of earlier ones all.
void SharedFilter::forget_held(const SharedName& name) {
    const Key end{name.shard, false, name.term.value(), name.done};
    for (auto at = entries_.lower_bound({name.shard, false, 0, 0});
         at != entries_.end() && at->first <= end;) {
        at = at->second.outcome ? entries_.erase(at) : std::next(at);
    }
}

void SharedFilter::forget_picked(ShardId shard, uint64_t generation, const Outbox& outbox) {
    for (auto at = entries_.lower_bound({shard, true, generation, 0});
         at != entries_.end() && at->first <= Key{shard, true, generation, outbox.high.value()};) {
        const bool over = at->second.outcome && outbox.done(OutboxNumber(at->first.number));
        at = over ? entries_.erase(at) : std::next(at);
    }
}

}  // namespace quorate::cluster
