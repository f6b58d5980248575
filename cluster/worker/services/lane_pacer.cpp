#include "cluster/worker/services/lane_pacer.h"

#include <algorithm>
#include <utility>

namespace quorate::cluster {
namespace {

// A slow disk or link looks like a stall too, and more commands would only lengthen its queue. So
// a large fan-out takes the part of a stalled group this much later than a modest one.
constexpr std::chrono::seconds kPatience{4};

bool is_modest(const LanePacer::Command& command, uint64_t budget) {
    return command.total_bytes <= budget / 4;
}

}  // namespace

uint64_t LanePacer::used(Time now) const {
    uint64_t bytes = 0;
    for (const auto& [id, group] : groups_)
        bytes += group.stalled(now) ? 0 : group.unanswered_bytes;
    return bytes;
}

void LanePacer::send(Group& group, Command& command, Time now) {
    if (command.total_bytes != 0) {
        if (group.unanswered.empty()) group.progress_at = now;
        group.unanswered[command.token] += command.bytes;
        group.unanswered_bytes += command.bytes;
    }
    command.send();
}

void LanePacer::send_first(Group& group, Time now) {
    Command command = std::move(group.waiting.front().command);
    group.waiting.pop_front();
    group.waiting_bytes -= command.bytes;
    for (const uint64_t key : command.keys) {
        if (--group.keys.at(key) == 0) group.keys.erase(key);
    }
    send(group, command, now);
}

void LanePacer::submit(Command command, uint64_t budget, Time now) {
    const auto found = groups_.try_emplace(command.group).first;
    Group& group = found->second;
    const bool follows =
        std::ranges::any_of(command.keys, [&](uint64_t key) { return group.keys.contains(key); });
    const auto fits = [&] {
        if (group.stalled(now)) return false;
        // A modest fan-out does not wait for another publisher's broadcast.
        if (is_modest(command, budget)) return used(now) < 2 * budget;
        return waiting_ == 0 && used(now - kPatience) < budget;
    };
    if (!follows && (command.total_bytes == 0 || fits())) {
        send(group, command, now);
        if (group.waiting.empty() && group.unanswered.empty()) groups_.erase(found);
        return;
    }
    for (const uint64_t key : command.keys)
        ++group.keys[key];
    group.waiting_bytes += command.bytes;
    group.waiting.push_back({next_place_++, std::move(command)});
    ++waiting_;
}

void LanePacer::answered(GroupId id, uint64_t token, Time now) {
    const auto found = groups_.find(id);
    if (found == groups_.end()) return;
    Group& group = found->second;
    const auto paced = group.unanswered.extract(token);
    if (!paced) return;
    group.unanswered_bytes -= paced.mapped();
    group.progress_at = now;
    if (group.waiting.empty() && group.unanswered.empty()) groups_.erase(found);
}

void LanePacer::advance(uint64_t budget, Time now) {
    if (waiting_ == 0) return;
    uint64_t bytes = used(now);
    const uint64_t lately_stalled = used(now - kPatience) - bytes;
    while (bytes < budget) {
        const bool only_modest = bytes + lately_stalled >= budget;
        Group* oldest = nullptr;
        for (auto& [id, group] : groups_) {
            if (group.waiting.empty() || group.stalled(now)) continue;
            if (only_modest && !is_modest(group.waiting.front().command, budget)) continue;
            if (oldest == nullptr || group.waiting.front().place < oldest->waiting.front().place)
                oldest = &group;
        }
        if (oldest == nullptr) break;
        // With it go those that only waited for their order.
        bytes += oldest->waiting.front().command.bytes;
        do {
            send_first(*oldest, now);
            --waiting_;
        } while (!oldest->waiting.empty() && oldest->waiting.front().command.total_bytes == 0);
    }
}

LanePacer::Backlog LanePacer::waiting(GroupId group) const {
    const auto found = groups_.find(group);
    if (found == groups_.end()) return {};
    return {found->second.waiting.size(), found->second.waiting_bytes};
}

bool LanePacer::waits(uint64_t key) const {
    return waiting_ != 0 && std::ranges::any_of(groups_, [key](const auto& entry) {
               return entry.second.keys.contains(key);
           });
}

}  // namespace quorate::cluster
