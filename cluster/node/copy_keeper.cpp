#include "cluster/node/copy_keeper.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/admission.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kAskFor{5};

GroupId group_of_step(const KeeperStep& step) {
    return std::visit([](const auto& each) { return each.group; }, step);
}

// A copy that was set back has an ID which `meta` has voided since. While it waits for a grant, no
// check may take it for a working replica.
void stop_voided(GroupHost& host, const DiskReplica& copy) {
    host.worker_of(copy.group).post_reserved([&host, copy] {
        Group* group = host.group(copy.group);
        if (group != nullptr && group->self() == copy.replica) group->renounce();
    });
}

}  // namespace

void CopyKeeper::step(const MetaState& meta, bool founded) {
    // A step that ends after the reports were read would be judged by its half-done state.
    std::unique_lock lock(mutex_);
    const auto was_busy = busy_;
    lock.unlock();
    const std::vector<DiskReplica> replicas = on_disk(meta);
    if (const MetaNode* self = meta.node(context_.self); self != nullptr && first_unused_ == 0)
        first_unused_ = self->next_replica;
    std::vector<KeeperStep> steps = keep(meta, {context_.self, founded, replicas, first_unused_});
    for (const KeeperStep& each : steps) {
        const auto* const ask = std::get_if<AskReplacement>(&each);
        if (ask == nullptr || ask->group == kMetaGroup) continue;
        const auto here = std::ranges::find(replicas, ask->group, &DiskReplica::group);
        if (here != replicas.end() && here->sound) stop_voided(context_.host, *here);
    }
    drop_ungranted(meta, steps);
    for (const KeeperStep& each : steps) {
        const GroupId group = group_of_step(each);
        if (was_busy.contains(group) || !is_due(each) || !begin(group)) continue;
        std::visit([&](const auto& what) { carry_out(meta, what); }, each);
    }
}

std::vector<DiskReplica> CopyKeeper::on_disk(const MetaState& meta) {
    std::vector<DiskReplica> out;
    for (const GroupReport& report : context_.host.reports()) {
        ReplicaId replica = report.replica;
        if (replica.value() == 0) {
            // No record tells whose promises were lost: those of whom `meta` wanted here when this
            // process saw it first. A later name can have promised nothing.
            const MetaGroup* group = meta.group(report.id);
            const ReplicaId wanted = group != nullptr ? group->target_on(context_.self) : replica;
            replica = assumed_.try_emplace(report.id, wanted).first->second;
        }
        const bool kept = takes_part(report.health) || report.health == GroupHealth::Diverged;
        out.push_back({report.id, replica, kept, report.configuration_index});
    }
    return out;
}

// A new ID voids the old one for good, and the rebuild deletes what may be the last copy.
void CopyKeeper::drop_ungranted(const MetaState& meta, std::vector<KeeperStep>& steps) const {
    const auto needs_grant = [&](const KeeperStep& step) {
        const auto* const ask = std::get_if<AskReplacement>(&step);
        // The leader of `meta` can commit the request only if its group is safe without this copy.
        if (ask == nullptr || ask->group == kMetaGroup) return false;
        const MetaGroup& group = *meta.group(ask->group);
        return group.configured.votes(ask->replica) && !group.repairs_on(context_.self);
    };
    std::set<GroupId> lost;
    for (const KeeperStep& each : steps) {
        if (needs_grant(each)) lost.insert(group_of_step(each));
    }
    context_.ask_grants(lost);
    std::erase_if(steps, needs_grant);
}

// A node whose disk has stopped gets its answer, but does not see it in `meta`.
bool CopyKeeper::is_due(const KeeperStep& step) {
    constexpr std::chrono::seconds kAskAgainAfter{2};
    const auto* const ask = std::get_if<AskReplacement>(&step);
    if (ask == nullptr) return true;
    const auto now = context_.host.worker_of(ask->group).clock().now();
    auto& [replica, again_at] = asked_[ask->group];
    if (replica == ask->replica && now < again_at) return false;
    replica = ask->replica;
    again_at = now + kAskAgainAfter;
    return true;
}

bool CopyKeeper::begin(GroupId group) {
    const std::lock_guard lock(mutex_);
    return busy_.insert(group).second;
}

void CopyKeeper::end(GroupId group) {
    {
        const std::lock_guard lock(mutex_);
        busy_.erase(group);
    }
    context_.changed();
}

void CopyKeeper::carry_out(const MetaState& meta, const CreateReplica& create) {
    StateMachine* machine = context_.hooks.machine(create.group);
    const MetaGroup* group = meta.group(create.group);
    if (machine == nullptr || group == nullptr) {
        log_.error({"replica_group_unknown", "cannot create a replica of an unknown Raft group"},
                   {{"group", create.group.value()}});
        return;
    }
    GroupOptions options = context_.base;
    options.set_group(create.group);
    options.self = create.replica;
    options.configuration =
        create.founding ? create.configuration : newcomers_configuration(*group, create.replica);
    log_.debug({"replica_creating", "creating replica"}, {{"group", create.group.value()},
                                                          {"replica", number_of(create.replica)},
                                                          {"founding", create.founding}});
    context_.host.create(options, *machine, [this, id = create.group](Result<Group*> made) {
        if (made.ok()) {
            context_.hooks.here(id, *made);
        } else {
            log_.error({"replica_create_failed", "cannot create replica"},
                       {{"group", id.value()}, {"error", made.error().message}});
        }
        end(id);
    });
}

void CopyKeeper::carry_out(const MetaState& /*meta*/, const DeleteReplica& remove) {
    log_.debug({"replica_removing", "removing replica"},
               {{"group", remove.group.value()}, {"replica", number_of(remove.replica)}});
    context_.host.worker_of(remove.group).post_reserved([this, id = remove.group] {
        context_.hooks.here(id, nullptr);
    });
    context_.host.remove(remove.group, [this, id = remove.group](const Status& removed) {
        if (!removed.ok()) {
            log_.error({"replica_remove_failed", "cannot remove replica"},
                       {{"group", id.value()}, {"error", removed.error().message}});
        }
        end(id);
    });
}

void CopyKeeper::carry_out(const MetaState& meta, const RejoinReplica& rejoin) {
    log_.warn({"replica_rebuilding",
               "replica lost durable Raft state; rebuilding it under a new replica ID"},
              {{"group", rejoin.group.value()}, {"replica", number_of(rejoin.as)}});
    const raft::Configuration configuration =
        newcomers_configuration(*meta.group(rejoin.group), rejoin.as);
    context_.host.worker_of(rejoin.group).post_reserved([this, rejoin, configuration] {
        Group* group = context_.host.group(rejoin.group);
        if (group != nullptr) group->renounce();
        const Status begun =
            group == nullptr
                ? Status(Error{ErrorCode::NotFound, "the replica is not on this node"})
                : group->rejoin(rejoin.as, configuration, [this, id = rejoin.group] { end(id); });
        if (begun.ok()) return;
        log_.error({"replica_rebuild_failed", "cannot rebuild replica"},
                   {{"group", rejoin.group.value()}, {"error", begun.error().message}});
        end(rejoin.group);
    });
}

void CopyKeeper::carry_out(const MetaState& /*meta*/, const AskReplacement& ask) {
    log_.warn(
        {"replica_id_requested", "replica lost durable Raft state; requesting a new replica ID"},
        {{"group", ask.group.value()}, {"replica", number_of(ask.replica)}});
    context_.asker.ask(ReplaceReplica{ask.group, ask.replica}, kAskFor,
                       [this, id = ask.group](const Result<MetaAnswer>& /*answer*/) { end(id); });
}

}  // namespace quorate::cluster
