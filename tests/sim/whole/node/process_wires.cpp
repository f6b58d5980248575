// What the processes of nodes say to each other outside of the links for publishes.
#include <string>
#include <utility>
#include <variant>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/steward/lease_items.h"
#include "tests/sim/whole/node/process.h"

namespace quorate::sim::whole {
namespace {

using cluster::kMetaGroup;

uint32_t index_of(NodeId node) {
    return node.value() - 1;
}

Purpose purpose_of(GroupId group) {
    return cluster::shard_of_group(group) ? Purpose::Shards : Purpose::Tables;
}

Purpose purpose_of(const cluster::Beats& beats) {
    for (const cluster::GroupBeat& beat : beats.of_groups) {
        if (purpose_of(beat.group) == Purpose::Tables) return Purpose::Tables;
    }
    return Purpose::Shards;
}

std::size_t entry_bytes(const raft::Message& message) {
    std::size_t bytes = 0;
    if (const auto* append = std::get_if<raft::AppendEntries>(&message.body)) {
        for (const raft::Entry& entry : append->entries)
            bytes += entry.data.size();
    }
    return bytes;
}

}  // namespace

void Process::on_batch(const link::StreamId& from, link::ReceivedBatch batch) {
    const uint64_t dropped = office_.dropped();
    office_.on_batch(from, std::move(batch));
    world_.stage.counts[Count::LargeSkipped] += office_.dropped() - dropped;
}

void Process::send(GroupId group, raft::Message message) {
    const uint32_t to = index_of(cluster::node_of(message.to));
    const std::size_t bytes = entry_bytes(message);
    const bool large = bytes > link::kItemBytesMax;
    const LargeAppend key =
        large ? LargeAppend(to, group, message.term,
                            std::get<raft::AppendEntries>(message.body).previous.index)
              : LargeAppend();
    if (large && !large_appends_.insert(key).second) return;
    Work arrives = [this_of = world_.process_of, from = world_.node, to, group, bytes, large,
                    start = incarnation_, held = std::move(message)] {
        Process& there = *this_of(to);
        if (there.refuses(start)) return there.refuse_consensus(from, start);
        if (large && !there.office_.admit_large(cluster::LargeUse::Append, bytes)) return;
        there.raft_arrived(group, held);
    };
    if (!large) return world_.links.send(world_.node, to, purpose_of(group), std::move(arrives));
    // As GroupPost::send_large: on a connection of its own, so later messages overtake it, and
    // not while the same one is queued.
    ++world_.stage.counts[Count::LargeAppends];
    expect_pause(bytes);
    world_.stage.after(bytes / Links::kBytesPerMicrosecond, world_.node,
                       [this, to, group, key, held = std::move(arrives)] {
                           large_appends_.erase(key);
                           world_.links.send(world_.node, to, purpose_of(group), held);
                       });
}

// A node without an incarnation has only this link to tell another that it is marked down.
void Process::refuse_consensus(uint32_t from, Incarnation start) {
    if (incarnation_ != Incarnation()) return;
    world_.links.send(world_.node, from, Purpose::Tables,
                      [process_of = world_.process_of, from, start, fencing = refusal(start)] {
                          Process& there = *process_of(from);
                          if (there.incarnation_ == start) there.told_to_end(fencing);
                      });
}

// As GroupPost::expect_pause.
void Process::expect_pause(std::size_t bytes) {
    if (!grace_.extend(world_.clock.now(), bytes)) return;
    ++world_.stage.counts[Count::GracePeriods];
    for (const auto& [node, peer] : peers_.all()) {
        if (node == self() || peer.running == Incarnation()) continue;
        world_.links.send(world_.node, index_of(node), Purpose::Shards,
                          [process_of = world_.process_of, to = index_of(node), bytes] {
                              Process& there = *process_of(to);
                              (void)there.grace_.extend(there.world_.clock.now(), bytes);
                          });
    }
}

// Suspended as by ClusterNodes::tick.
std::chrono::nanoseconds Process::grace_until() const {
    if (grace_.until() <= world_.clock.now()) return grace_.until();
    for (const auto& [node, peer] : peers_.all()) {
        if (node == self() || peer.running == Incarnation()) continue;
        const auto contact = world_.links.contact(world_.node, index_of(node), peer.running);
        if (contact && !contact->connected) return {};
    }
    return grace_.until();
}

void Process::raft_arrived(GroupId group_id, const raft::Message& message) {
    worker_of(group_id).post_reserved([this, group_id, message] {
        if (cluster::Group* here = group(group_id)) here->step(message);
    });
}

void Process::send_beats(NodeId to, const cluster::Beats& beats) {
    world_.links.send(
        world_.node, index_of(to), purpose_of(beats),
        [process_of = world_.process_of, to, from = self(), start = incarnation_, held = beats] {
            Process* there = process_of(index_of(to));
            if (!there->refuses(start)) there->beats_arrived(from, held);
        });
}

// All nodes have as many workers, so that a worker hears of the one with its number.
void Process::beats_arrived(NodeId from, const cluster::Beats& beats) {
    cluster::Worker& worker = workers_[beats.worker.value()]->worker();
    worker.post_reserved([this, &worker, from, beats] {
        worker.runner().heard(from, beats);
        for (const cluster::GroupBeat& beat : beats.of_groups) {
            if (cluster::Group* here = group(beat.group)) here->step(beat.message);
        }
    });
}

void Process::send_lease(NodeId to, std::string item) {
    world_.links.send(world_.node, index_of(to), Purpose::Leases,
                      [process_of = world_.process_of, to, from = self(), held = std::move(item)] {
                          process_of(index_of(to))->lease_arrived(from, held);
                      });
}

void Process::lease_arrived(NodeId from, const std::string& item) {
    const auto group_id = cluster::group_of_lease_item(item);
    if (!group_id) return;
    cluster::TableLease& lease = *group_id == kMetaGroup ? meta_lease_ : wildcards_lease_;
    worker_of(*group_id).post_reserved([&lease, from, item] { lease.arrived(from, item); });
}

void Process::to_meta(const std::string& command) {
    const cluster::Group* meta = group(kMetaGroup);
    if (meta == nullptr || meta->leader().value() == 0) return;
    const uint32_t to = index_of(cluster::node_of(meta->leader()));
    if (to == world_.node) return propose_to_meta(command);
    world_.links.send(world_.node, to, Purpose::Tables,
                      [process_of = world_.process_of, to, command] {
                          process_of(to)->propose_to_meta(command);
                      });
}

void Process::propose_to_meta(const std::string& command) {
    worker_of(kMetaGroup).post_reserved([this, command] {
        meta_.propose(command).ignore_because("its asker asks again");
    });
}

}  // namespace quorate::sim::whole
