// A client that publishes at any QoS as fast as its window allows, and records the answers in a
// Journal. A durable one resends after a reconnect. Nothing is resent after a refusal.
//
// *Thread*: one. *Owner*: a story. *Bounds*: a Journal of fewer than 65,535 messages.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <utility>

#include "tests/sim/whole/clients/endpoint.h"
#include "tests/sim/whole/clients/journal.h"

namespace quorate::sim::whole {

class Writer final : public Endpoint {
  public:
    Writer(Stage& stage, Lines& lines, EndpointOptions options, Journal& journal)
        : Endpoint(stage, lines, std::move(options)), journal_(journal) {}

    void publish(Publication message);
    [[nodiscard]] std::size_t unfinished() const { return waiting_.size() + open_.size(); }
    [[nodiscard]] bool idle() const { return connected() && unfinished() == 0; }

  private:
    void on_connected() override;
    void on_disconnected(bool closed_by_server) override;
    void on_packet(const mqtt::Frame& frame) override;
    void fill_window();
    void send(std::size_t message);

    Journal& journal_;
    std::deque<std::size_t> waiting_;
    std::map<PacketId, std::size_t> open_;  // identifiers rise with the messages
    bool fill_due_ = false;
};

}  // namespace quorate::sim::whole
