// What the pure classes exchange with a device.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/connector/modbus/point.h"

namespace quorate::broker::connector::modbus {

using gateway::kNever;
using gateway::Now;
using gateway::system_now;

// So many connections in a row that end before any answer mean that the device is unreachable.
// Fewer may be the work of one register, or of a gateway that still holds the last connection.
inline constexpr int kFruitlessConnectionsMax = 3;

enum class Framing : uint8_t { Tcp, Rtu };

struct Request {
    Table table = Table::Holding;
    uint16_t address = 0;
    uint16_t count = 0;
    // To write: one for each register or bit, or the AND and the OR mask. Empty: a read.
    std::vector<uint16_t> words{};
    uint8_t unit = 1;
    WriteFunction function = WriteFunction::Register;
    bool doubtful = false;  // it will probably get no answer

    bool operator==(const Request&) const = default;
};

[[nodiscard]] inline Request read_request(const Point& point) {
    return {point.table, point.address, width_of(point), {}, point.unit};
}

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
        Refused,    // with an exception; the connection is still usable
        Lost,       // a timeout, nonsense or a broken connection; the device may have the request
        NotSent,    // the connection had ended before the request
        Postponed,  // not sent, because the connection is busy
    };

    Kind kind = Kind::Ok;
    std::vector<uint16_t> words{};  // of a read: as many as were requested
    std::string cause{};
    Exception exception = Exception::Other;
    bool closed = false;  // Lost, with the connection

    [[nodiscard]] bool answered() const { return kind == Kind::Ok || kind == Kind::Refused; }
    // The unit did not answer, though its gateway may have.
    [[nodiscard]] bool missed() const {
        return kind == Kind::Lost ||
               (kind == Kind::Refused &&
                (exception == Exception::GatewayPath || exception == Exception::GatewayTarget));
    }
    [[nodiscard]] bool disconnected() const { return closed || kind == Kind::NotSent; }
};

}  // namespace quorate::broker::connector::modbus
