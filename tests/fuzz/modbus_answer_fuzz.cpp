// libFuzzer target: any bytes from a Modbus device, after a request that the first byte chooses.
// Oracle: the reply does not depend on how the bytes are split. It is Ok only if they contain the
// header, unit and function of the request's answer, and for a write its echo. Any registers give
// valid JSON as a string.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "broker/connector/modbus/transactions.h"
#include "proto/base/json_text.h"

namespace {

namespace modbus = quorate::broker::connector::modbus;

modbus::Request chosen_request(uint8_t choice) {
    using modbus::Table;
    using enum modbus::WriteFunction;
    const std::array<modbus::Request, 7> requests{{{Table::Holding, 0, 2},
                                                   {Table::Coil, 0, 9},
                                                   {Table::Coil, 0, 1, {1}, 1, Coil},
                                                   {Table::Holding, 0, 1, {900}, 1, Register},
                                                   {Table::Coil, 0, 1, {1}, 1, Coils},
                                                   {Table::Holding, 0, 1, {900}, 1, Registers},
                                                   {Table::Holding, 0, 1, {1, 2}, 1, Mask}}};
    return requests[choice % requests.size()];
}

// The request has the identifier 2, and 1 was given up.
modbus::Reply reply_to(const modbus::Request& request, std::string_view bytes, std::size_t piece,
                       std::string& sent, modbus::Framing framing = modbus::Framing::Tcp) {
    modbus::Transactions transactions(0, framing);
    (void)transactions.begin(request);
    (void)transactions.give_up();
    sent = transactions.begin(request);
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
        if (auto reply = transactions.receive(bytes.substr(at, piece))) return *reply;
    }
    return transactions.give_up();
}

std::string answer_start(const modbus::Request& request, const std::string& sent) {
    std::string start = sent.substr(0, 8);
    if (!request.words.empty()) {
        const bool masks = request.function == modbus::WriteFunction::Mask;
        start[5] = masks ? '\10' : '\6';
        return start + sent.substr(8, masks ? 6 : 4);
    }
    const bool bits = modbus::holds_bits(request.table);
    start[5] = bits ? '\5' : '\7';
    return start + (bits ? '\2' : '\4');
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const modbus::Request request = chosen_request(data[0]);
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    std::string sent;
    const modbus::Reply rtu = reply_to(request, bytes, size, sent, modbus::Framing::Rtu);
    const modbus::Reply rtu_split = reply_to(request, bytes, 1, sent, modbus::Framing::Rtu);
    if (rtu.kind != rtu_split.kind || rtu.words != rtu_split.words) std::abort();
    const modbus::Reply whole = reply_to(request, bytes, size, sent);
    const modbus::Reply split = reply_to(request, bytes, 1, sent);
    if (whole.kind != split.kind || whole.words != split.words || whole.cause != split.cause)
        std::abort();
    if (whole.kind != modbus::Reply::Kind::Ok) return 0;
    if (bytes.find(answer_start(request, sent)) == std::string_view::npos) std::abort();
    if (whole.words.size() != (request.words.empty() ? request.count : 0U)) std::abort();
    modbus::Point text;
    text.type = modbus::Type::String;
    const auto value = modbus::decode_value(text, whole.words);
    if (value.ok() && !quorate::check_json(modbus::value_text(*value), "value").ok()) std::abort();
    return 0;
}
