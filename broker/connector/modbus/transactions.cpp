#include "broker/connector/modbus/transactions.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

namespace quorate::broker::connector::modbus {
namespace {

constexpr std::size_t kPrefixBytes = 6;  // the header up to its length, which counts the rest
constexpr std::size_t kLengthMax = 254;
constexpr std::size_t kAbandonedMax = 256;
constexpr uint8_t kExceptionFlag = 0x80;

uint8_t byte_at(std::string_view bytes, std::size_t at) {
    return static_cast<uint8_t>(bytes[at]);
}

uint16_t word_at(std::string_view bytes, std::size_t at) {
    return static_cast<uint16_t>(byte_at(bytes, at) << 8U | byte_at(bytes, at + 1));
}

void append_word(std::string& out, std::size_t word) {
    out += static_cast<char>(word >> 8U);
    out += static_cast<char>(word);
}

uint8_t function_of(const Request& request) {
    constexpr std::array<uint8_t, 4> kReadByTable{3, 4, 1, 2};
    return request.words.empty() ? kReadByTable[static_cast<std::size_t>(request.table)]
                                 : static_cast<uint8_t>(request.function);
}

// What follows the function code.
std::string data_of(const Request& request) {
    std::string out;
    append_word(out, request.address);
    if (request.words.empty()) {
        append_word(out, request.count);
        return out;
    }
    switch (request.function) {
        case WriteFunction::Coil:
            append_word(out, request.words[0] != 0 ? 0xFF00U : 0U);
            return out;
        case WriteFunction::Coils:
            append_word(out, 1);
            out += '\1';
            out += static_cast<char>(request.words[0]);
            return out;
        case WriteFunction::Registers:
            append_word(out, request.count);
            out += static_cast<char>(2 * request.count);
            break;
        case WriteFunction::Register:
        case WriteFunction::Mask:
            break;
    }
    for (const uint16_t word : request.words)
        append_word(out, word);
    return out;
}

Reply invalid_answer(std::string_view detail) {
    return {Reply::Kind::Lost, {}, fmt::format("the device sent an invalid answer: {}", detail)};
}

Reply exception_reply(uint8_t code) {
    constexpr std::array kNames{"",
                                ": Illegal function",
                                ": Illegal data address",
                                ": Illegal data value",
                                ": Slave device or server failure",
                                ": Acknowledge",
                                ": Slave device or server is busy",
                                ": Negative acknowledge",
                                ": Memory parity error",
                                "",
                                ": Gateway path unavailable",
                                ": Target device failed to respond"};
    return {Reply::Kind::Refused,
            {},
            fmt::format("exception {}{}", code, code < kNames.size() ? kNames[code] : ""),
            static_cast<Exception>(code)};
}

Reply read_reply(const Request& request, std::string_view data) {
    const std::size_t count = request.count;
    const bool bits = holds_bits(request.table);
    const std::size_t size = bits ? (count + 7) / 8 : 2 * count;
    if (data.size() != 1 + size || byte_at(data, 0) != size)
        return invalid_answer("it has the wrong size");
    Reply reply;
    reply.words.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        reply.words.push_back(bits ? static_cast<uint16_t>(byte_at(data, 1 + i / 8) >> (i % 8) & 1)
                                   : word_at(data, 1 + 2 * i));
    }
    return reply;
}

Reply write_reply(const Request& request, std::string_view data) {
    // Functions 15 and 16 repeat only the address and the count.
    const std::string echo =
        data_of(request).substr(0, request.function == WriteFunction::Mask ? 6 : 4);
    if (data.size() != echo.size()) return invalid_answer("it has the wrong size");
    for (std::size_t at = 0; at < echo.size(); at += 2) {
        if (word_at(data, at) == word_at(echo, at)) continue;
        const bool counted = request.function == WriteFunction::Registers ||
                             request.function == WriteFunction::Coils;
        const char* field = counted ? "count" : "value";
        return invalid_answer(fmt::format("it echoes the {} {} instead of {}",
                                          at == 0 ? "address" : field, word_at(data, at),
                                          word_at(echo, at)));
    }
    return {};
}

}  // namespace

std::string Transactions::begin(const Request& request) {
    do {
        ++id_;
    } while (std::ranges::count(abandoned_, id_) > 0);
    request_ = request;
    stray_.clear();
    const std::string data = data_of(request);
    std::string frame;
    append_word(frame, id_);
    append_word(frame, 0);
    append_word(frame, 2 + data.size());
    frame += static_cast<char>(request.unit);
    frame += static_cast<char>(function_of(request));
    return frame + data;
}

std::optional<Reply> Transactions::receive(std::string_view bytes) {
    input_ += bytes;
    std::string_view rest = input_;
    std::optional<Reply> reply;
    while (!reply && rest.size() >= kPrefixBytes) {
        const std::size_t length = word_at(rest, 4);
        if (word_at(rest, 2) != 0 || length < 2 || length > kLengthMax) {
            reset();
            reply = invalid_answer("it is not Modbus TCP");
            reply->closed = true;
            return reply;
        }
        if (rest.size() < kPrefixBytes + length) break;
        reply = on_frame(rest.substr(0, kPrefixBytes + length));
        rest.remove_prefix(kPrefixBytes + length);
    }
    input_.erase(0, input_.size() - rest.size());
    if (reply) request_.reset();
    return reply;
}

// A frame that is not the answer does not end the wait: a serial gateway may give a late answer
// the identifier of the next request, whose own answer follows.
std::optional<Reply> Transactions::on_frame(std::string_view frame) {
    const uint16_t id = word_at(frame, 0);
    if (std::erase(abandoned_, id) > 0 || !request_) return std::nullopt;
    const uint8_t unit = byte_at(frame, kPrefixBytes);
    const uint8_t function = byte_at(frame, kPrefixBytes + 1);
    const std::string_view data = frame.substr(kPrefixBytes + 2);
    const uint8_t asked = function_of(*request_);
    if (id != id_) {
        stray_ = "it has the transaction identifier of another request";
    } else if (unit != request_->unit) {
        stray_ = fmt::format("it is from unit {}", unit);
    } else if (function == (asked | kExceptionFlag)) {
        return data.size() == 1 ? exception_reply(byte_at(data, 0))
                                : invalid_answer("it has the wrong size");
    } else if (function != asked) {
        stray_ = fmt::format("it has function {} instead of {}", function, asked);
    } else {
        return request_->words.empty() ? read_reply(*request_, data) : write_reply(*request_, data);
    }
    return std::nullopt;
}

Reply Transactions::give_up() {
    request_.reset();
    if (abandoned_.size() == kAbandonedMax) abandoned_.pop_front();
    abandoned_.push_back(id_);
    if (mid_frame()) return invalid_answer("it is incomplete");
    if (!stray_.empty()) return invalid_answer(stray_);
    return {Reply::Kind::Lost, {}, "the device did not answer within the timeout"};
}

void Transactions::reset() {
    if (open()) (void)give_up();
    input_.clear();
}

}  // namespace quorate::broker::connector::modbus
