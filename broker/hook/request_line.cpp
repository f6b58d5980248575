#include "broker/hook/request_line.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proto/base/environment.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kShortLine = 16;

}  // namespace

bool RequestLine::has_room(const Request& request) const {
    const auto within = [&](std::size_t quarters) {
        return waiting_.size() < kWaitingMax / 4 * quarters &&
               waiting_bytes_ + request.bytes <= kWaitingBytesMax / 4 * quarters;
    };
    if (request.scheduling.if_spare) return waiting_.size() < kShortLine;
    // The last quarter is kept for sources with few requests.
    return within(waiting_.count(request.scheduling.source) < kShortLine ? 4 : 3);
}

// In a long line the newest goes first: the oldest is the one whose client is about to give up.
void RequestLine::push(const Shared& request) {
    const uint64_t source = request->scheduling.source;
    waiting_bytes_ += request->bytes;
    waiting_.push(source, request,
                  request->scheduling.abandoned != nullptr && waiting_.count(source) >= kShortLine);
}

void RequestLine::remove_if(const std::function<bool(const Shared&)>& unwanted) {
    waiting_.erase_if([&](const Shared& each) {
        if (!unwanted(each)) return false;
        waiting_bytes_ -= each->bytes;
        return true;
    });
}

bool RequestLine::add(Request request) {
    {
        const std::lock_guard lock(mutex_);
        if (!has_room(request) && !request.scheduling.if_spare)
            remove_if([](const Shared& each) { return each->scheduling.is_abandoned(); });
        if (stopped_ || !has_room(request)) return false;
        if (under_way_ == 0 && waiting_.empty()) {
            progress_at_ = SystemClock().now();
            // After a pause nothing is known of the service.
            if (progress_at_ - active_at_ > timeout_) window_ = RequestWindow(timeout_);
        }
        push(std::make_shared<Request>(std::move(request)));
    }
    send_next();
    return true;
}

void RequestLine::send_next() {
    std::unique_lock lock(mutex_);
    if (std::exchange(sending_, true)) return;  // that call sees what has changed
    while (!waiting_.empty() && !window_.paused(SystemClock().now())) {
        const bool room = under_way_ < window_.size();
        // A few sources with backlogs of requests that hang must not shut out a single request.
        const auto has_backlog = [this](const auto& each) {
            return each.second + waiting_.count(each.first) > 1;
        };
        if (!room && (sources_.size() > 3 || under_way_ >= RequestWindow::kSizeMax ||
                      !std::ranges::all_of(sources_, has_backlog)))
            break;
        const auto next = waiting_.pop_if([&](uint64_t source) {
            return room || (!sources_.contains(source) &&
                            (sources_.size() == 1 || waiting_.count(source) == 1));
        });
        if (!next) break;
        const Shared& request = *next;
        waiting_bytes_ -= request->bytes;
        if (request->scheduling.is_abandoned()) continue;
        ++under_way_;
        ++sources_[request->scheduling.source];
        lock.unlock();
        request->send([this, request, sent = SystemClock().now()](HookAclAnswer answer) {
            return finish(request, sent, answer);
        });
        lock.lock();
    }
    sending_ = false;
}

bool RequestLine::finish(const Shared& request, Time sent, HookAclAnswer answer) {
    constexpr int kSendsMax = 3;
    std::vector<Shared> hopeless;
    const bool answered = answer != HookAclAnswer::Unavailable;
    bool again = false;
    {
        const std::lock_guard lock(mutex_);
        const Time now = active_at_ = SystemClock().now();
        --under_way_;
        if (--sources_[request->scheduling.source] == 0) sources_.erase(request->scheduling.source);
        if (answered) {
            progress_at_ = now;
            window_.on_answer(sent, now, answer == HookAclAnswer::Allowed, !waiting_.empty());
        } else {
            window_.on_failure(sent, now);
        }
        if (now - progress_at_ > 2 * timeout_) {
            remove_if([&](const Shared& each) {
                if (each->give_up) hopeless.push_back(each);
                return each->give_up != nullptr;
            });
        } else if (!answered && !stopped_ && request->give_up && under_way_ > 0) {
            // It may have failed because of the others.
            again = ++request->failures < kSendsMax;
            if (again) push(request);
        }
    }
    for (const Shared& each : hopeless)
        each->give_up();
    send_next();
    return again;
}

void RequestLine::stop() {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    remove_if([](const Shared&) { return true; });
}

}  // namespace quorate::broker
