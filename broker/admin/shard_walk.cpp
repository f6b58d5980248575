#include "broker/admin/shard_walk.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/shards.pb.h>

#include "proto/base/hex.h"

namespace quorate::broker {

std::string ListPart::name() const {
    return node == NodeId() ? "shard-" + std::to_string(shard.value())
                            : "node-" + std::to_string(node.value());
}

void ListPart::name_missing(const std::string& why, MissingParts& out) const {
    const std::string own = name();
    if (std::ranges::contains(out, own, &v1::MissingPart::part)) return;
    v1::MissingPart& added = *out.Add();
    added.set_part(own);
    added.set_why(why);
}

ShardWalk::ShardWalk(uint32_t shards, uint32_t limit, const std::vector<NodeId>& nodes)
    : shards_(shards), limit_(limit) {
    for (uint32_t shard = 0; shard < shards; ++shard)
        parts_.push_back({.shard = ShardId(shard)});
    for (const NodeId node : nodes)
        parts_.push_back({.node = node});
}

bool ShardWalk::resume(const ListPart& part, std::string after) {
    at_ = static_cast<std::size_t>(std::ranges::find(parts_, part) - parts_.begin());
    after_ = std::move(after);
    return !ended();
}

bool ShardWalk::resume(std::string_view cursor) {
    if (cursor.empty()) return true;
    const std::size_t colon = cursor.find(':');
    if (colon == std::string_view::npos) return false;
    const auto part = std::ranges::find(parts_, cursor.substr(0, colon), &ListPart::name);
    auto place = decode_hex(cursor.substr(colon + 1));
    return part != parts_.end() && place && resume(*part, std::move(*place));
}

std::string ShardWalk::cursor() const {
    return ended() ? "" : part().name() + ":" + encode_hex(after_);
}

bool ShardWalk::needs_all_shards() const {
    if (at_ + 1 >= shards_) return false;
    if (limit_ == 0) return true;
    // The first part may have been only the end of a shard.
    if (passed_ < 3) return false;
    const uint64_t expected = (uint64_t{entries_} + 1) * (shards_ - at_) / (passed_ - 1);
    return expected <= uint64_t{room()} * 2;
}

void ShardWalk::advance(std::string next, int entries) {
    entries_ += static_cast<uint32_t>(entries);
    after_ = std::move(next);
    if (!after_.empty()) return;
    ++at_;
    ++passed_;
}

}  // namespace quorate::broker
