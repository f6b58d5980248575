// Routes a PUBLISH in a cluster: all of them go to the owners of their topics and by nothing else.
// What is for this loop's subscribers comes back as a copy.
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
    bool may_pace_senders() const override {
        return loop_.port->has(cluster::Feature::FlowControl);
    }
    // To the owner; the port keeps the order.
    [[nodiscard]] PublishVerdict in_stream(Client* from, const InboundPublish& publish);
};

}  // namespace quorate::broker
