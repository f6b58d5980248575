#include "cluster/worker/leadership_rounds.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "cluster/meta/replica_id.h"
#include "cluster/stream/term_witness.h"

namespace quorate::cluster {

bool LeadershipRounds::confirm(ShardId shard, std::function<void(bool)> done) {
    ShardRunner* runner = runners_.leading_shard(shard);
    if (runner == nullptr || !runner->confirm(std::move(done))) return false;
    round_begun_ = true;
    return true;
}

bool LeadershipRounds::confirmed_by(const PortRef& from, const WitnessReport& report) const {
    if (from.local() || node_of(report.replica) != node_of(from.node)) return false;
    // Another node names the shard, so it may be none.
    const auto found = runners_.all.find(group_of(report.shard));
    if (found == runners_.all.end() || !found->second->serving()) return false;
    const Group& group = *found->second->replica();
    const Term term = found->second->term();
    const raft::Configuration* led = group.configuration_led(term);
    return led != nullptr && confirms({report.replica, report.term}, {group.self(), term}, *led);
}

bool LeadershipRounds::could_confirm(NodeId node, ShardId shard) const {
    const ShardRunner* runner = runners_.leading_shard(shard);
    if (runner == nullptr || !runner->serving()) return false;
    const Group& group = *runner->replica();
    const raft::Configuration* led = group.configuration_led(runner->term());
    if (led == nullptr) return false;
    const auto there = std::ranges::find_if(
        led->voters, [node](ReplicaId voter) { return node_of(voter) == node; });
    return there != led->voters.end() &&
           confirms({*there, runner->term()}, {group.self(), runner->term()}, *led);
}

void LeadershipRounds::begin_parcel(const WorkerParcel& parcel) {
    sender_ = parcel.from;
    witnessed_.clear();
    for (const WitnessReport& report : parcel.witnesses) {
        if (report.token == 0 && confirmed_by(parcel.from, report))
            witnessed_.push_back(report.shard);
    }
    std::sort(witnessed_.begin(), witnessed_.end());
}

bool LeadershipRounds::witnessed(ShardId shard) const {
    return std::binary_search(witnessed_.begin(), witnessed_.end(), shard);
}

void LeadershipRounds::answer_confirmed(ShardId shard, const LeaderMode::Unconfirmed& what) {
    // All that the parcel's sender has asked so far is older than its witness.
    const auto* taken = std::get_if<0>(&what);
    if (taken != nullptr && taken->first == sender_ && witnessed(shard)) return mode_.give(what);
    unconfirmed_[shard].push_back(what);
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
    // The witness was read after the query was made. Without the leases, a write that is still to
    // be committed could miss the subscriber's route.
    if (witnessed(query.at.shard) && mode_.leases_valid()) return replayer_.scan_retained(query);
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
