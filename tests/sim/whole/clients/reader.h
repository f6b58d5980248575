// A client that subscribes at any QoS, acknowledges at a given pace, and records what it receives.
//
// *Thread*: one. *Owner*: a story. *Errors*: Stage::violate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/whole/clients/endpoint.h"
#include "tests/sim/whole/clients/journal.h"

namespace quorate::sim::whole {

enum class Pace : uint8_t {
    Fast,
    Slow,
    Hung,      // reads, and acknowledges nothing
    SkipsOne,  // leaves the first message of each connection unacknowledged
};

// A PUBLISH, other than the repeat of an unreleased one of QoS 2.
struct Receipt {
    std::size_t message = 0;  // in the Journal
    mqtt::QoS qos = mqtt::QoS::AtMostOnce;
    bool retained = false;
    // QoS 1 once it is acknowledged: until then the broker still owes it to somebody.
    bool consumed = false;
    Micros subscribed_at = 0;  // Reader::subscribed_at() at that time
    uint32_t session = 0;      // and Reader::sessions_ended()
};

class Reader final : public Endpoint {
  public:
    static constexpr Micros kNever = UINT64_MAX;

    Reader(Stage& stage, Lines& lines, EndpointOptions options, const Journal& journal)
        : Endpoint(stage, lines, std::move(options)), journal_(journal) {}

    // Once. Each new session subscribes again.
    void subscribe(std::vector<std::string> filters, mqtt::QoS qos);
    void unsubscribe();
    void set_pace(Pace pace);

    [[nodiscard]] Pace pace() const { return pace_; }
    [[nodiscard]] mqtt::QoS qos() const { return qos_; }
    // When this session read its SUBACK. kNever: it has not, or has sent UNSUBSCRIBE.
    [[nodiscard]] Micros subscribed_at() const { return subscribed_at_; }
    // It waits for no CONNACK, SUBACK or UNSUBACK.
    [[nodiscard]] bool settled() const { return away() || (connected() && !asking_); }
    [[nodiscard]] uint32_t sessions_ended() const { return sessions_ended_; }
    [[nodiscard]] const std::vector<Receipt>& receipts() const { return receipts_; }

  private:
    struct Unacknowledged {
        PacketId id;
        std::optional<std::size_t> qos1_receipt;  // none: QoS 2
    };
    void on_connected() override;
    void on_disconnected(bool closed_by_server) override;
    void on_packet(const mqtt::Frame& frame) override;
    void on_publish(const mqtt::Frame& frame);
    void on_suback(const mqtt::Frame& frame);
    void check_expiry(std::size_t message, uint32_t left_s) const;
    void ask();
    void work();
    void acknowledge(std::size_t position);

    const Journal& journal_;
    std::vector<std::string> filters_;
    mqtt::QoS qos_ = mqtt::QoS::AtMostOnce;
    Pace pace_ = Pace::Fast;
    bool asking_ = false;
    bool unsubscribing_ = false;
    bool job_running_ = false;
    Micros subscribed_at_ = kNever;
    uint32_t sessions_ended_ = 0;
    std::deque<Unacknowledged> unacknowledged_;  // on this connection
    std::set<PacketId> unreleased_;              // in this session
    std::vector<Receipt> receipts_;
};

}  // namespace quorate::sim::whole
