#include "cluster/worker/leader/outbox_driver.h"

#include <algorithm>

#include "cluster/group/group_ids.h"
#include "cluster/worker/leader/read_retry.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {
namespace {

// Limits what one drive() sends to a node. A new leader sends all open messages of the node's
// members again, which could otherwise overrun the link.
constexpr uint64_t kNodeBurstBytes = uint64_t{16} << 20U;

// Returns a will's origin with `wall` as its time: a will counts as received when it is published.
std::string origin_as_of(std::string_view stored, std::chrono::microseconds wall) {
    std::string stamped;
    if (auto origin = mqtt::decode_origin(stored)) {
        origin->received_us = static_cast<uint64_t>(wall.count());
        mqtt::encode_origin(stamped, *origin);
    }
    return stamped;
}

}  // namespace

void OutboxDriver::start(Term term, const Clock* clock) {
    term_ = term;
    clock_ = clock;
    all_touched_ = true;
}

void OutboxDriver::stop() {
    positions_.clear();
    touched_.clear();
    paused_.clear();
    unreadable_.clear();
    done_.clear();
    returned_.clear();
    session_hand_overs_.clear();
}

void OutboxDriver::leader_moved(GroupId group) {
    const auto erased = std::erase_if(positions_, [group](const auto& entry) {
        const OutboxTarget& target = entry.first;
        // Entries for sessions travel in a lane, which resends them by itself.
        const bool by_parcel =
            target.kind == OutboxTargetKind::Topic || target.kind == OutboxTargetKind::Group;
        return by_parcel && group_of(target.shard) == group;
    });
    if (erased > 0) all_touched_ = true;
}

void OutboxDriver::peers_changed(const std::vector<NodeId>& linked) {
    std::erase_if(positions_, [this](const auto& entry) { return has_ended(entry.first); });
    for (auto& [target, position] : positions_) {
        if (target.kind != OutboxTargetKind::Node) continue;
        if (std::ranges::find(linked, node_of(target.node)) == linked.end()) continue;
        position.resend = shared_.picked_flights(target.node);
        touched_.insert(target);
    }
}

void OutboxDriver::resume() {
    touched_.insert(paused_.begin(), paused_.end());
    paused_.clear();
}

bool OutboxDriver::has_ended(const OutboxTarget& target) const {
    return target.kind == OutboxTargetKind::Node && services_.mode().ended(target.node);
}

Status OutboxDriver::drive(const ShardState& state, ClusterTime now) {
    if (std::exchange(all_touched_, false)) touch(state.outbox_targets());
    Status result;
    for (const OutboxTarget& target : std::exchange(touched_, {})) {
        if (has_ended(target)) continue;  // NodeDown takes its entries back
        if (unreadable_.contains(target)) continue;
        Position& position = positions_[target];
        if (position.attempt == 0) position.attempt = ++attempts_;
        const Status status = target.kind == OutboxTargetKind::Node
                                  ? drive_node(target, position, state, now)
                                  : drive_shard(target, position, state, now);
        if (!status.ok()) unreadable_.insert(target);
        keep_worse(result, status);
    }
    return result;
}

Status OutboxDriver::drive_shard(const OutboxTarget& target, Position& position,
                                 const ShardState& state, ClusterTime now) {
    bool waits = false;  // later entries wait too, since entries leave in order
    const auto take = [&](const OutboxEntryView& entry) {
        if (waits) return;
        const auto allowed =
            target.kind == OutboxTargetKind::Topic ? services_.may_publish(entry.message) : true;
        // No value means that the verdict is not known yet. A value of false is a denial.
        waits = !allowed;
        if (!allowed) return;
        position.read = entry.source.number;
        if (!*allowed) {
            // The WillJudge has logged the denial, and has counted it if it was a will.
            return end(target, entry.source.number,
                       shared_.drops().drop(DropReason::Denied,
                                            discarded(owner_name(shard_), entry.delayed ? 1 : 0)));
        }
        if (entry.expired) return expire(target, entry);
        send(target, entry, position);
    };
    Status status = state.outbox_window(target, position.read, UINT32_MAX, now, take);
    if (waits) paused_.insert(target);
    return status;
}

