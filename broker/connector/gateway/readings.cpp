#include "broker/connector/gateway/readings.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::connector::gateway {
namespace {

constexpr Milliseconds kJitter{1000};

bool differs(double deadband, const Sample& a, const Sample& b) {
    if (a.value.ok() != b.value.ok() || a.uncertain != b.uncertain || a.alarm != b.alarm)
        return true;
    return a.value.ok() ? beyond_deadband(deadband, *a.value, *b.value)
                        : a.value.error().message != b.value.error().message;
}

}  // namespace

Readings::Readings(const PointTable& table, Outlet& outlet, Reporter& reporter)
    : table_(table), outlet_(outlet), reporter_(reporter), states_(table.points.size()) {}

bool Readings::offer(std::size_t point, Sample sample) {
    PointState& state = states_[point];
    const bool changed = !state.last || state.forced || state.refused ||
                         differs(table_.points[point].deadband, *state.last, sample);
    if (!std::exchange(state.repeat_due, false) && !changed) return false;
    if (!changed && state.waiting) return false;
    sample.repeated = !changed;
    keep_order(state, sample);
    if (state.last) --count_of(*state.last);
    ++count_of(sample);
    if (!sample.value.ok()) {
        state.polled_at = kNever;
        set_late(state, false);
    }
    state.gap = state.gap || state.waiting || state.missed;
    state.missed = false;
    state.forced = false;
    state.last = std::move(sample);
    enqueue(point);
    publish_waiting();
    return changed;
}

// A constant value can have a source timestamp from long before an outage. Ordered by that time,
// its point would stay bad.
void Readings::keep_order(PointState& state, Sample& sample) const {
    // Changes that were under way just follow, so that later ones can keep their own times.
    constexpr Milliseconds kUnderWayMax{30'000};
    if (sample.received && (sample.repeated || sample.time <= state.not_before)) {
        const bool under_way = state.after_bad
                                   ? state.not_before - sample.time < kUnderWayMax
                                   : *sample.received - state.not_before <= table_.every + kJitter;
        const bool follows = !sample.repeated && under_way;
        const Milliseconds next = state.not_before + Milliseconds(1);
        sample.source_time =
            std::exchange(sample.time, follows ? next : std::max(next, *sample.received));
    }
    if (sample.repeated || !sample.value.ok()) state.after_bad = !sample.value.ok();
    if (sample.source_time) {
        state.not_before = sample.time;
    } else if (!sample.value.ok()) {
        // One timestamp from the future must not move all later readings there.
        state.not_before = std::min(sample.time, sample.received.value_or(sample.time));
    }
}

uint32_t& Readings::count_of(const Sample& sample) {
    if (!sample.value.ok()) return counts_.bad;
    return sample.uncertain.empty() ? counts_.good : counts_.uncertain;
}

void Readings::set_late(PointState& state, bool late) {
    if (std::exchange(state.late, late) != late) late ? ++counts_.late : --counts_.late;
}

void Readings::on_polled(Milliseconds now, std::size_t point) {
    PointState& state = states_[point];
    const Milliseconds before = std::exchange(state.polled_at, now);
    set_late(state,
             before != kNever && now - before > table_.every + std::max(table_.every / 2, kJitter));
    if (!state.late) return;
    state.missed = true;
    if (before < late_cycle_at_) return;  // another point has counted this cycle
    late_cycle_at_ = now;
    reporter_.count(Counter::LateCycles, 1);
}

void Readings::begin_repeats(Now now) {
    repeat_at_ = (now.steady / table_.repeat + 1) * table_.repeat;
    for (std::size_t point = 0; point < states_.size(); ++point) {
        PointState& state = states_[point];
        state.repeat_due = true;
        if (state.last && !state.last->value.ok()) offer(point, {state.last->value, now.wall});
    }
}

void Readings::restart(std::size_t point) {
    PointState& state = states_[point];
    state.missed = true;
    if (state.last && state.last->value.ok()) state.forced = true;
}

void Readings::on_refused(Milliseconds now, const Outlet::RefusedReading& refused) {
    PointState& state = states_[refused.point];
    state.gap = true;
    if (refused.permanent || state.waiting) return;
    state.refused = true;
    retry_at_ = std::min(retry_at_, now + Outlet::kResendDelay);
}

Milliseconds Readings::flush(Now now) {
    const bool repeats = table_.repeat > Milliseconds(0);
    if (repeats && now.steady >= repeat_at_) begin_repeats(now);
    if (now.steady >= retry_at_) {
        retry_at_ = kNever;
        for (std::size_t point = 0; point < states_.size(); ++point) {
            if (states_[point].refused) enqueue(point);
        }
    }
    publish_waiting();
    reporter_.set_points(counts_);
    return std::min(retry_at_, repeats ? repeat_at_ : kNever);
}

void Readings::enqueue(std::size_t point) {
    PointState& state = states_[point];
    state.refused = false;
    if (!std::exchange(state.waiting, true)) waiting_.push_back(point);
}

void Readings::publish_waiting() {
    for (; !waiting_.empty() && outlet_.has_room(); waiting_.pop_front()) {
        const std::size_t point = waiting_.front();
        PointState& state = states_[point];
        state.waiting = false;
        if (!state.last) continue;
        outlet_.publish_reading(point, table_.reading_topic(point),
                                reading_payload(*state.last, state.gap), table_.retain);
        state.gap = !state.last->value.ok();
    }
}

}  // namespace quorate::broker::connector::gateway
