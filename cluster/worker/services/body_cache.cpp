#include "cluster/worker/services/body_cache.h"

#include <algorithm>
#include <iterator>

namespace quorate::cluster {
namespace {

uint64_t head_bytes(const BodyCache::Body& body) {
    return sizeof(body) + mqtt::encoded_message_size(body.head.view());
}

}  // namespace

const BodyCache::Body* BodyCache::find(const Key& key) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return nullptr;
    bodies_.splice(bodies_.end(), bodies_, found->second);
    found->second->used = true;
    return &*found->second;
}

const BodyCache::Body& BodyCache::add(const Key& key, const mqtt::MessageView& message,
                                      uint64_t bytes_max) {
    mqtt::MessageView head = message;
    head.payload = {};
    Body& body =
        bodies_.emplace_back(Body{key, mqtt::Message(head), pool_.share(message.payload), {}});
    body.message = body.head.view();
    body.message.payload = body.payload.text();
    by_key_.emplace(key, std::prev(bodies_.end()));
    bytes_ += head_bytes(body);
    if (payloads_[body.payload.view().data()]++ == 0) bytes_ += body.payload.size();
    // The bound is at least 9/8 of the newest payload. Otherwise a payload above `bytes_max` would
    // push out the other bodies that share it, which would free next to nothing.
    while (bodies_.size() > 1 &&
           bytes_ > std::max<uint64_t>(bytes_max, body.payload.size() / 8 * 9))
        drop_oldest();
    return body;
}

void BodyCache::drop_oldest() {
    const Body& body = bodies_.front();
    bytes_ -= head_bytes(body);
    const auto payload = payloads_.find(body.payload.view().data());
    if (--payload->second == 0) {
        bytes_ -= body.payload.size();
        payloads_.erase(payload);
    }
    by_key_.erase(body.key);
    bodies_.pop_front();
}

void BodyCache::expire(std::chrono::nanoseconds now) {
    if (now < next_expiry_) return;
    next_expiry_ = now + std::chrono::seconds(5);
    while (!bodies_.empty() && !bodies_.front().used)
        drop_oldest();
    for (Body& body : bodies_)
        body.used = false;
    pool_.sweep();
}

}  // namespace quorate::cluster
