// Voters tell a candidate what time they have, so that a leader that has just started need not
// judge by its own wall clock how long the group was down (G8).
//
// Every answer carries the time, also a refusal and that of a pre-vote. The first election after a
// start waits for all voters, so the leader also hears those whose votes it does not need.
#include <algorithm>

#include "cluster/group/group.h"

namespace quorate::cluster {
namespace {

uint64_t whole_ms(std::chrono::nanoseconds passed) {
    return static_cast<uint64_t>(std::max<int64_t>(passed / std::chrono::milliseconds(1), 0));
}

}  // namespace

void Group::tell_clock(raft::RequestVoteReply& vote) const {
    const uint64_t since_entry_ms = whole_ms(context_.clock.now() - time_seen_);
    vote.clock = machine_.voter_clock(ClusterTime(time_.value() + since_entry_ms));
}

void Group::hear_clock(const raft::Message& message, const raft::VoterClock& clock) {
    const raft::Configuration& now = raft_->configuration();
    if (message.to != meta_.replica || !now.votes(message.from)) return;
    std::erase_if(clocks_heard_, [&now](const auto& heard) { return !now.votes(heard.first); });
    clocks_heard_[message.from] = {clock, context_.clock.now()};
}

std::vector<raft::VoterClock> Group::voter_clocks() const {
    std::vector<raft::VoterClock> clocks;
    clocks.reserve(clocks_heard_.size());
    for (const auto& [voter, heard] : clocks_heard_) {
        const uint64_t age_ms = whole_ms(context_.clock.now() - heard.at);
        raft::VoterClock& clock = clocks.emplace_back(heard.clock);
        clock.message_ms += age_ms;
        clock.wall_ms += age_ms;
    }
    return clocks;
}

}  // namespace quorate::cluster
