#include "cluster/worker/leader/queue_reconciler.h"

#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {

bool QueueReconciler::follow(const QueueDefinitions::Known& known, const ShardState& state,
                             const Propose& propose) {
    std::map<std::string, QueueTerms> wanted;
    for (const QueueRecord& record : known.table->all()) {
        const auto want = [&](std::string group, QueueTerms terms) {
            terms.cluster = known.cluster;
            if (shard_of_group(group, identity_.layout) == identity_.shard)
                wanted.emplace(std::move(group), terms);
        };
        QueueTerms letters{.limits = record.terms.limits, .dead_letters = true};
        letters.limits.policy = QueuePolicy::DropOldest;
        want(record.group(), record.terms);
        want(dead_letter_group(record.group()), letters);
    }
    const bool first = !proposed_;
    if (first) proposed_ = state.declared_queues();
    for (const auto& [group, terms] : *proposed_) {
        if (wanted.contains(group)) continue;
        if (terms.cluster == known.cluster || mutated(RuleMutant::RestoredQueueDeleted)) {
            propose({group, std::nullopt});
            continue;
        }
        // Another cluster declared the queue, so it came with a restore. Its definition is missing
        // but was never deleted here, so its messages stay.
        wanted.emplace(group, terms);
        if (!first || terms.dead_letters) continue;
        log_.warn({"queue_definition_missing",
                   "a restored queue has no definition; `quoratectl queue create` takes it over"},
                  {{"group", group}});
    }
    for (const auto& [group, terms] : wanted) {
        const auto found = proposed_->find(group);
        if (found == proposed_->end() || found->second != terms) propose({group, terms});
    }
    proposed_ = std::move(wanted);
    return std::exchange(rules_version_, known.rules_version) != known.rules_version;
}

}  // namespace quorate::cluster
