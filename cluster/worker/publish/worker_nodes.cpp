#include "cluster/worker/publish/worker_nodes.h"

#include <bit>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/stream/flat_run.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

WorkerNodes::WorkerNodes(const Context& context)
    : context_(context),
      streams_(*this),
      copies_(*this, context.layout.shards),
      relay_(context.outbound, context.owner, context.others, context.layout),
      drain_(context.outbound, context.others),
      places_(kFirstShardGroup + context.layout.shards) {}

void WorkerNodes::lead(GroupId group, Term term) {
    led_[group] = term;
    if (const auto shard = shard_of_group(group)) {
        streams_.lead(*shard, term);
        copies_.lead(*shard, term);
    }
    (void)context_.others.leaders.learn(group, term, context_.others.self);
    // At once: what the leader has for others may leave before the turn ends, and they answer whom
    // they know to lead.
    announce();
}

void WorkerNodes::follow(GroupId group) {
    led_.erase(group);
    context_.others.leaders.resigned(group, context_.others.self);
    if (const auto shard = shard_of_group(group)) {
        streams_.follow(*shard);
        drain_.forget(*shard);
        context_.owner.follow(*shard);
    }
}

Term WorkerNodes::term_of(ShardId shard) const {
    const auto found = led_.find(group_of(shard));
    return found == led_.end() ? Term() : found->second;
}

// In the order of ActGate: what the table lacks now, nobody was told to be in it.
bool WorkerNodes::table_holds() const {
    context_.host.load_table();
    return context_.others.leases.valid();
}

bool WorkerNodes::may_act(ShardId shard) const {
    return led_.contains(group_of(shard)) && table_holds();
}

void WorkerNodes::receive(const WorkerParcel& parcel) {
    const Incarnation from = parcel.from.local() ? incarnation_ : parcel.from.node;
    if (!parcel.streams.empty() && !down(from)) {
        const bool may_act = table_holds();
        for (const StreamParcel& stream : parcel.streams) {
            const bool ready = may_act && !context_.owner.backlogged(stream.shard);
            streams_.arrived(parcel.from, {from, stream.loop}, stream, ready);
        }
    }
    for (const NodeCopy& each : parcel.copies)
        copies_.arrived(parcel.from, parcel.from.node, each.copy);
    for (const NodeCopyAnswer& answer : parcel.copy_answers)
        copies_.answered(answer);
    for (const Receipt& request : parcel.receipts) {
        if (request.topic.empty()) {
            relay_.on_probe(parcel.from, request);
        } else {
            streams_.arrived(parcel.from, request);
        }
    }
    for (const TransferNotice& notice : parcel.transfer_notices)
        relay_.on_notice(parcel.from, notice);
    for (const TransferAck& ack : parcel.transfer_acks)
        drain_.on_ack(parcel.from, ack);
    const auto now = context_.others.clock.now();
    for (const NodeRouteOp& op : parcel.node_routes)
        routes_.ask(op, now);
}

bool WorkerNodes::taken(const PortRef& from, const TakenBatch::Taken& taken) {
    if ((taken.ticket & CopyDesk::kTicketBit) != 0) {
        if (from.local()) copies_.taken(taken);
        return true;
    }
    if (relay_.on_taken(taken)) return true;
    if ((taken.ticket & kGroupTicketBit) == 0) return !from.local();
    const auto found = groups_.find(taken.ticket);
    if (found == groups_.end()) return true;
    TakenBatch::Taken of_owner = taken;
    of_owner.ticket = found->second.ticket;
    if (of_owner.ticket == 0) {
        if (taken.receivers == 0) ++not_passed_;
        groups_.erase(found);
        return true;
    }
    Unanswered& sum = of_groups_[found->second.publish.group.shard];
    --sum.publishes;
    sum.bytes -= found->second.publish.message.size();
    groups_.erase(found);
    context_.owner.on_taken(of_owner);
    return true;
}

