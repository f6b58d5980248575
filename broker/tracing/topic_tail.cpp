#include "broker/tracing/topic_tail.h"

#include <chrono>

#include <quorate/v1/inspect.pb.h>

#include "proto/sparkplug/topic.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kKeptOverheadBytes = 48;

uint64_t wall_microseconds() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

}  // namespace

// A tail also begins anew when its node has restarted, or was not asked for too long.
TopicTail::TopicTail(std::string prefix) : prefix_(std::move(prefix)) {
    add_gap();
}

bool TopicTail::covers(std::string_view topic) const {
    if (!topic.starts_with(prefix_)) return false;
    return prefix_.empty() || prefix_.ends_with('/') || topic.size() == prefix_.size() ||
           topic[prefix_.size()] == '/';
}

void TopicTail::add_gap() {
    if (kept_.empty() || !kept_.back().topic.empty())
        kept_.push_back({.at_us = wall_microseconds()});
}

void TopicTail::add(const mqtt::MessageView& message) {
    const auto parsed = sparkplug::parse_topic(message.topic);
    const bool birth = parsed && parsed->birth();
    if (!covers(message.topic)) {
        // A birth elsewhere may give new aliases to a topic that is watched.
        if (!birth || !prefix_.starts_with(sparkplug::kNamespace)) return;
        const std::size_t group_end = sparkplug::kNamespace.size() + parsed->group.size() + 1;
        if (!prefix_.starts_with(message.topic.substr(0, group_end))) return;
    }
    const bool whole = parsed && message.payload.size() <= kPayloadBytesMax;
    const std::string_view payload =
        whole ? message.payload : message.payload.substr(0, kPreviewBytes);
    std::size_t at = kept_.size();
    if (const auto found = previews_.find(message.topic); found != previews_.end()) {
        at = found->second;
    } else if (bytes_ >= kBytesMax) {
        ++dropped_;
        if (birth) add_gap();
        return;
    } else {
        bytes_ +=
            kKeptOverheadBytes + message.topic.size() + (whole ? payload.size() : kPreviewBytes);
        kept_.push_back({.topic = std::string(message.topic)});
        if (!parsed) previews_.emplace(message.topic, at);
    }
    Kept& kept = kept_[at];
    kept.payload = payload;
    kept.qos = message.qos;
    kept.bytes = message.payload.size();
    kept.at_us = wall_microseconds();
    ++kept.messages;
}

void TopicTail::take(v1::TopicTailPart& out) {
    for (Kept& kept : kept_) {
        v1::TopicMessage& added = *out.add_messages();
        added.set_gap(kept.topic.empty());
        added.set_unwatched(!covers(kept.topic));
        added.set_topic(std::move(kept.topic));
        added.set_payload(std::move(kept.payload));
        added.set_qos(static_cast<uint32_t>(kept.qos));
        added.set_bytes(kept.bytes);
        added.set_at_us(kept.at_us);
        added.set_messages(kept.messages);
    }
    out.set_dropped(std::exchange(dropped_, 0));
    kept_.clear();
    previews_.clear();
    bytes_ = 0;
}

}  // namespace quorate::broker
