#include "cluster/worker/publish/match_history.h"

#include <algorithm>
#include <iterator>

namespace quorate::cluster {
namespace {

// These estimates include the nodes of the maps.
constexpr uint64_t kStreamBytes = 192;
constexpr uint64_t kMessageBytes = 192;
constexpr std::size_t kSpareMax = 1024;

uint64_t size_of(const Receivers& receivers) {
    return receivers.shards.size() * sizeof(ShardId) + receivers.nodes.size() * sizeof(Incarnation);
}

void set_receivers(Receivers& out, mqtt::QoS qos, const Destinations& matched) {
    out.loops = matched.loops != 0;
    out.nodes = matched.nodes;
    out.shards.clear();
    for (const ShardRoute& route : matched.shards) {
        if (is_enqueued(qos, route)) out.shards.push_back(route.shard);
    }
    std::ranges::sort(out.shards);
    std::ranges::sort(out.nodes);
}

// Adds to `held` what it lacks of `wanted`, and returns that. All are ascending.
template <typename Id>
std::vector<Id> widen(std::vector<Id>& held, const std::vector<Id>& wanted) {
    std::vector<Id> added;
    std::ranges::set_difference(wanted, held, std::back_inserter(added));
    if (added.empty()) return added;
    const auto middle = held.insert(held.end(), added.begin(), added.end());
    std::ranges::inplace_merge(held, middle);
    return added;
}

Receivers widen(Receivers& held, const Receivers& wanted) {
    Receivers added{.loops = wanted.loops && !held.loops,
                    .shards = widen(held.shards, wanted.shards),
                    .nodes = widen(held.nodes, wanted.nodes)};
    held.loops = held.loops || wanted.loops;
    return added;
}

bool is_settled(OutboxNumber number, const OutboxSource& source) {
    return number <= source.high && !std::ranges::binary_search(source.unfinished, number);
}

}  // namespace

void MatchHistory::erase(Stream& stream, Topics::iterator at) {
    auto topic = stream.topics.extract(at);
    auto message = stream.sent.extract({topic.mapped(), topic.key()});
    stream.bytes -= kMessageBytes + size_of(message.mapped());
    if (spare_.size() < kSpareMax) spare_.emplace_back(std::move(topic), std::move(message));
}

MatchHistory::Sent::iterator MatchHistory::insert(Stream& stream, OutboxNumber number,
                                                  uint64_t topic) {
    if (spare_.empty()) {
        stream.topics.emplace(number, topic);
        return stream.sent.try_emplace({topic, number}).first;
    }
    auto [by_number, by_topic] = std::move(spare_.back());
    spare_.pop_back();
    by_number.key() = number;
    by_number.mapped() = topic;
    by_topic.key() = {topic, number};
    stream.topics.insert(stream.topics.end(), std::move(by_number));
    return stream.sent.insert(stream.sent.end(), std::move(by_topic));
}

std::vector<Tombstone> MatchHistory::add(const OutboxSource& source, uint64_t topic, mqtt::QoS qos,
                                         const Destinations& matched) {
    Stream& stream = streams_[source.stream];
    bytes_ -= stream.bytes;
    stream.bytes = std::max(stream.bytes, kStreamBytes);
    stream.used = ++uses_;
    while (!stream.topics.empty() && is_settled(stream.topics.begin()->first, source))
        erase(stream, stream.topics.begin());

    // Any match of a resent message finds all to whom it is owed, so the newest one counts.
    if (const auto known = stream.topics.find(source.number); known != stream.topics.end())
        erase(stream, known);
    auto at = insert(stream, source.number, topic);
    Receivers& receivers = at->second;
    set_receivers(receivers, qos, matched);
    stream.bytes += kMessageBytes + size_of(receivers);

    std::vector<Tombstone> tombstones;
    while (at != stream.sent.begin() && (--at)->first.first == topic) {
        Receivers skipped = widen(at->second, receivers);
        if (skipped.empty()) break;
        stream.bytes += size_of(skipped);
        const OutboxNumber number = at->first.second;
        if (!is_settled(number, source)) tombstones.push_back({number, std::move(skipped)});
    }
    bytes_ += stream.bytes;
    if (bytes_ > bytes_max_) evict();
    return tombstones;
}

void MatchHistory::forget(ShardId shard) {
    std::erase_if(streams_, [&](const auto& entry) {
        const bool gone = entry.first.target.shard == shard;
        if (gone) bytes_ -= entry.second.bytes;
        return gone;
    });
}

// It frees a quarter at a time, so that not every message pays for the sort.
void MatchHistory::evict() {
    std::vector<std::pair<uint64_t, OutboxStream>> by_use;
    by_use.reserve(streams_.size());
    for (const auto& [name, stream] : streams_)
        by_use.emplace_back(stream.used, name);
    std::ranges::sort(by_use);
    for (const auto& [used, name] : by_use) {
        if (bytes_ <= bytes_max_ / 4 * 3) return;
        bytes_ -= streams_.extract(name).mapped().bytes;
    }
}

}  // namespace quorate::cluster