void WorkerNodes::distribute(const StreamPublish& publish) {
    const OutboxSource* source = publish.source ? &*publish.source : nullptr;
    context_.owner.publish(kStreams, publish.token, publish.message, false, source);
}

void WorkerNodes::pass_on(std::string_view run) {
    for_each_series(run, [this](const Series& series) { context_.owner.pass_on(series); });
}

void WorkerNodes::hand_over(const HandOver& item, uint64_t token) {
    context_.owner.hand_over(item, LoopAsker{kStreams, token});
}

void WorkerNodes::answer(const HandOverDone& done) {
    context_.outbound.leader(group_of(done.source)).done.push_back(done);
}

// A node that has heard a later owner hears no earlier one, itself included: its loops had what
// came later.
bool WorkerNodes::owns(ShardId shard) {
    const Term term = term_of(shard);
    if (term == Term()) return false;
    if (copies_.hear({shard, term})) return true;
    streams_.stale(shard, term);
    return false;
}

bool WorkerNodes::hear(const SourceFence& owner) {
    const bool latest = owner.term >= context_.others.leaders.term(group_of(owner.source));
    return copies_.hear(owner) && latest;
}

void WorkerNodes::answer(const PortRef& loop, const StreamAnswer& answer) {
    context_.outbound.stream_answers(loop).push_back(answer);
}

bool WorkerNodes::confirm(ShardId shard, uint64_t round) {
    return context_.host.confirm(shard, round);
}

void WorkerNodes::send(const NodeCopy& copy) {
    context_.outbound.node(node_of(copy.to)).copies.push_back(copy);
}

void WorkerNodes::answer(const PortRef& owner, const NodeCopyAnswer& answer) {
    NodeCopyAnswer told = answer;
    told.at = incarnation_;
    context_.outbound.copy_answers(owner).push_back(told);
}

void WorkerNodes::pass_to_loops(std::string_view run) {
    for_each_series(run, [this](const Series& series) {
        destinations_.clear();
        context_.host.match_all(series.first.topic, destinations_);
        context_.outbound.pass_to_loops(destinations_.loops, series);
    });
}

uint32_t WorkerNodes::to_loops(uint64_t ticket, const mqtt::MessageView& message) {
    destinations_.clear();
    context_.host.match_all(message.topic, destinations_);
    uint32_t loops = 0;
    for (uint64_t mask = destinations_.loops; mask != 0; mask &= mask - 1) {
        const LoopId loop(static_cast<uint16_t>(std::countr_zero(mask)));
        context_.outbound.loop(loop).publishes.add(ticket, 0, message);
        ++loops;
    }
    return loops;
}

void WorkerNodes::copied(const TakenBatch::Taken& taken, bool stale, const SourceFence& of) {
    if (stale) streams_.stale(of.source, of.term);
    context_.owner.on_copied(taken, stale);
}

void WorkerNodes::to_group(const GroupPublish& publish) {
    if (publish.ticket == 0) return relay_.to_group(publish);
    const GroupPublish& sent = keep(publish);
    Unanswered& sum = of_groups_[publish.group.shard];
    ++sum.publishes;
    sum.bytes += publish.message.size();
    context_.outbound.leader(group_of(publish.group.shard)).groups.push_back(sent);
}

// Until it is answered, under a ticket of this worker.
const GroupPublish& WorkerNodes::keep(const GroupPublish& publish) {
    const uint64_t ticket = kGroupTicketBit | next_ticket_++;
    GroupSend& kept = groups_[ticket];
    kept.ticket = publish.ticket;
    kept.publish = publish;
    kept.publish.ticket = ticket;
    return kept.publish;
}

void WorkerNodes::pass_to_leader(const GroupRoute& group, const SharedBytes& message) {
    const GroupPublish& sent =
        keep({local_port(context_.outbound.self()), group, 0, message, std::nullopt});
    // A leader that was not looked at yet is sent it by follow_leaders(), as is one to come.
    const GroupId leads = group_of(group.shard);
    if (context_.others.leaders.at(leads) != places_[leads.value()]) return;
    context_.outbound.leader(leads).groups.push_back(sent);
}

