// Tracks this event loop's subscribers of the statistics below `$SYS/`. The statistics are gathered
// only while a client subscribes and are not stored, so this class sends a new subscriber the
// current values, flagged as retained. Later values are ordinary publishes.
//
// Thread: the event loop's. Owner: the front-end. Errors: none.
// Bounded: by the number of the clients' subscriptions.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/frontend/access_desk.h"
#include "broker/metrics/broker_topics.h"

namespace quorate::broker {

class SysTopicHandler {
  public:
    SysTopicHandler(LoopContext& loop, AccessDesk& access) : loop_(loop), access_(access) {}

    // Call these two after SUBACK and UNSUBACK. Requires: matches_broker_topic(entry.filter).
    void subscribed(Client& client, const SubscribeEntry& entry, uint32_t subscription_id,
                    bool is_new);
    void unsubscribed(const Client& client, const SubscribeEntry& entry);
    void resumed(const Client& client, const std::vector<cluster::HeldSubscription>& held);
    void drop(const Client& client);

    // Takes the values that were requested with NodeStatus::want_sys_values.
    void on_values(std::shared_ptr<const SysValues> values);
    // Sends the current values to waiting subscribers, or requests fresh ones. It also runs once a
    // second, for subscribers that had to wait for a lease.
    void sweep();

  private:
    using Name = std::pair<std::string, std::string>;  // share name and filter
    // Maps each filter that waits for its first values to its Subscription Identifier.
    using Waiting = std::map<std::string, uint32_t>;

    void count();
    void send(Client& client, const Waiting& filters);

    LoopContext& loop_;
    AccessDesk& access_;
    std::map<ClientKey, std::set<Name>> subscribers_;
    std::map<ClientKey, Waiting> waiting_;
    std::shared_ptr<const SysValues> values_;  // Null until the first values arrive.
    LoopTime values_at_{0};
};

}  // namespace quorate::broker
