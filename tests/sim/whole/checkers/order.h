// M12, the order of one connection's messages (docs/ordering.md), and M13, QoS 0 through planned
// leadership transfers.
//
// `OrderCheck` watches all clients during the faults: of two acknowledged messages that one
// connection sent once each, at one QoS and on ordered topics, the earlier is delivered first.
// QoS 0 has no acknowledgement, so an epilogue checks it when the faults are over.
//
// *Thread*: one. *Owner*: the Ledger; the simulation. *Errors*: Stage::violate.
#pragma once

#include <cstdint>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "proto/mqtt/types.h"

namespace quorate::sim::whole {

struct Epilogue;

class OrderCheck {
  public:
    struct Delivery {
        uint32_t subscriber = 0;
        uint32_t publisher = 0;
        uint32_t connection = 0;  // of the publisher
        mqtt::QoS qos = mqtt::QoS::AtLeastOnce;
        uint64_t message = 0;  // numbers rise in the order sent
    };
    struct Overtaken {
        uint32_t subscriber = 0;
        uint64_t message = 0;
        uint64_t by = 0;
    };

    // The first delivery of a message to a subscriber.
    void delivered(const Delivery& delivery);
    // Suspects. One is a violation unless a message of it was refused or sent again.
    [[nodiscard]] const std::vector<Overtaken>& overtaken() const { return overtaken_; }

  private:
    std::map<std::tuple<uint32_t, uint32_t, uint32_t, mqtt::QoS>, uint64_t> newest_;
    std::vector<Overtaken> overtaken_;
};

// A burst of QoS 0 across ordered topics, a stream of QoS 0 while every shard is transferred, and a
// will that races the next connection's retained message through a fail-over.
void check_order(const Epilogue& world);

}  // namespace quorate::sim::whole
