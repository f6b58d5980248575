#include "broker/admin/services/shard_leaders.h"

#include <algorithm>
#include <thread>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kLeaderWithin{4};  // an election, with what follows
constexpr std::chrono::milliseconds kLeaderPoll{50};

}  // namespace

Result<std::string> Leaders::ask(const v1::NodeQuestion& question, bool harmless) {
    const ShardId shard(question.shard().shard());
    for (;;) {
        const auto began = Clock::now();
        const NodeId leader = leader_of(shard);
        const bool patient = waited_ < kLeaderWithin;
        if (!patient && failed_.contains(leader)) return failed_.at(leader);
        Result<std::string> answer = Error{ErrorCode::NotLeader,
                                           "the shard has no known leader; it may have lost "
                                           "its quorum (see docs/disaster-recovery.md)"};
        if (leader != NodeId()) answer = ask(leader, question);
        if (answer.ok()) return answer;
        const ErrorCode code = answer.error().code;
        const bool again =
            code == ErrorCode::NotLeader || (harmless && code == ErrorCode::Unavailable);
        if (!again) return answer;
        // A node that is silent would take its time for each of its shards.
        if (Clock::now() - began > kLeaderWithin / 4) failed_[leader] = answer.error();
        if (!patient) return answer;
        std::this_thread::sleep_for(kLeaderPoll);
        waited_ += Clock::now() - began;
        groups_.clear();
    }
}

Result<std::string> Leaders::ask(NodeId node, const v1::NodeQuestion& question) const {
    return nodes_.ask({node}, question).front().bytes;
}

std::map<ShardId, std::string> Leaders::first_pages(const v1::NodeQuestion& question) {
    std::map<ShardId, std::string> out;
    const auto began = Clock::now();
    const std::vector<NodeAnswer> answers = nodes_.ask_all(question);
    waited_ += Clock::now() - began;
    for (const NodeAnswer& answer : answers) {
        v1::FirstPages got;
        if (answer.read(got)) {
            for (const v1::FirstPages::Page& page : got.pages())
                out[ShardId(page.shard())] = page.answer();
        } else if (waited_ >= kLeaderWithin) {
            failed_[answer.node] =
                Error{ErrorCode::Unavailable, "the shard leader did not respond"};
        }
    }
    return out;
}

NodeId Leaders::leader_of(ShardId shard) {
    if (groups_.empty()) {
        if (auto summary = target_.membership.summary(); summary.ok()) groups_ = summary->groups;
    }
    const auto found =
        std::ranges::find(groups_, cluster::group_of(shard), &cluster::GroupSummary::group);
    return found == groups_.end() ? NodeId() : found->leader;
}

}  // namespace quorate::broker
