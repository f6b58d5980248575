#include "cluster/worker/leader/queue_reconciler.h"

#include <utility>

#include "cluster/mutants.h"

namespace quorate::cluster {
namespace {

// The command that has deleted a queue settles it within this many calls of follow().
constexpr uint32_t kCallsBeforeWarning = 100;

}  // namespace

QueueReconciler::Wanted QueueReconciler::wanted_settings(const QueueDefinitions::Known& known,
                                                         ShardRules rules) const {
    Wanted wanted;
    const auto is_own = [this](const std::string& group) {
        return shard_of_group(group, identity_.layout) == identity_.shard;
    };
    const auto drop = [&](std::string group) {
        if (is_own(group)) wanted.try_emplace(std::move(group));
    };
    const auto want = [&](const std::string& group, QueueSettings settings) {
        settings.cluster = known.cluster;
        if (is_own(group)) wanted[group] = settings;
    };
    const QueueTable none;
    const bool anew = followed_.table == nullptr || followed_.cluster != known.cluster ||
                      followed_rules_ != rules;
    if (anew) {
        for (const auto& each : *proposed_)
            wanted.try_emplace(each.first);
    }
    for (const std::string& group : restored_)
        wanted.try_emplace(group);
    const QueueTable& before = anew ? none : *followed_.table;
    known.table->all().changes_since(
        before.all(), [&](const QueueRecord* was, const QueueRecord* is) {
            if (was != nullptr) {
                drop(was->group());
                drop(dead_letter_group(was->group()));
            }
            if (is == nullptr) return;
            const QueueRecord& record = *is;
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
        });
    return wanted;
}

bool QueueReconciler::follow(const QueueDefinitions::Known& known, const ShardState& state,
                             const Propose& propose, ShardRules rules) {
    const bool first = !proposed_;
    if (first) proposed_ = state.declared_queues();
    const Wanted wanted = wanted_settings(known, rules);
    followed_ = known;
    followed_rules_ = rules;
    for (const auto& [group, settings] : wanted) {
        if (settings) deleted_.erase(group);
    }
    end_deleted(state, propose);
    const std::set<std::string, std::less<>> restored = std::exchange(restored_, {});
    for (const auto& [group, defined] : wanted) {
        const auto found = proposed_->find(group);
        if (defined || found == proposed_->end()) continue;
        const QueueSettings settings = found->second;
        proposed_->erase(found);
        // An administrator has discarded it, so a definition has to declare it anew.
        if (restored.contains(group) && state.group_queue(group).declared == nullptr) continue;
        if (settings.cluster == known.cluster || mutated(RuleMutant::RestoredQueueDeleted)) {
            const bool keeps =
                rules >= ShardRules::KeptMessages && settings.cluster == known.cluster;
            propose({group, std::nullopt, keeps});
            if (keeps) deleted_.emplace(group, 0);
            continue;
        }
        // Another cluster declared the queue, so it came with a restore. Its definition is missing
        // but was never deleted here, so its messages stay.
        proposed_->emplace(group, settings);
        restored_.insert(group);
        if (!first || settings.dead_letters) continue;
        log_.warn({"queue_definition_missing",
                   "a restored queue has no definition; `quoratectl queue create` takes it over"},
                  {{"group", group}});
    }
    for (const auto& [group, settings] : wanted) {
        if (!settings) continue;
        const auto [found, is_new] = proposed_->try_emplace(group, *settings);
        if (is_new || std::exchange(found->second, *settings) != *settings)
            propose({group, *settings});
    }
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
