#include "broker/connector/runtime/forwarder.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/runtime/output_gate.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {

static_assert(Session::kForwardOutputsMax == cluster::Forward::kOutputsMax);

void Forwarder::add(std::vector<RuleInput> inputs) {
    ASSERT(!inputs.empty(), "a Forward has an input");
    Batch& batch = inputs.front().message.number == 0 ? live_ : queued_;
    ASSERT(batch.inputs.empty(), "one Forward is in flight");
    batch = {std::move(inputs)};
}

std::vector<mqtt::Ack> Forwarder::work(Client& client, std::vector<SessionEvent>& events) {
    if (!client.session.attached) return {};
    if (!live_.inputs.empty() && advance(client, live_))
        events.emplace_back(Forwarded{.inputs = std::exchange(live_.inputs, {})});
    const bool unsent = !queued_.inputs.empty() && !operation_ && !answer_;
    if (unsent && advance(client, queued_)) propose(client);
    // Before the commit, as with an acknowledgement. The shard sends the next messages as soon as
    // it has applied the Forward, and may then use these packet IDs again.
    if (!admitted_.empty()) front_end_.sessions().settle_locally(client, admitted_);
    if (answer_) events.emplace_back(finish_queued(client));
    return std::exchange(admitted_, {});
}

bool Forwarder::advance(Client& client, Batch& batch) {
    time_ends_ = {};
    for (; batch.next < batch.inputs.size(); ++batch.next) {
        if (!batch.inputs[batch.next].admitted && !advance_input(client, batch)) return false;
        batch.checked = batch.taken = 0;
    }
    return true;
}

bool Forwarder::advance_input(Client& client, Batch& batch) {
    constexpr std::size_t kTopicShownBytesMax = 128;
    RuleInput& input = batch.inputs[batch.next];
    for (; batch.checked < input.outputs.size(); ++batch.checked) {
        if (!has_time()) return false;
        const mqtt::Message& output = input.outputs[batch.checked];
        const std::string cause = output_refusal(front_end_, client, output);
        if (cause.empty()) continue;
        input.refusal = fmt::format("the broker refuses the output on {}: {}",
                                    printable(output.topic, kTopicShownBytesMax), cause);
        return true;
    }
    for (; batch.taken < input.outputs.size(); ++batch.taken) {
        if (!has_time() || !take(client, input, input.outputs[batch.taken])) return false;
    }
    input.admitted = true;
    if (input.message.number != 0) {
        admitted_.push_back({mqtt::PacketType::Puback,
                             PacketId(input.message.packet_id),
                             mqtt::ReasonCode::Success,
                             {}});
    }
    return true;
}

bool Forwarder::take(Client& client, const RuleInput& input, mqtt::Message& output) {
    if (input.message.number != 0) return admit_output(front_end_, client, output);
    InboundPublish publish;
    publish.message = output.view();
    const auto delayed = envelope_of(output);
    if (delayed) {
        publish.message.topic = delayed->topic;
        publish.envelope = &*delayed;
    }
    if (client.publish(publish).kind == PublishVerdict::Kind::Busy) return false;
    client.channel().count_received(publish.message, output.topic.size() + output.payload.size());
    return true;
}

// Clients that use up every turn must not starve the rule, so its time counts from its own start.
bool Forwarder::has_time() {
    constexpr std::chrono::milliseconds kTimePerTurn{5};
    const std::chrono::nanoseconds now = SystemClock().now();
    if (time_ends_ == std::chrono::nanoseconds(0)) time_ends_ = now + kTimePerTurn;
    if (now < time_ends_) return true;
    front_end_.post([] {});
    return false;
}

void Forwarder::propose(Client& client) {
    if (!std::ranges::all_of(queued_.inputs, &RuleInput::admitted)) {
        answer_ = Forwarded{Forwarded::Outcome::Refused};
        return;
    }
    const LoopContext& loop = front_end_.context();
    // Also when the node is short of memory: the inputs that rules hold may be the cause, and only
    // a Forward frees them.
    if (front_end_.now() < propose_at_) return;
    // Filtered inputs are settled first, or another definition could give them late outputs.
    front_end_.sessions().flush_acks(client);
    if (client.session.acks_staged) return;
    cluster::Forward command{client.session.id, client.session.epoch, {}, {}};
    std::size_t bytes = 0;
    for (const RuleInput& input : queued_.inputs) {
        command.inputs.emplace_back(input.message.number);
        for (const mqtt::Message& output : input.outputs)
            bytes += mqtt::encoded_message_size(output.view());
    }
    if (bytes <= cluster::kUnfragmentedPacketMax ||
        loop.port->admit_large(cluster::LargeUse::Publish, bytes)) {
        std::string flat;
        flat.reserve(bytes);  // so that the views stay valid
        for (const RuleInput& input : queued_.inputs) {
            for (const mqtt::Message& output : input.outputs) {
                mqtt::MessageView view = output.view();
                if (const auto delayed = envelope_of(output)) {
                    view.topic = delayed->topic;
                    view.stamp = 0;  // The delay must not count as latency of the broker.
                    command.delays_s.resize(command.outputs.size());
                    command.delays_s.push_back(seconds_until(*delayed).value_or(0));
                }
                const std::size_t begin = flat.size();
                mqtt::encode_message(flat, view);
                command.outputs.push_back(std::string_view(flat).substr(begin));
            }
        }
        if (!command.delays_s.empty()) command.delays_s.resize(command.outputs.size());
        operation_ = front_end_.sessions().store(client, cluster::CommandBody(std::move(command)));
    } else if (queued_.inputs.size() > 1 && loop.overloaded(1)) {
        answer_ = Forwarded{Forwarded::Outcome::NoRoom};  // the rule tries a smaller batch
        return;
    }
    // A full lane must not make every turn encode the batch.
    constexpr LoopTime kProposeRetry{20};
    if (!operation_) propose_at_ = front_end_.now() + kProposeRetry;
}

bool Forwarder::on_stored(const cluster::Answer& answer) {
    using enum cluster::AnswerCode;
    operation_.reset();
    Forwarded forwarded;
    if (answer.code == LimitExceeded) {
        forwarded.outcome = Forwarded::Outcome::NoRoom;
    } else if (answer.code == NotFound) {
        forwarded.outcome = Forwarded::Outcome::InputGone;
    } else if (answer.code != Applied && answer.code != Duplicate) {
        return false;
    } else if (const auto* result = std::get_if<cluster::OutboxPutResult>(&answer.result)) {
        forwarded.hold = LoopTime(result->hold_ms);
    }
    answer_ = std::move(forwarded);
    return true;
}

Forwarded Forwarder::finish_queued(Client& client) {
    Forwarded forwarded = *std::exchange(answer_, std::nullopt);
    forwarded.inputs = std::exchange(queued_.inputs, {});
    if (forwarded.hold == LoopTime(0)) return forwarded;
    forwarded.hold = client.pace_account().charge(front_end_.now(), forwarded.hold);
    MetricsShard& metrics = front_end_.context().metrics;
    metrics.add<Metric::PublishPaced>();
    metrics.add<Metric::PaceDelay>(
        static_cast<uint64_t>(std::chrono::nanoseconds(forwarded.hold).count()));
    return forwarded;
}

}  // namespace quorate::broker::connector
