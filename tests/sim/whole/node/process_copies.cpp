// Which copies of groups a process has: as NodeControl and CopyKeeper.
#include <algorithm>
#include <variant>

#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"
#include "storage/keys.h"
#include "tests/sim/whole/node/process.h"

namespace quorate::sim::whole {

using cluster::kMetaGroup;
using cluster::kWildcardsGroup;

namespace {

// What an interrupted snapshot or removal has left: as RocksEngine::remove_unnamed_generations.
void remove_unnamed_generations(NodeDisk& disk, const std::vector<GroupId>& named) {
    std::set<std::pair<GroupId, Generation>> found;
    const Status scanned = disk.state().scan("", "", [&](std::string_view key, std::string_view) {
        storage::KeyReader reader(key);
        const GroupId group(reader.u32());
        found.emplace(group, Generation(reader.u32()));
        return true;
    });
    ASSERT(scanned.ok(), "memory does not fail");
    for (const auto& [group, generation] : found) {
        if (std::ranges::count(named, group) > 0 &&
            disk.log().meta(group)->generation == generation)
            continue;
        const Status dropped = disk.state().drop(storage::state_prefix(group, generation));
        ASSERT(dropped.ok() && disk.state().flush().ok(), "memory does not fail");
    }
}

}  // namespace

std::vector<GroupId> Process::stored() const {
    const auto groups = world_.disk.log().groups();
    ASSERT(groups.ok(), "memory does not fail");
    return *groups;
}

// Those on the disk know themselves who takes part; the others are founded.
void Process::open_groups() {
    const ReplicaId first = cluster::replica_id(self(), cluster::kFoundingReplica);
    for (const GroupId id : stored())
        open_group(id, first, {{first}});
    remove_unnamed_generations(world_.disk, stored());
    if (world_.origin.founded) return;
    if (const auto& admission = world_.origin.admission)
        return open_group(kMetaGroup, admission->replica, admission->configuration);
    const Plan& plan = world_.stage.plan;
    for (const cluster::FoundingGroup& each :
         cluster::founding_groups(plan.founders(), plan.factor, layout_.shards)) {
        raft::Configuration configuration;
        for (const NodeId node : each.voters)
            configuration.voters.push_back(cluster::replica_id(node, cluster::kFoundingReplica));
        for (const NodeId node : each.learners)
            configuration.learners.push_back(cluster::replica_id(node, cluster::kFoundingReplica));
        std::ranges::sort(configuration.voters);
        std::ranges::sort(configuration.learners);
        if (!configuration.contains(first)) continue;
        if (each.group == kMetaGroup && !configuration.votes(first))
            ++world_.stage.counts[Count::Learners];
        open_group(each.group, first, configuration);
    }
}

void Process::open_group(GroupId id, ReplicaId replica, const raft::Configuration& configuration) {
    if (group(id) != nullptr || removing_.contains(id)) return;
    cluster::GroupOptions options;
    options.set_group(id);
    options.self = replica;
    options.configuration = configuration;
    options.seed = random_.next();
    options.hand_over_rounds = 0;
    options.cold_start_ticks = cluster::GroupOptions::kColdStartTicks;
    if (const uint32_t bytes = world_.stage.plan.bounds.entry_bytes) options.entry_bytes = bytes;
    const auto shard = cluster::shard_of_group(id);
    const auto added =
        worker_of(id).runner().add(options, shard ? *watched_[shard->value()] : machine(id));
    ASSERT(added.ok(), "memory does not fail");
    if ((*added)->health() != cluster::GroupHealth::Sound) {
        world_.stage.violate("R6: a copy of a group is not sound: " + (*added)->failure());
    }
    worker_of(id).post_reserved([this, id] { group_here(id, group(id)); });
}

void Process::group_here(GroupId id, cluster::Group* here) {
    stewards_.at(id)->set_group(here);
    if (id == kMetaGroup) {
        meta_lease_.set_group(here);
        if (here == nullptr) return meta_.end();
        meta_.begin(worker_of(id), *here, true);
        if (here->leading()) meta_lease_.lead(here->term(), here->term_start());
        return;
    }
    if (id == kWildcardsGroup) wildcards_lease_.set_group(here);
    static_cast<cluster::GroupRunnerBase&>(machine(id)).set_group(here);
}

void Process::keep_copies(const cluster::MetaState& meta) {
    std::vector<cluster::DiskReplica> copies;
    for (const auto& [id, steward] : stewards_) {
        if (const cluster::Group* here = group(id))
            copies.push_back({id, here->self(), here->health() == cluster::GroupHealth::Sound,
                              here->configuration_index()});
    }
    bool& founded = world_.origin.founded;
    founded = founded || stored().size() == copies.size();
    for (const cluster::KeeperStep& step : cluster::keep(meta, {self(), founded, copies})) {
        if (const auto* create = std::get_if<cluster::CreateReplica>(&step)) {
            open_group(
                create->group, create->replica,
                cluster::newcomers_configuration(*meta.group(create->group), create->replica));
        } else if (const auto* remove = std::get_if<cluster::DeleteReplica>(&step)) {
            remove_copy(remove->group);
        } else {
            world_.stage.violate("R6: a copy is taken for lost, though its disk has lost nothing");
        }
    }
}

void Process::remove_copy(GroupId id) {
    if (!removing_.insert(id).second) return;
    ++world_.stage.counts[Count::CopiesRemoved];
    worker_of(id).post_reserved([this, id] {
        group_here(id, nullptr);
        synced_.erase(id);
        const Status begun = worker_of(id).runner().remove(id, [this, id] { removing_.erase(id); });
        ASSERT(begun.ok(), "it is removed once");
    });
}

// Each second. A node that hears no leader asks one other after the next who takes part in `meta`.
void Process::look_around() {
    world_.stage.after(kSecond_us, world_.node, [this] {
        look();
        look_around();
    });
    if (!speakers_.empty() && speakers_as_of_ <= meta().applied) {
        speakers_.clear();
        stewards_.at(kMetaGroup)->introduce(speakers_);
    }
    if (meta_lease_.valid(world_.clock.now())) return;
    asked_ = (asked_ + 1) % world_.stage.plan.nodes;
    const Process* other = world_.process_of(asked_);
    if (other == nullptr || world_.stage.asleep(asked_) ||
        !world_.links.connected(world_.node, asked_))
        return;
    const cluster::MetaView told = other->meta();
    if (told.applied <= std::max(speakers_as_of_, meta().applied)) return;
    speakers_as_of_ = told.applied;
    speakers_.clear();
    cluster::admission_of(*told.state, self()).configuration.for_each([this](ReplicaId replica) {
        speakers_.push_back(replica);
    });
    stewards_.at(kMetaGroup)->introduce(speakers_);
}

}  // namespace quorate::sim::whole
