#include "cluster/worker/survey_responder.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"

namespace quorate::cluster {
namespace {

// These bound the topics that one search, for one filter in one shard's index, may visit. The
// searches of a request share kQuestionSteps.
constexpr std::size_t kLookStepsMin = 2;
constexpr std::size_t kLookStepsMax = 256;
constexpr std::size_t kQuestionSteps = 65'536;

std::vector<std::string_view> filters_of(const SurveyQuestion& question) {
    std::vector<std::string_view> filters;
    for (RecordReader in(question.filters.text()); !in.rest().empty();)
        filters.push_back(in.text());
    return filters;
}

}  // namespace

void SurveyResponder::receive(const WorkerParcel& parcel) {
    for (const SurveyQuestion& question : parcel.surveys)
        pass({parcel.from, question, {}});
    for (const SurveyVisit& visit : parcel.survey_visits)
        pass(visit);
}

void SurveyResponder::pass(SurveyVisit visit) {
    add_findings(visit);
    const Exchange& exchange = services_.exchange();
    const WorkerId next(static_cast<uint16_t>((services_.id().value() + 1) % exchange.workers()));
    if (next == exchange.worker_of(group_of(ShardId()))) return answer(std::move(visit));
    services_.outbound().worker(next).survey_visits.push_back(std::move(visit));
}

void SurveyResponder::add_findings(SurveyVisit& visit) const {
    // Without both leases the route table may lack the filters' routes, so a retained write that is
    // applied after this search could miss the subscriber.
    if (!others_.leases.valid()) return;
    std::vector<std::pair<const ShardRunner*, const raft::Configuration*>> led;
    for (const auto& [group, runner] : runners_.all) {
        if (!shard_of_group(group) || !runner->serving()) continue;
        if (const auto* configuration = runner->replica()->configuration_led(runner->term()))
            led.emplace_back(static_cast<const ShardRunner*>(runner), configuration);
    }
    const std::vector<std::string_view> filters = filters_of(visit.question);
    const std::size_t looks = std::max<std::size_t>(1, filters.size() * led.size());
    const auto steps =
        static_cast<uint32_t>(std::clamp(kQuestionSteps / looks, kLookStepsMin, kLookStepsMax));
    for (const auto& [runner, configuration] : led) {
        ShardFinding found{{runner->shard(), runner->replica()->self(), runner->term()},
                           configuration->voters,
                           configuration->outgoing};
        for (std::size_t place = 0; place < filters.size(); ++place)
            found.maybe[place] = !runner->state().retained_at_most(filters[place], {}, 0, steps);
        visit.led.push_back(std::move(found));
    }
}

void SurveyResponder::answer(SurveyVisit&& visit) {
    SurveyAnswer answer{visit.question.token, std::move(visit.led), {}};
    for (ShardId shard; shard.value() < services_.layout().shards; shard = shard.next()) {
        const TermTable::Entry own = others_.leaders.own_terms().at(group_of(shard));
        if (own.term == Term()) continue;
        answer.followed.push_back({shard, replica_id(others_.self, own.replica_number), own.term});
    }
    services_.outbound().at(visit.asker).survey_answers.push_back(std::move(answer));
}

}  // namespace quorate::cluster
