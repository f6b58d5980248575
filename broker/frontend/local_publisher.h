// Routes a PUBLISH on a standalone node: to this loop's own subscribers at once, to other loops,
// shards and groups by the port.
#pragma once

#include <string>
#include <unordered_map>

#include "broker/frontend/publish_desk.h"

namespace quorate::broker {

class LocalPublisher final : public PublishDesk {
  public:
    using PublishDesk::PublishDesk;

    PublishVerdict publish(Client& from, const InboundPublish& publish) override;
    // One wait returns a busy connection to the direct path once its retained messages are through.
    bool may_follow(const Client& from, const mqtt::MessageView& message) const override {
        return message.retain || from.order.retained > 0 || holds(message.topic);
    }
    void publish_own(const mqtt::MessageView& message) override {
        (void)by_owner(nullptr, {message, {}});
    }

  private:
    // A retained message of the topic is under way from this loop.
    [[nodiscard]] bool holds(std::string_view topic) const {
        return !held_.empty() && held_.contains(std::string(topic));
    }
    void release_topic(const std::string& topic) override;
    [[nodiscard]] const RoutePlan& plan_for(std::string_view topic);
    [[nodiscard]] PublishVerdict route(Client& from, const InboundPublish& publish,
                                       const RoutePlan& plan);
    // To the owner, and by nothing else until that has it: of a retained topic.
    [[nodiscard]] PublishVerdict by_owner(Client* from, const InboundPublish& publish);

    // Topics with publishes at their owner that later ones of this loop must not overtake.
    std::unordered_map<std::string, uint32_t> held_;
    uint32_t planned_ = 0;  // publishes; one in 64 is timed
};

}  // namespace quorate::broker
