#include "broker/frontend/sparkplug/death_times.h"

#include <utility>

#include "proto/sparkplug/payload.h"
#include "proto/sparkplug/topic.h"

namespace quorate::broker {

std::optional<std::string> DeathTimes::replace(const mqtt::MessageView& will,
                                               std::chrono::microseconds wall) {
    // An NDEATH holds one metric. A large payload would hold up the shard's worker.
    constexpr std::size_t kPayloadBytesMax = 64 << 10;
    if (!enabled_.load(std::memory_order_relaxed)) return std::nullopt;
    const auto topic = sparkplug::parse_topic(will.topic);
    if (!topic || topic->type != sparkplug::MessageType::NDeath) return std::nullopt;
    // An empty will may be meant to delete a retained message.
    if (will.payload.empty() || will.payload.size() > kPayloadBytesMax) return std::nullopt;
    const auto now = std::chrono::duration_cast<std::chrono::milliseconds>(wall);
    auto payload = sparkplug::with_timestamp(will.payload, static_cast<uint64_t>(now.count()));
    if (!payload.ok()) return std::nullopt;
    replaced_.fetch_add(1, std::memory_order_relaxed);
    return std::move(payload).value();
}

}  // namespace quorate::broker
