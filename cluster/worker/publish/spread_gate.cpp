#include "cluster/worker/publish/spread_gate.h"

#include <algorithm>
#include <utility>

namespace quorate::cluster {
namespace {

constexpr SpreadGate::Time kBarrierPauseMax = std::chrono::minutes(1);

GroupPublish barrier_before(GroupPublish publish) {
    mqtt::MessageView nothing;
    nothing.topic = "barrier";
    std::string flat;
    mqtt::encode_message(flat, nothing);
    publish.message = SharedBytes(as_bytes(flat));
    publish.group.parts = {};
    publish.barrier = true;
    return publish;
}

}  // namespace

bool SpreadGate::admit(GroupPublish& publish, bool ordered, Time now) {
    if (!ordered) {
        const auto found = groups_.find(publish.group.group);
        if (found != groups_.end()) release(found->second, State::Closed);
        return true;
    }
    Group& group = groups_[publish.group.group];
    group.used_at = now;
    if (group.state == State::Open) return true;
    if (!group.asked && now >= group.ask_at) {
        group.asked = true;
        group.state = State::Holding;
        send_(barrier_before(publish));
    }
    if (group.state == State::Holding && held_ < kHeldMax && held_bytes_ < kHeldBytesMax) {
        ++held_;
        held_bytes_ += publish.message.size();
        group.held.push_back(publish);
        return false;
    }
    release(group, State::Closed);
    publish.group.parts = {};
    return true;
}

void SpreadGate::on_barrier(const std::string& name, bool passed, Time now) {
    Group& group = groups_.at(name);
    group.asked = false;
    group.ask_at = now + group.pause;
    group.pause = std::min(group.pause * 2, kBarrierPauseMax);
    // If held messages went to the home meanwhile, they are behind the barrier. It then does not
    // cover them, and the gate stays closed.
    release(group, passed && group.state == State::Holding ? State::Open : State::Closed);
}

void SpreadGate::release(Group& group, State next) {
    group.state = next;
    for (GroupPublish& each : std::exchange(group.held, {})) {
        --held_;
        held_bytes_ -= each.message.size();
        if (next != State::Open) each.group.parts = {};
        send_(std::move(each));
    }
}

// An open gate is kept far longer: a part may have a backlog that the home would overtake.
void SpreadGate::forget_unused(Time now) {
    std::erase_if(groups_, [now](const auto& entry) {
        const Group& group = entry.second;
        const Time kept = group.state == State::Open ? std::chrono::hours(24) : kBarrierPauseMax;
        return !group.asked && now - group.used_at > kept;
    });
}

}  // namespace quorate::cluster
