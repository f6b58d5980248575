// Retains the certificates of the births that a loop has forwarded.
//
//   add() ─► waiting ─► sent ─► written, or ignored for a newer connection's
//               ▲         ├───► refused: a deletion takes its place
//               └─────────┘ no answer in time
//
// A certificate is not a message of the birth's connection. It has no place in that connection's
// order, and it is written even if the connection ends. A certificate that finds no credit waits
// here, so a birth is never retried for the sake of its certificate.
//
// Thread: the event loop's. Owner: the SparkplugHandler. Bounded: the caller holds births back
// while full().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <unordered_map>

#include "broker/frontend/publish_desk.h"
#include "proto/mqtt/origin.h"

namespace quorate::broker {

class CertificateWriter {
  public:
    static constexpr std::size_t kBytesMax = std::size_t{16} << 20U;

    explicit CertificateWriter(LoopContext& loop) : loop_(loop) {}

    void add(const Client& from, const mqtt::WriterConnection& connection,
             const mqtt::MessageView& birth);
    // Handles the answers to sent writes, and sends waiting ones while there is credit.
    void work(PublishDesk& publishes);

    [[nodiscard]] bool idle() const { return bytes_ == 0; }
    [[nodiscard]] bool full() const { return bytes_ >= kBytesMax; }

  private:
    struct Write {
        uint64_t token = 0;
        mqtt::Message message;  // An empty payload deletes the certificate.
        std::string client_id;
        std::string user;
        mqtt::WriterConnection connection;

        [[nodiscard]] std::size_t bytes() const;
    };

    void enqueue(Write write);
    [[nodiscard]] bool send(PublishDesk& publishes, const Write& write);
    void settle(Write write, mqtt::ReasonCode code);
    void refuse(Write& write, const char* option);

    LoopContext& loop_;
    std::deque<Write> waiting_;
    std::unordered_map<uint64_t, Write> sent_;  // by token
    // Maps a topic to the token of its latest unanswered write. Only that write may be retried or
    // turned into a deletion, since an earlier one would overwrite it.
    std::unordered_map<std::string, uint64_t> latest_;
    uint64_t next_token_ = 1;
    std::size_t bytes_ = 0;
};

}  // namespace quorate::broker
