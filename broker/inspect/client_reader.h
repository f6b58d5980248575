// What a loop knows of its clients, for administrators.
//
// Thread: the loop's. Owner: a task of the inspector, for one turn. Bounded: kSlotsATurn clients
// are looked at in a call, some microseconds each. A whole client ID is looked up in the index.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/frontend/front_end.h"

namespace quorate::v1 {
class Client;
class ClientFilter;
class ClientPageQuestion;
class ClientPage;
class TopicPart;
}  // namespace quorate::v1

namespace quorate::broker {

class ClientReader {
  public:
    static constexpr uint32_t kSlotsATurn = 256;

    // `listeners`: URLs by index.
    ClientReader(FrontEnd& front_end, const std::vector<std::string>& listeners)
        : front_end_(front_end), listeners_(listeners) {}

    // Visits the connected clients, or those with `client_id`, from slot `from` on until `visit`
    // answers false. Answers the slot to go on with, 0 after the last.
    [[nodiscard]] uint32_t walk(std::optional<std::string_view> client_id, uint32_t from,
                                const std::function<bool(Client&)>& visit,
                                uint32_t slots_max = kSlotsATurn);
    // Adds those that fit from slot `from` on; answers the slot to go on with, 0 after the last.
    [[nodiscard]] uint32_t read(const v1::ClientPageQuestion& question, uint32_t from,
                                v1::ClientPage& out);
    // Ends the connections of the client among the slots from `from` on; answers as read().
    [[nodiscard]] uint32_t disconnect(std::string_view client_id, uint32_t from,
                                      v1::ClientPage& out);
    // Visits those that fit, are not durable and have a filter that is `wanted`, each with its slot
    // and its subscriptions, until `visit` answers false. Answers as read().
    [[nodiscard]] uint32_t subscribed(const v1::ClientFilter& only, uint32_t from,
                                      const std::function<bool(std::string_view)>& wanted,
                                      const std::function<bool(uint32_t, v1::Client&)>& visit);
    // Clients of this loop that get the topic's messages and are not durable.
    void subscribers(const std::string& topic, std::size_t max, v1::TopicPart& out);
    // Null: nobody, or somebody who has no session yet or any more.
    [[nodiscard]] Client* connected(uint32_t slot);
    // Without its subscriptions.
    void fill(const Client& client, v1::Client& out) const;
    // Those that the loop holds; the shard has those of a durable session.
    void add_subscriptions(const Client& client, v1::Client& out) const;

  private:
    // The index also lists all who are logging in. With more of them, a scan in slices is fairer.
    static constexpr std::size_t kIndexedSlotsMax = 4096;
    // To describe a client takes about as long as to look at so many filters.
    static constexpr uint32_t kFiltersPerClient = 16;

    [[nodiscard]] bool is_wanted(const Client& client, const v1::ClientFilter& only) const;

    FrontEnd& front_end_;
    const std::vector<std::string>& listeners_;
};

}  // namespace quorate::broker
