#include "broker/mqtt/queued_blocks.h"

#include "proto/base/assert.h"

namespace quorate::broker {

void QueuedBlocks::count(std::string_view block, Kind kind) {
    Use& use = blocks_[block.data()];
    if (use.references++ > 0) {
        repeated_bytes_ += block.size();
        return;
    }
    use.kind = kind;
    if (kind == Kind::Payload) payload_bytes_ += block.size();
}

void QueuedBlocks::uncount(std::string_view block) {
    const auto found = blocks_.find(block.data());
    ASSERT(found != blocks_.end(), "a block is removed as often as it was added");
    if (--found->second.references > 0) {
        repeated_bytes_ -= block.size();
        return;
    }
    if (found->second.kind == Kind::Payload) payload_bytes_ -= block.size();
    blocks_.erase(found);
}

}  // namespace quorate::broker
