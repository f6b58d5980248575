#include "broker/connector/http/response_link.h"

#include <string>

#include <poll.h>

namespace quorate::broker::connector {
namespace {

// The pump counts its tokens from 1, and the runtime takes the answers to UINT64_MAX for its own.
constexpr uint64_t kResponseToken = uint64_t{1} << 59U;
constexpr std::size_t kAsideLiveBytesMax = std::size_t{8} << 20U;

}  // namespace

Status ResponseLink::publish_and_wait(const mqtt::Message& message) {
    while (!context_.interrupt.requested()) {
        context_.session.publish({message, kResponseToken});
        context_.session.flush();
        const std::optional<mqtt::ReasonCode> reason = await_answer();
        if (!reason) break;
        if (!mqtt::is_failure(*reason)) return {};
        const std::string cause =
            std::string("the broker refused the response: ") + mqtt::to_string(*reason);
        if (is_permanent(*reason)) return Error{ErrorCode::InvalidArgument, cause};
        context_.reporter.warn(cause);
        (void)context_.interrupt.wait(-1, 0, std::chrono::seconds(1));
    }
    return Error{ErrorCode::Unavailable, "interrupted"};
}

std::optional<mqtt::ReasonCode> ResponseLink::await_answer() {
    std::optional<mqtt::ReasonCode> reason;
    while (!reason && !context_.interrupt.requested()) {
        (void)context_.interrupt.wait(fd(), POLLIN, std::chrono::hours(1));
        std::vector<SessionEvent> events;
        context_.session.take(events);
        for (SessionEvent& event : events) {
            const auto* published = std::get_if<Published>(&event);
            if (published != nullptr && published->token == kResponseToken) {
                reason = published->reason;
            } else {
                set_aside(std::move(event));
            }
        }
    }
    return reason;
}

void ResponseLink::set_aside(SessionEvent event) {
    const auto* delivered = std::get_if<Delivered>(&event);
    if (delivered != nullptr && delivered->message.number == 0) {
        if (live_bytes_ > std::min(kAsideLiveBytesMax, allowance()))
            return context_.reporter.count(Counter::Dropped, 1);
        live_bytes_ += sizeof(Message) + delivered->message.bytes();
    }
    aside_.push_back(std::move(event));
}

void ResponseLink::take(std::vector<SessionEvent>& events) {
    for (SessionEvent& event : aside_)
        events.push_back(std::move(event));
    aside_.clear();
    live_bytes_ = 0;
    context_.session.take(events);
}

}  // namespace quorate::broker::connector
