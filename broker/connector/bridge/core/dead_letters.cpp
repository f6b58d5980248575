#include "broker/connector/bridge/core/dead_letters.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/connector/api/dead_letter.h"

namespace quorate::broker::connector::bridge {

void DeadLetters::send(const Message& message, std::string_view cause, uint64_t tag,
                       Extent extent) {
    parts_.reporter.warn(std::string("a message was rejected: ").append(cause));
    Letter& letter = letters_[next_token_];
    letter.outgoing =
        dead_letter_of(message, parts_.options.dead_letter, parts_.session.info().stream, cause);
    letter.outgoing.token = next_token_++;
    letter.outgoing.original.partial = extent == Extent::Start;
    letter.tag = tag;
    letter.bytes = sizeof(Letter) + message.bytes();
    bytes_ += letter.bytes;
    parts_.session.publish(letter.outgoing);
}

std::optional<uint64_t> DeadLetters::on_published(Time now, const Published& answer) {
    constexpr Time kPause{1000};
    const auto found = letters_.find(answer.token);
    if (found == letters_.end()) return std::nullopt;
    const bool refused = mqtt::is_failure(answer.reason);
    if (refused)
        parts_.reporter.warn("the broker refused a dead letter: " + mqtt::describe(answer.reason));
    if (refused && !is_permanent(answer.reason)) {
        found->second.refused = true;
        resend_at_ = std::min(resend_at_, now + kPause);
        return std::nullopt;
    }
    parts_.reporter.count(refused ? Counter::Dropped : Counter::DeadLettered, 1);
    const uint64_t tag = found->second.tag;
    bytes_ -= found->second.bytes;
    letters_.erase(found);
    return tag;
}

Time DeadLetters::resend(Time now) {
    if (now < resend_at_) return resend_at_;
    for (auto& [token, letter] : letters_) {
        if (std::exchange(letter.refused, false)) parts_.session.publish(letter.outgoing);
    }
    return resend_at_ = kNever;
}

}  // namespace quorate::broker::connector::bridge
