// Decides whether a leader still takes the outputs of SQL rules while the disk is full.
//
// A rule's backlog may be what fills the disk, and only a Forward removes it. Whether its outputs
// will stay in queues is not known beforehand. So rules go on while the node stores no more than it
// did at their first Forward on the full disk.
//
// Pure. Thread: the shard's worker. Owner: the shard's runner. Errors: none.
#pragma once

#include <cstdint>
#include <optional>

namespace quorate::cluster {

class ForwardAllowance {
  public:
    // Leaves room for messages that were accepted before the disk became full, and arrive later.
    static constexpr uint64_t kSlackBytes = uint64_t{256} << 10U;

    [[nodiscard]] bool admits(uint64_t stored_bytes) {
        if (!stored_bytes_max_) stored_bytes_max_ = stored_bytes + kSlackBytes;
        return stored_bytes <= *stored_bytes_max_;
    }
    [[nodiscard]] bool in_use() const { return stored_bytes_max_.has_value(); }
    // Call it when the disk has room again.
    void reset() { stored_bytes_max_.reset(); }

  private:
    std::optional<uint64_t> stored_bytes_max_;
};

}  // namespace quorate::cluster
