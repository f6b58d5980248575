#include "broker/frontend/client_history.h"

#include <algorithm>
#include <utility>

#include "proto/base/hash.h"

namespace quorate::broker {

uint64_t ClientHistory::key_of(std::string_view client_id) const {
    return hash64(client_id, seed_);
}

void ClientHistory::add(uint64_t key, Event event) {
    Bucket& bucket = buckets_[key % kBuckets];
    const std::lock_guard lock(bucket.mutex);
    std::vector<Tag>& tags = bucket.tags;
    std::size_t oldest = 0;
    std::size_t own_oldest = 0;
    std::size_t own = 0;
    for (std::size_t at = 0; at < tags.size(); ++at) {
        if (tags[at].sequence < tags[oldest].sequence) oldest = at;
        if (tags[at].key != key) continue;
        if (own++ == 0 || tags[at].sequence < tags[own_oldest].sequence) own_oldest = at;
    }
    const Tag tag{key, ++bucket.sequence};
    if (own < kEventsPerClient && tags.size() < kEventsPerBucket) {
        tags.push_back(tag);
        bucket.events.push_back(std::move(event));
        return;
    }
    const std::size_t replaced = own < kEventsPerClient ? oldest : own_oldest;
    tags[replaced] = tag;
    bucket.events[replaced] = std::move(event);
}

std::vector<ClientHistory::Event> ClientHistory::events_of(uint64_t key) const {
    const Bucket& bucket = buckets_[key % kBuckets];
    const std::lock_guard lock(bucket.mutex);
    std::vector<std::size_t> own;
    for (std::size_t at = 0; at < bucket.tags.size(); ++at) {
        if (bucket.tags[at].key == key) own.push_back(at);
    }
    std::ranges::sort(own, std::ranges::greater(),
                      [&bucket](std::size_t at) { return bucket.tags[at].sequence; });
    std::vector<Event> out;
    out.reserve(own.size());
    for (const std::size_t at : own)
        out.push_back(bucket.events[at]);
    return out;
}

}  // namespace quorate::broker
