#include "broker/connector/modbus/modbus.h"

#include <algorithm>
#include <utility>

#include <poll.h>

#include <fmt/format.h>

#include "broker/connector/modbus/device.h"
#include "broker/connector/modbus/gateway.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace modbus {
namespace {

// The first few of a list, for one line of text.
std::string abridge(const std::vector<std::string>& items) {
    constexpr std::size_t kShownMax = 10;
    std::string out;
    for (std::size_t i = 0; i < std::min(items.size(), kShownMax); ++i)
        out += (i == 0 ? "" : ", ") + items[i];
    return items.size() > kShownMax ? out + ", ..." : out;
}

class ModbusDriver final : public Driver {
  public:
    explicit ModbusDriver(DeviceSettings settings) : settings_(std::move(settings)) {}

    [[nodiscard]] SessionPlan plan() const override;
    [[nodiscard]] std::string target() const override {
        return fmt::format("{} unit {}", address_text(settings_.address), settings_.address.unit);
    }
    void run(const RunContext& context) const override;
    [[nodiscard]] Result<std::string> test(const Secrets& secrets,
                                           const Interrupt& interrupt) const override;

  private:
    DeviceSettings settings_;
};

SessionPlan ModbusDriver::plan() const {
    SessionPlan out;
    out.window = Writer::kWindow;
    if (std::ranges::any_of(settings_.points,
                            [](const Point& point) { return point.write.has_value(); })) {
        out.subscriptions.push_back(
            {settings_.command_filter(), mqtt::QoS::AtLeastOnce, mqtt::RetainHandling::DoNotSend});
        out.needs_origin = true;
    }
    mqtt::Message will;
    will.topic = settings_.status_topic();
    will.payload = kWillPayload;
    will.qos = mqtt::QoS::AtLeastOnce;
    will.retain = true;
    out.will = std::move(will);
    return out;
}

void ModbusDriver::run(const RunContext& context) const {
    const SystemClock clock;
    const auto now = [&clock] {
        return Now{std::chrono::duration_cast<Milliseconds>(clock.now()), clock.wall()};
    };
    Device device(settings_.address, context.interrupt);
    Gateway gateway({settings_, context.settings, context.session, context.reporter},
                    system_seed());
    std::vector<SessionEvent> events;
    while (!context.interrupt.requested()) {
        context.session.take(events);
        for (SessionEvent& event : events)
            gateway.on_event(now(), std::move(event));
        events.clear();
        const Gateway::Step step = gateway.next(now());
        context.session.flush();
        switch (step.kind) {
            case Gateway::Step::Kind::Wait:
                (void)context.interrupt.wait(context.session.fd(), POLLIN, step.wait);
                break;
            case Gateway::Step::Kind::Connect: {
                const Status status = device.connect();
                if (!context.interrupt.requested()) gateway.on_connected(now(), status);
                break;
            }
            case Gateway::Step::Kind::Exchange: {
                const Reply reply = device.exchange(step.request);
                if (!context.interrupt.requested()) gateway.on_reply(now(), reply);
                break;
            }
        }
    }
}

Result<std::string> ModbusDriver::test(const Secrets& /*secrets*/,
                                       const Interrupt& interrupt) const {
    Device device(settings_.address, interrupt);
    if (const Status status = device.connect(); !status.ok()) return status.error();
    std::vector<std::string> good;
    std::vector<std::string> bad;
    for (ReadCycle cycle(settings_.points); !cycle.done();) {
        const Reply reply = device.exchange(cycle.request());
        if (!reply.answered()) return Error{ErrorCode::Unavailable, reply.cause};
        for (const Reading& reading : cycle.on_reply(reply)) {
            const std::string& name = settings_.points[reading.point].name;
            if (reading.value.ok()) {
                good.push_back(fmt::format("{} = {}", name, value_text(*reading.value)));
            } else {
                bad.push_back(fmt::format("{} ({})", name, reading.value.error().message));
            }
        }
    }
    if (bad.empty()) return fmt::format("read every point: {}", abridge(good));
    return Error{ErrorCode::Unavailable, fmt::format("cannot read {} of {} points: {}", bad.size(),
                                                     settings_.points.size(), abridge(bad))};
}

}  // namespace
}  // namespace modbus

std::unique_ptr<Driver> read_modbus(Section& connector, const Settings& settings) {
    if (settings.partitions != 1)
        connector.fail("partitions", "a Modbus connector polls one device and has no partitions");
    return std::make_unique<modbus::ModbusDriver>(modbus::read_device_settings(connector));
}

}  // namespace quorate::broker::connector
