#include "broker/connector/republish/rule_pump.h"

#include <algorithm>
#include <utility>

#include "broker/connector/republish/mutants.h"

namespace quorate::broker::connector {
namespace {

constexpr RulePump::Time kRuleIdleWait = std::chrono::hours(1);
// A rule that works off a backlog meets a full outbox now and then, which is no failure.
constexpr RulePump::Time kRefusalPatience = std::chrono::seconds(1);
constexpr RulePump::Time kAnswerPatience = std::chrono::seconds(10);
constexpr std::size_t kLiveInputBytesMax = std::size_t{8} << 20U;

std::size_t live_input_bytes(const Message& message) {
    return message.number == 0 ? sizeof(RuleInput) + rule_bytes(message.content) : 0;
}

std::size_t output_bytes_of(const RuleInput& input) {
    std::size_t sum = 0;
    for (const mqtt::Message& output : input.outputs)
        sum += rule_bytes(output);
    return sum;
}

// By whole seconds, so that nothing expires early (G8).
void age_outputs(RulePump::Time now, RuleInput& input) {
    const auto passed = std::chrono::floor<std::chrono::seconds>(now - input.aged_at);
    if (passed.count() <= 0) return;
    input.aged_at += passed;
    for (mqtt::Message& output : input.outputs) {
        if (auto& left = output.message_expiry_s)
            *left -= static_cast<uint32_t>(std::min<int64_t>(*left, passed.count()));
    }
}

}  // namespace

void RulePump::Lane::count(const RuleInput& input, bool enters) {
    outputs = enters ? outputs + input.outputs.size() : outputs - input.outputs.size();
    bytes = enters ? bytes + output_bytes_of(input) : bytes - output_bytes_of(input);
}

RulePump::RulePump(Options options, Session& session, Reporter& reporter)
    : options_(std::move(options)),
      session_(session),
      reporter_(reporter),
      dead_letters_(options_.dead_letter, session, reporter),
      render_backoff_(options_.retry, options_.seed),
      forward_backoff_(options_.retry, ~options_.seed),
      batch_limit_(options_.batch.messages) {
    reporter_.connected();
}

void RulePump::on_event(Time now, SessionEvent event) {
    if (auto* delivered = std::get_if<Delivered>(&event)) {
        take(now, std::move(delivered->message));
    } else if (auto* forwarded = std::get_if<Forwarded>(&event)) {
        on_forwarded(now, std::move(*forwarded));
    } else if (const auto* published = std::get_if<Published>(&event)) {
        on_letter_answered(now, *published);
    }
}

void RulePump::take(Time now, Message message) {
    const bool live = message.number == 0;
    if (live && live_bytes_ > std::min(kLiveInputBytesMax, session_.allowance()))
        return reporter_.count(Counter::Dropped, 1);
    live_bytes_ += live_input_bytes(message);
    (live ? live_ : queued_).waiting.push_back({.message = std::move(message), .aged_at = now});
}

bool RulePump::has_batch(const Lane& lane) const {
    return lane.ready.size() >= std::min(options_.batch.messages, session_.info().window) ||
           lane.bytes >= std::min(options_.batch.bytes, session_.allowance()) ||
           lane.outputs >= Session::kForwardOutputsMax;
}

bool RulePump::may_render(Time now, const Lane& lane) const {
    return !stopped_ && now >= render_at_ && !lane.waiting.empty() && !has_batch(lane);
}

bool RulePump::render_next(Time now) {
    const bool live = may_render(now, live_);
    const bool queued = may_render(now, queued_);
    if (!live && !queued) return false;
    live_turn_ = live && (!queued || !live_turn_);
    render_head(now, live_turn_ ? live_ : queued_);
    return true;
}

void RulePump::render_head(Time now, Lane& lane) {
    RuleInput& input = lane.waiting.front();
    Rendering made = options_.render(input.message);
    input.message.documents = {};
    switch (made.kind) {
        case Rendering::Kind::Retry:
            render_at_ = now + render_backoff_.next();
            return fail(cannot_render_, made.cause);
        case Rendering::Kind::Filtered:
            reporter_.count(Counter::Filtered, 1);
            settle(input.message, Ack::Done);
            break;
        case Rendering::Kind::Rejected:
            reject(now, std::move(input.message), std::move(made.cause));
            break;
        case Rendering::Kind::Outputs:
            if (&lane == &queued_ && lane.ready.empty()) batch_due_ = now + options_.batch.delay;
            input.outputs = std::move(made.outputs);
            lane.count(input, true);
            lane.ready.push_back(std::move(input));
            break;
    }
    lane.waiting.pop_front();
    render_backoff_.reset();
    recover(cannot_render_);
}

RulePump::Time RulePump::send(Time now) {
    if (stopped_) return Time(0);
    session_.hold_live(live_bytes_);
    if (!live_.in_flight && !live_.ready.empty()) forward(now, live_, options_.batch.messages);
    const Time wait = dead_letters_.resend(now, send_queued(now));
    if (may_render(now, live_) || may_render(now, queued_)) return Time(0);
    return now < render_at_ ? std::min(wait, render_at_ - now) : wait;
}

RulePump::Time RulePump::send_queued(Time now) {
    if ((queued_.in_flight && !mutated(PumpMutant::TwoInFlight)) ||
        (!queued_.ready.empty() && follows_letter(queued_.ready.front()))) {
        // The session repeats the command by itself, and only its answer tells what has happened.
        if (session_.letters_wait()) answer_due_ = now + kAnswerPatience;
        if (now >= answer_due_) {
            fail(cannot_forward_,
                 "the outputs are not committed yet: the rule's shard has no quorum, or the node "
                 "is short of memory");
            answer_due_ = now + kAnswerPatience;
        }
        return answer_due_ - now;
    }
    if (queued_.ready.empty()) return kRuleIdleWait;
    const Time due = has_batch(queued_) ? forward_at_ : std::max(forward_at_, batch_due_);
    if (now < due) return due - now;
    forward(now, queued_, batch_limit_);
    answer_due_ = now + kAnswerPatience;
    return kAnswerPatience;
}

void RulePump::forward(Time now, Lane& lane, std::size_t inputs_max) {
    std::vector<RuleInput> inputs;
    inputs.reserve(std::min(inputs_max, lane.ready.size()));
    std::size_t outputs = 0;
    std::size_t bytes = 0;
    for (; !lane.ready.empty() && inputs.size() < inputs_max; lane.ready.pop_front()) {
        RuleInput& input = lane.ready.front();
        outputs += input.outputs.size();
        bytes += output_bytes_of(input);
        const bool fits = outputs <= Session::kForwardOutputsMax && bytes <= options_.batch.bytes;
        if ((!fits && !inputs.empty()) || follows_letter(input)) break;
        lane.count(input, false);
        age_outputs(now, input);
        inputs.push_back(std::move(input));
    }
    lane.in_flight = true;
    session_.forward(std::move(inputs));
}

void RulePump::on_forwarded(Time now, Forwarded forwarded) {
    std::vector<RuleInput>& inputs = forwarded.inputs;
    const bool live = inputs.at(0).message.number == 0;
    (live ? live_ : queued_).in_flight = false;
    if (!live) answer_due_ = now + kAnswerPatience;
    for (RuleInput& input : inputs) {
        if (!input.admitted) reject(now, std::move(input.message), std::move(input.refusal));
    }
    std::erase_if(inputs, [](const RuleInput& input) { return !input.admitted; });
    if (inputs.empty()) return;
    if (forwarded.outcome == Forwarded::Outcome::Refused) return put_back(now, inputs);
    if (forwarded.outcome == Forwarded::Outcome::NoRoom) {
        batch_limit_ = std::max<std::size_t>(1, inputs.size() / 2);
        forward_at_ = now + std::min(forward_backoff_.next(), kRefusalPatience);
        put_back(now, inputs);
        return on_no_room(now);
    }
    if (forwarded.outcome == Forwarded::Outcome::InputGone &&
        !mutated(PumpMutant::GoneCountsAsDone)) {
        // The answer does not say which one. The next attachment is sent exactly those that are
        // open.
        stopped_ = true;
        return;
    }
    uint64_t outputs = 0;
    for (const RuleInput& input : inputs) {
        outputs += input.outputs.size();
        live_bytes_ -= live_input_bytes(input.message);
    }
    reporter_.count(Counter::Sent, inputs.size());
    reporter_.count(Counter::Outputs, outputs);
    if (live) return;
    forward_at_ = now + forwarded.hold;
    forward_backoff_.reset();
    batch_limit_ = std::min(options_.batch.messages, 2 * batch_limit_);
    on_commit();
}

void RulePump::on_commit() {
    refused_since_.reset();
    recover(cannot_forward_);
}

void RulePump::put_back(Time now, std::vector<RuleInput>& inputs) {
    for (; !inputs.empty(); inputs.pop_back()) {
        queued_.count(inputs.back(), true);
        queued_.ready.push_front(std::move(inputs.back()));
    }
    batch_due_ = now;
}

void RulePump::on_no_room(Time now) {
    if (!refused_since_) refused_since_ = now;
    if (now - *refused_since_ < kRefusalPatience) return;
    fail(cannot_forward_,
         "there is no room for the outputs: a subscriber's `reject` queue is half full, or the "
         "shard's outbox is above a quarter of mqtt.max_outbox_messages, or too many delayed "
         "messages wait, or a disk is above storage.disk_high_water, or the node is short of "
         "memory");
}

void RulePump::reject(Time now, Message message, std::string cause) {
    if (message.number != 0) {
        if (rejected_.empty() && !queued_.in_flight) answer_due_ = now + kAnswerPatience;
        rejected_.insert(message.number);
    }
    dead_letters_.send(std::move(message), std::move(cause));
}

void RulePump::on_letter_answered(Time now, const Published& answer) {
    const std::optional<Message> message = dead_letters_.on_published(now, answer);
    if (message) settle(*message, Ack::Discarded);
    if (message ? rejected_.erase(message->number) == 0 : rejected_.empty()) return;
    answer_due_ = now + kAnswerPatience;
    message ? on_commit() : on_no_room(now);
}

bool RulePump::follows_letter(const RuleInput& input) const {
    return !rejected_.empty() && *rejected_.begin() < input.message.number &&
           !mutated(PumpMutant::PastDeadLetter);
}

void RulePump::settle(const Message& message, Ack kind) {
    live_bytes_ -= live_input_bytes(message);
    if (message.number != 0) session_.acknowledge(message.packet_id, kind);
}

void RulePump::fail(bool& trouble, std::string_view cause) {
    trouble = true;
    reporter_.failed(cause);
}

void RulePump::recover(bool& trouble) {
    if (std::exchange(trouble, false) && !cannot_render_ && !cannot_forward_) reporter_.connected();
}

}  // namespace quorate::broker::connector
