#include "broker/net/event_loop.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <poll.h>

#include "broker/net/connection_set.h"
#include "proto/base/assert.h"
#include "tests/sim/whole/edge/driven_loop.h"

namespace quorate::broker {
namespace {

constexpr std::chrono::milliseconds kTick{100};

// A descriptor that a PollHandle watches.
struct Watched {
    PollHandle::Target* target = nullptr;
    int fd = -1;
    unsigned events = PollHandle::kNone;
};

}  // namespace

// style-exempt(one_definition): in place of that of broker/net.
struct PollHandle::Impl {
    EventLoop::Impl* loop = nullptr;
    Watched watched;
};

// style-exempt(one_definition): in place of that of broker/net.
struct EventLoop::Impl {
    Impl(LoopId loop_id, const Clock& its_clock, EventLoopOptions its_options)
        : id(loop_id), clock(its_clock), options(its_options), now(clock.now()), tick_at(now) {}

    void tell() {
        if (!in_turn && awake) awake();
        again = in_turn;
    }
    void settle(bool after) {
        if (std::exchange(mail, false) && hooks != nullptr) hooks->on_mail();
        if (hooks != nullptr) after ? hooks->after_poll() : hooks->before_poll();
        again = !connections->flush() || again;
    }
    void turn();
    void look_at_sockets();

