#include "broker/connector/gateway/writer.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/gateway/mutants.h"
#include "proto/base/assert.h"

namespace quorate::broker::connector::gateway {
namespace {

Milliseconds received_at(const Message& message) {
    return Milliseconds(static_cast<int64_t>(message.received_us / 1000));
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

Writer::Writer(const BrokerParts& parts, const PointTable& table, const WriteTarget& target,
               Outlet& outlet, Fence& fence)
    : parts_(parts), table_(table), target_(target), outlet_(outlet), fence_(fence) {
    for (std::size_t point = 0; point < table.points.size(); ++point) {
        points_.emplace(table.command_topic(point), point);
        if (table.points[point].max_age) writable_.insert(table.points[point].device);
    }
}

void Writer::on_command(Message message) {
    Fields fields(message, parts_.session.info().stream);
    const Result<bool> wanted = parts_.settings.where.holds(fields, &parts_.reporter);
    if (wanted.ok() && !*wanted) {
        parts_.reporter.count(Counter::Filtered, 1);
        if (message.number != 0) parts_.session.acknowledge(message.packet_id, Ack::Done);
        return;
    }
    if (message.number == 0 && commands_.size() + claimed_.size() >= kWaitingMax)
        return parts_.reporter.count(Counter::Dropped, 1);
    Command& command = commands_.emplace_back();
    command.message = std::move(message);
    command.serial = ++last_serial_;
    if (const auto named = points_.find(command.message.content.topic); named != points_.end()) {
        command.point = named->second;
        command.device = table_.points[command.point].device;
    }
    if (const Status valid = validate(command); !valid.ok())
        command.verdict = Verdict{Outcome::Rejected, valid.error().message, true};
    if (!wanted.ok()) command.verdict = Verdict{Outcome::Rejected, wanted.error().message, true};
    shorten(command.message.content);
}

void Writer::on_published(uint64_t token) {
    if (outlet_.keeps(token)) return;
    for (Command& command : commands_) {
        if (command.letter_token == token) command.letter_token = 0;
    }
}

std::set<std::size_t> Writer::devices() const {
    std::set<std::size_t> out;
    for (const Command& command : commands_) {
        if (!command.verdict) out.insert(command.device);
    }
    return out;
}

bool Writer::reserved(std::size_t device) const {
    return std::ranges::any_of(claimed_, [device](const Command& command) {
        return command.device == device && !command.verdict;
    });
}

Status Writer::validate(Command& command) const {
    const auto invalid = [](const char* cause) { return Error{ErrorCode::InvalidArgument, cause}; };
    const Message& message = command.message;
    CommandPayload payload = parse_command(message.content.payload, table_.takes_null);
    command.id = std::move(payload.id);
    if (command.point == kNone) return invalid("the topic names no point");
    if (!table_.points[command.point].max_age) return invalid("the point is read-only");
    if (message.content.retain) return invalid("a retained message is never executed");
    // Without an origin, received_us is the time of the delivery, and says nothing of the age.
    if (message.client_id.empty() && message.user.empty())
        return invalid("the command has no receive time");
    if (!payload.value.ok()) return payload.value.error();
    command.value = std::move(payload.value).value();
    return target_.check(command.point, command.value);
}

Milliseconds Writer::max_age_of(const Command& command) const {
    return table_.points[command.point].max_age.value_or(Milliseconds(0));
}

void Writer::check_age(Now now, Command& command) const {
    if (command.verdict) return;
    const Milliseconds received = received_at(command.message);
    const Milliseconds max_age = max_age_of(command);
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
        return command.point != kNone && target_.down(command.device);
    };
    auto held = static_cast<std::size_t>(std::ranges::count_if(commands_, is_held));
    const auto is_ready = [this](std::size_t device) { return target_.answers(device); };
    if (held <= kHeldMax || std::ranges::none_of(writable_, is_ready)) return;
    for (Command& command : commands_) {
        if (!is_held(command)) continue;
        if (held-- == kHeldMax) break;
        if (command.verdict) continue;
        command.verdict =
            Verdict{Outcome::Failed, fmt::format("{} does not answer, and {} later commands wait",
                                                 target_.name_of(command.device), kHeldMax)};
    }
}

bool Writer::claim(Now now, bool connected) {
    // A command that fails has left the queue, and its dead letter would wait in memory alone.
    if (commands_.empty() || !outlet_.can_keep() || parts_.session.letters_wait()) return false;
    make_way();
    std::set<std::size_t> waiting;  // devices; kNone stands for commands without a point
    std::list<Command> taken;
    for (auto at = commands_.begin(); at != commands_.end();) {
        Command& command = *at;
        check_age(now, command);
        // A crash must not lose the letter. But if the next holder could write the command, a
        // redrive would be its second write; then the letter follows the fence.
        if (command.verdict && command.verdict->lasting && !command.lettered)
            command.letter_token = publish_letter(command);
        if (reserved(command.device) ||
            (command.verdict ? command.letter_token != 0
                             : !connected || !target_.ready(command.point)))
            waiting.insert(command.device);
        if (waiting.contains(command.device)) {
            ++at;
            continue;
        }
        if (command.verdict || !mutated(WriteMutant::WriteBeforeCommit)) acknowledge(command);
        taken.splice(taken.end(), commands_, at++);
        if (!command.verdict) break;
    }
    if (taken.empty()) return false;
    const uint64_t fence = mutated(WriteMutant::NoFence) ? 0 : fence_.request();
    for (Command& command : taken)
        command.fence = fence;
    claimed_.splice(claimed_.end(), taken);
    return true;
}

std::optional<Writer::Write> Writer::release(Now now) {
    for (auto at = claimed_.begin(); at != claimed_.end() && fence_.passed(at->fence);) {
        const auto command = at++;
        if (command->released) continue;
        if (!mutated(WriteMutant::AgeCheckedOnce)) check_age(now, *command);
        if (command->verdict) {
            finish(now, command, Error{ErrorCode::InvalidArgument, command->verdict->cause});
            continue;
        }
        command->released = true;
        const Milliseconds left = received_at(command->message) + max_age_of(*command) - now.wall;
        return Write{command->serial, command->point, command->value, now.steady + left};
    }
    return std::nullopt;
}

Writer::Place Writer::place_of(uint64_t serial) {
    const auto place = std::ranges::find(claimed_, serial, &Command::serial);
    ASSERT(place != claimed_.end() && place->released, "the write was not released");
    return place;
}

void Writer::on_written(Now now, uint64_t serial, const Result<PointValue>& value) {
    finish(now, place_of(serial), value);
}

void Writer::on_not_written(Now now, uint64_t serial, Outcome outcome, const std::string& cause) {
    if (outcome == Outcome::Unknown && mutated(WriteMutant::RetryUnanswered))
        return on_unsent(serial);
    const auto command = place_of(serial);
    command->verdict = Verdict{outcome, cause};
    finish(now, command, Error{ErrorCode::InvalidArgument, cause});
}

void Writer::on_unsent(uint64_t serial) {
    const auto command = place_of(serial);
    command->released = false;
    commands_.splice(commands_.begin(), claimed_, command);
}

void Writer::on_prepared(uint64_t serial) {
    place_of(serial)->released = false;
}

void Writer::finish(Now now, Place place, const Result<PointValue>& value) {
    Command command = std::move(*place);
    claimed_.erase(place);
    if (mutated(WriteMutant::WriteBeforeCommit)) acknowledge(command);
    const Outcome outcome = command.verdict ? command.verdict->outcome : Outcome::Written;
    if (command.point != kNone) {
        outlet_.publish_result(table_.result_topic(command.point),
                               result_payload(outcome, value, command.id, now.wall));
    }
    if (!command.verdict) return parts_.reporter.count(Counter::Sent, 1);
    const std::string& cause = command.verdict->cause;
    // A redrive of dead letters must not repeat a write that may have happened.
    if (outcome == Outcome::Unknown)
        return parts_.reporter.warn("the outcome of a write is unknown: " + cause);
    parts_.reporter.warn("a command was not written: " + cause);
    if (!command.lettered) publish_letter(command);
}

}  // namespace quorate::broker::connector::gateway
