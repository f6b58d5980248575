// What the clients of one user, listener or address may do together on this node, whatever loops
// they came to: token buckets for connects, messages and bytes, and a count of connections.
//
// Thread: any; a limit that is off takes no lock. Owner: NodeStatus. Errors: none. Bounded: buckets
// as in ClientRates; an address is kept while it has a connection.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

#include "broker/frontend/client_rates.h"
#include "broker/net/address.h"
#include "proto/base/metrics.h"

namespace quorate::broker {

// 0 is no limit.
struct SharedLimits {
    struct Pace {
        uint32_t count = 0;
        std::chrono::nanoseconds period{0};
    };
    struct Rates {
        Pace connects;
        Pace messages;
        uint64_t bytes_per_second = 0;
    };
    Rates user;
    Rates listener;
    uint32_t address_connections_max = 0;

    [[nodiscard]] bool of_publishes() const {
        return user.messages.count != 0 || user.bytes_per_second != 0 ||
               listener.messages.count != 0 || listener.bytes_per_second != 0;
    }
};

class SharedBudgets {
  public:
    using Time = ClientRates::Time;
    // Lives as long as the call.
    struct Publish {
        std::string_view user;  // empty: anonymous, and no user's limit counts
        uint16_t listener = 0;
        uint64_t bytes = 0;
        uint64_t account = 0;  // and its rates, by a queue rule
        SharedLimits::Rates rates{};
        uint64_t tenant = 0;  // see TenantUsage
        Time tenant_cost{0};
    };

    // False: too often; else it is counted.
    [[nodiscard]] bool connect_as(const SharedLimits& limits, std::string_view user, Time now);
    [[nodiscard]] bool connect_at(const SharedLimits& limits, uint16_t listener, Time now);

    // From all buckets; or from none, and the answer is the limit to wait for.
    [[nodiscard]] std::optional<LimitLabel> take(const SharedLimits& limits, const Publish& publish,
                                                 Time now);
    void give_back(const SharedLimits& limits, const Publish& publish);

    // False: the address has `most` already; else leave() is owed. Those that are not of IP pass.
    [[nodiscard]] bool enter(const PeerAddress& peer, uint32_t most);
    void leave(const PeerAddress& peer);
    // The same for an account's subscriptions to histories.
    [[nodiscard]] bool enter_history(uint64_t account, uint32_t most);
    void leave_history(uint64_t account);

  private:
    struct Buckets {
        ClientRates connects;
        ClientRates messages;
        ClientRates bytes;
    };
    struct Charge {
        ClientRates& buckets;
        uint64_t key = 0;
        Time cost{0};  // 0: nothing is asked
        Time ahead{0};
        LimitLabel limit{};
    };
    [[nodiscard]] std::array<Charge, 7> charges(const SharedLimits& limits, const Publish& publish);

    Buckets users_;
    Buckets listeners_;
    ClientRates tenants_;
    std::mutex mutex_;
    std::map<std::pair<PeerAddress::Family, uint64_t>, uint32_t> connections_;  // under mutex_
    std::map<uint64_t, uint32_t> history_readers_;                              // the same
};

}  // namespace quorate::broker
