// This loop's subscribers of the statistics below `$SYS/`. The statistics are gathered only
// while somebody subscribes and are not stored, so a new subscriber gets the current values from
// here, flagged as retained. Later values are ordinary publishes.
//
// Thread: the loop's. Owner: the front-end. Errors: none. Bounded: by the clients' subscriptions.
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

    // After SUBACK and UNSUBACK. Requires: matches_broker_topic(entry.filter).
    void subscribed(Client& client, const SubscribeEntry& entry, uint32_t subscription_id,
                    bool is_new);
    void unsubscribed(const Client& client, const SubscribeEntry& entry);
    void resumed(const Client& client, const std::vector<cluster::HeldSubscription>& held);
    void drop(const Client& client);

    // Answers NodeStatus::want_sys_values.
    void on_values(std::shared_ptr<const SysValues> values);
    // Once a second, for subscribers that had to wait for a lease.
    void sweep();

  private:
    using Name = std::pair<std::string, std::string>;  // share name and filter
    // The Subscription Identifier of each filter that waits for its first values.
    using Waiting = std::map<std::string, uint32_t>;

    void count();
    void send(Client& client, const Waiting& filters);

    LoopContext& loop_;
    AccessDesk& access_;
    std::map<ClientKey, std::set<Name>> subscribers_;
    std::map<ClientKey, Waiting> waiting_;
    std::shared_ptr<const SysValues> values_;  // null: none have come yet
    LoopTime values_at_{0};
};

}  // namespace quorate::broker
