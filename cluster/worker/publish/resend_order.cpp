#include "cluster/worker/publish/resend_order.h"

#include <algorithm>

namespace quorate::cluster {

Audience Audience::of(mqtt::QoS qos, const Destinations& matched, const Tenure& owner) {
    Audience out{owner.term, matched.nodes, {}};
    // The route to the owner's own node outlasts its subscribers, and the message does not follow
    // it.
    std::erase(out.nodes, owner.node);
    if (matched.loops != 0) out.nodes.push_back(owner.node);
    for (const ShardRoute& route : matched.shards) {
        if (is_enqueued(qos, route)) out.shards.push_back(route.shard);
    }
    std::ranges::sort(out.nodes);
    std::ranges::sort(out.shards);
    return out;
}

// The term, the nodes with their count, and then a bit for each shard up to the highest.
std::string Audience::encode() const {
    std::string bytes;
    {
        RecordWriter out(bytes);
        out.id(term);
        out.u16(static_cast<uint16_t>(nodes.size()));
        for (const Incarnation node : nodes)
            out.id(node);
    }
    const std::size_t bits = bytes.size();
    for (const ShardId shard : shards) {
        bytes.resize(bits + shard.value() / 8 + 1);
        const unsigned before = static_cast<uint8_t>(bytes.back());
        bytes.back() = static_cast<char>(before | 1U << shard.value() % 8);
    }
    return bytes;
}

Audience Audience::decode(std::string_view bytes) {
    RecordReader in(bytes);
    Audience out;
    out.term = in.id<Term>();
    for (uint16_t left = in.u16(); left > 0 && !in.failed(); --left)
        out.nodes.push_back(in.id<Incarnation>());
    for (uint32_t first = 0; !in.failed() && !in.rest().empty(); first += 8) {
        const unsigned bits = in.u8();
        for (uint32_t bit = 0; bit < 8; ++bit) {
            if ((bits >> bit & 1U) != 0) out.shards.emplace_back(first + bit);
        }
    }
    return out;
}

void Audience::narrow(Destinations& matched, mqtt::QoS qos, Incarnation self) const {
    if (!std::ranges::binary_search(nodes, self)) matched.loops = 0;
    std::erase_if(matched.nodes,
                  [this](Incarnation node) { return !std::ranges::binary_search(nodes, node); });
    std::erase_if(matched.shards, [&](const ShardRoute& route) {
        return !is_enqueued(qos, route) || !std::ranges::binary_search(shards, route.shard);
    });
}

bool ShownTopics::resend(ShardId shard, uint64_t topic, const OutboxStream& stream) {
    uint16_t& by = slot(shard, topic);
    if (by == kShown) return false;
    auto& streams = shards_.at(shard).streams;
    if (streams.size() < kSlots)
        streams.try_emplace(stream, static_cast<uint16_t>(streams.size() + 1));
    const auto found = streams.find(stream);
    const bool alone = found != streams.end() && (by == 0 || by == found->second);
    by = alone ? found->second : kShown;
    return alone;
}

}  // namespace quorate::cluster
