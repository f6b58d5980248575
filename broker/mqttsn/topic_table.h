// The registered topics of one session. An ID is stored before the client hears of it, and is
// never given to another topic.
//
// Odd IDs were asked for by the client, which repeats its request until it has the ID. Even IDs
// were chosen for the gateway's REGISTER, which may never have arrived. So a later connection can
// tell from the stored IDs alone which ones it has to register again.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqttsn/link.h"

namespace quorate::broker::mqttsn {

class TopicTable {
  public:
    enum class Origin : uint8_t { Gateway, Client };
    struct Entry {
        uint16_t id = 0;
        bool stored = false;
        bool known = false;  // to the client
    };

    // MQTT-SN cannot tell a client that its session is gone. IDs start at a random number so that
    // those of a lost session are invalid in the next one, instead of naming other topics.
    TopicTable(PeerContext& context, uint16_t random) : context_(context), next_(random) {}

    void restore(std::vector<RegisteredTopic> topics);
    // Null: there is none.
    [[nodiscard]] Entry* find(std::string_view name);
    [[nodiscard]] Entry* find(uint16_t id);
    // Empty unless it is stored.
    [[nodiscard]] std::string_view name_of(uint16_t id) const;
    // A new entry is sent to be stored. Null: the table is full.
    [[nodiscard]] Entry* find_or_add(std::string_view name, Origin origin);
    // An entry that was not stored is removed.
    void on_stored(uint16_t id, bool stored);

  private:
    using Names = std::map<std::string, Entry, std::less<>>;

    // 0: there is none.
    [[nodiscard]] uint16_t free_id(Origin origin);

    PeerContext& context_;
    Names by_name_;
    std::map<uint16_t, Names::iterator> by_id_;
    uint16_t next_;
};

}  // namespace quorate::broker::mqttsn
