#include "broker/connector/runtime/head_skipper.h"

#include "broker/connector/api/dead_letter.h"

namespace quorate::broker::connector {

void HeadSkipper::on_event(const SessionEvent& event) {
    if (const auto* answer = std::get_if<Published>(&event)) {
        if (unanswered_.erase(answer->token) == 0) return;
        if (answer->reason == mqtt::ReasonCode::QuotaExceeded) {
            return reporter_.warn(
                "cannot skip a message, because there is no room for its dead letter: redrive or "
                "purge the dead letters, or raise dead_letter_queue");
        }
        if (mqtt::is_failure(answer->reason)) {
            return reporter_.warn(std::string("cannot skip a message; the broker refused its dead "
                                              "letter: ") +
                                  mqtt::to_string(answer->reason));
        }
        session_.acknowledge(static_cast<uint16_t>(answer->token), Ack::Discarded);
        reporter_.count(Counter::DeadLettered, 1);
        ++skipped_;
        return;
    }
    const auto* delivered = std::get_if<Delivered>(&event);
    if (delivered == nullptr || delivered->message.number == 0) return;
    const Message& message = delivered->message;
    reached_ = message.number >= options_.through;
    if (message.number > options_.through) return;
    Outgoing letter =
        dead_letter_of(message, options_.dead_letter, session_.info().stream, options_.cause);
    letter.original.skipped = true;
    letter.token = message.packet_id;
    unanswered_.insert(letter.token);
    session_.publish(std::move(letter));
}

}  // namespace quorate::broker::connector
