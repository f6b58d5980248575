// The way of a PUBLISH through its loop: the offer to this loop's own subscribers, and the tickets
// of those that wait for an answer. LocalPublisher and ClusterPublisher choose the route.
//
// Thread: the loop's. Owner: the front-end. Errors: refusals come back as reason codes.
// Spec; MQTT 5 §3.3.1.3 (RETAIN), §4.6 (ordering).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/frontend/access_desk.h"
#include "broker/frontend/live_holds.h"
#include "broker/frontend/message_tracer.h"
#include "broker/frontend/order_barrier.h"
#include "broker/frontend/outcome_tracer.h"
#include "broker/frontend/route_cache.h"
#include "broker/mqtt/encoded_publish.h"

namespace quorate::broker {

class PublishDesk {
  public:
    struct Parts {
        LocalSubscriptions& local;
        OrderBarrier& order;
        AccessDesk& access;
        PublishPacer& pacer;
        MessageTracer& tracer;
        LiveHolds& holds;
    };

    PublishDesk(LoopContext& loop, const Parts& parts)
        : loop_(loop), parts_(parts), cache_(parts.local, *loop.port) {}
    virtual ~PublishDesk() = default;

    // A client's PUBLISH that passed every check.
    [[nodiscard]] virtual PublishVerdict publish(Client& from, const InboundPublish& publish) = 0;
    // Whether it may leave while the connection has messages in turn; see ConnectionOrder.
    [[nodiscard]] virtual bool may_follow(const Client& from,
                                          const mqtt::MessageView& message) const = 0;
    // A message of the broker itself ($SYS): QoS 0, unanswered; dropped without credit.
    virtual void publish_own(const mqtt::MessageView& message) = 0;
    struct OwnAnswer {
        uint64_t token = 0;
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;
    };
    // A retained message of the broker itself, on a topic that no client writes. False: there is
    // no credit. Requires: token > 0.
    [[nodiscard]] bool retain_own(const mqtt::MessageView& message, uint64_t token);
    [[nodiscard]] std::vector<OwnAnswer> take_own_answers() {
        return std::exchange(own_answers_, {});
    }
    // Its connection is over, and with it what it waited for.
    virtual void gone(const Client& /*client*/) {}

    // False when a turn has no time for all of them.
    [[nodiscard]] bool on_publishes(cluster::PublishBatch& batch);
    void on_taken(const cluster::TakenBatch& batch);

    // Publishes that wait longer than `limit` are refused (G10).
    void sweep(LoopTime now, LoopTime limit);
    [[nodiscard]] std::size_t waiting() const { return tickets_.size() - free_.size(); }
    [[nodiscard]] uint64_t take_unmatched() { return std::exchange(unmatched_, 0); }

  protected:
    struct Waiting {
        uint32_t generation = 1;
        ClientKey client;  // generation 0: no client waits
        uint32_t channel_ticket = 0;
        uint32_t awaited = 0;
        uint32_t receivers = 0;
        mqtt::QoS qos = mqtt::QoS::AtMostOnce;
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;
        uint16_t hold_ms = 0;  // the longest that a subscriber asked for (G11)
        bool in_use = false;
        bool held = false;  // its topic is held until it is taken
        uint8_t timeout_factor = 1;
        LoopTime since{0};
        uint64_t own_token = 0;  // of retain_own()
        // The connection whose order counts this publish, also at QoS 0. Generation 0: none.
        ClientKey order_client;
        OrderMarks marks;
        std::string topic;  // when held
    };
    struct Offered {
        uint32_t receivers = 0;
        mqtt::ReasonCode code = mqtt::ReasonCode::Success;  // QuotaExceeded: a queue rejected it
        uint16_t hold_ms = 0;
    };

    // A ticket with Waiting::held is closed.
    virtual void release_topic(const std::string& /*topic*/) {}

    // `refusable`: see Offer.
    [[nodiscard]] Offered offer_local(const RoutePlan& plan, const mqtt::MessageView& message,
                                      bool refusable);
    // Whether so many receivers more are reason to look at the time: a few bytes of a client may
    // be worth thousands of them.
    [[nodiscard]] bool look_due(std::size_t receivers);

    [[nodiscard]] cluster::Ticket open(Client* from, const InboundPublish& publish);
    [[nodiscard]] Waiting* find(cluster::Ticket ticket);
    void close(cluster::Ticket ticket);
    void count_in_order(Waiting& waiting, Client& from, OrderMarks marks, std::string_view topic);

    LoopContext& loop_;
    const Parts parts_;
    RouteCache cache_;
    uint64_t unmatched_ = 0;

  private:
    // `sighting`: null unless the message is traced.
    [[nodiscard]] Offered offer_to_clients(const RoutePlan& plan, const mqtt::MessageView& message,
                                           bool refusable, mqtt::Sighting* sighting);
    void arrived(cluster::Ticket ticket, uint32_t receivers, mqtt::ReasonCode code);
    void answer(Waiting& waiting);
    void settle_order(Waiting& waiting);

    EncodedPublishCache encoded_;
    OutcomeTracer& outcomes_ = loop_.outcomes();
    std::vector<Waiting> tickets_;
    std::vector<uint32_t> free_;
    std::vector<OwnAnswer> own_answers_;
    std::string flat_;
    std::size_t receivers_ = 0;  // since the last look at the time
};

}  // namespace quorate::broker
