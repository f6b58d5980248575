#include "tests/sim/bridge/world.h"

#include <utility>

namespace quorate::sim::bridges {

World::World(mqtt::ProtocolVersion version) {
    options.version = version;
    options.name = options.client_id = "bridge";
    options.out = {{"out/#", mqtt::QoS::ExactlyOnce}};
    options.in = {{"in/#", mqtt::QoS::ExactlyOnce}};
    options.dead_letter = "dead";
    options.limits.in_flight = 8;
    options.retry = {connector::bridge::Time(20), connector::bridge::Time(100)};
    options.timeout = connector::bridge::Time(5000);
}

Holder& World::take_over() {
    return holders_.emplace_back(shard, options, tally);
}

Holder& World::crash() {
    holder().runs = false;
    return take_over();
}

void World::drive(Holder& holder, std::size_t read_bytes) {
    using Kind = connector::bridge::Protocol::Step::Kind;
    connector::bridge::Protocol& protocol = holder.protocol;
    for (connector::SessionEvent& event : std::exchange(holder.session.events, {}))
        protocol.on_event(now_, std::move(event));
    Wire*& wire = holder.wire;
    const bool withheld = answers_in_batches && wire != nullptr && !wire->to_remote.empty();
    if (wire != nullptr && !withheld && holder.reads && protocol.wants_input()) {
        const std::string bytes = wire->to_bridge.substr(0, read_bytes);
        wire->to_bridge.erase(0, read_bytes);
        if (!bytes.empty()) {
            protocol.on_input(now_, bytes);
        } else if (wire->closed) {
            wire = nullptr;
            protocol.on_closed(now_, "closed");
        }
    }
    const Kind kind = protocol.next(now_).kind;
    if (kind == Kind::Dial && !reachable) {
        protocol.on_closed(now_, "unreachable");
    } else if (kind == Kind::Dial && holder.dials) {
        wire = &wires_.emplace_back();
        protocol.on_open(now_, {});
    }
    if (wire == nullptr) return;
    wire->to_remote += protocol.output();
    protocol.on_written(now_, protocol.output().size());
    if (kind != Kind::Close) return;
    if (answers_in_batches) wire->closed = true;  // the rest of its batch is not done
    wire = nullptr;
    protocol.on_closed(now_, {});
}

void World::step(Random* random) {
    const auto acts = [&] { return random == nullptr || random->chance(2, 3); };
    now_ += connector::bridge::Time(10);
    for (Holder& each : holders_) {
        if (!each.runs) continue;
        if (each.commits_acks && acts()) each.session.commit_ack();
        if (each.commits_inputs && acts()) each.session.commit_input();
        if (acts()) each.session.feed();
        if (acts()) drive(each, random != nullptr ? 1 + random->below(64) : SIZE_MAX);
    }
    if (now_.count() / 10 % steps_per_packet != 0) return;
    for (Wire& wire : wires_) {
        if (remote_reads && !wire.closed && acts()) remote.read(wire);
    }
}

bool World::run_until(const std::function<bool()>& done, int steps) {
    for (; steps > 0 && !done(); --steps)
        step();
    return done();
}

void World::run(int steps) {
    run_until([] { return false; }, steps);
}

bool World::settle() {
    const bool settled = run_until([&] { return shard.queued() == 0 && remote.owed() == 0; });
    run(50);
    return settled;
}

}  // namespace quorate::sim::bridges
