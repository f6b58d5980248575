// Makes the origins of the messages that one loop takes from its clients.
//
// Thread: the loop's. Owner: the front-end. Errors: none. A result is valid until the next call.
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

    // Of the connectors whose filters these are; see FrontEndOptions::origin_filters. Not null.
    [[nodiscard]] Need need(const Filters& filters, std::string_view topic);
    // For administrators. The clock is read once for each value of `now`.
    [[nodiscard]] std::string_view brief(const Client& client, LoopTime now);
    // For connectors, which need whole names, and a different time for each message.
    [[nodiscard]] std::string_view exact(const Client& client, std::string_view birth);
    // For a rule's output, which keeps the time and the sender of its input. An empty `birth` keeps
    // that of the input too.
    [[nodiscard]] std::string_view inherited(std::string_view of_input, bool exact,
                                             std::string_view birth,
                                             std::optional<uint32_t> rule_shard);

  private:
    // The hashes of recent topics that match none of `filters_`, so that they pay for no match.
    std::vector<uint64_t> unmatched_;
    Filters filters_;
    LoopTime read_at_{-1};
    uint64_t wall_us_ = 0;  // as of read_at_
    ClientKey brief_of_;
    std::string brief_;
    std::string exact_;
};

}  // namespace quorate::broker
