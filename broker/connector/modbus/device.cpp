#include "broker/connector/modbus/device.h"

#include <algorithm>
#include <map>
#include <mutex>

#include <fmt/format.h>

#include "broker/connector/gateway/keys.h"

namespace quorate::broker::connector::modbus {
namespace {

std::shared_ptr<Connection> connection_to(const DeviceAddress& address) {
    if (!address.shared) return std::make_shared<Connection>(address.framing);
    static std::mutex mutex;
    static std::map<std::pair<std::string, Framing>, std::weak_ptr<Connection>> connections;
    const std::lock_guard lock(mutex);
    std::erase_if(connections, [](const auto& each) { return each.second.expired(); });
    std::weak_ptr<Connection>& known = connections[{address_text(address), address.framing}];
    std::shared_ptr<Connection> connection = known.lock();
    if (connection == nullptr) connection = std::make_shared<Connection>(address.framing);
    known = connection;
    return connection;
}

}  // namespace

std::string address_text(const DeviceAddress& address) {
    return gateway::host_port_text(address.host, address.port);
}

Device::Device(const DeviceAddress& address, const Interrupt& interrupt, Milliseconds end_by)
    : address_(address),
      interrupt_(interrupt),
      end_by_(end_by),
      connection_(connection_to(address)) {}

Status Device::connect() {
    const auto opened = connection_->open({address_, interrupt_, end_by_, end_by_});
    if (!opened.ok()) {
        return Error{ErrorCode::Unavailable,
                     fmt::format("cannot connect to {}: {}", address_text(address_),
                                 opened.error().message)};
    }
    generation_ = opened->generation;
    const Milliseconds ready = std::min(opened->at + address_.connect_delay, end_by_);
    (void)interrupt_.wait(-1, 0, ready - system_now().steady);
    return {};
}

Reply Device::exchange(const Request& request, Milliseconds start_by) {
    return connection_->exchange({address_, interrupt_, std::min(start_by, end_by_), end_by_},
                                 generation_, request);
}

}  // namespace quorate::broker::connector::modbus
