#include "broker/connector/gateway/readings.h"

#include <algorithm>
#include <utility>

namespace quorate::broker::connector::gateway {
namespace {

bool differs(double deadband, const Sample& a, const Sample& b) {
    if (a.value.ok() != b.value.ok() || a.uncertain != b.uncertain || a.alarm != b.alarm)
        return true;
    return a.value.ok() ? beyond_deadband(deadband, *a.value, *b.value)
                        : a.value.error().message != b.value.error().message;
}

}  // namespace

Readings::Readings(const PointTable& table, Outlet& outlet)
    : table_(table), outlet_(outlet), states_(table.points.size()) {}

bool Readings::offer(std::size_t point, Sample sample) {
    PointState& state = states_[point];
    if (state.last && !state.forced && !state.refused &&
        !differs(table_.points[point].deadband, *state.last, sample))
        return false;
    state.gap = state.gap || state.waiting || state.missed;
    state.missed = false;
    state.forced = false;
    state.last = std::move(sample);
    enqueue(point);
    publish_waiting();
    return true;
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

bool Readings::flush(Milliseconds now) {
    if (now >= retry_at_) {
        retry_at_ = kNever;
        for (std::size_t point = 0; point < states_.size(); ++point) {
            if (states_[point].refused) enqueue(point);
        }
    }
    publish_waiting();
    return retry_at_ != kNever;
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
