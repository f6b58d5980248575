// From the remote broker into this one. A message is acknowledged there once it is committed here,
// and QoS 2 packet IDs are held by the session, so the next holder knows them. Pure.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_set>

#include "broker/connector/bridge/core/dead_letters.h"
#include "broker/connector/bridge/core/parts.h"

namespace quorate::broker::connector::bridge {

class Inbound {
  public:
    explicit Inbound(Parts& parts);

    void on_published(Time now, const Published& answer);
    void on_released(uint16_t packet_id);

    void on_connected(bool session_present);
    // What will be published here, until the next call; null: nothing.
    const mqtt::Message* on_publish(const mqtt::PublishView& publish);
    // A PUBLISH that is invalid or too large, of which `start` has the topic and the beginning of
    // the payload. It becomes a dead letter and is acknowledged, or it would come again for ever.
    void reject(const mqtt::PublishView& start, std::string_view cause);
    void on_pubrel(uint16_t packet_id);
    void on_closed();

    // Publishes and acknowledges what is due. Returns when to call it again.
    [[nodiscard]] Time work(Time now);

    // The session holds no ID of a remote session that has ended.
    [[nodiscard]] bool ready() const { return clearing_all_ == 0; }
    // When it is full and nothing moves, the connection is read all the same, because the answers
    // to `out` may be what makes room here. Messages are then left unacknowledged.
    [[nodiscard]] bool reads() const;
    // Only a new connection brings these again.
    [[nodiscard]] bool has_left() const { return left_; }
    [[nodiscard]] bool wants_reconnect() const { return left_ && entries_.empty(); }
    [[nodiscard]] bool idle() const { return entries_.empty() && !left_; }
    // Positions count the messages that have arrived. This is that of the last one.
    [[nodiscard]] uint64_t position() const { return first_token_ + entries_.size() - 1; }
    [[nodiscard]] uint64_t first_unsettled() const { return first_token_; }

  private:
    enum class State : uint8_t {
        Clearing,  // awaits the release of an earlier message with its ID
        Waiting,
        Publishing,
        Rejected,  // awaits its dead letter
        Done,
    };
    struct Entry {
        Message message;
        std::size_t bytes = 0;
        State state = State::Done;
        Time give_up_at = kNever;      // set by its first refusal for a quota
        uint64_t accepted_before = 0;  // that refusal
    };
    struct Release {
        uint16_t packet_id = 0;
        uint64_t connection = 0;
        uint64_t token = 0;  // of the entry that waits for it; 0: the remote's PUBREL
    };

    [[nodiscard]] bool full() const;
    // True: there is no room for it, and it is not taken.
    [[nodiscard]] bool leaves(const mqtt::PublishView& publish);
    [[nodiscard]] Time watch_stall(Time now, bool moved);
    [[nodiscard]] Entry& add(mqtt::QoS qos, uint16_t packet_id);
    [[nodiscard]] Entry* find(uint64_t token);
    [[nodiscard]] bool translate(const mqtt::PublishView& publish, mqtt::Message& out) const;
    [[nodiscard]] bool gives_up(Time now, Entry& entry, bool retried);
    void publish_witness();
    void publish_waiting(Time now);
    void publish(uint64_t token, Entry& entry);

    Parts& parts_;
    DeadLetters letters_;
    Backoff backoff_;
    std::deque<Entry> entries_;  // in the order of arrival; tokens count them
    std::deque<Release> releases_;
    std::unordered_set<std::string> refused_topics_;  // until a retry succeeds
    std::bitset<65'536> free_ids_;                    // known not to be held by the session
    uint64_t first_token_ = 1;
    uint64_t next_token_ = 1;  // none before it is Waiting, unless one was refused
    uint64_t retried_token_ = 0;
    uint64_t accepted_ = 0;
    uint64_t witnesses_ = 0;
    uint64_t connection_ = 0;
    std::size_t bytes_ = 0;
    uint32_t publishing_ = 0;
    uint32_t clearing_all_ = 0;
    Time retry_at_{0};
    Time stalls_at_ = kNever;
    bool stalled_ = false;
    bool left_ = false;
    bool witness_due_ = false;
};

}  // namespace quorate::broker::connector::bridge
