#include "broker/connector/modbus/unit_reader.h"

#include <algorithm>
#include <iterator>
#include <numeric>

#include <fmt/format.h>

namespace quorate::broker::connector::modbus {
namespace {

// A shorter delay is jitter, also when the period is shorter still.
constexpr Milliseconds kGapMin{1000};
constexpr Milliseconds kCutsLast = std::chrono::minutes(10);
// Probes take at most a fifth of a unit's time.
constexpr int kPausePerProbe = 4;

// It visits every point, and far ones first, since silent registers are often neighbours.
std::size_t witness_stride(std::size_t points) {
    std::size_t stride = points / 2 + 1;
    while (std::gcd(stride, points) != 1)
        ++stride;
    return stride;
}

}  // namespace

UnitReader::UnitReader(const DeviceSettings& device, uint8_t unit, const Backoff& backoff)
    : device_(device),
      unit_(unit),
      points_(sorted_points(device.points, unit)),
      down_backoff_(backoff),
      probe_backoff_(backoff) {}

bool UnitReader::held_up(Milliseconds now) const {
    const Milliseconds due = cycle_ ? replied_at_ : std::max(replied_at_, next_cycle_);
    return !down() && now - due > std::max(device_.every, kGapMin);
}

UnitReader::Turn UnitReader::turn(Milliseconds doubtful_at) const {
    if (in_doubt_) {
        return {doubtful() ? std::max(resume_at_, doubtful_at) : resume_at_, resume_at_,
                Task::Witness};
    }
    if (cycle_) return {resume_at_, resume_at_, Task::Cycle};
    const Turn probe{std::max(probe_at_, doubtful_at), probe_at_, Task::Probe};
    if (silent_.size() == points_.size()) return probe;
    const Turn cycle{next_cycle_, next_cycle_, Task::Cycle};
    return silent_.empty() ? cycle : std::min(cycle, probe);
}

Request UnitReader::start(Milliseconds now, Task task) {
    task_ = task;
    asked_at_ = now;
    if (task == Task::Cycle) {
        if (!cycle_) begin_cycle(now);
        return cycle_->request();
    }
    std::size_t point = witness_;
    if (task == Task::Probe) {
        const auto next = silent_.upper_bound(probed_);
        point = next == silent_.end() ? *silent_.begin() : *next;
    }
    Request request = single_.emplace(device_.points, std::span(&point, 1)).request();
    request.doubtful = task == Task::Probe || doubtful();
    return request;
}

void UnitReader::begin_cycle(Milliseconds now) {
    if (now >= cuts_until_) cuts_.clear();
    std::vector<std::size_t> asked;
    std::ranges::copy_if(points_, std::back_inserter(asked),
                         [this](std::size_t point) { return !silent_.contains(point); });
    cycle_.emplace(device_.points, asked, cuts_, device_.gap_max);
    cycle_start_ = now - next_cycle_ < std::min(device_.every, kGapMin) ? next_cycle_ : now;
    resume_at_ = next_cycle_;
}

std::vector<Reading> UnitReader::on_reply(Milliseconds now, const Reply& reply) {
    replied_at_ = now;
    std::vector<Reading> readings = reply.missed() ? on_miss(now, reply) : on_answer(now, reply);
    if (cycle_ && cycle_->done()) {
        cycle_.reset();
        next_cycle_ = std::max(now, cycle_start_ + device_.every);
    }
    return readings;
}

std::vector<Reading> UnitReader::on_answer(Milliseconds now, const Reply& reply) {
    if (down()) next_cycle_ = now;
    misses_ = 0;
    in_doubt_ = false;
    down_backoff_.reset();
    ReadCycle& asked = task_ == Task::Cycle ? *cycle_ : *single_;
    proven_ = asked.points().front();
    // A gap that cannot be read would be refused in every cycle.
    if (task_ == Task::Cycle && device_.gap_max > 0 &&
        (reply.exception == Exception::IllegalAddress ||
         reply.exception == Exception::IllegalValue ||
         reply.exception == Exception::DeviceFailure) &&
        cut(now))
        return {};
    std::vector<Reading> readings = asked.on_reply(reply);
    for (Reading& reading : readings) {
        reading.delayed = missed_.erase(reading.point) > 0;
        if (silent_.erase(reading.point) == 0) continue;
        probe_backoff_.reset();
        probe_at_ = now;
    }
    return readings;
}

std::vector<Reading> UnitReader::on_miss(Milliseconds now, const Reply& reply) {
    ++misses_;
    in_doubt_ = true;
    resume_at_ = now;  // behind the units that became due meanwhile
    std::vector<Reading> readings;
    const auto missed_before = [this](std::size_t point) { return missed_.contains(point); };
    if (task_ == Task::Probe) {
        probed_ = single_->points().front();
        readings.push_back(silence(now, probed_, reply.cause));
    } else if (task_ == Task::Cycle && std::ranges::any_of(cycle_->points(), missed_before)) {
        readings = narrow(now, reply.cause);
    } else if (task_ == Task::Cycle) {
        missed_.insert(cycle_->points().begin(), cycle_->points().end());
    }
    if (down()) {
        resume_at_ = now + down_backoff_.next();
        readings = all_bad(fmt::format("unit {}: {}", unit_, reply.cause));
    }
    choose_witness();
    return readings;
}

bool UnitReader::cut(Milliseconds now) {
    const std::optional<std::size_t> second = cycle_->halve();
    if (!second) return false;
    if (cuts_.empty()) cuts_until_ = now + kCutsLast;
    cuts_.insert(*second);
    return true;
}

std::vector<Reading> UnitReader::narrow(Milliseconds now, std::string_view cause) {
    if (cut(now)) return {};
    std::vector<Reading> readings;
    for (const std::size_t point : cycle_->points())
        readings.push_back(silence(now, point, cause));
    cycle_->skip();
    return readings;
}

Reading UnitReader::silence(Milliseconds now, std::size_t point, std::string_view cause) {
    missed_.erase(point);
    silent_.insert(point);
    // With RTU, the next request waits for two more timeouts.
    const Milliseconds cost = (device_.address.framing == Framing::Rtu ? 3 : 1) * (now - asked_at_);
    if (probe_at_ <= now) probe_at_ = now + std::max(probe_backoff_.next(), kPausePerProbe * cost);
    const Point& named = device_.points[point];
    return {point,
            Error{ErrorCode::Unavailable, fmt::format("{} {} of unit {}: {}", key_of(named.table),
                                                      named.address, unit_, cause)}};
}

std::vector<Reading> UnitReader::all_bad(std::string_view cause) {
    cycle_.reset();
    std::vector<Reading> readings;
    readings.reserve(points_.size());
    for (const std::size_t point : points_)
        readings.push_back({point, Error{ErrorCode::Unavailable, std::string(cause)}});
    return readings;
}

// The proven point alternates with the others, since it may be the one that has fallen silent.
void UnitReader::choose_witness() {
    if (misses_ % 2 == 1 && proven_ && !silent_.contains(*proven_)) {
        witness_ = *proven_;
        return;
    }
    const auto suspicion = [this](std::size_t point) {
        if (down()) return 0;
        if (silent_.contains(point)) return 4;
        return (missed_.contains(point) ? 2 : 0) + (misses_ > 1 && point == witness_ ? 1 : 0);
    };
    const std::size_t stride = witness_stride(points_.size());
    std::size_t at = cursor_ = (cursor_ + stride) % points_.size();
    for (std::size_t tried = 1; tried < points_.size(); ++tried) {
        at = (at + stride) % points_.size();
        if (suspicion(points_[at]) < suspicion(points_[cursor_])) cursor_ = at;
    }
    witness_ = points_[cursor_];
}

void UnitReader::verify(Milliseconds now) {
    if (!ready()) return;
    in_doubt_ = true;
    witness_ = *proven_;
    resume_at_ = now;
}

std::vector<Reading> UnitReader::on_unreachable(Milliseconds now, std::string_view cause) {
    if (down()) return all_bad(cause);
    misses_ = kMissesMax;
    in_doubt_ = true;
    resume_at_ = now;
    choose_witness();
    return all_bad(cause);
}

}  // namespace quorate::broker::connector::modbus
