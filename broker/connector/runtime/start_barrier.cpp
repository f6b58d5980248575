#include "broker/connector/runtime/start_barrier.h"

#include <algorithm>
#include <thread>

#include "proto/base/environment.h"

namespace quorate::broker::connector {

std::vector<bool> StartBarrier::producers(const std::vector<Definition>& definitions) {
    std::vector<Flow> flows;
    flows.reserve(definitions.size());
    for (const Definition& each : definitions)
        flows.push_back(each.flow());
    std::vector<bool> out;
    for (std::size_t at = 0; at < flows.size(); ++at) {
        const Flow& from = flows[at];
        const Driver& driver = *definitions[at].driver;
        // A flow lists only reactions, and not the readings of a gateway or a bridge's imports.
        const bool has_more =
            !from.rule && (!driver.output_filters().empty() || !driver.remote_filters().empty());
        const auto feeds = [&](const Flow& to) {
            if (&to == &from || to.inputs.empty()) return false;
            return has_more || std::ranges::find_first_of(from.outputs, to.inputs,
                                                          filters_overlap) != from.outputs.end();
        };
        out.push_back(!definitions[at].is_history() && std::ranges::any_of(flows, feeds));
    }
    return out;
}

std::vector<StartBarrier::Consumer> StartBarrier::await(std::vector<Consumer> consumers) {
    const SystemClock clock;
    const auto deadline = clock.now() + kWaitMax;
    while (!consumers.empty() && clock.now() < deadline) {
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
        const std::lock_guard lock(probing_);
        if (stopped()) break;
        probe_(consumers);
    }
    return consumers;
}

void StartBarrier::stop() {
    stopped_.store(true);
    const std::lock_guard lock(probing_);
}

}  // namespace quorate::broker::connector
