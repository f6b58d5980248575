// The shared blocks that the pending queues of one loop refer to, so that each counts once against
// the node's budget although it counts in full against the limits of every queue.
//
// Thread: the loop's. Owner: ChannelContext; pending queues keep it up to date. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

namespace quorate::broker {

class QueuedBlocks {
  public:
    enum class Kind : uint8_t {
        Message,  // flat
        Payload,  // of the loop's PayloadPool
    };

    // `block` stays in place from add() until its remove().
    void add(std::string_view block, Kind kind) {
        if (block.size() >= kBytesMin) count(block, kind);
    }
    void remove(std::string_view block) {
        if (block.size() >= kBytesMin) uncount(block);
    }

    // How many share the cost of a block.
    [[nodiscard]] uint64_t holders(std::string_view block) const {
        return block.size() >= kBytesMin ? blocks_.at(block.data()).references : 1;
    }
    // What the queues count for each reference to a block after the first.
    [[nodiscard]] uint64_t repeated_bytes() const { return repeated_bytes_; }
    // Of blocks of Kind::Payload, each once.
    [[nodiscard]] uint64_t payload_bytes() const { return payload_bytes_; }

  private:
    // A smaller block counts for each queue, which keeps small messages out of the table.
    static constexpr std::size_t kBytesMin = 512;

    struct Use {
        uint64_t references = 0;
        Kind kind = Kind::Message;
    };
    void count(std::string_view block, Kind kind);
    void uncount(std::string_view block);

    std::unordered_map<const char*, Use> blocks_;
    uint64_t repeated_bytes_ = 0;
    uint64_t payload_bytes_ = 0;
};

}  // namespace quorate::broker
