// Decides which device is asked next. Those that share a network are asked in turn, and one for
// which a command waits may have every other turn.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "broker/connector/bacnet/device_reader.h"

namespace quorate::broker::connector::bacnet {

class Poller {
  public:
    struct Demand {
        std::set<std::size_t> checks{};  // devices that a write needs checked
        std::set<std::size_t> spared{};  // devices that are not to be asked
        bool hasty = false;              // for ReadPropertyMultiple; see Call
    };

    // `site`, `client` and `observer` outlive it.
    Poller(const Site& site, Client& client, ReadObserver& observer, const Backoff& backoff);

    // Starts the calls that are due. Returns when the next one is, unless a call ends before.
    [[nodiscard]] Milliseconds poll(Milliseconds now, const Demand& demand);

    [[nodiscard]] DeviceReader& reader(std::size_t device) { return readers_[device]; }
    [[nodiscard]] const DeviceReader& reader(std::size_t device) const { return readers_[device]; }

  private:
    [[nodiscard]] Milliseconds due(std::size_t device, const Demand& demand) const;
    [[nodiscard]] Call call_for(Milliseconds now, std::size_t device, const Demand& demand);

    Client& client_;
    std::vector<DeviceReader> readers_;
    uint64_t turns_ = 0;
    std::vector<uint64_t> last_turns_;   // by device
    std::vector<uint64_t> last_doubts_;  // by device; doubtful calls have an order of their own
    std::vector<bool> jumped_;           // by network: its last turn was out of order
};

}  // namespace quorate::broker::connector::bacnet
