#include "broker/connector/modbus/writer.h"

#include <algorithm>
#include <utility>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/modbus/mutants.h"

namespace quorate::broker::connector::modbus {
namespace {

// After any other exception the device may have changed the value.
bool left_unchanged(Exception exception) {
    using enum Exception;
    return exception == IllegalFunction || exception == IllegalAddress ||
           exception == IllegalValue || exception == Busy || exception == GatewayPath;
}

// What is kept of a command for its dead letter.
void shorten(mqtt::Message& content) {
    if (content.payload.size() > kCommandBytesMax) {
        content.payload.resize(kCommandBytesMax);
        content.payload.shrink_to_fit();
    } else if (content.forward.size() <= kCommandBytesMax) {
        return;
    }
    std::string().swap(content.forward);
}

}  // namespace

void Writer::on_command(Message message) {
    if (!parts_.settings.where.empty()) {
        Fields fields(message, parts_.session.info().stream);
        if (!parts_.settings.where.holds(fields)) {
            parts_.reporter.count(Counter::Filtered, 1);
            if (message.number != 0) parts_.session.acknowledge(message.packet_id, Ack::Done);
            return;
        }
    }
    if (message.number == 0 && commands_.size() >= kWaitingMax)
        return parts_.reporter.count(Counter::Dropped, 1);
    Command& command = commands_.emplace_back();
    command.message = std::move(message);
    const std::string& topic = command.message.content.topic;
    const auto named = std::ranges::find_if(parts_.device.points, [&](const Point& point) {
        return parts_.device.command_topic(point) == topic;
    });
    if (named != parts_.device.points.end()) command.point = &*named;
    if (const Status valid = validate(command); !valid.ok())
        command.verdict = Verdict{Outcome::Rejected, valid.error().message};
    shorten(command.message.content);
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
    const Milliseconds received(static_cast<int64_t>(command.message.received_us / 1000));
    const Milliseconds max_age = command.point->write->max_age;
    if (now.wall - received > max_age) {
        command.verdict = Verdict{Outcome::Expired, "the command is older than max_age"};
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

bool Writer::claim(Now now, bool connected) {
    for (Command& command : commands_) {
        check_age(now, command);
        if (!command.verdict && !connected) break;
        if (command.verdict || !mutated(WriteMutant::WriteBeforeCommit)) acknowledge(command);
        ++claimed_;
        if (!command.verdict) break;
    }
    return claimed_ > 0;
}

std::optional<Request> Writer::release(Now now) {
    while (claimed_ > 0) {
        --claimed_;
        Command& command = commands_.front();
        if (!mutated(WriteMutant::AgeCheckedOnce)) check_age(now, command);
        if (!command.verdict) {
            const Point& point = *command.point;
            return Request{point.table, point.address, width_of(point.type), command.words};
        }
        finish(now);
    }
    return std::nullopt;
}

void Writer::on_reply(Now now, const Reply& reply) {
    // It stays first, and needs a new connection and a new fence.
    if (reply.kind == Reply::Kind::NotSent) return;
    if (reply.kind == Reply::Kind::Lost && mutated(WriteMutant::RetryUnanswered)) return;
    if (mutated(WriteMutant::WriteBeforeCommit)) acknowledge(commands_.front());
    if (reply.kind != Reply::Kind::Ok) {
        const bool failed = reply.kind == Reply::Kind::Refused && left_unchanged(reply.exception);
        commands_.front().verdict =
            Verdict{failed ? Outcome::Failed : Outcome::Unknown, reply.cause};
    }
    finish(now);
}

void Writer::finish(Now now) {
    const Command command = std::move(commands_.front());
    commands_.pop_front();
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
    outlet_.publish_dead_letter(dead_letter_of(command.message, parts_.settings.dead_letter,
                                               parts_.session.info().stream, verdict.cause));
}

}  // namespace quorate::broker::connector::modbus
