#include "cluster/worker/services/lane_pacer.h"

#include <algorithm>
#include <utility>

namespace quorate::cluster {
namespace {

// A slow disk or link looks like a stall too, and more commands would only lengthen its queue. So a
// large fan-out takes over a stalled group's part of the budget this much later than a modest one.
constexpr std::chrono::seconds kPatience{4};

bool is_modest(const LanePacer::Command& command, uint64_t budget) {
    return command.total_bytes <= budget / 4;
}

// Large fan-outs get only a third of the budget. All other commits wait behind their commands on
// the disk, and sending more of them at once would not finish them sooner.
uint64_t large_budget(uint64_t budget) {
    return budget / 3;
}

}  // namespace

LanePacer::Usage LanePacer::used(Time now) const {
    Usage sum;
    for (const auto& [id, group] : groups_) {
        if (group.stalled(now)) continue;
        sum.modest += group.usage.modest;
        sum.large += group.usage.large;
    }
    return sum;
}

void LanePacer::send(Group& group, Command& command, uint64_t budget, Time now) {
    if (command.total_bytes != 0) {
        if (group.unanswered.empty()) group.progress_at = now;
        const bool large = !is_modest(command, budget);
        group.unanswered[command.token] = {command.bytes, large, command.owner};
        (large ? group.usage.large : group.usage.modest) += command.bytes;
    }
    command.send();
}

void LanePacer::uncount(Group& group, const Command& waiting) {
    group.waiting_bytes -= waiting.bytes;
    for (const uint64_t key : waiting.keys) {
        if (--group.keys.at(key) == 0) group.keys.erase(key);
    }
}

void LanePacer::send_first(Group& group, uint64_t budget, Time now) {
    Command command = std::move(group.waiting.front().command);
    group.waiting.pop_front();
    uncount(group, command);
    send(group, command, budget, now);
}

void LanePacer::submit(Command command, uint64_t budget, Time now) {
    const auto found = groups_.try_emplace(command.group).first;
    Group& group = found->second;
    const bool follows =
        std::ranges::any_of(command.keys, [&](uint64_t key) { return group.keys.contains(key); });
    const auto fits = [&] {
        if (group.stalled(now)) return false;
        // A modest fan-out does not wait for another publisher's broadcast.
        if (is_modest(command, budget)) return used(now).modest < 2 * budget;
        return waiting_ == 0 && used(now - kPatience).large < large_budget(budget);
    };
    if (!follows && (command.total_bytes == 0 || fits())) {
        send(group, command, budget, now);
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
    (paced.mapped().large ? group.usage.large : group.usage.modest) -= paced.mapped().bytes;
    group.progress_at = now;
    if (group.waiting.empty() && group.unanswered.empty()) groups_.erase(found);
}

void LanePacer::advance(uint64_t budget, Time now) {
    if (waiting_ == 0) return;
    uint64_t modest = used(now).modest;
    uint64_t large = used(now - kPatience).large;
    const auto fits = [&](const Command& command) {
        return is_modest(command, budget) ? modest < budget : large < large_budget(budget);
    };
    while (true) {
        Group* oldest = nullptr;
        for (auto& [id, group] : groups_) {
            if (group.waiting.empty() || group.stalled(now)) continue;
            if (!fits(group.waiting.front().command)) continue;
            if (oldest == nullptr || group.waiting.front().place < oldest->waiting.front().place)
                oldest = &group;
        }
        if (oldest == nullptr) break;
        const Command& next = oldest->waiting.front().command;
        (is_modest(next, budget) ? modest : large) += next.bytes;
        // The unpaced commands behind it go too, since they waited only to keep their order.
        do {
            send_first(*oldest, budget, now);
            --waiting_;
        } while (!oldest->waiting.empty() && oldest->waiting.front().command.total_bytes == 0);
    }
    // After withdraw() an unpaced command can be first. No answer to it will remove its group.
    forget_idle_groups();
}

std::vector<uint64_t> LanePacer::withdraw(ShardId owner) {
    std::vector<uint64_t> tokens;
    for (auto& [id, group] : groups_) {
        const auto owned = [owner](const Waiting& each) { return each.command.owner == owner; };
        for (const Waiting& each : group.waiting) {
            if (!owned(each)) continue;
            uncount(group, each.command);
            tokens.push_back(each.command.token);
        }
        waiting_ -= std::erase_if(group.waiting, owned);
    }
    forget_idle_groups();
    return tokens;
}

void LanePacer::forget_idle_groups() {
    std::erase_if(groups_, [](const auto& entry) {
        return entry.second.waiting.empty() && entry.second.unanswered.empty();
    });
}

bool LanePacer::broadcasts(ShardId owner, uint64_t budget) const {
    const auto waits = [&](const Waiting& each) {
        return each.command.owner == owner && !is_modest(each.command, budget);
    };
    const auto is_unanswered = [owner](const auto& each) {
        return each.second.owner == owner && each.second.large;
    };
    return std::ranges::any_of(groups_, [&](const auto& entry) {
        return std::ranges::any_of(entry.second.waiting, waits) ||
               std::ranges::any_of(entry.second.unanswered, is_unanswered);
    });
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
