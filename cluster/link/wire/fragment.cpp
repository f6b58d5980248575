#include "cluster/link/wire/fragment.h"

#include "cluster/link/wire/batch.h"
#include "proto/base/assert.h"

namespace quorate::link {

void Fragmenter::append_next(std::string& batch, std::size_t bytes_max) {
    ASSERT(!done() && bytes_max > 0, "a fragment has a byte of its item");
    const std::string_view rest = offset_ < item_.head.size()
                                      ? std::string_view(item_.head).substr(offset_)
                                      : item_.tail.text().substr(offset_ - item_.head.size());
    const std::string_view bytes = rest.substr(0, bytes_max);
    std::string header;
    RecordWriter out(header);
    out.u8(kFragment);
    out.u32(static_cast<uint32_t>(item_.size()));
    out.u32(static_cast<uint32_t>(offset_));
    append_item(batch, as_bytes(header), as_bytes(bytes));
    offset_ += bytes.size();
}

void Reassembler::reset() {
    std::string().swap(item_);
    size_ = received_ = 0;
}

Reassembler::Step Reassembler::add(std::string_view fragment, const Admit& admit) {
    RecordReader in(fragment);
    const uint8_t kind = in.u8();
    const uint32_t size = in.u32();
    const uint32_t offset = in.u32();
    const std::string_view bytes = in.rest();
    const bool follows = offset == received_ && (size_ == 0 || size == size_);
    if (in.failed() || kind != kFragment || !follows || size > kLargeItemBytesMax ||
        bytes.empty() || bytes.size() > size - offset) {
        reset();
        return Step::Malformed;
    }
    if (size_ == 0) {
        reset();
        size_ = size;
        admitted_ = admit(size);
        // Reserving takes only address space until the bytes arrive, and avoids copies on growth.
        if (admitted_) item_.reserve(size);
    }
    if (admitted_) item_.append(bytes);
    received_ += static_cast<uint32_t>(bytes.size());
    if (received_ < size_) return Step::More;
    size_ = received_ = 0;
    return admitted_ ? Step::Complete : Step::Skipped;
}

}  // namespace quorate::link
