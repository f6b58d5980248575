#include "broker/connector/modbus/transactions.h"

#include <algorithm>
#include <array>
#include <utility>

#include <boost/crc.hpp>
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

// As on the wire, with its low byte first.
std::string crc_of(std::string_view bytes) {
    const auto crc = boost::crc<16, 0x8005, 0xFFFF, 0, true, true>(bytes.data(), bytes.size());
    return {static_cast<char>(crc), static_cast<char>(crc >> 8U)};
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

// Of what follows the function code in an answer that is no exception.
std::size_t answer_bytes(const Request& request) {
    if (!request.words.empty()) return request.function == WriteFunction::Mask ? 6 : 4;
    const std::size_t count = request.count;
    return 1 + (holds_bits(request.table) ? (count + 7) / 8 : 2 * count);
}

Reply read_reply(const Request& request, std::string_view data) {
    const std::size_t count = request.count;
    const bool bits = holds_bits(request.table);
    const std::size_t size = answer_bytes(request) - 1;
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
    const std::string echo = data_of(request).substr(0, answer_bytes(request));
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

bool may_begin_rtu_frame(std::string_view bytes, uint8_t unit) {
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        if (byte_at(bytes, at) != unit) continue;
        if (at + 1 == bytes.size()) return true;
        const int function = byte_at(bytes, at + 1) & ~kExceptionFlag;
        if (function <= 6 || function == 15 || function == 16 || function == 22) return true;
    }
    return false;
}

std::string Transactions::begin(const Request& request) {
    do {
        ++id_;
    } while (std::ranges::count(abandoned_, id_) > 0);
    request_ = request;
    stray_.clear();
    std::string body{static_cast<char>(request.unit), static_cast<char>(function_of(request))};
    body += data_of(request);
    if (framing_ == Framing::Rtu) {
        input_.clear();
        return body + crc_of(body);
    }
    std::string frame;
    append_word(frame, id_);
    append_word(frame, 0);
    append_word(frame, body.size());
    return frame + body;
}

std::optional<Reply> Transactions::receive(std::string_view bytes) {
    input_ += bytes;
    if (framing_ == Framing::Rtu) return find_rtu_answer();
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

// TCP does not keep the pauses between frames, so the answer may follow noise or another frame.
std::optional<Reply> Transactions::find_rtu_answer() {
    for (std::string_view rest = input_; request_ && rest.size() > 2; rest.remove_prefix(1)) {
        stray_ = "it is no RTU frame with the request's unit, function and size and a right CRC";
        const uint8_t asked = function_of(*request_);
        const bool refused = byte_at(rest, 1) == (asked | kExceptionFlag);
        if (byte_at(rest, 0) != request_->unit || (!refused && byte_at(rest, 1) != asked)) continue;
        const std::size_t size = 2 + (refused ? 1 : answer_bytes(*request_));
        // The registers of an unfinished answer may look like a frame.
        if (rest.size() < size + 2) break;
        if (rest.substr(size, 2) != crc_of(rest.substr(0, size))) continue;
        const Request request = std::move(*request_);
        request_.reset();
        const std::string_view data = rest.substr(2, size - 2);
        if (refused) return exception_reply(byte_at(data, 0));
        return request.words.empty() ? read_reply(request, data) : write_reply(request, data);
    }
    input_.erase(0, input_.size() - std::min(input_.size(), kLengthMax + 2));
    return std::nullopt;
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
