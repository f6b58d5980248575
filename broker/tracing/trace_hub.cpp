#include "broker/tracing/trace_hub.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/tracing/patterns.h"
#include "broker/tracing/topic_tail.h"
#include "broker/tracing/trace_context.h"
#include "proto/base/environment.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using Clock = std::chrono::steady_clock;

bool is_wanted(const v1::TraceFilter& only, const TraceEvent& event) {
    if (!fits(only.client_id(), event.client_id)) return false;
    if (!only.address().empty() && !fits(only.address(), event.peer.host())) return false;
    if (only.connections() && !std::string_view(event.what).ends_with("connect")) return false;
    if (only.topic().empty()) return true;
    return !event.topic.empty() && mqtt::filter_matches(only.topic(), event.topic);
}

void fill(const TraceEvent& event, const std::string& at, v1::TraceLine& out) {
    out.set_at(at);
    out.set_what(event.what);
    out.set_client_id(std::string(event.client_id));
    out.set_user(std::string(event.user));
    out.set_address(event.peer.text());
    out.set_topic(std::string(event.topic));
    out.set_qos(static_cast<uint32_t>(event.qos));
    out.set_bytes(event.bytes);
    out.set_reason_code(mqtt::number(event.reason));
    out.set_detail(std::string(event.detail));
    out.set_traceparent(std::string(traceparent(event.properties)));
}

}  // namespace

struct TraceHub::Trace {
    uint64_t id = 0;
    v1::TraceFilter only;
    v1::TracePart part;
    std::string name;         // of a recording
    Clock::time_point until;  // it takes lines
    std::size_t bytes = 0;    // of `part`
};

struct TraceHub::Tail {
    uint64_t id = 0;
    TopicTail messages;
    Clock::time_point until;
};

TraceHub::TraceHub() = default;
TraceHub::~TraceHub() = default;

void TraceHub::end_idle() {
    const auto now = Clock::now();
    std::erase_if(traces_, [now](const auto& trace) {
        return trace->until < (trace->name.empty() ? now : now - kKeptMax);
    });
    const bool any =
        std::ranges::any_of(traces_, [now](const auto& trace) { return now <= trace->until; });
    std::erase_if(tails_, [now](const auto& tail) { return tail->until < now; });
    on_.store(any, std::memory_order_relaxed);
    uint64_t wanted = 0;
    for (const auto& tail : tails_)
        wanted |= tail->messages.wanted();
    wanted_.store(wanted, std::memory_order_relaxed);
}

void TraceHub::note(const TraceEvent& event) {
    const auto now = SystemClock().wall();
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now);
    const std::string at = fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z",
                                       fmt::gmtime(static_cast<std::time_t>(seconds.count())),
                                       (now - seconds).count());
    const std::lock_guard lock(mutex_);
    end_idle();
    for (const auto& trace : traces_) {
        if (!is_wanted(trace->only, event) || trace->until < Clock::now()) continue;
        if (trace->part.lines_size() < kLinesMax && trace->bytes < kBytesMax) {
            fill(event, at, *trace->part.add_lines());
            trace->bytes += trace->part.lines().rbegin()->ByteSizeLong();
        } else {
            trace->part.set_dropped(trace->part.dropped() + 1);
        }
    }
}

Status TraceHub::take(const v1::TraceQuestion& question, v1::TracePart& out) {
    const std::string& topic = question.only().topic();
    if (!topic.empty() && !mqtt::valid_topic_filter(topic)) {
        return Error{ErrorCode::InvalidArgument, "expected a topic filter, got " + topic};
    }
    const std::lock_guard lock(mutex_);
    const std::string& name = question.name();
    const auto found = std::ranges::find_if(
        traces_, [&](const auto& each) { return each->id == question.id() && each->name == name; });
    const auto until =
        Clock::now() + (name.empty() ? kIdleMax : std::chrono::seconds(question.seconds()));
    if (found != traces_.end()) {
        if (!name.empty() && !question.end())
            return Error{ErrorCode::AlreadyExists,
                         "trace " + name + " is already running; stop it first"};
        (*found)->until = until;
        (*found)->bytes = 0;
        out = std::exchange((*found)->part, v1::TracePart());
        if (question.end()) traces_.erase(found);
        end_idle();
        return {};
    }
    end_idle();
    std::string started;
    for (const auto& each : traces_) {
        if (!each->name.empty())
            started += (started.empty() ? "; running traces: " : ", ") + each->name;
    }
    if (question.end()) return Error{ErrorCode::NotFound, "trace not found" + started};
    // Recordings that nobody fetches leave room for who watches.
    const auto alike = std::ranges::count_if(
        traces_, [&](const auto& each) { return each->name.empty() == name.empty(); });
    if (static_cast<std::size_t>(alike) >= kTracesMax) {
        return Error{ErrorCode::LimitExceeded, "too many concurrent traces" + started};
    }
    traces_.push_back(
        std::make_unique<Trace>(Trace{question.id(), question.only(), {}, name, until}));
    on_.store(true, std::memory_order_relaxed);
    return {};
}

void TraceHub::supervise() {
    if (!tailing()) return;
    const std::lock_guard lock(mutex_);
    end_idle();
}

bool TraceHub::may_want(std::string_view topic) const {
    return TopicTail::may_want(wanted_.load(std::memory_order_relaxed), topic);
}

void TraceHub::note_message(const mqtt::MessageView& message) {
    if (!may_want(message.topic)) return;
    const std::lock_guard lock(mutex_);
    for (const auto& tail : tails_)
        tail->messages.add(message);
    end_idle();
}

Status TraceHub::take(const v1::TopicTailQuestion& question, v1::TopicTailPart& out) {
    const std::lock_guard lock(mutex_);
    end_idle();
    auto found =
        std::ranges::find_if(tails_, [&](const auto& each) { return each->id == question.id(); });
    if (found == tails_.end()) {
        if (question.end()) return {};
        if (tails_.size() >= kTracesMax)
            return Error{ErrorCode::LimitExceeded, "too many concurrent watches of topics"};
        TopicTail tail(question.prefix(), question.exact(), question.may_sample());
        found =
            tails_.insert(found, std::make_unique<Tail>(Tail{question.id(), std::move(tail), {}}));
    }
    (*found)->until = Clock::now() + kIdleMax;
    (*found)->messages.take(out);
    if (question.end()) tails_.erase(found);
    end_idle();
    return {};
}

}  // namespace quorate::broker
