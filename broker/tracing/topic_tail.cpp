#include "broker/tracing/topic_tail.h"

#include <algorithm>
#include <chrono>

#include <quorate/v1/inspect.pb.h>

#include "proto/sparkplug/topic.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kKeptOverheadBytes = 48;
// Looking at a message costs 1. A value costs more, since it is sent on and decoded.
constexpr std::size_t kTailValueCost = 20;
constexpr std::size_t kTailBytesPerCost = 64;
constexpr int64_t kTailCreditPerTake = 2'000;
constexpr int64_t kTailCreditMax = 100'000;
// In a set of topics, one bit stands for births and each other bit for a hash value.
constexpr uint64_t kBirthsBit = uint64_t{1} << 63U;
constexpr uint64_t kAllTopics = ~uint64_t{0};

uint64_t topic_bit(std::string_view topic) {
    return uint64_t{1} << (std::hash<std::string_view>{}(topic) % 63);
}

uint64_t wall_microseconds() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<uint64_t>(
        std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

}  // namespace

// A tail also begins anew when its node has restarted, or was not asked for too long.
TopicTail::TopicTail(std::string prefix, bool exact, bool may_sample)
    : prefix_(std::move(prefix)), exact_(exact), may_sample_(may_sample), credit_(kTailCreditMax) {
    add_gap();
}

uint64_t TopicTail::wanted() const {
    if (credit_ <= 0) return kBirthsBit;
    return exact_ ? kBirthsBit | topic_bit(prefix_) : kAllTopics;
}

bool TopicTail::may_want(uint64_t wanted, std::string_view topic) {
    if (wanted == kAllTopics) return true;
    if (topic.starts_with(sparkplug::kNamespace) && topic.find("BIRTH/") != std::string_view::npos)
        return wanted != 0;
    return (wanted & ~kBirthsBit) != 0 && (wanted & topic_bit(topic)) != 0;
}

void TopicTail::spend(std::size_t cost) {
    if (may_sample_ && credit_ > 0) credit_ -= static_cast<int64_t>(cost);
}

bool TopicTail::covers(std::string_view topic) const {
    if (exact_) return topic == prefix_;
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
    if (credit_ <= 0 && !birth) return;
    if (!covers(message.topic)) {
        if (!exact_) spend(1);
        // A birth elsewhere may give new aliases to a topic that is watched.
        if (!birth || !prefix_.starts_with(sparkplug::kNamespace)) return;
        const std::size_t group_end = sparkplug::kNamespace.size() + parsed->group.size() + 1;
        if (!prefix_.starts_with(message.topic.substr(0, group_end))) return;
    }
    const bool whole = parsed && message.payload.size() <= kPayloadBytesMax;
    const std::size_t preview_bytes = exact_ ? kExactPreviewBytes : kPreviewBytes;
    const std::string_view payload =
        whole ? message.payload : message.payload.substr(0, preview_bytes);
    spend(1 + payload.size() / kTailBytesPerCost);
    std::size_t at = kept_.size();
    if (const auto found = previews_.find(message.topic); found != previews_.end()) {
        at = found->second;
    } else if (bytes_ >= kBytesMax) {
        ++dropped_;
        if (birth) add_gap();
        return;
    } else {
        bytes_ +=
            kKeptOverheadBytes + message.topic.size() + (whole ? payload.size() : preview_bytes);
        spend(kTailValueCost);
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
    out.set_sampled(credit_ <= 0);
    credit_ = std::min(credit_ + kTailCreditPerTake, kTailCreditMax);
    kept_.clear();
    previews_.clear();
    bytes_ = 0;
}

}  // namespace quorate::broker
