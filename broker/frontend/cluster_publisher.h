// Routes a PUBLISH in a cluster, where every message goes only to the owner of its topic. Even this
// loop's own subscribers get it from the owner, as a forwarded copy.
#pragma once

#include "broker/frontend/publish_desk.h"

namespace quorate::broker {

class ClusterPublisher final : public PublishDesk {
  public:
    using PublishDesk::PublishDesk;

    PublishVerdict publish(Client& from, const InboundPublish& publish) override {
        return in_stream(&from, publish);
    }
    bool may_follow(const Client& from, const mqtt::MessageView& message) const override;
    void publish_own(const mqtt::MessageView& message) override {
        (void)in_stream(nullptr, {message, {}});
    }
    void gone(const Client& client) override { loop_.port->publisher_gone(client.publisher()); }

  private:
    // Appends the message to the loop's stream to the topic's owner; the port keeps the order.
    [[nodiscard]] PublishVerdict in_stream(Client* from, const InboundPublish& publish);
};

}  // namespace quorate::broker
