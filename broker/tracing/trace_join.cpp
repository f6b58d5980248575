#include "broker/tracing/trace_join.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/tracing/trace_outcome.h"
#include "proto/mqtt/trace_mark.h"

namespace quorate::broker {
namespace {

// Outcomes that say nothing about receivers, and give way to what is known of those.
bool gives_way(const std::string& word) {
    return word.empty() || word == outcome::kAccepted || word == outcome::kDropped;
}

bool all_reported(const v1::TraceReport& report) {
    return report.routed() && report.reached() >= report.destinations();
}

void add_receiver(const v1::TraceReceiver& receiver, v1::TraceReport& into) {
    const auto got_it = [](const auto& each) { return each.outcome() == outcome::kQueued; };
    const auto alike = std::ranges::count_if(
        into.receivers(), [&](const auto& each) { return got_it(each) == got_it(receiver); });
    if (alike <
        (got_it(receiver) ? mqtt::Sighting::kQueuedNamesMax : mqtt::Sighting::kSkippedNamesMax))
        *into.add_receivers() = receiver;
}

void append_why(const std::string& why, v1::TraceLine& line) {
    if (!why.empty()) line.set_why(line.why().empty() ? why : line.why() + "; " + why);
}

const char* outcome_by_receivers(const v1::TraceReport& report) {
    if (report.queued_for() > 0) return outcome::kQueued;
    if (report.outcome() == outcome::kDropped) return outcome::kDropped;
    if (all_reported(report))
        return report.skipped() > 0 ? outcome::kDropped : outcome::kNoSubscriber;
    return report.outcome() == outcome::kAccepted ? outcome::kAccepted : outcome::kUnknown;
}

void conclude(const v1::TraceReport& report, bool gives_up, v1::TraceLine& line) {
    if (!report.answered()) {
        if (!gives_up) return append_why("the client has not been answered yet", line);
        line.set_outcome(outcome::kUnknown);
        return append_why("its node has not reported an answer", line);
    }
    line.set_reason_code(report.reason_code());
    if (!report.rule().empty()) line.set_rule(report.rule());
    append_why(report.why(), line);
    line.set_outcome(gives_way(report.outcome()) ? outcome_by_receivers(report) : report.outcome());
    *line.mutable_receivers() = report.receivers();
    std::ranges::sort(*line.mutable_receivers(), {}, [](const v1::TraceReceiver& each) {
        return std::pair(each.outcome() != outcome::kQueued, std::string_view(each.name()));
    });
    line.set_queued_for(report.queued_for());
    line.set_skipped(report.skipped());
    const bool went_nowhere = !report.routed() && line.outcome() != outcome::kAccepted &&
                              line.outcome() != outcome::kUnknown && report.queued_for() == 0;
    if (went_nowhere || all_reported(report)) return;
    line.set_receivers_incomplete(true);
    append_why(
        "not every receiver is known: a node is busy or down, or the message was lost on its way",
        line);
}

bool earlier(const v1::TraceLine& a, const v1::TraceLine& b) {
    return a.at() < b.at();
}

}  // namespace

void merge_report(const v1::TraceReport& more, v1::TraceReport& into) {
    into.set_packet(more.packet());
    for (const v1::TraceReceiver& each : more.receivers())
        add_receiver(each, into);
    into.set_queued_for(into.queued_for() + more.queued_for());
    into.set_skipped(into.skipped() + more.skipped());
    into.set_routed(into.routed() || more.routed());
    into.set_destinations(into.destinations() + more.destinations());
    into.set_reached(into.reached() + more.reached());
    into.set_answered(into.answered() || more.answered());
    // The owner's drop and the client's answer come from two nodes, in either order.
    const bool outranks = !gives_way(more.outcome()) ||
                          (gives_way(into.outcome()) && into.outcome() != outcome::kDropped);
    if (!outranks || (more.outcome().empty() && !more.answered())) return;
    into.set_outcome(more.outcome());
    into.set_reason_code(more.reason_code());
    into.set_why(more.why());
    into.set_rule(more.rule());
}

void join_recording(v1::TraceTailReply& reply) {
    std::unordered_map<uint64_t, v1::TraceReport> reports;
    for (const v1::TraceReport& each : reply.reports())
        merge_report(each, reports[each.packet()]);
    reply.clear_reports();
    std::ranges::stable_sort(*reply.mutable_lines(), earlier);
    for (v1::TraceLine& line : *reply.mutable_lines()) {
        if (line.outcome() == outcome::kPending) conclude(reports[line.packet()], false, line);
    }
}

void TraceJoin::take(v1::TraceTailReply& reply, Time now) {
    for (const v1::TraceReport& each : reply.reports()) {
        Known& known = known_[each.packet()];
        merge_report(each, known.report);
        known.changed = now;
    }
    reply.clear_reports();
    std::ranges::stable_sort(*reply.mutable_lines(), earlier);
    const auto before = static_cast<std::ptrdiff_t>(held_.size());
    for (v1::TraceLine& line : *reply.mutable_lines()) {
        if (held_bytes_ >= kHeldBytesMax) {
            reply.set_dropped(reply.dropped() + 1);
            continue;
        }
        held_bytes_ += line.ByteSizeLong();
        if (line.outcome() == outcome::kPending) known_[line.packet()].has_line = true;
        held_.push_back({std::move(line), now});
    }
    reply.clear_lines();
    std::ranges::inplace_merge(held_, held_.begin() + before, earlier, &Held::line);
}

bool TraceJoin::settled(const v1::TraceLine& line, Time now) const {
    const auto found = known_.find(line.packet());
    if (line.outcome() != outcome::kPending || found == known_.end()) return true;
    const v1::TraceReport& report = found->second.report;
    if (!report.answered()) return false;
    if (line.what().ends_with("subscribe") || all_reported(report)) return true;
    // Nodes are not asked at one instant, so its route may come a round after its refusal.
    const bool stopped = !gives_way(report.outcome()) || report.outcome() == outcome::kDropped;
    return stopped && !report.routed() && found->second.changed < now;
}

void TraceJoin::finish(v1::TraceLine&& line, bool gives_up, v1::TraceTailReply& reply) {
    if (line.outcome() == outcome::kPending) {
        conclude(known_[line.packet()].report, gives_up, line);
        known_.erase(line.packet());
    }
    *reply.add_lines() = std::move(line);
}

std::size_t TraceJoin::follow_up(v1::TraceTailReply& reply, Time now, bool last) {
    std::size_t bytes = 0;
    for (Held& each : std::exchange(late_, {})) {
        const Known& known = known_[each.line.packet()];
        const bool answered = known.report.answered();
        const bool over =
            answered ? now - known.changed >= kReportsWithin : now - each.since >= kAnswerWithin;
        if (bytes < kReplyBytesMax && (over || settled(each.line, now) || (last && answered))) {
            held_bytes_ -= each.line.ByteSizeLong();
            finish(std::move(each.line), true, reply);
            bytes += reply.lines().rbegin()->ByteSizeLong();
        } else {
            late_.push_back(std::move(each));
        }
    }
    return bytes;
}

void TraceJoin::pass(v1::TraceTailReply& reply, Time now, bool last) {
    take(reply, now);
    std::size_t bytes = follow_up(reply, now, last);
    for (; !held_.empty() && bytes < kReplyBytesMax; held_.pop_front()) {
        Held& first = held_.front();
        const bool known = last || settled(first.line, now);
        if (!known && now - first.since < kHeldMax) break;
        if (known || late_.size() >= kLateMax) {
            held_bytes_ -= first.line.ByteSizeLong();
            finish(std::move(first.line), !last, reply);
        } else {
            v1::TraceLine& shown = *reply.add_lines() = first.line;
            append_why("its outcome follows in another line", shown);
            late_.push_back(std::move(first));
        }
        bytes += reply.lines().rbegin()->ByteSizeLong();
    }
    if (last) reply.set_dropped(reply.dropped() + std::exchange(held_, {}).size());
    std::erase_if(known_, [now](const auto& entry) {
        return !entry.second.has_line && now - entry.second.changed >= kOrphanMax;
    });
}

}  // namespace quorate::broker
