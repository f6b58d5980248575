#include "broker/admin/services/shard_leaders.h"

#include <algorithm>
#include <thread>

#include <quorate/v1/inspect.pb.h>

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kLeaderWithin{4};  // an election, with what follows
constexpr std::chrono::milliseconds kLeaderPoll{50};

}  // namespace

Leaders::Leaders(const AdminTarget& target)
    : Leaders(target.nodes, [&target] { return target.membership.summary(); }) {}

Result<std::string> Leaders::exchange(const cluster::RawRequest& request, Repeat repeat) {
    const std::string bytes = request.encode();
    for (;;) {
        const auto began = Clock::now();
        const NodeId leader = leader_of(request.shard);
        const bool patient = waited_ < kLeaderWithin;
        if (!patient && failed_.contains(leader)) return failed_.at(leader);
        Result<std::string> answer = Error{ErrorCode::NotLeader,
                                           "the shard has no known leader; it may have lost "
                                           "its quorum (see docs/disaster-recovery.md)"};
        if (leader != NodeId()) answer = nodes_.exchange(leader, bytes);
        if (answer.ok()) return answer;
        const ErrorCode code = answer.error().code;
        const bool again = code == ErrorCode::NotLeader ||
                           (repeat == Repeat::Harmless && code == ErrorCode::Unavailable);
        if (!again) return answer;
        // A node that is silent would take its time for each of its shards.
        if (Clock::now() - began > kLeaderWithin / 4) failed_[leader] = answer.error();
        if (!patient) return answer;
        std::this_thread::sleep_for(kLeaderPoll);
        waited_ += Clock::now() - began;
        groups_.clear();
    }
}

void Leaders::fetch_first_pages(cluster::RawRequest request) {
    request.envelope = cluster::Envelope::FirstPages;
    const auto began = Clock::now();
    Respondents asked(nodes_.running());
    auto parts = nodes_.collect<v1::FirstPages>(asked, [&](NodeId) { return request.encode(); });
    waited_ += Clock::now() - began;
    auto& pages = first_pages_.emplace();
    for (auto& [node, part] : parts) {
        for (v1::FirstPages::Page& page : *part.mutable_pages())
            pages[{request.field, ShardId(page.shard())}] = std::move(*page.mutable_answer());
    }
    if (waited_ < kLeaderWithin) return;
    for (const auto& [node, why] : asked.missing)
        failed_[node] = Error{ErrorCode::Unavailable, "the shard leader did not respond"};
}

std::optional<std::string> Leaders::take_first_page(uint32_t field, ShardId shard) {
    if (!first_pages_) return std::nullopt;
    auto found = first_pages_->extract({field, shard});
    if (found.empty()) return std::nullopt;
    return std::move(found.mapped());
}

NodeId Leaders::leader_of(ShardId shard) {
    if (groups_.empty()) {
        if (auto summary = summary_(); summary.ok()) groups_ = std::move(summary->groups);
    }
    const auto found =
        std::ranges::find(groups_, cluster::group_of(shard), &cluster::GroupSummary::group);
    return found == groups_.end() ? NodeId() : found->leader;
}

}  // namespace quorate::broker
