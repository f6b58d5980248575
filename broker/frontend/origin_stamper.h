// Encodes the origin (arrival time and sender) of the messages that one event loop receives.
//
// Thread: the event loop's. Owner: the front-end. Errors: none. A returned view is valid until the
// next call.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/frontend/client.h"
#include "proto/mqtt/filter_tree.h"

namespace quorate::broker {

class OriginStamper {
  public:
    using Filters = std::shared_ptr<const mqtt::FilterTree<bool>>;
    enum class Need : uint8_t { None, Origin, OriginAndBirth };

    // Returns what the connectors with these filters need for a message of this topic; see
    // FrontEndOptions::origin_filters. Requires: `filters` is not null.
    [[nodiscard]] Need need(const Filters& filters, std::string_view topic);
    // Returns a size-bounded origin for administrators. It reads the clock once per value of `now`.
    [[nodiscard]] std::string_view brief(const Client& client, LoopTime now);
    // Returns an origin for connectors, which need whole names and each message's own time.
    [[nodiscard]] std::string_view exact(const Client& client, std::string_view birth);
    // Returns the origin of a rule's output, which keeps the time and the sender of its input. An
    // exact origin also keeps the input's birth if `birth` is empty.
    [[nodiscard]] std::string_view inherited(std::string_view of_input, bool exact,
                                             std::string_view birth, uint32_t rule_shard);

  private:
    // Caches the hashes of recent topics that match none of `filters_`, to skip matching them.
    std::vector<uint64_t> unmatched_;
    Filters filters_;
    LoopTime read_at_{-1};
    uint64_t wall_us_ = 0;   // the wall-clock time at read_at_
    uint64_t exact_us_ = 0;  // the time of the last exact origin
    ClientKey brief_of_;
    std::string brief_;
    std::string exact_;
};

}  // namespace quorate::broker
