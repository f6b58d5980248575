// libFuzzer target: any bytes as the payload of a Modbus command, for points of every type.
// Oracle: a value that is accepted fills the point's registers and stays within its limits, an
// integer reads back unchanged, and the result is valid JSON whatever the command's id holds.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/gateway/payloads.h"
#include "broker/connector/modbus/point.h"
#include "proto/base/json_text.h"

namespace {

namespace gateway = quorate::broker::connector::gateway;
namespace modbus = quorate::broker::connector::modbus;

void check_result(const quorate::Result<modbus::PointValue>& value, std::string_view id) {
    const auto outcome = value.ok() ? gateway::Outcome::Written : gateway::Outcome::Rejected;
    const std::string text = gateway::result_payload(outcome, value, id, modbus::Milliseconds(0));
    if (!quorate::check_json(text, "result").ok()) std::abort();
}

void check_point(const modbus::Point& point, const gateway::CommandPayload& command) {
    const auto words = modbus::encode_value(point, *command.value);
    if (!words.ok()) return check_result(words.error(), command.id);
    if (words->size() != modbus::width_of(point)) std::abort();
    if (point.bits > 0 && (words->front() & ~modbus::mask_of(point)) != 0) std::abort();
    const auto back = modbus::decode_value(point, *words);
    if (!back.ok()) std::abort();
    if (std::holds_alternative<std::string>(*command.value)) return check_result(back, command.id);
    const long double number = gateway::widen(*back);
    if (number < point.write->min || number > point.write->max) std::abort();
    if (!std::holds_alternative<double>(*back) && number != gateway::widen(*command.value))
        std::abort();
    check_result(back, command.id);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const auto command = gateway::parse_command({reinterpret_cast<const char*>(data), size});
    check_result(command.value, command.id);
    if (!command.value.ok()) return 0;
    for (int type = 0; type <= static_cast<int>(modbus::Type::String); ++type) {
        modbus::Point point;
        point.type = static_cast<modbus::Type>(type);
        point.write = modbus::WriteRule{};
        point.registers = 3;
        check_point(point, command);
        point.low_byte_first = true;
        if (point.type == modbus::Type::Bit || point.type == modbus::Type::Uint16) {
            point.first_bit = 5;
            point.bits = point.type == modbus::Type::Bit ? 1 : 6;
        }
        check_point(point, command);
        if (point.type == modbus::Type::Bit || point.type == modbus::Type::String) continue;
        point.low_word_first = true;
        point.scale = -0.1;
        point.offset = 40;
        point.write = modbus::WriteRule{{{}, -273.15, 1e12}};
        check_point(point, command);
    }
    return 0;
}
