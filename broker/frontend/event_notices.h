// Publishes the notices of `events.notices`: subscriptions and refused connects. No shard commits
// these facts, so they leave this loop at QoS 0, and are lost where any QoS 0 message would be.
//
// Thread: the event loop's. Owner: the front-end. Errors: none; notices above a rate are dropped
// and counted. Bounded: by the node's rates, and by what one loop iteration can cause.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/frontend/loop_context.h"

namespace quorate::broker {

class PublishDesk;

class EventNotices {
  public:
    explicit EventNotices(LoopContext& loop) : loop_(loop) {}

    // `code` is the entry's reason code in SUBACK or UNSUBACK. A failure causes no notice.
    void subscribed(const Client& client, const SubscribeEntry& entry, mqtt::ReasonCode code);
    void unsubscribed(const Client& client, const SubscribeEntry& entry, mqtt::ReasonCode code);
    // Reports a connection that ends before it was accepted, under the names that it claimed.
    void refused(const Client& client, std::string_view client_id, std::string_view user,
                 const CloseCause& cause);

    // Publishes the queued notices. They wait until the end of the iteration because they arise
    // inside the callbacks of channels and of PublishDesk.
    void end_turn(PublishDesk& publishes) {
        if (!waiting_.empty()) publish(publishes);
    }

  private:
    struct Notice {
        std::string topic;
        std::string payload;
        std::string origin;
    };

    [[nodiscard]] bool wanted(const Client& client) const;
    void note_subscription(const Client& client, const SubscribeEntry& entry, bool subscribed,
                           mqtt::ReasonCode code);
    void publish(PublishDesk& publishes);

    LoopContext& loop_;
    std::vector<Notice> waiting_;
};

}  // namespace quorate::broker
