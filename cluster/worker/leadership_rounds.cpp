#include "cluster/worker/leadership_rounds.h"

#include <utility>

namespace quorate::cluster {

bool LeadershipRounds::confirm(ShardId shard, std::function<void(bool)> done) {
    ShardRunner* runner = runners_.leading_shard(shard);
    if (runner == nullptr || !runner->confirm(std::move(done))) return false;
    round_begun_ = true;
    return true;
}

bool LeadershipRounds::confirm_answers() {
    std::erase_if(unconfirmed_, [this](const auto& entry) {
        ShardRunner* runner = runners_.leading_shard(entry.first);
        if (runner == nullptr) return true;
        const bool begun = runner->confirm([this, answers = entry.second](bool led) {
            if (!led) return;
            for (const LeaderMode::Unconfirmed& what : answers)
                mode_.give(what);
        });
        round_begun_ = round_begun_ || begun;
        return begun;
    });
    return std::exchange(round_begun_, false);
}

// What a leader reads must be what the group holds: one that was deposed finds out first (G4).
void LeadershipRounds::read_retained(const RetainedQuery& query) {
    ShardRunner* runner = runners_.leading_shard(query.at.shard);
    if (runner == nullptr) return;  // asked again when it is known who leads
    const bool begun = runner->confirm([this, query](bool confirmed) {
        if (confirmed && runners_.leading_shard(query.at.shard) != nullptr)
            replayer_.scan_retained(query);
    });
    // Too many ask at once: nobody would ask this one again while the leader stays.
    if (!begun) retained_held_.push_back(query);
}

void LeadershipRounds::read_retained_held() {
    if (retained_held_.empty()) return;
    for (const RetainedQuery& query : std::exchange(retained_held_, {}))
        read_retained(query);
}

}  // namespace quorate::cluster
