#include "broker/tracing/trace_hub.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include <quorate/v1/inspect.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/tracing/patterns.h"
#include "broker/tracing/topic_tail.h"
#include "broker/tracing/trace_context.h"
#include "broker/tracing/trace_join.h"
#include "broker/tracing/trace_outcome.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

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

// A refused client ID or a rule's text may be any bytes, and one string that is not UTF-8 would
// make the node's whole answer unreadable.
std::string as_utf8(std::string_view text) {
    if (mqtt::valid_utf8_payload(text)) return std::string(text);
    std::string out;
    for (const char each : text) {
        const auto byte = static_cast<unsigned char>(each);
        out += byte < 0x80 ? std::string(1, each) : fmt::format("\\x{:02x}", byte);
    }
    return out;
}

void fill(const TraceEvent& event, const std::string& at, v1::TraceLine& out) {
    out.set_at(at);
    out.set_what(event.what);
    out.set_client_id(as_utf8(event.client_id));
    out.set_user(as_utf8(event.user));
    out.set_address(event.peer.text());
    out.set_topic(as_utf8(event.topic));
    out.set_qos(static_cast<uint32_t>(event.qos));
    out.set_bytes(event.bytes);
    out.set_reason_code(mqtt::number(event.reason));
    out.set_detail(as_utf8(event.detail));
    out.set_traceparent(std::string(traceparent(event.properties)));
    out.set_retain(event.retain);
    out.set_outcome(std::string(event.outcome));
    out.set_why(as_utf8(event.why));
    out.set_rule(as_utf8(event.rule));
    out.set_packet(event.mark.packet);
}

const char* fate_text(mqtt::Fate fate) {
    switch (fate) {
        case mqtt::Fate::Queued:
            return outcome::kQueued;
        case mqtt::Fate::QueueFull:
            return "queue_full";
        case mqtt::Fate::Offline:
            return "offline";
        case mqtt::Fate::Denied:
            return outcome::kDenied;
        case mqtt::Fate::NoLocal:
            return "no_local";
        case mqtt::Fate::Dropped:
            break;
    }
    return outcome::kDropped;
}

void fill(const mqtt::Sighting::Receiver& receiver, v1::TraceReceiver& out) {
    constexpr std::string_view kConnector = "$connector/";  // then NAME/PARTITION
    out.set_outcome(fate_text(receiver.fate));
    if (receiver.group) {
        out.set_kind("group");
        out.set_name("$share/" + receiver.name);
    } else if (receiver.name.starts_with(kConnector)) {
        out.set_kind("connector");
        out.set_name(
            receiver.name.substr(kConnector.size(), receiver.name.rfind('/') - kConnector.size()));
    } else {
        out.set_kind("session");
        out.set_name(receiver.name);
    }
}

}  // namespace

struct TraceHub::Trace {
    uint64_t id = 0;
    v1::TraceFilter only;
    v1::TracePart part;
    std::string name;         // of a recording
    Clock::time_point until;  // it takes lines
    std::size_t bytes = 0;    // of the lines of `part`
    std::size_t report_bytes = 0;
    std::unordered_map<uint64_t, int> reports{};  // their places in `part`, by packet

    // The same on all nodes.
    [[nodiscard]] uint8_t bit() const {
        return static_cast<uint8_t>(1U << ((id ^ hash64(name)) % 8));
    }
    [[nodiscard]] bool takes(const TraceEvent& event) const {
        return is_wanted(only, event) && Clock::now() <= until;
    }
    [[nodiscard]] bool has_room() const {
        return part.lines_size() < kLinesMax && bytes < kBytesMax;
    }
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
        if (!trace->takes(event)) continue;
        // Its answer would not come here if this trace had no room when the packet was marked.
        const bool followed =
            event.outcome != outcome::kPending || (event.mark.traces & trace->bit()) != 0;
        if (followed && trace->has_room()) {
            fill(event, at, *trace->part.add_lines());
            trace->bytes += trace->part.lines().rbegin()->ByteSizeLong();
        } else {
            trace->part.set_dropped(trace->part.dropped() + 1);
        }
    }
}

uint8_t TraceHub::wanting(const TraceEvent& event) {
    const std::lock_guard lock(mutex_);
    uint8_t traces = 0;
    for (const auto& trace : traces_) {
        if (trace->has_room() && trace->takes(event)) traces |= trace->bit();
    }
    return traces;
}

void TraceHub::answer(mqtt::TraceMark mark, const TraceAnswer& answer) {
    v1::TraceReport made;
    made.set_packet(mark.packet);
    made.set_answered(true);
    made.set_outcome(std::string(answer.outcome));
    made.set_reason_code(mqtt::number(answer.reason));
    made.set_why(as_utf8(answer.why));
    made.set_rule(as_utf8(answer.rule));
    add(mark.traces, made);
}

void TraceHub::report(const mqtt::Sighting& sighting) {
    if (!on()) return;
    v1::TraceReport made;
    made.set_packet(sighting.mark.packet);
    made.set_routed(sighting.routed);
    made.set_reached(sighting.reached);
    made.set_destinations(sighting.destinations);
    made.set_queued_for(sighting.queued);
    made.set_skipped(sighting.skipped);
    for (const mqtt::Sighting::Receiver& each : sighting.receivers)
        fill(each, *made.add_receivers());
    if (mqtt::is_failure(sighting.code)) {
        made.set_outcome(outcome::kDropped);
        made.set_reason_code(mqtt::number(sighting.code));
        made.set_why("a limit of retained messages was reached, or a queue or a disk is full");
    }
    add(sighting.mark.traces, made);
}

void TraceHub::add(uint8_t traces, const v1::TraceReport& report) {
    const std::lock_guard lock(mutex_);
    for (const auto& trace : traces_) {
        // Answers, of which there is one a line, keep their room when receivers have used up
        // theirs.
        const std::size_t room = report.answered() ? kBytesMax * 3 / 2 : kBytesMax;
        if ((traces & trace->bit()) == 0 || trace->report_bytes >= room) continue;
        auto& reports = *trace->part.mutable_reports();
        const auto [place, is_new] = trace->reports.try_emplace(report.packet(), reports.size());
        v1::TraceReport& into = is_new ? *reports.Add() : reports[place->second];
        // What a report takes in memory beside its fields, so that small ones are bounded too.
        constexpr std::size_t kReportOverhead = 48;
        trace->report_bytes -= into.ByteSizeLong();
        merge_report(report, into);
        trace->report_bytes += into.ByteSizeLong() + (is_new ? kReportOverhead : 0);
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
        (*found)->bytes = (*found)->report_bytes = 0;
        (*found)->reports.clear();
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
