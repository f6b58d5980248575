// Routes a PUBLISH on a standalone node. This loop's own subscribers get it at once; other loops,
// shards and shared groups get it through the port.
#pragma once

#include <string>
#include <unordered_map>

#include "broker/frontend/publish_desk.h"

namespace quorate::broker {

class LocalPublisher final : public PublishDesk {
  public:
    using PublishDesk::PublishDesk;

    PublishVerdict publish(Client& from, const InboundPublish& publish) override;
    // A message that follows others through the sequencer takes that path too, so a busy connection
    // would never leave it. Once its retained messages are done, the connection therefore waits for
    // the rest, and returns to the direct path.
    bool may_follow(const Client& from, const mqtt::MessageView& message) const override {
        return message.retain || from.order.retained > 0 || holds(message.topic);
    }
    void publish_own(const mqtt::MessageView& message) override {
        (void)by_owner(nullptr, {message, {}});
    }

  private:
    // Returns true while the topic is in held_.
    [[nodiscard]] bool holds(std::string_view topic) const {
        return !held_.empty() && held_.contains(std::string(topic));
    }
    void release_topic(const std::string& topic) override;
    [[nodiscard]] const RoutePlan& plan_for(std::string_view topic);
    [[nodiscard]] PublishVerdict route(Client& from, const InboundPublish& publish,
                                       const RoutePlan& plan);
    // Sends a message only to the worker that distributes it. This is the path of retained
    // messages, of those that must follow them, and of the broker's own messages.
    [[nodiscard]] PublishVerdict by_owner(Client* from, const InboundPublish& publish);

    // Counts, for each topic, this loop's publishes that are still at their owner. Later publishes
    // of this loop must not overtake them.
    std::unordered_map<std::string, uint32_t> held_;
    uint32_t planned_ = 0;  // Counts publishes; one in 64 is timed.
};

}  // namespace quorate::broker
