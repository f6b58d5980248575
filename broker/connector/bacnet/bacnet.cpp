#include "broker/connector/bacnet/bacnet.h"

#include <utility>

#include <fmt/format.h>

#include "broker/connector/bacnet/browser.h"
#include "broker/connector/bacnet/device_check.h"
#include "broker/connector/bacnet/gateway.h"
#include "broker/connector/bacnet/udp_link.h"

namespace quorate::broker::connector {
namespace bacnet {
namespace {

class BacnetDriver final : public Driver {
  public:
    explicit BacnetDriver(Site site) : site_(std::move(site)) {}

    [[nodiscard]] SessionPlan plan() const override { return gateway::session_plan(site_.table); }
    [[nodiscard]] std::string target() const override {
        const std::string first = site_.devices[0].address_text();
        if (site_.devices.size() == 1) return first;
        return fmt::format("{} and {} more", first, site_.devices.size() - 1);
    }
    [[nodiscard]] std::vector<std::string> output_filters() const override {
        return {site_.table.result_filter()};
    }
    void run(const RunContext& context) const override;
    [[nodiscard]] Result<std::string> test(const Secrets& /*secrets*/,
                                           const Interrupt& interrupt) const override {
        return check_site(site_, interrupt);
    }
    [[nodiscard]] Status browse(const BrowseContext& context, Listing& listing) const override {
        return browse_site(site_, context, listing);
    }

  private:
    Site site_;
};

void BacnetDriver::run(const RunContext& context) const {
    using gateway::system_now;
    UdpLink link(site_, context.interrupt, UdpLink::User::Connector);
    Gateway core({context.settings, context.session, context.reporter}, site_, link, system_seed());
    std::vector<SessionEvent> events;
    while (!context.interrupt.requested()) {
        context.session.take(events);
        for (SessionEvent& event : events)
            core.on_event(system_now(), std::move(event));
        events.clear();
        const Milliseconds wait = core.step(system_now());
        context.session.flush();
        for (const Datagram& datagram : link.receive(wait, context.session.fd()))
            core.on_datagram(system_now(), datagram);
    }
}

}  // namespace
}  // namespace bacnet

std::unique_ptr<Driver> read_bacnet(Section& connector, const Settings& settings) {
    if (settings.partitions != 1) {
        connector.fail("partitions",
                       "a BACnet connector has no partitions; use several connectors instead");
    }
    return std::make_unique<bacnet::BacnetDriver>(bacnet::read_site(connector, settings));
}

}  // namespace quorate::broker::connector
