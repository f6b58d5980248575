// The messages below one prefix that this node has accepted, until whoever watches comes for them.
//
// Thread: any, one at a time. Owner: the TraceHub. Errors: none.
// Bounded: about kBytesMax and one message; what has no room is counted. A Sparkplug message is
// kept whole and in order, since it holds only some metrics. Of any other topic, only a preview of
// the last message is kept.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/mqtt/message.h"

namespace quorate::v1 {
class TopicTailPart;
}

namespace quorate::broker {

// Of a payload in the topic tree.
inline constexpr std::size_t kPreviewBytes = 256;

class TopicTail {
  public:
    static constexpr std::size_t kBytesMax = 1U << 20U;
    static constexpr std::size_t kPayloadBytesMax = 2U << 20U;
    static constexpr std::size_t kExactPreviewBytes = 64U << 10U;

    // The arguments are those of a TopicWatchRequest.
    explicit TopicTail(std::string prefix, bool exact = false, bool may_sample = false);

    // The topics that add() would look at, as a set that can be joined with `|`; never empty.
    [[nodiscard]] uint64_t wanted() const;
    // True for all topics in such a set, and for few others.
    [[nodiscard]] static bool may_want(uint64_t wanted, std::string_view topic);

    void add(const mqtt::MessageView& message);
    void take(v1::TopicTailPart& out);

  private:
    struct Kept {
        std::string topic{};  // empty: births may have been missed here
        std::string payload{};
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        uint64_t bytes = 0;
        uint64_t at_us = 0;
        uint64_t messages = 0;
    };

    [[nodiscard]] bool covers(std::string_view topic) const;
    void add_gap();
    void spend(std::size_t cost);

    std::string prefix_;
    bool exact_;
    bool may_sample_;
    int64_t credit_;  // a token bucket that take() fills; without credit only births are kept
    std::vector<Kept> kept_;
    std::map<std::string, std::size_t, std::less<>> previews_;  // indexes of kept_, by topic
    std::size_t bytes_ = 0;
    uint64_t dropped_ = 0;
};

}  // namespace quorate::broker
