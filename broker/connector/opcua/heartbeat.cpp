#include "broker/connector/opcua/heartbeat.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace quorate::broker::connector::opcua {
namespace {

constexpr uint32_t kServerState = 2259;
constexpr Milliseconds kHeartbeatPeriodMax{1000};

// Empty: it runs, or does not say.
std::string state_fault(const DataValue& state) {
    constexpr std::array kNames{"Running",  "Failed", "NoConfiguration",    "Suspended",
                                "Shutdown", "Test",   "CommunicationFault", "Unknown"};
    if (state.status.bad() || !state.value.ok()) return {};
    const gateway::Wide number = gateway::widen(*state.value);
    if (number == 0) return {};
    const bool named = number > 0 && number < kNames.size();
    return fmt::format("the server's state is {}",
                       named ? kNames[static_cast<std::size_t>(number)] : kNames.back());
}

}  // namespace

bool has_moved(const NodeAddress& node, const Namespaces& known, const DataValue& current) {
    return !current.status.bad() && locate(node, known) != locate(node, current.texts);
}

Milliseconds Heartbeat::step(Milliseconds now) {
    if (ticket_ == 0 && now >= due_) {
        ticket_ =
            services_.send(Read{{{standard_node(kServerState)}, {standard_node(kNamespaceArray)}}});
        answer_by_ = now + settings_.timeout;
        pass_by_ = std::min(pass_by_, answer_by_);
        // One falls within the time-out of every other request, which ReadPlan relies on.
        due_ = now + std::min(kHeartbeatPeriodMax, settings_.timeout / 2);
    }
    if (ticket_ == 0) return due_;
    silent_ = now >= answer_by_;
    if (silent_)
        fault_ = fmt::format("the server has not answered for {} ms", settings_.timeout.count());
    return answer_by_;
}

void Heartbeat::on_reply(const Reply& reply) {
    if (reply.ticket != ticket_) return;
    ticket_ = 0;
    // The requests of a lost channel may still occupy the server.
    if (reply.status.busy() && (passed_ || due_ < pass_by_)) return;
    if (reply.status.bad()) {
        fault_ = "cannot read the server's state: " + reply.status.name;
        return;
    }
    if (std::string state = state_fault(reply.values[0]); !state.empty()) fault_ = std::move(state);
    const Namespaces& known = services_.facts().namespaces;
    const auto moved = [&](const Point& point) {
        return has_moved(point.node, known, reply.values[1]);
    };
    if (reply.values[1].texts != known && std::ranges::any_of(settings_.points, moved))
        fault_ = "the server has renumbered its namespaces";
    passed_ = !fault_;
}

}  // namespace quorate::broker::connector::opcua
