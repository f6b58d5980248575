// The registered topics of one session. An ID is stored before the client hears of it, and is
// never given to another topic.
//
// Odd IDs were asked for by the client, which repeats its request until it has the ID. Even IDs
// were chosen for the gateway's REGISTER, which may never have arrived. A sleeper knows what the
// Notes say; a client that connects may have restarted, and is told each ID again (§6.5).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/edge/mqttsn/link.h"
#include "broker/edge/mqttsn/notes.h"

namespace quorate::broker::mqttsn {

class TopicTable {
  public:
    enum class Origin : uint8_t { Gateway, Client };
    struct Entry {
        uint16_t id = 0;
        bool stored = false;
        bool known = false;  // to the client
        // It was known once, and is used if the client ignores REGISTER.
        bool assumed = false;
        bool ignored = false;  // its REGISTER was given up in this connection
    };

    // MQTT-SN cannot tell a client that its session is gone. IDs start at a random number so that
    // those of a lost session are most likely invalid in the next one, instead of naming other
    // topics. The small ones are used first, because some clients keep an ID in a signed byte or
    // word.
    TopicTable(PeerContext& context, uint16_t random)
        : context_(context), first_(static_cast<uint16_t>(random % kSmallIds)) {}

    // As for a client that has restarted.
    void restore(std::vector<RegisteredTopic> topics);
    void on_restart();
    // After restore(), for a sleeper. Without notes it knows the IDs that it asked for.
    void remember(const std::optional<Notes>& notes);
    [[nodiscard]] std::vector<uint16_t> known_ids() const;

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
    static constexpr uint16_t kSmallIds = 127;
    using Names = std::map<std::string, Entry, std::less<>>;

    // 0: there is none.
    [[nodiscard]] uint16_t free_id(Origin origin);

    PeerContext& context_;
    Names by_name_;
    std::map<uint16_t, Names::iterator> by_id_;
    uint16_t first_;
    std::array<uint16_t, 2> tried_{};  // by Origin: so many IDs are not free for it
};

}  // namespace quorate::broker::mqttsn
