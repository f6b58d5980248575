// libFuzzer target: any bytes as the payload of a Modbus command, for points of every type.
// Oracle: a value that is accepted fills the point's registers and stays within its limits, an
// integer reads back unchanged, and the result is valid JSON whatever the command's id holds.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/modbus/payloads.h"
#include "proto/base/json_text.h"

namespace {

namespace modbus = quorate::broker::connector::modbus;

long double as_number(const modbus::PointValue& value) {
    return std::visit([](auto each) { return static_cast<long double>(each); }, value);
}

void check_result(const quorate::Result<modbus::PointValue>& value, std::string_view id) {
    const auto outcome = value.ok() ? modbus::Outcome::Written : modbus::Outcome::Rejected;
    const std::string text = modbus::result_payload(outcome, value, id, modbus::Milliseconds(0));
    if (!quorate::check_json(text, "result").ok()) std::abort();
}

void check_point(const modbus::Point& point, const modbus::CommandPayload& command) {
    const auto words = modbus::encode_value(point, *command.value);
    if (!words.ok()) return check_result(words.error(), command.id);
    if (words->size() != modbus::width_of(point.type)) std::abort();
    const auto back = modbus::decode_value(point, *words);
    if (!back.ok()) std::abort();
    const long double number = as_number(*back);
    if (number < point.write->min || number > point.write->max) std::abort();
    if (!std::holds_alternative<double>(*back) && number != as_number(*command.value)) std::abort();
    check_result(back, command.id);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const auto command = modbus::parse_command({reinterpret_cast<const char*>(data), size});
    check_result(command.value, command.id);
    if (!command.value.ok()) return 0;
    for (int type = 0; type <= static_cast<int>(modbus::Type::Bit); ++type) {
        modbus::Point point;
        point.type = static_cast<modbus::Type>(type);
        point.write = modbus::WriteRule{};
        check_point(point, command);
        if (point.type == modbus::Type::Bit) continue;
        point.low_word_first = true;
        point.scale = -0.1;
        point.offset = 40;
        point.write = modbus::WriteRule{{}, -273.15, 1e12};
        check_point(point, command);
    }
    return 0;
}
