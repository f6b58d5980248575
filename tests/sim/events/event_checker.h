// M16, as a subscriber of `$events/` sees it: the events of a client ID alternate, `sequence`
// rises, and at rest the last event and the `online` value agree with who is connected.
//
// Thread: the simulation's. Errors: each call returns its violation, or nothing.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::sim {

class EventChecker {
  public:
    // Every message once, in the order of its topic. Client IDs must need no encoding.
    [[nodiscard]] std::string see(std::string_view topic, std::string_view payload);
    // Requires: nothing is pending, and events with `online` messages are on or nobody is
    // connected.
    [[nodiscard]] std::string at_rest(const std::set<std::string>& connected) const;

    // "connected", "late", the reason of a `disconnected`, or "ended: " and that of a session's
    // end.
    [[nodiscard]] std::vector<std::string> story(const std::string& client_id) const;
    // The `connection` of its last event if that is `connected`, else 0.
    [[nodiscard]] uint64_t connection(const std::string& client_id) const;
    // Of all clients; `what` as in story().
    [[nodiscard]] uint64_t count(std::string_view what) const;
    [[nodiscard]] bool empty() const { return clients_.empty(); }

  private:
    struct Client {
        uint64_t sequence = 0;
        uint64_t connection = 0;  // 0: disconnected
        uint64_t online = 0;      // the `connection` of its value; 0: it has none
        uint64_t last_online = 0;
        std::vector<std::string> story;
    };
    [[nodiscard]] static std::string see_event(Client& client, std::string_view payload);
    [[nodiscard]] static std::string see_online(Client& client, std::string_view payload);

    std::map<std::string, Client> clients_;
};

}  // namespace quorate::sim
