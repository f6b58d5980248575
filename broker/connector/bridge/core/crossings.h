// Ends both sides of a two-way bridge on one retained value when both have changed a topic at once.
//
// Each side applies the other's value after its own, so they would swap. Nothing tells whether two
// values have crossed, so all that pass in opposite directions count as crossed until the bridge is
// calm. The one that has passed last wins: it is written to its own side once more.
//
//   Resting -> Settling -> Asking -> Repairing -> Resting
//
// The bridge is calm when all that had passed is confirmed (Settling), and neither a ping nor a
// fence shows that one side has more (Asking).
//
// Pure. Bounded: 250,000 topics and 8 MiB of values; what is beyond that is not watched.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "broker/connector/bridge/core/inbound.h"
#include "broker/connector/bridge/core/outbound.h"

namespace quorate::broker::connector::bridge {

class Crossings {
  public:
    Crossings(Parts& parts, const Outbound& outbound, const Inbound& inbound);

    void on_delivered(Time now, const mqtt::Message& message);
    // Null: it is not published here.
    void on_inbound(Time now, const mqtt::Message* message);
    void on_fenced(uint64_t token);
    void on_published(const Published& answer);
    // False: it is not about one of its writes.
    [[nodiscard]] bool on_ack(const mqtt::Ack& ack);
    void on_connected(const RemoteLimits& limits);

    // While connected. Returns when to call it again.
    [[nodiscard]] Time work(Time now);
    // Its write to the remote shares the packet IDs and the window with the messages of `out`.
    [[nodiscard]] bool holds_outbound() const { return holds_outbound_; }

  private:
    enum class Phase : uint8_t { Resting, Settling, Asking, Repairing };
    enum Side : uint8_t { Local, Remote };
    struct Topic {
        std::array<uint64_t, 2> payloads{};  // hashes of the last one from each side; 0: none
        uint64_t round = 0;                  // in which it has last changed
        bool has_winner = false;
    };
    struct Winner {
        mqtt::Message message;
        Side side = Local;
        Time passed_at{0};
        unsigned attempts = 0;  // without an answer
        bool written = false;   // at least tried
    };
    struct Write {
        std::string topic;
        uint64_t payload = 0;
        uint64_t token = 0;      // here
        uint16_t packet_id = 0;  // or at the remote
        Time deadline{0};
    };

    void on_value(Time now, const mqtt::Message& message, Side side);
    void forget_winner(const std::string& topic);
    [[nodiscard]] Time step(Time now);
    void on_answered(Time now);
    [[nodiscard]] Time repair(Time now);
    void write_here(Time now, const mqtt::Message& message);
    void write_there(Time now, const mqtt::Message& message);
    void on_written(mqtt::ReasonCode reason);

    Parts& parts_;
    const Outbound& outbound_;
    const Inbound& inbound_;
    const bool two_way_;
    RemoteLimits limits_;
    std::unordered_map<uint64_t, Topic> topics_;  // by the hash of the local name
    std::map<std::string, Winner> winners_;       // of topics whose sides may differ
    std::size_t winner_bytes_ = 0;
    std::vector<std::string> due_;  // in this round
    std::optional<Write> write_;
    Phase phase_ = Phase::Resting;
    uint64_t round_ = 0;
    uint64_t writes_ = 0;
    uint64_t outbound_to_ = 0;
    uint64_t inbound_to_ = 0;
    uint64_t ping_ = 0;
    Time round_at_{0};
    Time patience_;
    bool fenced_ = false;
    bool heard_ = false;  // a message, since the ping
    bool holds_outbound_ = false;
};

}  // namespace quorate::broker::connector::bridge
