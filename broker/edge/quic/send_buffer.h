// The output of a stream. ngtcp2 retransmits from these bytes, so they stay in place until they are
// acknowledged.
//
// Thread: one loop. Not bounded by itself: the channel looks at size().
#pragma once

#include <cstddef>
#include <span>

#include "broker/net/output_buffer.h"

namespace quorate::broker::quic {

class SendBuffer {
  public:
    explicit SendBuffer(ChunkPool& pool) : pool_(pool) {}
    ~SendBuffer() { clear(); }
    SendBuffer(const SendBuffer&) = delete;
    SendBuffer& operator=(const SendBuffer&) = delete;

    // As in OutputBuffer.
    [[nodiscard]] std::byte* prepare(std::size_t size);
    void commit(std::size_t size);
    void append_shared(SharedBytes bytes);
    [[nodiscard]] std::size_t shared_size() const { return shared_size_; }

    // Unsent and unacknowledged bytes.
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] std::size_t unsent() const { return unsent_; }
    // The first unsent pieces. Returns how many were filled.
    [[nodiscard]] std::size_t peek(std::span<ByteView> into) const;
    void mark_sent(std::size_t size);
    // Frees the oldest sent bytes.
    void acknowledge(std::size_t size);
    void clear();

  private:
    ChunkPool& pool_;
    OutputChunk* head_ = nullptr;
    OutputChunk* tail_ = nullptr;
    OutputChunk* cursor_ = nullptr;  // the unsent bytes begin in it, or at its end
    std::size_t cursor_at_ = 0;
    std::size_t size_ = 0;
    std::size_t unsent_ = 0;
    std::size_t shared_size_ = 0;
};

}  // namespace quorate::broker::quic
