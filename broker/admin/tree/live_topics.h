// The last values of the topics of one watch, from the messages of its tails.
//
// Pure. Thread: any. Owner: the watch. Errors: none.
// Bounded: kTopicsMax topics and about kBytesMax; a message that has no room is counted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/admin/tree/values.h"

namespace quorate::v1 {
class TopicWatchReply;
}

namespace quorate::broker {

class LiveTopics {
  public:
    static constexpr std::size_t kTopicsMax = 10'000;
    static constexpr std::size_t kBytesMax = 16U << 20U;

    LiveTopics();
    ~LiveTopics();

    // In the order in which they were published.
    void add(const v1::TopicMessage& message);
    // Moves about 1 MiB of changed topics, and the count of drops, into `out`. True: there is more.
    bool take_changes(v1::TopicWatchReply& out);
    [[nodiscard]] Births& births() { return births_; }

  private:
    struct Live;

    void on_birth(const v1::TopicMessage& message, const sparkplug::Topic& topic);

    Births births_;
    std::map<std::string, std::unique_ptr<Live>> topics_;
    std::set<std::string> changed_;
    std::size_t bytes_ = 0;
    uint64_t dropped_ = 0;
};

}  // namespace quorate::broker
