#include "broker/admin/services/spread_queues.h"

#include <algorithm>

#include "broker/admin/shard_walk.h"

namespace quorate::broker {
namespace {

void add_part_queue(ShardId shard, const v1::SharedQueue& part, v1::SharedQueue& group) {
    v1::SharedQueuePart& added = *group.add_part_queues();
    added.set_shard(shard.value());
    added.set_members(part.members());
    added.set_queued(part.queued());
    added.set_queued_bytes(part.queued_bytes());
    group.set_queued(group.queued() + part.queued());
    group.set_queued_bytes(group.queued_bytes() + part.queued_bytes());
    if (part.members() == 0) return;  // it takes no more messages
    const uint64_t messages_max = uint64_t{group.queue_messages_max()} + part.queue_messages_max();
    group.set_queue_messages_max(
        static_cast<uint32_t>(std::min<uint64_t>(messages_max, UINT32_MAX)));
    group.set_queue_bytes_max(
        group.queue_bytes_max() +
        std::min(part.queue_bytes_max(), UINT64_MAX - group.queue_bytes_max()));
}

}  // namespace

void SpreadQueues::complete(v1::SharedQueueListReply& page, uint64_t queued_min) {
    auto& groups = *page.mutable_groups();
    for (v1::SharedQueue& group : groups) {
        const auto named = group.part_queues();
        group.clear_part_queues();
        for (const v1::SharedQueuePart& each : named) {
            const ShardId shard(each.shard());
            const Parts* parts = parts_in(shard, page);
            if (parts == nullptr) continue;
            // A part that was made after its shard had answered counts as empty.
            const auto found = parts->find(group.group());
            add_part_queue(shard, found != parts->end() ? found->second : v1::SharedQueue(), group);
        }
    }
    const auto is_short = [&](const v1::SharedQueue& each) {
        return each.queued() + each.stranded() < queued_min;
    };
    groups.erase(std::remove_if(groups.begin(), groups.end(), is_short), groups.end());
}

const SpreadQueues::Parts* SpreadQueues::parts_in(ShardId shard, v1::SharedQueueListReply& page) {
    auto found = fetched_.find(shard);
    if (found == fetched_.end()) {
        found = fetched_.emplace(shard, fetch(shard)).first;
        if (!found->second.ok())
            ListPart{shard}.name_missing(found->second.error().message, *page.mutable_missing());
    }
    return found->second.ok() ? &*found->second : nullptr;
}

Result<SpreadQueues::Parts> SpreadQueues::fetch(ShardId shard) const {
    Parts parts;
    std::string after;
    do {
        const auto page = ask_(shard, after);
        if (!page.ok()) return page.error();
        for (const v1::SharedQueue& part : page->groups())
            parts.emplace(part.group(), part);
        after = page->next();
    } while (!after.empty());
    return parts;
}

}  // namespace quorate::broker
