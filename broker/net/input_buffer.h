// What a connection has received and its handler has not consumed.
//
// A large packet gets a block of its own size. The socket is read into it, and the packet's payload
// is delivered from it, so the process never copies that payload.
//
// Thread: one loop. Owner: a connection, which bounds it. It has no memory when it is empty, and
// after keep() at most four times what it holds. Errors: none.
#pragma once

#include <cstddef>
#include <span>

#include "proto/base/bytes.h"

namespace quorate::broker {

class InputBuffer {
  public:
    [[nodiscard]] ByteView view() const { return block_.view().first(size_); }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] bool empty() const { return size_ == 0; }
    [[nodiscard]] std::size_t capacity() const { return block_.size(); }
    // What view() lies in. Parts of it stay unchanged.
    [[nodiscard]] const SharedBytes& block() const { return block_; }

    // Makes `rest`, which may be the end of view(), all that it holds. `packet_size`: of a large
    // packet that begins there and is not complete; else 0.
    void keep(ByteView rest, std::size_t packet_size);
    void append(ByteView bytes);
    void clear() { *this = {}; }

    // What the large packet lacks.
    [[nodiscard]] std::size_t missing() const {
        return packet_size_ > size_ ? packet_size_ - size_ : 0;
    }
    [[nodiscard]] bool has_room_for_packet() const {
        return missing() > 0 && capacity() == packet_size_;
    }
    // The place of what is missing, allocated if need be. Requires: missing() > 0.
    [[nodiscard]] std::span<std::byte> room_for_packet();
    // So many bytes of that room were written.
    void commit(std::size_t bytes) { size_ += bytes; }

  private:
    void reallocate(ByteView bytes, std::size_t capacity);

    SharedBytes block_;
    std::size_t size_ = 0;
    std::size_t packet_size_ = 0;
};

}  // namespace quorate::broker
