#include "broker/connector/modbus/modbus.h"

#include <utility>

#include <poll.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/connector/modbus/device.h"
#include "broker/connector/modbus/device_check.h"
#include "broker/connector/modbus/gateway.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace modbus {
namespace {

class ModbusDriver final : public Driver {
  public:
    explicit ModbusDriver(DeviceSettings settings) : settings_(std::move(settings)) {}

    [[nodiscard]] SessionPlan plan() const override {
        return gateway::session_plan(settings_.table());
    }
    [[nodiscard]] std::string target() const override {
        const std::set<uint8_t> units = settings_.units();
        return fmt::format("{} {} {}", address_text(settings_.address),
                           units.size() == 1 ? "unit" : "units", fmt::join(units, ", "));
    }
    [[nodiscard]] std::string affinity() const override {
        return settings_.address.shared ? "modbus " + address_text(settings_.address) : "";
    }
    [[nodiscard]] std::vector<std::string> output_filters() const override {
        return {settings_.table().result_filter()};
    }
    void run(const RunContext& context) const override;
    [[nodiscard]] Result<std::string> test(const Secrets& /*secrets*/,
                                           const Interrupt& interrupt) const override {
        return check_device(settings_, interrupt);
    }

  private:
    DeviceSettings settings_;
};

void ModbusDriver::run(const RunContext& context) const {
    Device device(settings_.address, context.interrupt);
    Gateway gateway({settings_, context.settings, context.session, context.reporter},
                    system_seed());
    std::vector<SessionEvent> events;
    while (!context.interrupt.requested()) {
        context.session.take(events);
        for (SessionEvent& event : events)
            gateway.on_event(system_now(), std::move(event));
        events.clear();
        const Gateway::Step step = gateway.next(system_now());
        context.session.flush();
        switch (step.kind) {
            case Gateway::Step::Kind::Wait:
                (void)context.interrupt.wait(context.session.fd(), POLLIN, step.wait);
                break;
            case Gateway::Step::Kind::Connect: {
                const Status status = device.connect();
                if (!context.interrupt.requested()) gateway.on_connected(system_now(), status);
                break;
            }
            case Gateway::Step::Kind::Exchange: {
                const Reply reply = device.exchange(step.request, step.start_by);
                if (!context.interrupt.requested()) gateway.on_reply(system_now(), reply);
                break;
            }
        }
    }
}

}  // namespace
}  // namespace modbus

std::unique_ptr<Driver> read_modbus(Section& connector, const Settings& settings) {
    if (settings.partitions != 1)
        connector.fail("partitions", "a Modbus connector polls one address and has no partitions");
    return std::make_unique<modbus::ModbusDriver>(modbus::read_device_settings(connector));
}

}  // namespace quorate::broker::connector
