// Puts a rule's outputs into the outbox and settles their inputs, in one step.
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {

Session* ShardState::Impl::forwarding_session(const Forward& body) {
    const Session* found = sessions_.find(body.session);
    const bool any_epoch = found != nullptr && mutated(RuleMutant::ForwardOfOldEpoch);
    Session* session = attached_session(body.session, any_epoch ? found->epoch : body.epoch);
    if (session == nullptr) return nullptr;
    const bool ascending =
        std::ranges::adjacent_find(body.inputs, std::ranges::greater_equal()) == body.inputs.end();
    const bool sound =
        !body.inputs.empty() && ascending && body.outputs.size() <= Forward::kOutputsMax &&
        std::ranges::all_of(body.outputs,
                            [this](std::string_view flat) { return decode(flat).has_value(); });
    if (sound) return session;
    answer(AnswerCode::Malformed);
    return nullptr;
}

bool ShardState::Impl::may_settle(const Session& session, const Forward& body) const {
    const SessionQueue& queue = session.durable->queue;
    const DeadLetters::Queue* letters = dead_letters_.find(session.id);
    return body.inputs.back() <= queue.sent_mark() &&
           std::ranges::all_of(body.inputs, [&](MessageNumber number) {
               return queue.find(number) != nullptr &&
                      (letters == nullptr || letters->letter_of(number) == 0);
           });
}

void ShardState::Impl::settle_inputs(Session& session, std::span<const MessageNumber> inputs) {
    for (const MessageNumber number : inputs)
        settle(session, number, Ending::delivered());
    session.durable->flow.confirm_report();
    session.attachment->acknowledged += inputs.size();
    actions_->acknowledged += static_cast<uint32_t>(inputs.size());
    advance_window(session);
    if (session.durable->queue.messages() > 0) actions_->new_messages.push_back(session.id);
}

void ShardState::Impl::put_output(const Session& session, std::string_view flat, uint32_t delay_s) {
    mqtt::MessageView message = *decode(flat);
    // Pacing finds the rule by the `publisher` field, and an author would make the message a will.
    if (message.publisher != session.publisher || !message.author.empty() || message.exempt) {
        message.publisher = session.publisher;
        message.author = {};
        message.exempt = false;
        record_.clear();
        mqtt::encode_message(record_, message);
        flat = record_;
    }
    const ShardId owner = shard_of_topic(message.topic, identity_.layout);
    if (delay_s != 0) {
        delayed_.add(due_after(delay_s), flat, owner, holder_of(session), *batch_);
        return;
    }
    OutboxEntry entry;
    entry.body = bodies_.add(flat, *batch_);
    entry.bytes = mqtt::counted_size(flat);
    entry.expires_at = expiry_of(message.message_expiry_s);
    entry.qos = static_cast<uint8_t>(message.qos);
    entry.account = account_of(session);
    if (message.retain) entry.awaited = await_key(session.publisher, false);
    put_outbox({OutboxTargetKind::Topic, owner, Incarnation()}, std::move(entry));
}

void ShardState::Impl::on(const Forward& body) {
    Session* session = forwarding_session(body);
    if (session == nullptr) return;
    if (!may_settle(*session, body)) {
        producers_.note_refused(*header_);
        return answer(AnswerCode::NotFound);
    }
    OutboxPutResult result;
    result.publisher = session->publisher;
    result.rule = session->id;
    const bool room = body.outputs.empty() || outbox_.takes_outputs();
    if (!room && !mutated(RuleMutant::ForwardWithoutOutputs)) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        return answer(AnswerCode::LimitExceeded, result);
    }
    for (std::size_t at = 0; room && at < body.outputs.size(); ++at)
        put_output(*session, body.outputs[at], body.delays_s.empty() ? 0 : body.delays_s[at]);
    settle_inputs(*session, body.inputs);
    answer(AnswerCode::Applied, result);
}

void ShardState::Impl::on(const HoldRule& body) {
    actions_->rule_holds.push_back(body);
    answer(AnswerCode::Applied);
}

// Answers a resent Forward. Open inputs mean that it was refused. Settled inputs do not prove that
// it was applied, because they may have expired since a refusal, so the lane's record decides.
void ShardState::Impl::duplicate_forward(const Forward& body) {
    const Session* session = forwarding_session(body);
    if (session == nullptr) return;
    OutboxPutResult result;
    result.publisher = session->publisher;
    result.rule = session->id;
    if (mutated(RuleMutant::ForwardRepeatApplied)) return answer(AnswerCode::Duplicate, result);
    if (may_settle(*session, body)) {
        result.code = mqtt::ReasonCode::QuotaExceeded;
        return answer(AnswerCode::LimitExceeded, result);
    }
    if (producers_.was_refused(*header_)) return answer(AnswerCode::NotFound);
    answer(AnswerCode::Duplicate, result);
}

}  // namespace quorate::cluster
