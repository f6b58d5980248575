#include "cluster/worker/leader/queue_reconciler.h"

#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

// The command that has deleted a queue settles it within this many calls of follow().
constexpr uint32_t kCallsBeforeWarning = 100;

}  // namespace

QueueReconciler::Settings QueueReconciler::wanted_settings(const QueueDefinitions::Known& known,
                                                           ShardRules rules) const {
    Settings wanted;
    for (const QueueRecord& record : known.table->all()) {
        const auto want = [&](std::string group, QueueSettings settings) {
            settings.cluster = known.cluster;
            if (shard_of_group(group, identity_.layout) == identity_.shard)
                wanted.emplace(std::move(group), settings);
        };
        QueueSettings letters{.limits = record.settings.limits,
                              .dead_letters = true,
                              .chosen = record.settings.chosen};
        const QueuePolicy policy = record.settings.limits.policy;
        const bool kept = rules >= ShardRules::KeptMessages &&
                          (policy == QueuePolicy::Pace || policy == QueuePolicy::Reject);
        letters.limits.policy = kept ? QueuePolicy::Pace : QueuePolicy::DropOldest;
        letters.cross_tenant = record.settings.cross_tenant;  // Their holds need it.
        want(record.group(), record.settings);
        want(dead_letter_group(record.group()), letters);
    }
    return wanted;
}

bool QueueReconciler::follow(const QueueDefinitions::Known& known, const ShardState& state,
                             const Propose& propose, ShardRules rules) {
    Settings wanted = wanted_settings(known, rules);
    const bool first = !proposed_;
    if (first) proposed_ = state.declared_queues();
    std::erase_if(deleted_, [&wanted](const auto& each) { return wanted.contains(each.first); });
    end_deleted(state, propose);
    const std::set<std::string, std::less<>> restored = std::exchange(restored_, {});
    for (const auto& [group, settings] : *proposed_) {
        // An administrator has discarded it, so a definition has to declare it anew.
        if (restored.contains(group) && state.group_queue(group).declared == nullptr) continue;
        if (wanted.contains(group)) continue;
        if (settings.cluster == known.cluster || mutated(RuleMutant::RestoredQueueDeleted)) {
            const bool keeps =
                rules >= ShardRules::KeptMessages && settings.cluster == known.cluster;
            propose({group, std::nullopt, keeps});
            if (keeps) deleted_.emplace(group, 0);
            continue;
        }
        // Another cluster declared the queue, so it came with a restore. Its definition is missing
        // but was never deleted here, so its messages stay.
        wanted.emplace(group, settings);
        restored_.insert(group);
        if (!first || settings.dead_letters) continue;
        log_.warn({"queue_definition_missing",
                   "a restored queue has no definition; `quoratectl queue create` takes it over"},
                  {{"group", group}});
    }
    for (const auto& [group, settings] : wanted) {
        const auto found = proposed_->find(group);
        if (found == proposed_->end() || found->second != settings) propose({group, settings});
    }
    proposed_ = std::move(wanted);
    return std::exchange(rules_version_, known.rules_version) != known.rules_version;
}

void QueueReconciler::end_deleted(const ShardState& state, const Propose& propose) {
    for (auto at = deleted_.begin(); at != deleted_.end();) {
        const ShardState::GroupQueue queue = state.group_queue(at->first);
        // At first, the command that declared it may still be on its way.
        if (++at->second > kCallsBeforeWarning / 10 && queue.declared == nullptr) {
            at = deleted_.erase(at);
            continue;
        }
        if (queue.declared != nullptr && queue.messages + queue.held == 0) {
            propose({at->first, std::nullopt, true});
        } else if (at->second == kCallsBeforeWarning) {
            log_.warn({"queue_definition_missing",
                       "a deleted queue still has messages; `quoratectl queue create` takes it "
                       "over, and `queue delete --delete-data` discards it"},
                      {{"group", at->first}});
        }
        ++at;
    }
}

}  // namespace quorate::cluster
