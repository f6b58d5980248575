#include "broker/connector/runtime/session_pipe.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <poll.h>

namespace quorate::broker::connector {
namespace {

template <typename T>
void move_append(std::vector<T>& from, std::vector<T>& to) {
    if (to.empty()) return to.swap(from);
    std::ranges::move(from, std::back_inserter(to));
    from.clear();
}

void move_append(SessionCommands& from, SessionCommands& to) {
    move_append(from.acks, to.acks);
    move_append(from.fences, to.fences);
    move_append(from.inputs, to.inputs);
    move_append(from.forwards, to.forwards);
    if (from.note) to.note = std::exchange(from.note, std::nullopt);
    to.close = std::exchange(from.close, false) || to.close;
}

}  // namespace

std::size_t backlog_cost(const Outgoing& outgoing) {
    const mqtt::Message& message = outgoing.message;
    return sizeof(Outgoing) + message.topic.size() + message.forward.size() +
           message.payload.size();
}

void SessionPipe::acknowledge(uint16_t packet_id, Ack kind) {
    staged_.acks.push_back({packet_id, kind});
}

void SessionPipe::fence(uint64_t token) {
    staged_.fences.push_back(token);
}

void SessionPipe::publish(Outgoing outgoing) {
    backlog_ += backlog_cost(outgoing);
    staged_.inputs.emplace_back(std::move(outgoing));
}

void SessionPipe::release(uint16_t packet_id) {
    backlog_ += sizeof(Outgoing);
    staged_.inputs.emplace_back(SessionCommands::Release{packet_id});
}

void SessionPipe::forward(std::vector<RuleInput>&& inputs) {
    staged_.forwards.push_back(std::move(inputs));
}

void SessionPipe::resubscribe(const Resubscription& request) {
    staged_.inputs.emplace_back(request);
}

void SessionPipe::mark(bool marked) {
    staged_.inputs.emplace_back(SessionCommands::Mark{marked});
}

void SessionPipe::hold_live(std::size_t bytes) {
    constexpr unsigned kWakeShift = 20;  // the loop may wait for room; it is woken once per MiB
    if (held_live_.exchange(bytes) >> kWakeShift > bytes >> kWakeShift) wake_loop_();
}

void SessionPipe::take(std::vector<SessionEvent>& events) {
    signal_.clear();
    const std::lock_guard lock(mutex_);
    move_append(events_, events);
    live_bytes_.store(0);
}

void SessionPipe::flush() {
    if (staged_.acks.empty() && staged_.fences.empty() && staged_.inputs.empty() &&
        staged_.forwards.empty() && !staged_.note && !staged_.close)
        return;
    {
        const std::lock_guard lock(mutex_);
        move_append(staged_, commands_);
    }
    if (!has_commands_.exchange(true)) wake_loop_();
}

bool SessionPipe::await_attached() {
    while (!attached_.load() && !interrupt_.requested())
        (void)interrupt_.wait(fd(), POLLIN, std::chrono::hours(1));
    return attached_.load();
}

void SessionPipe::close() {
    staged_.close = true;
    flush();
}

std::string SessionPipe::end_cause() const {
    const std::lock_guard lock(mutex_);
    return end_cause_;
}

void SessionPipe::take_commands(SessionCommands& commands) {
    if (!has_commands_.load(std::memory_order_relaxed) || !has_commands_.exchange(false)) return;
    const std::lock_guard lock(mutex_);
    move_append(commands_, commands);
}

void SessionPipe::deliver(std::vector<SessionEvent>& events, std::size_t live_bytes) {
    bool first = false;
    {
        const std::lock_guard lock(mutex_);
        first = events_.empty();
        move_append(events, events_);
        live_bytes_ += live_bytes;
    }
    if (first) signal_.set();
}

void SessionPipe::on_attached(SessionInfo info) {
    info_ = std::move(info);
    attached_.store(true);
    signal_.set();
}

void SessionPipe::on_input_taken(std::size_t cost) {
    if (backlog_.fetch_sub(cost) == cost) signal_.set();
}

void SessionPipe::on_ended(std::string cause) {
    {
        const std::lock_guard lock(mutex_);
        if (end_cause_.empty()) end_cause_ = std::move(cause);
    }
    interrupt_.request();
}

}  // namespace quorate::broker::connector
