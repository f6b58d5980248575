// Turns the writes of a gateway::Writer into requests, one at a time, and replies into outcomes.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "broker/connector/gateway/writer.h"
#include "broker/connector/modbus/schedule.h"

namespace quorate::broker::connector::modbus {

using gateway::Writer;

class UnitWriter final : public gateway::WriteTarget {
  public:
    // Both outlive it.
    UnitWriter(const DeviceSettings& device, const Schedule& schedule)
        : device_(device), schedule_(schedule) {}

    [[nodiscard]] Status check(std::size_t point, const PointValue& value) const override;
    [[nodiscard]] bool answers(std::size_t device) const override;
    [[nodiscard]] bool down(std::size_t device) const override;
    [[nodiscard]] bool ready(std::size_t point) const override;
    [[nodiscard]] std::string name_of(std::size_t device) const override;

    // A read, if the other bits of its register have to be kept.
    [[nodiscard]] Request start(const Writer::Write& write);
    // Answers the request of start().
    void on_reply(Now now, const Reply& reply, Writer& writer);

  private:
    struct Attempt {
        uint64_t serial = 0;
        const Point* point = nullptr;
        std::vector<uint16_t> words{};
        std::optional<uint16_t> current{};  // its register, just read
        int reads = 0;                      // of that
    };

    [[nodiscard]] static Request request_of(const Attempt& attempt);

    const DeviceSettings& device_;
    const Schedule& schedule_;
    std::map<uint8_t, Attempt> attempts_;  // the last one of each unit
    uint8_t started_ = 0;                  // the unit
};

}  // namespace quorate::broker::connector::modbus
