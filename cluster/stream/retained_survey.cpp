#include "cluster/stream/retained_survey.h"

#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {

std::optional<uint32_t> RetainedSurvey::add(std::string_view filter) {
    if (open_ && !mutated(RuleMutant::SurveyJoinedLate)) return std::nullopt;
    if (const auto found = places_.find(filter); found != places_.end()) return found->second;
    if (places_.size() == SurveyQuestion::kFiltersMax ||
        filters_.size() + sizeof(uint32_t) + filter.size() > SurveyQuestion::kBytesMax) {
        return std::nullopt;
    }
    const auto place = static_cast<uint32_t>(places_.size());
    places_.emplace(filter, place);
    RecordWriter(filters_).text(filter);
    return place;
}

SurveyQuestion RetainedSurvey::ask(std::set<NodeId> nodes, std::chrono::nanoseconds now) {
    open_ = true;
    deadline_ = now + kWait;
    awaited_ = std::move(nodes);
    shards_.assign(shard_count_, {});
    confirmed_ = 0;
    return {++token_, SharedBytes(as_bytes(filters_))};
}

RetainedSurvey::Shard* RetainedSurvey::unconfirmed(ShardId id) {
    if (id.value() >= shards_.size() || shards_[id.value()].confirmed) return nullptr;
    return &shards_[id.value()];
}

void RetainedSurvey::answered(NodeId from, const SurveyAnswer& answer) {
    if (answer.token != token_ && !mutated(RuleMutant::SurveyOldAnswer)) return;
    if (!open_ || awaited_.erase(from) == 0) return;
    for (const ShardFinding& found : answer.led) {
        Shard* shard = unconfirmed(found.leader.shard);
        if (shard == nullptr || found.leader.term <= shard->leader.term) continue;
        shard->leader = {found.leader.replica, found.leader.term};
        shard->configuration = {found.voters, found.outgoing};
        shard->maybe = found.maybe;
        witness(*shard, shard->leader);
    }
    for (const ShardTerm& of : answer.followed) {
        if (Shard* shard = unconfirmed(of.shard)) witness(*shard, {of.replica, of.term});
    }
}

void RetainedSurvey::witness(Shard& shard, const TermWitness& witness) {
    shard.witnesses.push_back(witness);
    shard.confirmed = shard.leader.term != Term() &&
                      confirm_together(shard.witnesses, shard.leader, shard.configuration);
    if (shard.confirmed) ++confirmed_;
}

bool RetainedSurvey::over(std::chrono::nanoseconds now) const {
    return open_ && (confirmed_ == shard_count_ || awaited_.empty() || now >= deadline_);
}

SurveyResult RetainedSurvey::take_result() {
    SurveyResult result(places_.size(), std::vector<bool>(shard_count_));
    for (std::size_t at = 0; at < shards_.size(); ++at) {
        const Shard& shard = shards_[at];
        const bool silent = shard.leader.term == Term();
        if (!shard.confirmed && !(silent && mutated(RuleMutant::SurveySilenceIsNone))) continue;
        for (std::size_t place = 0; place < result.size(); ++place)
            result[place][at] = !shard.maybe[place];
    }
    open_ = false;
    places_.clear();
    filters_.clear();
    shards_.clear();
    return result;
}

}  // namespace quorate::cluster
