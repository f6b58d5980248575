#include "broker/connector/bridge/core/unconfirmed_values.h"

#include <utility>

namespace quorate::broker::connector::bridge {
namespace {

constexpr std::size_t kValueBytesMax = std::size_t{8} << 20U;
// The value itself may be what ends the connections.
constexpr unsigned kValueAttemptsMax = 4;

std::size_t value_cost(const Message& message) {
    return sizeof(Message) + message.bytes() + message.content.topic.size() + 128;
}

}  // namespace

template <typename Test>
void UnconfirmedValues::erase_if(const Test& test) {
    std::erase_if(values_, [&](const auto& each) {
        if (!test(each.second)) return false;
        bytes_ -= value_cost(each.second.message);
        return true;
    });
}

void UnconfirmedValues::forget(const std::string& topic) {
    if (const auto old = values_.extract(topic)) bytes_ -= value_cost(old.mapped().message);
}

bool UnconfirmedValues::keep(Time now, const Message& message) {
    forget(message.content.topic);
    if (bytes_ + value_cost(message) > kValueBytesMax) return false;
    bytes_ += value_cost(message);
    Value& value = values_[message.content.topic] = {message, now};
    if (!down_) send(value);
    return true;
}

void UnconfirmedValues::send(Value& value) {
    outbound_.on_delivered(value.taken_at, value.message);
    value.position = outbound_.position();
}

void UnconfirmedValues::confirm(uint64_t position) {
    erase_if([&](const Value& value) { return value.position != 0 && value.position < position; });
}

void UnconfirmedValues::on_connected() {
    down_ = false;
    for (auto& [topic, value] : values_) {
        if (value.position == 0) send(value);
    }
}

void UnconfirmedValues::on_closed() {
    down_ = true;
    const uint64_t unwritten = outbound_.first_unwritten();
    for (auto& [topic, value] : values_) {
        const uint64_t position = std::exchange(value.position, 0);
        if (position != 0 && position < unwritten) ++value.attempts;
    }
    erase_if([](const Value& value) { return value.attempts == kValueAttemptsMax; });
}

}  // namespace quorate::broker::connector::bridge
