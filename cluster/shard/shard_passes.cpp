// Passes over stored messages by their PrefixHash, in memory alone.
#include "cluster/shard/shard_impl.h"

namespace quorate::cluster {
namespace {

// For a map of entries that have bodies.
template <typename Entries>
typename Entries::key_type pass_bodies(const Entries& entries, typename Entries::key_type after,
                                       const MessageStore& bodies,
                                       const ShardState::Passes& passes) {
    for (auto at = entries.upper_bound(after);
         at != entries.end() && passes(bodies.prefix(at->second.body)); ++at)
        after = at->first;
    return after;
}

}  // namespace

MessageNumber ShardState::pass_queue(SessionId session, MessageNumber after,
                                     const Passes& passes) const {
    const Session* const found = impl_->sessions_.find(session);
    if (found == nullptr || !found->durable) return after;
    found->durable->queue.for_each(
        after.next(), [&](MessageNumber number, const QueuedMessage& entry) {
            if (!passes(entry.body == BodyId() ? entry.prefix : impl_->bodies_.prefix(entry.body)))
                return false;
            after = number;
            return true;
        });
    return after;
}

MessageNumber ShardState::pass_group(std::string_view name, MessageNumber after,
                                     const Passes& passes) const {
    const SharedGroup* const group = impl_->groups_.find(name);
    return group != nullptr ? pass_bodies(group->messages, after, impl_->bodies_, passes) : after;
}

uint64_t ShardState::pass_dead_letters(SessionId session, uint64_t after,
                                       const Passes& passes) const {
    const DeadLetters::Queue* const kept = impl_->dead_letters_.find(session);
    return kept != nullptr ? pass_bodies(kept->letters, after, impl_->bodies_, passes) : after;
}

DelayedKey ShardState::pass_delayed(DelayedKey after, const Passes& passes) const {
    const DelayedMessages::Entries& all = impl_->delayed_.all();
    for (auto at = all.upper_bound(after); at != all.end() && passes(at->prefix); ++at)
        after = at->key;
    return after;
}

}  // namespace quorate::cluster
