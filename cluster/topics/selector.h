// Selects the topics that a route to a shard is for: some residues of hash64(topic), or all topics.
//
// It spares the shards of a connector's other partitions a message that they would discard. Like
// the route itself it may take too much, but never too little, because the shard matches again.
//
// Pure value. Thread: any. Errors: read() fails its reader on malformed bytes. Spec: rules R-4.
#pragma once

#include <array>
#include <cstdint>

#include "proto/base/bytes.h"

namespace quorate::cluster {

class Selector {
  public:
    static constexpr uint32_t kModulusMax = 64;  // part of the stored format

    // Takes all topics.
    Selector() = default;
    // Takes all topics if there are more than kModulusMax partitions.
    // Requires: partition < partitions.
    [[nodiscard]] static Selector of_partition(uint32_t partition, uint32_t partitions);

    // Takes what either takes, or all topics if the moduli have no common multiple up to
    // kModulusMax.
    [[nodiscard]] Selector united(const Selector& other) const;

    [[nodiscard]] bool takes_all() const { return modulus_ == 1; }
    [[nodiscard]] bool takes(uint64_t topic_hash) const {
        const uint64_t residue = topic_hash % modulus_;
        return (mask_[residue / 8] >> (residue % 8) & 1) != 0;
    }

    bool operator==(const Selector&) const = default;

    // Requires: !takes_all(), which formats express by leaving the selector out.
    void write(RecordWriter& out) const;
    [[nodiscard]] static Selector read(RecordReader& in);

  private:
    Selector(uint32_t modulus, uint64_t mask);
    // Returns a mask whose bit r is set if the selector takes the hashes with residue r. Requires:
    // `modulus` is a multiple of modulus_.
    [[nodiscard]] uint64_t mask_for(uint32_t modulus) const;

    // Bytes avoid the padding of a uint64_t, which matters with one selector for each filter.
    std::array<uint8_t, 8> mask_{1};
    uint8_t modulus_ = 1;
};

}  // namespace quorate::cluster
