#include "broker/admin/owner_survey.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/inspect/requests.h"

namespace quorate::broker {
namespace {

// Short enough for a client to get its CONNACK within the default mqtt.publish_timeout.
constexpr std::chrono::seconds kOwnerAnswerWithin{3};

}  // namespace

OwnerSurvey::OwnerSurvey(NodeDoor door, std::function<Result<cluster::ClusterSummary>()> summary)
    : asker_(std::move(door), kOwnerAnswerWithin), summary_(std::move(summary)) {}

// Each name adds a task, so none is left behind. Most of those tasks find nothing to do.
void OwnerSurvey::ask(std::string owner, std::string tenant,
                      std::function<void(OwnerState)> answer) {
    std::unique_lock lock(mutex_);
    if (thread_.submit([this] { run_round(); })) {
        waiting_.push_back({std::move(owner), std::move(tenant), std::move(answer)});
        return;
    }
    lock.unlock();
    answer(OwnerState::Unknown);
}

void OwnerSurvey::run_round() {
    std::vector<Question> questions;
    {
        const std::lock_guard lock(mutex_);
        const auto end = waiting_.begin() +
                         static_cast<std::ptrdiff_t>(std::min(waiting_.size(), kNamesPerQuestion));
        std::move(waiting_.begin(), end, std::back_inserter(questions));
        waiting_.erase(waiting_.begin(), end);
    }
    if (questions.empty()) return;
    const std::vector<OwnerState> states = survey(questions);
    for (std::size_t i = 0; i < questions.size(); ++i)
        questions[i].answer(states[i]);
}

// A member that is down may have the only password file that lists a name, so it counts too.
std::vector<OwnerState> OwnerSurvey::survey(const std::vector<Question>& questions) const {
    std::vector<OwnerState> states(questions.size(), OwnerState::Unknown);
    const Result<cluster::ClusterSummary> summary = summary_();
    if (!summary.ok() || summary->stale) return states;
    std::vector<NodeId> members;
    for (const cluster::NodeSummary& each : summary->nodes) {
        if (each.state == cluster::NodeState::Gone) continue;
        if (each.running == Incarnation()) return states;
        members.push_back(each.node);
    }
    v1::LoginsQuestion question;
    for (const Question& each : questions) {
        question.add_users(each.owner);
        question.add_tenants(each.tenant);
    }
    const auto answers = asker_.ask<requests::CheckLogins>(members, question);
    bool complete = !members.empty() && answers.missing.empty();
    for (const auto& [node, part] : answers.parts) {
        if (std::cmp_not_equal(part.possible_size(), states.size())) {
            complete = false;
            continue;
        }
        for (int i = 0; i < part.possible_size(); ++i) {
            if (part.possible(i)) states[static_cast<std::size_t>(i)] = OwnerState::Present;
        }
    }
    if (complete) std::ranges::replace(states, OwnerState::Unknown, OwnerState::Gone);
    return states;
}

}  // namespace quorate::broker
