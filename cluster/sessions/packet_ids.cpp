#include "cluster/sessions/packet_ids.h"

#include <algorithm>
#include <iterator>

namespace quorate::cluster {
namespace {

PacketId id_at(uint64_t position) {
    return PacketId(static_cast<uint16_t>(1 + position % PacketIds::kCount));
}

}  // namespace

uint64_t PacketIds::position(MessageNumber number) const {
    const auto after = std::ranges::upper_bound(runs_, number, {}, &Run::from);
    return number.value() + (after == runs_.begin() ? 0 : std::prev(after)->offset);
}

PacketId PacketIds::of(MessageNumber number) const {
    const auto found = pinned_.find(number);
    return found != pinned_.end() ? found->second : id_at(position(number));
}

bool PacketIds::collides(MessageNumber number) const {
    return pinned_ids_.contains(id_at(position(number)));
}

void PacketIds::skip(MessageNumber number) {
    if (runs_.empty() || runs_.back().from != number)
        runs_.push_back({number, runs_.empty() ? 0 : runs_.back().offset});
    ++runs_.back().offset;
}

void PacketIds::pin(MessageNumber number) {
    const PacketId id = id_at(position(number));
    pinned_.emplace(number, id);
    pinned_ids_.insert(id);
}

void PacketIds::unpin(MessageNumber number) {
    const auto found = pinned_.find(number);
    pinned_ids_.erase(found->second);
    pinned_.erase(found);
}

void PacketIds::forget_below(MessageNumber first) {
    const auto after = std::ranges::upper_bound(runs_, first, {}, &Run::from);
    if (after != runs_.begin()) runs_.erase(runs_.begin(), std::prev(after));
}

void PacketIds::write(RecordWriter& out) const {
    out.u32(static_cast<uint32_t>(runs_.size()));
    for (const Run& run : runs_) {
        out.id(run.from);
        out.u64(run.offset);
    }
    out.u32(static_cast<uint32_t>(pinned_.size()));
    for (const auto& [number, id] : pinned_) {
        out.id(number);
        out.id(id);
    }
}

bool PacketIds::read(RecordReader& in) {
    for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
        const Run run{in.id<MessageNumber>(), in.u64()};
        const bool rises =
            runs_.empty() || (run.from > runs_.back().from && run.offset > runs_.back().offset);
        if (!rises) return false;
        runs_.push_back(run);
    }
    for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
        const auto number = in.id<MessageNumber>();
        const auto id = in.id<PacketId>();
        const bool distinct = pinned_.emplace(number, id).second && pinned_ids_.insert(id).second;
        if (!distinct || id.value() == 0) return false;
    }
    return !in.failed();
}

}  // namespace quorate::cluster
