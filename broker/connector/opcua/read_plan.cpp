#include "broker/connector/opcua/read_plan.h"

#include <algorithm>

#include <fmt/format.h>

namespace quorate::broker::connector::opcua {
namespace {

// Of the pause of a point that ends sessions, because each attempt gives all points a gap.
constexpr uint32_t kPauseDoublingsMax = 7;

}  // namespace

ReadPlan::ReadPlan(const std::vector<Point>& points, const Timing& timing)
    : points_(points), timing_(timing), states_(points.size()) {}

void ReadPlan::on_opened(Milliseconds now, Services& services) {
    services_ = &services;
    last_answered_ = 0;
    loss_explained_ = false;
    due_ = now;
    for (std::size_t point = 0; point < states_.size(); ++point) {
        PointState& state = states_[point];
        state.node = locate(points_[point].node, services.facts().namespaces);
        state.in_flight = false;
        state.answered = false;
        if (!is_set_aside(point)) state.due = now;
        if (state.node) continue;
        findings_.push_back({point, Error{ErrorCode::NotFound, "the server has no namespace " +
                                                                   points_[point].node.uri}});
    }
}

void ReadPlan::on_lost(Milliseconds now, const Loss& loss, bool explained) {
    if (!loss.garbled) failed_size_ = 0;
    if (!flights_.empty() && !loss_explained_ && !explained) {
        const Flight& oldest = flights_.begin()->second;
        // One loss may be chance.
        if (oldest.points.size() == 1 && ++states_[oldest.points[0]].losses > 1) {
            fail(now, oldest, "the session ends when this point is read: " + loss.cause);
        } else {
            on_lost_together(oldest, loss);
        }
    }
    flights_.clear();
    services_ = nullptr;
}

void ReadPlan::on_lost_together(const Flight& flight, const Loss& loss) {
    const std::size_t size = flight.points.size();
    const bool again = states_[flight.points[0]].lost_together;
    for (const std::size_t point : flight.points)
        states_[point].lost_together = true;
    if (again || loss.silent || !loss.of_channel) suspect(flight);
    if (again) failed_size_ = size;
    // Some servers close the connection at a request that is too large. The other points would
    // repeat that before the suspects have been read.
    if (again && loss.of_channel && !loss.silent && !loss.garbled && size > RequestLimit::kFewItems)
        services_->limit().lower(size / 2);
}

Milliseconds ReadPlan::step(Milliseconds now) {
    while (!flights_.empty() && flights_.begin()->first < last_answered_ &&
           now >= flights_.begin()->second.answer_by) {
        fail(now, flights_.extract(flights_.begin()).mapped(),
             fmt::format("no answer within {} ms", timing_.timeout.count()));
    }
    if (now >= due_ && flights_.size() < kRequestsMax) send_due(now);
    Milliseconds next = flights_.size() < kRequestsMax ? due_ : kNever;
    if (!flights_.empty() && flights_.begin()->first < last_answered_)
        next = std::min(next, flights_.begin()->second.answer_by);
    return next;
}

// Points that may be silent go last, and leave some of the requests to the others.
void ReadPlan::send_due(Milliseconds now) {
    end_inquiry();
    bool large_open = std::ranges::any_of(
        flights_, [](const auto& each) { return each.second.points.size() > 1; });
    due_ = kNever;
    for (const Standing standing : {Standing::Together, Standing::Alone, Standing::Faulty}) {
        const std::size_t room = kRequestsMax - static_cast<std::size_t>(standing) * 4;
        std::vector<std::size_t> due;
        for (std::size_t point = 0; point < states_.size(); ++point) {
            const PointState& state = states_[point];
            if (state.standing != standing || !state.node || state.in_flight) continue;
            if (state.due <= now) {
                due.push_back(point);
            } else {
                due_ = std::min(due_, state.due);
            }
        }
        std::ranges::stable_sort(due, {}, [this](std::size_t point) { return states_[point].due; });
        const bool together = standing == Standing::Together;
        // What is left waits for a reply or a failure, which resets `due_`.
        for (auto at = due.begin(); at != due.end() && flights_.size() < room;) {
            if (together && large_open) break;
            RequestLimit::Room left =
                services_->limit().room(together ? services_->facts().reads_max : 1);
            const auto end = std::find_if_not(
                at, due.end(), [&](std::size_t point) { return left.take(*states_[point].node); });
            large_open = large_open || end - at > 1;
            send(now, {at, end});
            at = end;
        }
    }
}

void ReadPlan::send(Milliseconds now, std::vector<std::size_t> points) {
    Read read{{}, timing_.max_age};
    read.items.reserve(points.size());
    for (const std::size_t point : points) {
        PointState& state = states_[point];
        state.in_flight = true;
        // On a common grid, so that points that were read alone join the others again.
        state.due = (now / timing_.period + 1) * timing_.period;
        if (!state.answered) read.max_age = {};
        read.items.push_back({*state.node});
    }
    flights_[services_->send(std::move(read))] = {std::move(points), now + timing_.timeout};
}

void ReadPlan::on_reply(Milliseconds now, Reply& reply) {
    last_answered_ = std::max(last_answered_, reply.ticket);
    loss_explained_ = loss_explained_ || reply.undecodable;
    const auto found = flights_.extract(reply.ticket);
    if (!found) return;
    const Flight& flight = found.mapped();
    if (reply.status.busy()) {
        constexpr Milliseconds kBusyPause{500};
        due_ = now;
        for (const std::size_t point : flight.points) {
            states_[point].in_flight = false;
            states_[point].due = now + kBusyPause;
            findings_.push_back({point});
        }
        return;
    }
    if (reply.status.bad()) {
        if (reply.undecodable && flight.points.size() == 1) ++states_[flight.points[0]].losses;
        return fail(now, flight, reply.status.name);
    }
    due_ = now;
    for (std::size_t i = 0; i < flight.points.size(); ++i) {
        PointState& state = states_[flight.points[i]];
        state.standing = Standing::Together;
        state.in_flight = false;
        state.answered = true;
        state.losses = 0;
        if (flight.points.size() > 1) state.lost_together = false;
        findings_.push_back({flight.points[i], std::move(reply.values[i])});
    }
}

void ReadPlan::fail(Milliseconds now, const Flight& flight, const std::string& cause) {
    due_ = now;
    if (flight.points.size() > 1) {
        failed_size_ = flight.points.size();
        return suspect(flight);
    }
    PointState& state = states_[flight.points[0]];
    if (state.standing != Standing::Faulty) failed_size_ = 0;
    state.standing = Standing::Faulty;
    state.in_flight = false;
    const uint32_t doublings = std::clamp(state.losses, 1U, kPauseDoublingsMax + 1) - 1;
    state.due = now + timing_.pause * (int64_t{1} << doublings);
    findings_.push_back({flight.points[0], Error{ErrorCode::Unavailable, cause}});
}

void ReadPlan::suspect(const Flight& flight) {
    for (const std::size_t point : flight.points) {
        PointState& state = states_[point];
        state.standing = Standing::Alone;
        state.in_flight = false;
        state.due = {};
        findings_.push_back({point});
    }
}

// If every point of a failed request can be read alone, the request was too large.
void ReadPlan::end_inquiry() {
    if (failed_size_ == 0 ||
        std::ranges::count(states_, Standing::Alone, &PointState::standing) > 0)
        return;
    if (failed_size_ > 1) services_->limit().lower(failed_size_ / 2);
    failed_size_ = 0;
}

}  // namespace quorate::broker::connector::opcua