WorkerNodes::Unanswered WorkerNodes::unanswered(ShardId shard) const {
    const auto found = of_groups_.find(shard);
    return found == of_groups_.end() ? Unanswered() : found->second;
}

void WorkerNodes::pass_on(Incarnation node, std::string_view run, ShardId of) {
    if (node_of(node) == node_of(incarnation_) || down(node)) return;
    copies_.pass_on(node, {of, term_of(of)}, run);
}

bool WorkerNodes::to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                          const OutboxSource* source, ShardId of) {
    // This node's loops are reached by themselves, those of an earlier start not at all.
    if (node_of(node) == node_of(incarnation_) || down(node)) return false;
    Copy copy;
    copy.fence = {of, term_of(of)};
    copy.message = flat;
    if (source != nullptr) copy.source = *source;
    copies_.send(node, token, std::move(copy));
    return true;
}

bool WorkerNodes::probe(Incarnation node, ShardId of, uint64_t token) {
    if (node_of(node) == node_of(incarnation_) || down(node)) return false;
    relay_.probe(node, of, token);
    return true;
}

bool WorkerNodes::holds_qos0(ShardId shard) const {
    return streams_.holds_qos0(shard) || relay_.holds_topics_of(shard) ||
           context_.owner.waiting_qos0(shard) > 0;
}

bool WorkerNodes::after_flush() {
    const bool relayed = relay_.after_flush();
    return drain_.after_flush() || relayed;
}

void WorkerNodes::look() {
    follow_leaders();
    follow_peers();
}

void WorkerNodes::follow_leaders() {
    const uint64_t changes = context_.others.leaders.changes();
    if (changes == leader_changes_) return;
    leader_changes_ = changes;
    for (uint32_t at = 0; at < places_.size(); ++at) {
        const GroupId group(at);
        const Leaders::Place place = context_.others.leaders.at(group);
        if (place == places_[at] || place.node == NodeId()) continue;
        places_[at] = place;
        context_.host.moved(group);
        for (const auto& [ticket, sent] : groups_) {
            if (group_of(sent.publish.group.shard) != group) continue;
            context_.outbound.leader(group).groups.push_back(sent.publish);
        }
    }
}

void WorkerNodes::follow_peers() {
    const uint64_t changes = context_.others.peers.changes();
    if (changes == peer_changes_) return;
    peer_changes_ = changes;
    const PeerMap before = std::exchange(peers_, context_.others.peers.all());
    copies_.peers_changed(before, peers_);
    for (const auto& [node, peer] : peers_) {
        if (peer.first_up.value() > 0) streams_.down(Incarnation(peer.first_up.value() - 1));
    }
    std::vector<NodeId> linked;
    for (const auto& [node, peer] : peers_) {
        const auto known = before.find(node);
        if (known == before.end() || known->second.links != peer.links) linked.push_back(node);
    }
    context_.host.peers_changed(linked);
    next_announcement_ = {};
}

void WorkerNodes::end_turn() {
    look();
    streams_.end_turn();
    copies_.end_turn();
    relay_.end_turn();
    const auto now = context_.others.clock.now();
    routes_.sweep(now);
    for (const NodeRoutes::Change& change : routes_.take_changes()) {
        const auto shard = shard_of_filter(change.filter, context_.layout);
        context_.host.send_route(shard ? group_of(*shard) : kWildcardsGroup, change);
    }
    for (const NodeRoutes::Shown& shown : routes_.take_shown())
        context_.outbound.loop(shown.loop).shown.push_back(shown.token);
    if (now >= next_announcement_) announce();
}

void WorkerNodes::announce() {
    next_announcement_ = now() + kAnnounceEvery;
    if (led_.empty()) return;
    const std::string item = encode_announcement({led_.begin(), led_.end()});
    for (const auto& [node, peer] : peers_) {
        if (node == context_.others.self || peer.running == Incarnation()) continue;
        context_.others.office.post(node, item);
    }
}

}  // namespace quorate::cluster