    LoopId id;
    const Clock& clock;
    EventLoopOptions options;
    LoopHooks* hooks = nullptr;
    std::unique_ptr<ConnectionSet> connections;
    std::chrono::nanoseconds now;
    std::chrono::nanoseconds tick_at;
    LoopTimes times;
    std::function<void()> awake;
    bool mail = false;
    bool woken = false;
    bool in_turn = false;
    bool again = false;
    std::vector<Watched*> handles;  // in the order in which they were made
    std::vector<pollfd> polled;
    std::vector<Watched*> asked;
};

void EventLoop::Impl::turn() {
    in_turn = true;
    again = false;
    now = clock.now();
    times.turns += 1;
    connections->start_turn();
    if (now >= tick_at) {
        tick_at = now + kTick;
        connections->tick(now);
        if (hooks != nullptr) hooks->on_tick(now);
    }
    (void)connections->read_due();
    settle(false);
    look_at_sockets();
    if (std::exchange(woken, false) && hooks != nullptr) hooks->on_wakeup();
    settle(true);
    in_turn = false;
    if ((again || mail || woken) && awake) awake();
}

void EventLoop::Impl::look_at_sockets() {
    polled.clear();
    asked.clear();
    for (Watched* handle : handles) {
        if (handle->events == PollHandle::kNone) continue;
        short events = 0;
        if ((handle->events & PollHandle::kReadable) != 0) events |= POLLIN;
        if ((handle->events & PollHandle::kWritable) != 0) events |= POLLOUT;
        polled.push_back({handle->fd, events, 0});
        asked.push_back(handle);
    }
    if (polled.empty() || ::poll(polled.data(), polled.size(), 0) <= 0) return;
    for (std::size_t i = 0; i < polled.size(); ++i) {
        const int came = polled[i].revents;
        // What came before it may have ended it.
        const bool there = std::ranges::find(handles, asked[i]) != handles.end();
        if (came == 0 || !there) continue;
        unsigned events = PollHandle::kNone;
        if ((came & (POLLIN | POLLHUP)) != 0) events |= PollHandle::kReadable;
        if ((came & POLLOUT) != 0) events |= PollHandle::kWritable;
        if ((came & POLLERR) != 0) {
            events = PollHandle::kReadable | PollHandle::kWritable | PollHandle::kError;
        }
        asked[i]->target->on_events(events);
    }
}

EventLoop::EventLoop(LoopId id, const Clock& clock, EventLoopOptions options)
    : impl_(std::make_unique<Impl>(id, clock, options)) {
    impl_->connections = std::make_unique<ConnectionSet>(*this);
}

EventLoop::~EventLoop() {
    impl_->connections.reset();
}

void EventLoop::set_hooks(LoopHooks* hooks) {
    impl_->hooks = hooks;
}

void EventLoop::set_limits(std::chrono::milliseconds write_stall_timeout,
                           uint32_t handshakes_open_max, std::size_t output_low_water_bytes) {
    impl_->options.write_stall_timeout = write_stall_timeout;
    impl_->options.handshakes_open_max = handshakes_open_max;
    impl_->options.output_low_water_bytes = output_low_water_bytes;
}

void EventLoop::run() {
    ASSERT(false, "a simulated loop is driven");
}

void EventLoop::run_once(std::chrono::milliseconds /*wait*/) {
    impl_->turn();
}

void EventLoop::stop() noexcept {
    impl_->connections->stop();
}

void EventLoop::wakeup() noexcept {
    impl_->woken = true;
    impl_->tell();
}

void EventLoop::mail() noexcept {
    impl_->mail = true;
    impl_->tell();
}

void EventLoop::mail(EventLoop& /*from*/) noexcept {
    mail();
}

std::chrono::nanoseconds EventLoop::now() const {
    return impl_->now;
}

std::chrono::nanoseconds EventLoop::turn_took() const {
    return impl_->clock.now() - impl_->now;
}

LoopId EventLoop::id() const {
    return impl_->id;
}

const EventLoopOptions& EventLoop::options() const {
    return impl_->options;
}

ConnectionSet& EventLoop::connections() {
    return *impl_->connections;
}

LoopTimes EventLoop::take_times() {
    return impl_->times;
}

std::chrono::nanoseconds EventLoop::last_turn() const noexcept {
    return impl_->now;
}

// No loop hosts another here. Without these, code that is linked but never run would pull in the
// real loop as well.
void EventLoop::set_host(EventLoop& /*host*/) {
    ASSERT(false, "a simulated loop has no host");
}
int EventLoop::poll_descriptor() const {
    return -1;
}
std::chrono::nanoseconds EventLoop::run_for_host() {
    return {};
}
std::optional<std::chrono::milliseconds> EventLoop::until_timer() const {
    return std::nullopt;
}
bool EventLoop::stopping() const {
    return false;
}

// No listener is made here, and nothing else has timers.
// style-exempt(one_definition): in place of that of broker/net.
struct Timer::Impl {};

Timer::Timer(EventLoop& /*loop*/, std::function<void()> /*on_fire*/) : impl_(nullptr) {
    ASSERT(false, "a simulated loop has no timers");
}
Timer::~Timer() {
    (void)impl_;  // Simulated timers have none, and clang warns of an unused member.
}
void Timer::start(std::chrono::milliseconds /*delay*/, std::chrono::milliseconds /*repeat*/) {}
void Timer::stop() {}

PollHandle::PollHandle(EventLoop& loop, int fd, Target& target, bool /*is_socket*/) {
    auto impl = std::make_unique<Impl>();
    impl->loop = &loop.impl();
    impl->watched.target = &target;
    impl->watched.fd = fd;
    impl->loop->handles.push_back(&impl->watched);
    impl_ = impl.release();
}

void PollHandle::watch(unsigned events) {
    if (impl_ == nullptr || impl_->watched.events == events) return;
    const bool more = (events & ~impl_->watched.events) != 0;
    impl_->watched.events = events;
    if (more) impl_->loop->tell();
}

void PollHandle::input_may_wait() {}

void EventLoop::note_input(InputLinger::Socket& /*peer*/) {}

void PollHandle::close() {
    const std::unique_ptr<Impl> impl(std::exchange(impl_, nullptr));
    if (impl != nullptr) std::erase(impl->loop->handles, &impl->watched);
}

}  // namespace quorate::broker

namespace quorate::sim::whole {

void drive(broker::EventLoop& loop, std::function<void()> awake) {
    loop.impl().awake = std::move(awake);
}

}  // namespace quorate::sim::whole
