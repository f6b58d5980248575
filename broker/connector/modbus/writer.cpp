#include "broker/connector/modbus/writer.h"

#include <algorithm>
#include <bitset>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/modbus/mutants.h"

namespace quorate::broker::connector::modbus {
namespace {

constexpr int kReadsBeforeWriteMax = 3;

// After any other exception the device may have changed the value.
bool left_unchanged(Exception exception) {
    using enum Exception;
    return exception == IllegalFunction || exception == IllegalAddress ||
           exception == IllegalValue || exception == Busy || exception == GatewayPath;
}

Milliseconds received_at(const Message& message) {
    return Milliseconds(static_cast<int64_t>(message.received_us / 1000));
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

// What is kept of a command for its dead letter. It stays too large, so that a redrive cannot
// execute its beginning.
void shorten(mqtt::Message& content) {
    if (content.payload.size() > kCommandBytesMax) {
        content.payload.resize(kCommandBytesMax + 1);
        content.payload.shrink_to_fit();
    } else if (content.forward.size() <= kCommandBytesMax) {
        return;
    }
    std::string().swap(content.forward);
}

}  // namespace

Writer::Writer(const GatewayParts& parts, const Schedule& schedule, Outlet& outlet)
    : parts_(parts), schedule_(schedule), outlet_(outlet) {
    for (const Point& point : parts.device.points) {
        if (point.write) writable_.insert(point.unit);
    }
}

void Writer::on_command(Message message) {
    if (!parts_.settings.where.empty()) {
        Fields fields(message, parts_.session.info().stream);
        if (!parts_.settings.where.holds(fields)) {
            parts_.reporter.count(Counter::Filtered, 1);
            if (message.number != 0) parts_.session.acknowledge(message.packet_id, Ack::Done);
            return;
        }
    }
    if (message.number == 0 && commands_.size() + claimed_.size() >= kWaitingMax)
        return parts_.reporter.count(Counter::Dropped, 1);
    Command& command = commands_.emplace_back();
    command.message = std::move(message);
    const std::string& topic = command.message.content.topic;
    const auto named = std::ranges::find_if(parts_.device.points, [&](const Point& point) {
        return parts_.device.command_topic(point) == topic;
    });
    if (named != parts_.device.points.end()) command.point = &*named;
    if (const Status valid = validate(command); !valid.ok())
        command.verdict = Verdict{Outcome::Rejected, valid.error().message, true};
    shorten(command.message.content);
}

void Writer::on_published(uint64_t token) {
    for (Command& command : commands_) {
        if (command.letter_token == token) command.letter_token = 0;
    }
}

std::set<uint8_t> Writer::units() const {
    std::set<uint8_t> out;
    for (const Command& command : commands_) {
        if (!command.verdict) out.insert(command.point->unit);
    }
    return out;
}

Status Writer::validate(Command& command) {
    const auto invalid = [](const char* cause) { return Error{ErrorCode::InvalidArgument, cause}; };
    const Message& message = command.message;
    CommandPayload payload = parse_command(message.content.payload);
    command.id = std::move(payload.id);
    if (command.point == nullptr) return invalid("the topic names no point");
    if (!command.point->write) return invalid("the point is read-only");
    if (message.content.retain) return invalid("a retained message is never executed");
    // Without an origin, received_us is the time of the delivery, and says nothing of the age.
    if (message.client_id.empty() && message.user.empty())
        return invalid("the command has no receive time");
    if (!payload.value.ok()) return payload.value.error();
    auto words = encode_value(*command.point, *payload.value);
    if (!words.ok()) return words.error();
    command.words = std::move(words).value();
    return {};
}

void Writer::check_age(Now now, Command& command) {
    if (command.verdict) return;
    const Milliseconds received = received_at(command.message);
    const Milliseconds max_age = command.point->write->max_age;
    if (now.wall - received > max_age) {
        command.verdict = Verdict{Outcome::Expired, "the command is older than max_age", true};
    } else if (received - now.wall > max_age) {
        command.verdict =
            Verdict{Outcome::Expired, "the receive time is in the future; check the nodes' clocks"};
    }
}

void Writer::acknowledge(Command& command) {
    if (std::exchange(command.acknowledged, true) || command.message.number == 0) return;
    parts_.session.acknowledge(command.message.packet_id,
                               command.verdict ? Ack::Discarded : Ack::Done);
}

uint64_t Writer::publish_letter(Command& command) {
    command.lettered = true;
    return outlet_.publish_dead_letter(dead_letter_of(command.message, parts_.settings.dead_letter,
                                                      parts_.session.info().stream,
                                                      command.verdict->cause));
}

void Writer::make_way() {
    const auto is_held = [this](const Command& command) {
        return command.point != nullptr && schedule_.unit(command.point->unit).down();
    };
    auto held = static_cast<std::size_t>(std::ranges::count_if(commands_, is_held));
    const auto is_ready = [this](uint8_t unit) { return schedule_.unit(unit).ready(); };
    if (held <= kHeldMax || std::ranges::none_of(writable_, is_ready)) return;
    for (Command& command : commands_) {
        if (!is_held(command)) continue;
        if (held-- == kHeldMax) break;
        if (command.verdict) continue;
        command.verdict = Verdict{Outcome::Failed,
                                  fmt::format("unit {} does not answer, and {} later commands wait",
                                              command.point->unit, kHeldMax)};
    }
}

bool Writer::claim(Now now, bool connected) {
    make_way();
    std::bitset<kUnits + 1> waiting;  // the last one stands for commands without a point
    for (auto at = commands_.begin(); at != commands_.end();) {
        Command& command = *at;
        check_age(now, command);
        // A crash must not lose the letter. But if the next holder could write the command, a
        // redrive would be its second write; then the letter follows the fence.
        if (command.verdict && command.verdict->lasting && !command.lettered)
            command.letter_token = publish_letter(command);
        const std::size_t unit = command.point != nullptr ? command.point->unit : kUnits;
        if (command.verdict ? command.letter_token != 0
                            : !connected || !schedule_.unit(command.point->unit).ready())
            waiting.set(unit);
        if (waiting[unit]) {
            ++at;
            continue;
        }
        if (command.verdict || !mutated(WriteMutant::WriteBeforeCommit)) acknowledge(command);
        claimed_.splice(claimed_.end(), commands_, at++);
        if (!command.verdict) break;
    }
    return !claimed_.empty();
}

Request Writer::request_of(const Command& command) {
    const Point& point = *command.point;
    Request request = read_request(point);
    request.function = point.write->function;
    if (point.bits == 0) {
        request.words = command.words;
        return request;
    }
    const auto others = static_cast<uint16_t>(~mask_of(point));
    if (request.function == WriteFunction::Mask) {
        request.words = {others, command.words[0]};
    } else if (command.current) {
        request.words = {static_cast<uint16_t>((*command.current & others) | command.words[0])};
    }
    return request;
}

std::optional<Writer::Write> Writer::release(Now now) {
    for (; !claimed_.empty(); finish(now)) {
        Command& command = claimed_.front();
        if (!mutated(WriteMutant::AgeCheckedOnce)) check_age(now, command);
        if (command.verdict) continue;
        const Milliseconds left =
            received_at(command.message) + command.point->write->max_age - now.wall;
        return Write{request_of(command), now.steady + left};
    }
    return std::nullopt;
}

void Writer::on_reply(Now now, const Reply& reply) {
    Command& command = claimed_.front();
    const bool read = request_of(command).words.empty();
    if (read && reply.kind == Reply::Kind::Ok) {
        command.current = reply.words[0];
        ++command.reads;
        return;
    }
    const bool unsent = reply.kind == Reply::Kind::NotSent || reply.kind == Reply::Kind::Postponed;
    if ((unsent && command.reads < kReadsBeforeWriteMax) ||
        (reply.kind == Reply::Kind::Lost && mutated(WriteMutant::RetryUnanswered))) {
        // It is first again, and needs a new fence.
        command.current.reset();
        commands_.splice(commands_.begin(), claimed_, claimed_.begin());
        return;
    }
    if (mutated(WriteMutant::WriteBeforeCommit)) acknowledge(command);
    const bool refused = reply.kind == Reply::Kind::Refused;
    if (read) {
        command.verdict = Verdict{Outcome::Failed, "cannot read the other bits: " + reply.cause};
    } else if (reply.kind != Reply::Kind::Ok) {
        const bool failed = unsent || (refused && left_unchanged(reply.exception));
        command.verdict = Verdict{failed ? Outcome::Failed : Outcome::Unknown, reply.cause};
        if (refused && reply.exception == Exception::IllegalFunction)
            command.verdict->cause += remedy_for(command.point->write->function);
    }
    finish(now);
}

void Writer::finish(Now now) {
    Command command = std::move(claimed_.front());
    claimed_.pop_front();
    const auto publish = [&](Outcome outcome, const Result<PointValue>& value) {
        if (command.point == nullptr) return;
        outlet_.publish_result(parts_.device.result_topic(*command.point),
                               result_payload(outcome, value, command.id, now.wall));
    };
    if (!command.verdict) {
        parts_.reporter.count(Counter::Sent, 1);
        return publish(Outcome::Written, decode_value(*command.point, command.words));
    }
    const Verdict& verdict = *command.verdict;
    publish(verdict.outcome, Error{ErrorCode::InvalidArgument, verdict.cause});
    // Whoever replays dead letters must not repeat a write that may have happened.
    if (verdict.outcome == Outcome::Unknown)
        return parts_.reporter.warn("the outcome of a write is unknown: " + verdict.cause);
    parts_.reporter.warn("a command was not written: " + verdict.cause);
    if (!command.lettered) publish_letter(command);
}

}  // namespace quorate::broker::connector::modbus
