#include "broker/connector/sink/pending_letters.h"

#include <algorithm>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/sink/mutants.h"

namespace quorate::broker::connector {

void PendingLetters::send(Message message, std::string cause, Scope scope) {
    reporter_.warn("a message was rejected: " + cause);
    if (mutated(SinkMutant::AckBeforeDeadLetter))
        session_.acknowledge(message.packet_id, Ack::Discarded);
    const uint64_t token = next_token_++;
    publish(token, letters_[token] = {std::move(message), std::move(cause), scope});
}

void PendingLetters::publish(uint64_t token, const Letter& letter) {
    Outgoing outgoing =
        dead_letter_of(letter.message, topic_, session_.info().stream, letter.cause);
    outgoing.token = token;
    outgoing.original.records = letter.scope != Scope::Whole;
    outgoing.original.partial = letter.scope == Scope::RecordsInWhole;
    session_.publish(std::move(outgoing));
}

std::optional<Message> PendingLetters::on_published(Time now, const Published& answer) {
    constexpr Time kResendAfter{1000};
    const auto found = letters_.find(answer.token);
    if (found == letters_.end()) return std::nullopt;
    const bool refused = mqtt::is_failure(answer.reason);
    if (refused) {
        reporter_.warn(std::string("the broker refused a dead letter: ") +
                       mqtt::to_string(answer.reason));
    }
    if (refused && !is_permanent(answer.reason)) {
        found->second.resend_at = now + kResendAfter;
        return std::nullopt;
    }
    reporter_.count(refused ? Counter::Dropped : Counter::DeadLettered, 1);
    Letter letter = std::move(found->second);
    letters_.erase(found);
    if (letter.scope != Scope::Whole) return std::nullopt;
    return std::move(letter.message);
}

PendingLetters::Time PendingLetters::resend(Time now, Time limit) {
    for (auto& [token, letter] : letters_) {
        if (!letter.resend_at) continue;
        if (now < *letter.resend_at) {
            limit = std::min(limit, *letter.resend_at - now);
            continue;
        }
        letter.resend_at.reset();
        publish(token, letter);
    }
    return limit;
}

}  // namespace quorate::broker::connector
