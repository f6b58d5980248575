#include "broker/connector/modbus/device_check.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/connector/gateway/point_check.h"
#include "broker/connector/modbus/device.h"
#include "broker/connector/modbus/schedule.h"

namespace quorate::broker::connector::modbus {
namespace {

using gateway::kCheckTime;

constexpr Milliseconds kCheckOnce = std::chrono::hours(24);
constexpr Milliseconds kReconnectPause{100};

class DeviceCheck {
  public:
    DeviceCheck(DeviceSettings settings, const Interrupt& interrupt)
        : settings_(std::move(settings)),
          interrupt_(interrupt),
          device_(settings_.address, interrupt, end_by_),
          schedule_(settings_, {kCheckOnce, kCheckOnce}, 0) {
        settings_.every = kCheckOnce;
    }

    [[nodiscard]] Status read_points();
    [[nodiscard]] Result<std::string> report() const;

  private:
    [[nodiscard]] bool going_on() const;
    void on_reply(const Request& request, Milliseconds took, const Reply& reply);

    DeviceSettings settings_;
    const Interrupt& interrupt_;
    const Milliseconds end_by_ = system_now().steady + kCheckTime;
    Device device_;
    Schedule schedule_;
    std::map<std::size_t, Result<PointValue>> found_;
    std::map<std::size_t, std::string> unanswered_;  // while their request is narrowed down
    Milliseconds slowest_{0};
    std::string cut_short_ = "the time ran out";
};

bool DeviceCheck::going_on() const {
    const Milliseconds now = system_now().steady;
    return found_.size() < settings_.points.size() && now < end_by_ && schedule_.due() <= now &&
           !interrupt_.requested();
}

Status DeviceCheck::read_points() {
    if (Status connected = device_.connect(); !connected.ok()) return connected;
    if (settings_.address.connect_delay >= kCheckTime)
        cut_short_ = "connect_delay is longer than a test";
    bool used = false;  // as Gateway::Link::Used
    for (int fruitless = 0; going_on();) {
        const Milliseconds began = system_now().steady;
        Request request = schedule_.next(began);
        request.doubtful = false;
        const Reply reply = device_.exchange(request);
        if (reply.kind == Reply::Kind::Postponed) {
            cut_short_ = reply.cause;
            break;
        }
        if (reply.kind != Reply::Kind::NotSent && !(reply.closed && used))
            on_reply(request, system_now().steady - began, reply);
        if (reply.answered()) fruitless = 0;
        const bool was_used = std::exchange(used, !reply.disconnected());
        if (used) continue;
        if (!was_used && ++fruitless == kFruitlessConnectionsMax)
            return Error{ErrorCode::Unavailable, reply.cause};
        if (!was_used) (void)interrupt_.wait(-1, 0, kReconnectPause);
        if (Status connected = device_.connect(); !connected.ok() && going_on()) return connected;
    }
    return {};
}

void DeviceCheck::on_reply(const Request& request, Milliseconds took, const Reply& reply) {
    const Milliseconds now = system_now().steady;
    std::string cause = reply.cause;
    const bool cut = reply.kind == Reply::Kind::Lost && now >= end_by_;
    if (cut) {
        // The last request of a slow device is no fault.
        if (took < std::max(2 * slowest_, Milliseconds(500))) return;
        cause = fmt::format("no answer within {} ms", took.count());
    }
    if (!reply.missed()) slowest_ = std::max(slowest_, took);
    for (std::size_t i = 0; reply.missed() && i < settings_.points.size(); ++i) {
        const Point& point = settings_.points[i];
        if (point.unit == request.unit && point.table == request.table &&
            point.address >= request.address && point.address < request.address + request.count)
            unanswered_[i] = fmt::format("unit {}: {}", request.unit, cause);
    }
    if (cut) return;
    for (Reading& reading : schedule_.on_reply(now, reply))
        found_.insert_or_assign(reading.point, std::move(reading.value));
}

Result<std::string> DeviceCheck::report() const {
    std::map<std::size_t, gateway::Sample> samples;
    for (const auto& [point, value] : found_)
        samples.emplace(point, gateway::Sample{value});
    for (const auto& [point, cause] : unanswered_)
        samples.emplace(point, gateway::Sample{Error{ErrorCode::Unavailable, cause}});
    return gateway::describe_check(settings_.table(), samples, cut_short_);
}

}  // namespace

Result<std::string> check_device(const DeviceSettings& settings, const Interrupt& interrupt) {
    DeviceCheck check(settings, interrupt);
    if (const Status status = check.read_points(); !status.ok()) return status.error();
    return check.report();
}

}  // namespace quorate::broker::connector::modbus
