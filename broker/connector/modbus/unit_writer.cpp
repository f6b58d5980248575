#include "broker/connector/modbus/unit_writer.h"

#include <utility>

#include <fmt/format.h>

namespace quorate::broker::connector::modbus {
namespace {

constexpr int kReadsBeforeWriteMax = 3;

// After any other exception the device may have changed the value.
bool left_unchanged(Exception exception) {
    using enum Exception;
    return exception == IllegalFunction || exception == IllegalAddress ||
           exception == IllegalValue || exception == Busy || exception == GatewayPath;
}

// For exception 1.
const char* remedy_for(WriteFunction function) {
    switch (function) {
        case WriteFunction::Coil:
            return "; if the device lacks function 5, set write.function to 15";
        case WriteFunction::Register:
            return "; if the device lacks function 6, set write.function to 16";
        case WriteFunction::Mask:
            return "; if the device lacks function 22, set write.function to 6 or 16";
        case WriteFunction::Coils:
        case WriteFunction::Registers:
            break;
    }
    return "";
}

}  // namespace

Status UnitWriter::check(std::size_t point, const PointValue& value) const {
    const auto words = encode_value(device_.points[point], value);
    return words.ok() ? Status() : words.error();
}

bool UnitWriter::answers(std::size_t device) const {
    return schedule_.unit(static_cast<uint8_t>(device)).ready();
}

bool UnitWriter::down(std::size_t device) const {
    return schedule_.unit(static_cast<uint8_t>(device)).down();
}

bool UnitWriter::ready(std::size_t point) const {
    return answers(device_.points[point].unit);
}

std::string UnitWriter::name_of(std::size_t device) const {
    return fmt::format("unit {}", device);
}

Request UnitWriter::request_of(const Attempt& attempt) {
    const Point& point = *attempt.point;
    Request request = read_request(point);
    request.function = point.write->function;
    if (point.bits == 0) {
        request.words = attempt.words;
        return request;
    }
    const auto others = static_cast<uint16_t>(~mask_of(point));
    if (request.function == WriteFunction::Mask) {
        request.words = {others, attempt.words[0]};
    } else if (attempt.current) {
        request.words = {static_cast<uint16_t>((*attempt.current & others) | attempt.words[0])};
    }
    return request;
}

Request UnitWriter::start(const Writer::Write& write) {
    const Point& point = device_.points[write.point];
    started_ = point.unit;
    Attempt& attempt = attempts_[point.unit];
    if (attempt.serial != write.serial)
        attempt = {write.serial, &point, encode_value(point, write.value).value()};
    return request_of(attempt);
}

void UnitWriter::on_reply(Now now, const Reply& reply, Writer& writer) {
    using gateway::Outcome;
    Attempt& attempt = attempts_.at(started_);
    const bool read = request_of(attempt).words.empty();
    attempt.current.reset();
    if (reply.kind == Reply::Kind::Ok) {
        if (!read)
            return writer.on_written(now, attempt.serial,
                                     decode_value(*attempt.point, attempt.words));
        attempt.current = reply.words[0];
        ++attempt.reads;
        return writer.on_prepared(attempt.serial);
    }
    const bool unsent = reply.kind == Reply::Kind::NotSent || reply.kind == Reply::Kind::Postponed;
    if (unsent && attempt.reads < kReadsBeforeWriteMax) return writer.on_unsent(attempt.serial);
    if (read) {
        return writer.on_not_written(now, attempt.serial, Outcome::Failed,
                                     "cannot read the other bits: " + reply.cause);
    }
    const bool refused = reply.kind == Reply::Kind::Refused;
    const bool failed = unsent || (refused && left_unchanged(reply.exception));
    std::string cause = reply.cause;
    if (refused && reply.exception == Exception::IllegalFunction)
        cause += remedy_for(attempt.point->write->function);
    writer.on_not_written(now, attempt.serial, failed ? Outcome::Failed : Outcome::Unknown, cause);
}

}  // namespace quorate::broker::connector::modbus
