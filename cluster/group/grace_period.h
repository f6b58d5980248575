// The time in which a node expects workers and disks, its own or a peer's, to pause for a large
// message.
//
// Copying, hashing and writing hundreds of megabytes takes longer than an election timeout. A node
// that begins such work tells the others. Until the period ends, election timeouts are longer and
// slow log writes do not mark the disk as slow. Only failure detection depends on the period;
// safety does not.
//
//     notice: [7 u8][size of the message u32]
//
// Thread: any; time is an argument. Owner: the GroupPost. Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::cluster {

class GracePeriod {
  public:
    using Time = std::chrono::nanoseconds;

    static constexpr uint8_t kNotice = 7;  // the first byte of an item
    // Smaller messages start no period.
    static constexpr std::size_t kBytesMin = std::size_t{8} << 20U;
    // During the period, election timeouts are multiplied by this factor.
    static constexpr uint32_t kTimeoutFactor = 10;

    // Extends the period for work on a message of this size that begins now. Returns false, and
    // changes nothing, if the period would grow too little to be worth telling the other nodes.
    bool extend(Time now, std::size_t bytes);
    // Returns the end of the period, or 0 if there has been none.
    [[nodiscard]] Time until() const { return until_.load(std::memory_order_relaxed); }

    [[nodiscard]] static std::string encode_notice(std::size_t bytes);
    [[nodiscard]] static std::optional<std::size_t> decode_notice(std::string_view item);

  private:
    std::atomic<Time> until_{Time(0)};
};

}  // namespace quorate::cluster
