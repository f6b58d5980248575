#include "tests/sim/republish/rule_holder.h"

#include <utility>

namespace quorate::sim::republish {
namespace {

std::string flatten(const mqtt::MessageView& message) {
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

}  // namespace

RuleHolder::RuleHolder(Random& random, const cluster::AttachResult& attached)
    : random_(random),
      session_(attached.session),
      epoch_(attached.epoch),
      info_{"c", "c-0-1", attached.epoch.value()},
      pump_({[this](connector::Message& message) { return render(message); },
             std::string(kLetterTopic),
             {Time(10), Time(80)},
             {.messages = 1 + random.below(3)},
             attached.epoch.value()},
            *this, *this) {}

connector::Rendering RuleHolder::render(const connector::Message& message) {
    using enum connector::Rendering::Kind;
    const uint64_t input = std::stoull(message.content.payload);
    if (random_.chance(1, 40)) return {Retry, "no memory"};
    if (is_filtered(input)) return {Filtered};
    if (input % 11 == 0 || random_.chance(1, 12)) return {Rejected, "poison"};
    connector::Rendering made;
    for (std::size_t index = 0; index < kOutputsPerInput; ++index) {
        mqtt::Message& output = made.outputs.emplace_back();
        output.topic = index == 1 ? "out/b" : "out/a";
        output.payload = message.content.payload + "." + std::to_string(index);
        output.qos = mqtt::QoS::ExactlyOnce;
    }
    return made;
}

void RuleHolder::pull(Time now, const cluster::ShardState& shard) {
    const auto queue = shard.queue_status(session_);
    if (!queue || queue->epoch != epoch_ || !queue->connection) return;
    const auto deliver = [&](const cluster::QueueEntryView& entry) {
        if (entry.number > queue->window_end) return false;
        connector::Message message;
        message.number = entry.number.value();
        message.packet_id = static_cast<uint16_t>(message.number);
        message.outbound = true;
        message.content = mqtt::Message(entry.message);
        pump_.on_event(now, connector::Delivered{std::move(message)});
        next_read_ = entry.number.next();
        return true;
    };
    const Status read =
        shard.read_queue(session_, next_read_, kRuleWindow, UINT64_MAX, shard.now(), deliver);
    ASSERT(read.ok(), "the queue cannot be read");
}

void RuleHolder::run(Time now) {
    for (connector::SessionEvent& event : std::exchange(events_, {}))
        pump_.on_event(now, std::move(event));
    for (uint64_t left = 1 + random_.below(4); left > 0; --left)
        pump_.render_next(now);
    (void)pump_.send(now);
}

RuleHolder::Sent& RuleHolder::submit(const cluster::CommandBody& body) {
    cluster::CommandHeader header;
    header.lane = {make_incarnation(NodeId(1), 1), static_cast<uint16_t>(epoch_.value()),
                   cluster::LaneClass::Control};
    header.number = CommandNumber(++commands_);
    Sent& sent = lane_.emplace_back();
    cluster::encode_command(sent.command, header, body);
    return sent;
}

void RuleHolder::acknowledge(uint16_t packet_id, connector::Ack /*kind*/) {
    submit(cluster::Ack{session_, epoch_, {{MessageNumber(packet_id), cluster::AckKind::Puback}}});
}

void RuleHolder::publish(connector::Outgoing letter) {
    letter.original.message.payload = std::exchange(letter.message.payload, {});
    const std::string flat = flatten(letter.original.message.view());
    const std::string notice = flatten(letter.message.view());
    submit(cluster::KeepDeadLetter{session_, epoch_, cluster::DeadLetterKind::Queued,
                                   MessageNumber(letter.original.number), UINT32_MAX, UINT64_MAX, 1,
                                   letter.original.cause, flat, notice})
        .letter = letter.token;
}

void RuleHolder::forward(std::vector<connector::RuleInput>&& inputs) {
    cluster::Forward command{session_, epoch_, {}, {}};
    std::deque<std::string> flats;
    for (connector::RuleInput& input : inputs) {
        input.admitted = input.admitted || !random_.chance(1, 20);
        if (!input.admitted) {
            input.refusal = "a content rule";
            continue;
        }
        command.inputs.emplace_back(input.message.number);
        for (const mqtt::Message& output : input.outputs)
            command.outputs.emplace_back(flats.emplace_back(flatten(output.view())));
    }
    if (command.inputs.size() < inputs.size()) {
        events_.emplace_back(
            connector::Forwarded{connector::Forwarded::Outcome::Refused, {}, std::move(inputs)});
    } else {
        submit(command).inputs = std::move(inputs);
    }
}

const std::string* RuleHolder::command() const {
    return lane_.empty() ? nullptr : &lane_.front().command;
}

void RuleHolder::on_answer(const cluster::Answer& answer) {
    using enum cluster::AnswerCode;
    using Outcome = connector::Forwarded::Outcome;
    Sent sent = std::move(lane_.front());
    lane_.pop_front();
    if (answer.code == StaleEpoch) {
        superseded_ = true;
    } else if (sent.letter != 0) {
        events_.emplace_back(connector::Published{sent.letter, answer.code == LimitExceeded
                                                                   ? mqtt::ReasonCode::QuotaExceeded
                                                                   : mqtt::ReasonCode::Success});
    } else if (!sent.inputs.empty()) {
        Outcome outcome = answer.code == LimitExceeded ? Outcome::NoRoom : Outcome::Done;
        if (answer.code == NotFound) outcome = Outcome::InputGone;
        const Time hold(random_.chance(1, 10) ? 50 : 0);
        events_.emplace_back(connector::Forwarded{outcome, hold, std::move(sent.inputs)});
    }
}

}  // namespace quorate::sim::republish