Status OutboxDriver::drive_node(const OutboxTarget& target, Position& position,
                                const ShardState& state, ClusterTime now) {
    if (paused_.contains(target)) return {};
    uint64_t bytes = 0;
    const auto flatten = [&](const OutboxEntryView& entry) {
        SharedBytes flat(as_bytes(encode(target, entry)));
        bytes += flat.size();
        return flat;
    };
    const std::function<void(const OutboxEntryView&)> repeat = [&](const OutboxEntryView& entry) {
        const PickedFlight flight = position.resend.front();
        if (entry.source.number != flight.number) return;
        if (!entry.expired) return shared_.resend_picked(flight.ticket, flatten(entry));
        if (shared_.cancel_picked(flight.ticket)) expire(target, entry);
    };
    const uint64_t open = state.outbox().size(target);
    const std::function<void(const OutboxEntryView&)> first = [&](OutboxEntryView entry) {
        position.read = entry.source.number;
        if (entry.expired) return expire(target, entry);
        // The list of open numbers lets a loop forget all other numbers. It is as long as all
        // members' windows together, so it is sent only once in that many entries.
        uint64_t& since = position.since_progress[entry.member.connection.loop];
        if (entry.granted != mqtt::QoS::AtMostOnce && ++since >= open) {
            since = 0;
            entry.source = state.outbox().source(target, entry.source.number);
        }
        shared_.send_picked(target, entry, flatten(entry));
    };
    for (; bytes < kNodeBurstBytes && !position.resend.empty(); position.resend.pop_front()) {
        const OutboxNumber before(position.resend.front().number.value() - 1);
        if (Status read = state.outbox_window(target, before, 1, now, repeat); !read.ok())
            return read;
    }
    while (bytes < kNodeBurstBytes) {
        const OutboxNumber before = position.read;
        Status read = state.outbox_window(target, before, 1, now, first);
        if (!read.ok() || position.read == before) return read;
    }
    paused_.insert(target);
    return {};
}

void OutboxDriver::expire(const OutboxTarget& target, const OutboxEntryView& entry) {
    if (target.kind == OutboxTargetKind::Session || target.kind == OutboxTargetKind::Node)
        shared_.handed_over(entry.group, entry.member);
    const Ending why = shared_.drops().drop(
        DropReason::Expired,
        discarded(entry.group.empty() ? owner_name(shard_) : share_filter_of(entry.group)));
    // An entry without a group is a command. OutboxDone would report it as delivered.
    if (target.kind == OutboxTargetKind::Node && entry.group.empty())
        return finished(target, entry.source.number, ReturnCause::Dropped);
    end(target, entry.source.number, why);
}

std::string OutboxDriver::encode(const OutboxTarget& target, const OutboxEntryView& entry) const {
    if (entry.failure != nullptr)
        return failed_job(entry.message, *entry.failure, entry.member, shared_.wall_ms());
    if (target.kind == OutboxTargetKind::Group && entry.member.kind != DestinationKind::Shard)
        return Denials::add(entry.message, entry.member);
    if (entry.attempted) return Denials::add_attempt(entry.message);
    mqtt::MessageView message = entry.message;
    const bool will = target.kind == OutboxTargetKind::Topic && !message.author.empty();
    std::string origin;
    std::optional<std::string> payload;
    if (will && clock_ != nullptr) {
        if (!message.origin.empty()) {
            origin = origin_as_of(message.origin, clock_->wall());
            message.origin = origin;
        }
        const WillRewriter* const rewrite = services_.context().rewrite_will;
        if (rewrite != nullptr && !entry.delayed) payload = (*rewrite)(message, clock_->wall());
    }
    if (payload) message.payload = *payload;
    const WillTracer* const trace = services_.context().trace_will;
    if (will && trace != nullptr) message.stamp = (*trace)(message);
    if (will) message.author = {};
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

void OutboxDriver::send(const OutboxTarget& target, const OutboxEntryView& entry,
                        Position& position) {
    const std::string flat = encode(target, entry);
    const GroupId to = group_of(target.shard);
    if (target.kind == OutboxTargetKind::Topic) {
        const Outbound::Background background(services_.outbound(),
                                              entry.message.publisher == unhurried_);
        const OutboxNumber previous = std::exchange(position.sent, entry.source.number);
        services_.outbound().leader(to).hand_overs.push_back(
            {entry.source, {}, SharedBytes(as_bytes(flat)), term_, position.attempt, previous});
    } else if (target.kind == OutboxTargetKind::Group) {
        GroupPublish publish;
        publish.from = local_port(services_.outbound().self());
        publish.group = {target.shard, std::string(entry.group)};
        publish.message = SharedBytes(as_bytes(flat));
        publish.source = entry.source;
        publish.to_outbox = true;
        services_.outbound().leader(to).groups.push_back(std::move(publish));
    } else if (target.kind == OutboxTargetKind::Session) {
        const uint32_t token = next_token_++;
        session_hand_overs_[token] = {target, entry.source.number, std::string(entry.group),
                                      entry.member};
        const std::string filter = "$share/" + std::string(entry.group);
        Enqueue command;
        command.message = flat;
        command.source = entry.source;
        command.only = Restriction{{entry.member.session}, filter};
        services_.lanes().submit(to, LaneClass::Publish,
                                 lane_token(LaneUser::HandOver, shard_, token),
                                 SourceFence{shard_, term_}, command);
    }
}

void OutboxDriver::session_answered(uint32_t token) {
    const auto found = session_hand_overs_.extract(token);
    if (!found) return;
    end(found.mapped().target, found.mapped().number, Ending::moved());
    shared_.handed_over(found.mapped().group, found.mapped().member);
}

}  // namespace quorate::cluster
