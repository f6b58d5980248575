#include "broker/metrics/retained_watch.h"

#include "cluster/runtime/cluster.h"
#include "proto/mqtt/publisher.h"

namespace quorate::broker {

std::optional<LimitEvent> RetainedWatch::note(const RetainedCounts& counts,
                                              std::string_view client_id, uint64_t publisher) {
    constexpr int kLooks = 3;
    client_id_ = client_id;
    user_ = mqtt::publishing_user(publisher);
    auto event = limit_reached(counts);
    looks_left_ = event ? 0 : kLooks;
    return event;
}

std::optional<LimitEvent> RetainedWatch::look_again(const RetainedCounts& counts) {
    if (looks_left_ == 0) return std::nullopt;
    auto event = limit_reached(counts);
    looks_left_ = event ? 0 : looks_left_ - 1;
    return event;
}

std::optional<LimitEvent> RetainedWatch::limit_reached(const RetainedCounts& counts) const {
    constexpr LogMessage kMessage{"retained_limit_reached",
                                  "retained limit reached: messages to new topics are refused"};
    const int64_t topics =
        counts.topics != nullptr ? counts.topics->load(std::memory_order_relaxed) : -1;
    if (topics >= 0 && static_cast<uint64_t>(topics) >= counts.topics_max) {
        return LimitEvent{kMessage, client_id_, "mqtt.retained_max"};
    }
    if (counts.users != nullptr && counts.user_topics_max != 0 && user_ != 0 &&
        counts.users->retained(user_) >= counts.user_topics_max) {
        return LimitEvent{kMessage, client_id_, "mqtt.retained_max_per_user"};
    }
    return std::nullopt;
}

}  // namespace quorate::broker
