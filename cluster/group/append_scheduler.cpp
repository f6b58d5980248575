#include "cluster/group/append_scheduler.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

namespace quorate::cluster {
namespace {

// An append that is unanswered for so long counts as lost.
constexpr std::chrono::seconds kAppendLost{1};
constexpr std::chrono::seconds kFollowerForgotten{60};
// This overhead is added for each entry, so that a merged append stays within Raft's limit on the
// number of entries.
constexpr std::size_t kHeldEntryBytes = 64;

LogIndex last_index_of(const raft::AppendEntries& append) {
    return append.entries.empty() ? append.previous.index : append.entries.back().id.index;
}

std::size_t held_bytes_of(const raft::AppendEntries& append) {
    std::size_t bytes = 0;
    for (const raft::Entry& entry : append.entries)
        bytes += entry.data.size() + kHeldEntryBytes;
    return bytes;
}

bool replicates_to(const raft::RaftNode& leader, ReplicaId replica) {
    const auto found = leader.progress().find(replica);
    return found != leader.progress().end() && found->second.recently_active() &&
           found->second.state() == raft::Progress::State::Replicate;
}

// Nothing is held back in a new term, a transfer or a membership change, because these wait for
// particular followers.
bool in_steady_state(const raft::RaftNode& leader) {
    const LogIndex committed = leader.log().committed();
    return leader.role() == raft::Role::Leader && !leader.transferring() &&
           committed >= leader.term_start() && !leader.configuration().joint() &&
           leader.configurations().latest_index() <= committed;
}

}  // namespace

void AppendScheduler::Follower::sample(Time took) {
    delay = delay == Time() ? took : delay + (took - delay) / 8;
}

// A standby costs half as much again, or equally fast followers would keep changing places.
AppendScheduler::Time AppendScheduler::Follower::cost(Time now) const {
    const Time slowest = flights.empty() ? delay : std::max(delay, now - flights.front().sent);
    return standby ? slowest + slowest / 2 : slowest;
}

bool AppendScheduler::commits_without(ReplicaId replica, const raft::RaftNode& leader, Time now) {
    if (!in_steady_state(leader) || !replicates_to(leader, replica)) return false;
    if (!leader.configuration().votes(replica)) return false;
    const auto rank = [&](ReplicaId voter) {
        const NodeId node = out_.node_of(voter);
        return std::pair(followers_[node].cost(now), node);
    };
    const auto own = rank(replica);
    return leader.configuration().quorum([&](ReplicaId voter) {
        return voter == leader.self() || (replicates_to(leader, voter) && rank(voter) < own);
    });
}

void AppendScheduler::send(GroupId group, raft::Message message, const raft::RaftNode& leader,
                           Time now) {
    Follower& follower = followers_[out_.node_of(message.to)];
    follower.last_used = now;
    const std::size_t bytes = held_bytes_of(std::get<raft::AppendEntries>(message.body));
    follower.standby = bytes > 0 && commits_without(message.to, leader, now);
    if (follower.standby && follower.held_bytes + bytes <= kHeldBytesMax) {
        follower.held_bytes += bytes;
        return hold(follower, group, std::move(message));
    }
    release(follower, now);
    transmit(follower, {group, std::move(message)}, now, !follower.standby);
}

void AppendScheduler::hold(Follower& follower, GroupId group, raft::Message message) {
    auto& append = std::get<raft::AppendEntries>(message.body);
    const auto before = std::find_if(follower.held.rbegin(), follower.held.rend(),
                                     [group](const Held& held) { return held.group == group; });
    if (before != follower.held.rend()) {
        raft::Message& first = before->message;
        auto& merged = std::get<raft::AppendEntries>(first.body);
        if (first.term == message.term && first.from == message.from && first.to == message.to &&
            merged.entries.back().id == append.previous) {
            merged.commit = append.commit;
            std::ranges::move(append.entries, std::back_inserter(merged.entries));
            return;
        }
    }
    follower.held.push_back({group, std::move(message)});
}

void AppendScheduler::transmit(Follower& follower, Held append, Time now, bool awaited) {
    const LogIndex last = last_index_of(std::get<raft::AppendEntries>(append.message.body));
    if (follower.flights.size() < kFlightsMax)
        follower.flights.push_back({append.group, last, now, awaited});
    out_.send(append.group, std::move(append.message));
}

void AppendScheduler::answered(GroupId group, ReplicaId from, const raft::AppendEntriesReply& reply,
                               Time now) {
    const auto found = followers_.find(out_.node_of(from));
    if (found == followers_.end()) return;
    Follower& follower = found->second;
    const auto ended = [&](const Flight& flight) {
        return flight.group == group && (!reply.accepted || flight.last <= reply.index);
    };
    const auto oldest = std::ranges::find_if(follower.flights, ended);
    if (oldest == follower.flights.end()) return;
    if (reply.accepted) follower.sample(now - oldest->sent);
    std::erase_if(follower.flights, ended);
}

void AppendScheduler::release(Follower& follower, Time now) {
    for (Held& held : follower.held)
        transmit(follower, std::move(held), now, false);
    follower.held.clear();
    follower.held_bytes = 0;
}

void AppendScheduler::release(Time now) {
    for (auto& [node, follower] : followers_) {
        release(follower, now);
        for (Flight& flight : follower.flights)
            flight.awaited = false;
    }
}

void AppendScheduler::tick(Time now) {
    release(now);
    for (auto& [node, follower] : followers_) {
        const auto lost = [now](const Flight& flight) { return now - flight.sent >= kAppendLost; };
        if (std::erase_if(follower.flights, lost) > 0) follower.sample(kAppendLost);
    }
    std::erase_if(followers_, [now](const auto& entry) {
        return now - entry.second.last_used >= kFollowerForgotten;
    });
}

std::optional<AppendScheduler::Time> AppendScheduler::deadline() const {
    const auto holds = [](const auto& entry) { return !entry.second.held.empty(); };
    if (std::ranges::none_of(followers_, holds)) return std::nullopt;
    std::optional<Time> earliest;
    for (const auto& [node, follower] : followers_) {
        const auto oldest = std::ranges::find_if(follower.flights, &Flight::awaited);
        if (oldest == follower.flights.end()) continue;
        const Time late = oldest->sent + std::clamp<Time>(kPatienceFactor * follower.delay,
                                                          kPatienceMin, kPatienceMax);
        earliest = std::min(late, earliest.value_or(late));
    }
    return earliest;
}

}  // namespace quorate::cluster
