// Hands out the invoke IDs of one local port, so that no answer fits a later request.
//
// An ID is held for kHold after its request has ended. A ComplexAck names what was read, so after
// one the ID is held only against the same request. When a device's IDs run low, a port that the
// system chose is exchanged for another, and on a fixed port the requests slow down.
//
// Pure. Times are steady. Bounded: by the requests of one kHold.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "broker/connector/bacnet/site.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector::bacnet {

// One request, to one device.
struct Transaction {
    Endpoint to;
    Route route;
    uint64_t digest = 0;  // of the request
    uint32_t socket = 0;  // rises with each exchange of the port
    uint8_t invoke_id = 0;
    bool guest = false;  // of a test or a browse, which must not take a connector's turn
};

class InvokeIds {
  public:
    static constexpr Milliseconds kHold{60'000};
    // Guests have half this pace. The reserve lasts for both until IDs come free.
    static constexpr Milliseconds kPace{500};
    static constexpr std::size_t kReserve = kHold / kPace * 3 / 2;

    InvokeIds(bool fixed_port, uint64_t seed) : fixed_port_(fixed_port), random_(seed) {}

    // Sets `socket` and `invoke_id`. False: ask again after kPace.
    [[nodiscard]] bool take(Milliseconds now, Milliseconds timeout, Transaction& transaction);
    // `read`: it has ended with a ComplexAck.
    void settle(Milliseconds now, const Transaction& transaction, bool read);
    // It is the current one, or a request waits on it.
    [[nodiscard]] bool uses(uint32_t socket) const {
        return socket == socket_ || open_.contains(socket);
    }

  private:
    static constexpr std::size_t kIds = 256;
    static constexpr std::size_t kReadsMax = 65'536;

    struct Peer {
        std::array<Milliseconds, kIds> held_until{};
        std::map<std::pair<uint64_t, uint8_t>, Milliseconds> reads;  // held until, by digest and ID
        uint8_t last = 0;
        std::array<Milliseconds, 2> paced_until{};  // of connectors, and of guests
    };

    [[nodiscard]] Peer& peer_of(const Transaction& transaction);
    [[nodiscard]] std::optional<uint8_t> choose(Milliseconds now, const Transaction& transaction);
    void forget_expired(Milliseconds now);

    const bool fixed_port_;
    Random random_;
    uint32_t socket_ = 0;
    std::map<uint32_t, std::size_t> open_;  // requests, by socket
    std::map<std::tuple<Endpoint, uint16_t, std::string>, Peer> peers_;
    Milliseconds forget_at_{0};
};

}  // namespace quorate::broker::connector::bacnet
