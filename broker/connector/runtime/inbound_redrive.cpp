#include "broker/connector/runtime/inbound_redrive.h"

#include "broker/connector/api/dead_letter.h"

namespace quorate::broker::connector {

std::optional<Outgoing> InboundRedrive::next(Time now) {
    if (messages_.empty() || unanswered_ || now < due_) return std::nullopt;
    unanswered_ = true;
    Outgoing out;
    if (refusal_.empty()) {
        out.message = messages_.front().content;
    } else {
        out = dead_letter_of(messages_.front(), topic_, {}, refusal_);
    }
    out.token = kToken;
    return out;
}

std::optional<uint16_t> InboundRedrive::on_published(Time now, mqtt::ReasonCode reason) {
    constexpr Time kLetterRetry{1000};
    unanswered_ = false;
    if (mqtt::is_failure(reason) && refusal_.empty()) {
        refusal_ = std::string("the broker refused it again: ") + mqtt::to_string(reason);
        messages_.front().number = 0;
        messages_.front().outbound = false;
        return std::nullopt;
    }
    if (mqtt::is_failure(reason) && !is_permanent(reason)) {
        due_ = now + kLetterRetry;
        return std::nullopt;
    }
    const uint16_t packet_id = messages_.front().packet_id;
    messages_.pop_front();
    refusal_.clear();
    return packet_id;
}

}  // namespace quorate::broker::connector
