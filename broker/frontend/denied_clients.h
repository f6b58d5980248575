// Lists the clients to which access rules have denied something on this node. An entry outlasts the
// connection, so a client that was disconnected for a denial can still be found.
//
// Thread: any. Owner: NodeStatus. Bounded: the kClientsMax most recently denied, about 2 MiB.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/net/address.h"

namespace quorate::broker {

struct Denials {
    uint64_t publishes = 0;
    uint64_t subscriptions = 0;
    // The remaining fields describe the latest denial. The topic is truncated by cut_text().
    std::string topic;
    std::string rule;                 // human-readable
    std::chrono::milliseconds at{0};  // since the Unix epoch
};

class DeniedClients {
  public:
    static constexpr std::size_t kClientsMax = 1024;
    static constexpr std::size_t kTextBytesMax = 256;
    // After this long without a denial a client is "quiet": it is not listed, and its counts reset.
    static constexpr std::chrono::minutes kQuietAfter{5};

    struct Entry {
        std::string client_id;
        std::string user;
        PeerAddress peer;
        Denials denials;
    };

    // Counts one denial, which `last` describes. Returns true if the client was quiet before it.
    bool add(std::string_view client_id, std::string_view user, const PeerAddress& peer,
             bool subscription, const Denials& last);
    [[nodiscard]] std::optional<Entry> find(std::string_view client_id) const;
    // Returns the clients that are not quiet at the time `wall`.
    [[nodiscard]] std::vector<Entry> recent(std::chrono::milliseconds wall) const;

  private:
    mutable std::mutex mutex_;
    std::list<Entry> entries_;  // most recently denied first
    std::unordered_map<std::string_view, std::list<Entry>::iterator> by_id_;
};

}  // namespace quorate::broker
