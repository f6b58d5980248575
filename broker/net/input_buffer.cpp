#include "broker/net/input_buffer.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace quorate::broker {
namespace {

// Memory follows what a peer has sent, not what it announces.
bool justifies(std::size_t held, std::size_t capacity) {
    return capacity <= 4 * held + 4'096;
}

}  // namespace

void InputBuffer::reallocate(ByteView bytes, std::size_t capacity) {
    SharedBytes block = SharedBytes::uninitialized(capacity);
    std::ranges::copy(bytes, block.writable());
    block_ = std::move(block);
    size_ = bytes.size();
}

void InputBuffer::keep(ByteView rest, std::size_t packet_size) {
    if (rest.empty()) return clear();
    packet_size_ = packet_size;
    const bool fits = rest.size() <= capacity() && justifies(rest.size(), capacity());
    const bool unmoved = rest.data() == view().data();
    if (fits && (unmoved || block_.sole_holder())) {
        if (!unmoved) std::memmove(block_.writable(), rest.data(), rest.size());
        size_ = rest.size();
        return;
    }
    reallocate(rest, justifies(rest.size(), packet_size) ? std::max(rest.size(), packet_size)
                                                         : rest.size());
}

void InputBuffer::append(ByteView bytes) {
    if (bytes.empty()) return;
    const std::size_t needed = size_ + bytes.size();
    if (needed > capacity()) {
        const bool whole = needed <= packet_size_ && justifies(needed, packet_size_);
        reallocate(view(), whole ? packet_size_ : std::max(needed, 2 * size_));
    }
    std::ranges::copy(bytes, block_.writable() + size_);
    size_ = needed;
}

std::span<std::byte> InputBuffer::room_for_packet() {
    if (!has_room_for_packet()) reallocate(view(), packet_size_);
    return {block_.writable() + size_, missing()};
}

}  // namespace quorate::broker
