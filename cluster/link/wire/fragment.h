// Fragments: how an item above kItemBytesMax crosses a link.
//
//     [6 u8][size of the item u32][offset u32][bytes]
//
// The fragments of an item follow each other in one stream, in the item's place, so the order of
// items is kept. Pure. *Thread*: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/bytes.h"

namespace quorate::link {

// The first byte of a fragment. No other item may begin with it.
inline constexpr uint8_t kFragment = 6;
inline constexpr std::size_t kFragmentBytes = std::size_t{256} << 10U;
// This has room for MQTT's largest packet, plus whatever shares a batch or a Raft message with it.
inline constexpr std::size_t kLargeItemBytesMax = std::size_t{260} << 20U;

// An item that consists of `head` followed by `tail`. Items for several peers can share the tail.
struct LargeItem {
    std::string head;
    SharedBytes tail{};
    uint64_t key = 0;  // equal for an item and its retransmissions; 0: no key

    [[nodiscard]] std::size_t size() const { return head.size() + tail.size(); }
};

class Fragmenter {
  public:
    // Requires: the item has 1 to kLargeItemBytesMax bytes.
    explicit Fragmenter(LargeItem item) : item_(std::move(item)) {}

    // Appends the next fragment, with at most `bytes_max` of the item, to a batch.
    // Requires: !done(), and bytes_max > 0.
    void append_next(std::string& batch, std::size_t bytes_max = kFragmentBytes);
    [[nodiscard]] bool done() const { return offset_ == item_.size(); }
    [[nodiscard]] const LargeItem& item() const { return item_; }

  private:
    LargeItem item_;
    std::size_t offset_ = 0;
};

// Joins the fragments of one stream. It holds at most one incomplete item.
class Reassembler {
  public:
    enum class Step : uint8_t {
        More,       // fragments are missing
        Complete,   // take() returns the item
        Skipped,    // this was the last fragment of an item that was not admitted
        Malformed,  // invalid, out of sequence or too large; the incomplete item is discarded
    };
    // Returns whether there is memory for an item of this size. Called at its first fragment.
    using Admit = std::function<bool(std::size_t bytes)>;

    [[nodiscard]] Step add(std::string_view fragment, const Admit& admit);
    [[nodiscard]] std::string take() { return std::exchange(item_, {}); }

  private:
    void reset();

    std::string item_;
    uint32_t size_ = 0;  // 0: between items
    uint32_t received_ = 0;
    bool admitted_ = false;
};

}  // namespace quorate::link
