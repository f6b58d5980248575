// What the pure classes exchange with a device, and the time that they are given.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/connector/modbus/point.h"

namespace quorate::broker::connector::modbus {

struct Now {
    Milliseconds steady{0};
    Milliseconds wall{0};  // since the Unix epoch
};

struct Request {
    Table table = Table::Holding;
    uint16_t address = 0;
    uint16_t count = 0;
    std::vector<uint16_t> words{};  // to write, one for each register or bit; empty: a read

    bool operator==(const Request&) const = default;
};

// Exception codes of the protocol.
enum class Exception : uint8_t {
    Other = 0,
    IllegalFunction = 1,
    IllegalAddress = 2,
    IllegalValue = 3,
    DeviceFailure = 4,
    Busy = 6,
    GatewayPath = 10,
    GatewayTarget = 11,
};

struct Reply {
    enum class Kind : uint8_t {
        Ok,
        Refused,  // with an exception; the connection is still usable
        Lost,     // a timeout, nonsense or a broken connection; the device may have the request
        NotSent,  // the connection had ended before the request
    };

    Kind kind = Kind::Ok;
    std::vector<uint16_t> words{};  // of a read: as many as were requested
    std::string cause{};
    Exception exception = Exception::Other;

    [[nodiscard]] bool answered() const { return kind == Kind::Ok || kind == Kind::Refused; }
};

}  // namespace quorate::broker::connector::modbus
