#include "broker/edge/quic/send_buffer.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::quic {

std::byte* SendBuffer::prepare(std::size_t size) {
    if (tail_ == nullptr) {
        head_ = tail_ = cursor_ = pool_.take(size, 0);
        cursor_at_ = 0;
    } else if (tail_->capacity == 0) {
        tail_->next = pool_.take(size, ChunkPool::kOversized);
        tail_ = tail_->next;
    } else if (tail_->capacity - tail_->end < size) {
        // Only a backlog gets large chunks, not a trickle that always has something in flight.
        const std::size_t size_class = size_ < ChunkPool::kChunkBytes[1] ? 0 : 2;
        tail_->next = pool_.take(size, size_class);
        tail_ = tail_->next;
    }
    return tail_->storage() + tail_->end;
}

void SendBuffer::commit(std::size_t size) {
    if (size == 0) return;
    DASSERT(tail_ != nullptr && tail_->end + size <= tail_->capacity, "commit beyond prepare");
    tail_->end += size;
    size_ += size;
    unsent_ += size;
}

void SendBuffer::append_shared(SharedBytes bytes) {
    size_ += bytes.size();
    unsent_ += bytes.size();
    shared_size_ += bytes.size();
    OutputChunk* const chunk = pool_.take_shared(std::move(bytes));
    if (tail_ == nullptr) {
        head_ = cursor_ = chunk;
        cursor_at_ = 0;
    } else {
        tail_->next = chunk;
    }
    tail_ = chunk;
}

std::size_t SendBuffer::peek(std::span<ByteView> into) const {
    std::size_t count = 0;
    std::size_t at = cursor_at_;
    for (const OutputChunk* chunk = cursor_; chunk != nullptr && count < into.size();
         chunk = chunk->next) {
        if (at < chunk->end) into[count++] = {chunk->data + at, chunk->end - at};
        at = 0;
    }
    return count;
}

void SendBuffer::mark_sent(std::size_t size) {
    ASSERT(size <= unsent_, "more sent than there is");
    unsent_ -= size;
    cursor_at_ += size;
    while (size > 0 && cursor_at_ > cursor_->end) {
        cursor_at_ -= cursor_->end;
        cursor_ = cursor_->next;
    }
}

void SendBuffer::acknowledge(std::size_t size) {
    ASSERT(size <= size_ - unsent_, "more acknowledged than was sent");
    size_ -= size;
    while (head_ != nullptr) {
        const std::size_t here = std::min(size, head_->end - head_->begin);
        head_->begin += here;
        if (head_->capacity == 0) shared_size_ -= here;
        size -= here;
        if (head_->begin < head_->end) return;
        if (cursor_ == head_) {
            cursor_ = head_->next;
            cursor_at_ = 0;
        }
        pool_.give_back(std::exchange(head_, head_->next));
    }
    tail_ = nullptr;
}

void SendBuffer::clear() {
    while (head_ != nullptr)
        pool_.give_back(std::exchange(head_, head_->next));
    tail_ = cursor_ = nullptr;
    cursor_at_ = size_ = unsent_ = shared_size_ = 0;
}

}  // namespace quorate::broker::quic
