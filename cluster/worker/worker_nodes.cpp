#include "cluster/worker/worker_nodes.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/mutants.h"
#include "cluster/sessions/repeat_filter.h"
#include "cluster/stream/flat_run.h"
#include "proto/base/hash.h"
#include "proto/base/metrics.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {
namespace {

// Loops refuse what a shard without a quorum does not answer in time, and come with more. Most of
// its topics' gate stays free for publishes that do not go there.
constexpr std::size_t kWaitingMax = OwnerGate::kOpenMax / 16;
// After so many refusals by parts, a message goes to the group's home.
constexpr uint32_t kPartRefusalsMax = 2;

}  // namespace

WorkerNodes::WorkerNodes(WorkerServices& services, const RunnerTable& runners,
                         const OtherNodes& others)
    : WorkerMode(services, runners, {.lanes_resend = true, .announces = true, .repeats = true}),
      others_(others),
      rounds_(*this, runners, replayer_),
      streams_(*this),
      copies_(*this, services.layout().shards, services.exchange().fan_out()),
      relay_(outbound_, owner_, others, services.layout()),
      drain_(outbound_, others),
      parts_((uint64_t{others.self.value()} << 16U) | services.id().value()),
      places_(kFirstShardGroup + services.layout().shards) {
    const WorkerServices::Context& context = services.context();
    if (context.metrics != nullptr) owner_.watch(*context.log, context.metrics->make_shard());
}

void WorkerNodes::lead(GroupId group, Term term) {
    led_[group] = term;
    if (const auto shard = shard_of_group(group)) {
        streams_.lead(*shard, term);
        copies_.lead(*shard, term);
    }
    (void)others_.leaders.learn(group, term, others_.self);
    // At once: what the leader has for others may leave before the turn ends, and they answer whom
    // they know to lead.
    announce();
}

void WorkerNodes::follow(GroupId group) {
    WorkerMode::follow(group);
    led_.erase(group);
    others_.leaders.resigned(group, others_.self);
    if (const auto shard = shard_of_group(group)) {
        streams_.follow(*shard);
        drain_.forget(*shard);
        owner_.follow(*shard);
        // The next owner sends them again, so these would be stored only to be rejected.
        // Its pages of retained messages go too, or they would overtake older values (G4).
        for (const uint64_t token : services_.lanes().withdraw(*shard)) {
            if (user_of(token) == LaneUser::Replay) {
                replayer_.on_withdrawn(without_user(token));
            } else {
                owner_.abandon(without_user(token));
            }
        }
    }
}

Term WorkerNodes::term_of(ShardId shard) const {
    const auto found = led_.find(group_of(shard));
    return found == led_.end() ? Term() : found->second;
}

// In the order of ActGate: what the table lacks now, nobody was told to be in it.
bool WorkerNodes::table_holds() const {
    (void)services_.reader().pin();
    return others_.leases.valid();
}

bool WorkerNodes::may_act(ShardId shard) const {
    return led_.contains(group_of(shard)) && table_holds();
}

void WorkerNodes::before_parcel() {
    look();
    hand_over_held();
}

void WorkerNodes::read_witnesses(const WorkerParcel& parcel) {
    if (parcel.from.local()) return;
    rounds_.begin_parcel(parcel);
    for (const WitnessReport& report : parcel.witnesses) {
        if (report.token != 0 && rounds_.confirmed_by(parcel.from, report))
            streams_.witnessed(report.shard, report.token);
    }
    for (const WitnessQuery& query : parcel.witness_queries)
        outbound_.owe_witness(parcel.from, query);
}

void WorkerNodes::sent_to_leader(ShardId shard) {
    if (const auto node = outbound_.elsewhere(group_of(shard))) ask_for_witness(*node, shard);
}

void WorkerNodes::ask_for_witness(NodeId node, ShardId via) {
    const std::optional<ShardId> shard = streams_.wants_witness();
    if (!shard || !rounds_.could_confirm(node, *shard)) return;
    std::vector<WitnessQuery>& queries = outbound_.node(node).witness_queries;
    // A token stands for all before it.
    if (queries.empty() || queries.back().shard != *shard || queries.back().via != via)
        queries.push_back({*shard, via});
    queries.back().token = streams_.await_witness();
}

void WorkerNodes::receive_owned(const WorkerParcel& parcel) {
    read_witnesses(parcel);
    parcel.owned.for_each([&](Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
        if (runners_.leading_shard(shard_of_topic(message.topic, services_.layout())) == nullptr)
            return;
        owner_.publish(parcel.from, ticket, message, (flags & WorkerParcel::kSkipLoops) != 0);
    });
}

void WorkerNodes::receive_hand_over(const HandOver& entry) {
    const ShardId shard = entry.source.stream.target.shard;
    if (runners_.leading_shard(shard) == nullptr) return;  // sent again to who leads
    if (hand_over_order_.accept(entry)) hand_over_accepted(entry);
}

void WorkerNodes::hand_over_accepted(const HandOver& entry) {
    const ShardId shard = entry.source.stream.target.shard;
    if (runners_.leading_shard(shard) == nullptr) return;
    const bool taken =
        held_.empty() && may_act(shard) && streams_.arrived(entry, rounds_.witnessed(shard));
    if (!taken) held_.push_back(entry);
}

void WorkerNodes::hand_over_held() {
    if (held_.empty()) return;
    for (const HandOver& entry : std::exchange(held_, {}))
        hand_over_accepted(entry);
}

void WorkerNodes::receive(const WorkerParcel& parcel) {
    const Incarnation from = parcel.from.local() ? services_.incarnation() : parcel.from.node;
    if (!parcel.streams.empty() && !down(from)) {
        const bool may_act = table_holds();
        for (const StreamParcel& stream : parcel.streams) {
            const bool ready = may_act && !owner_.backlogged(stream.shard);
            streams_.arrived(parcel.from, {from, stream.loop}, stream, ready,
                             rounds_.witnessed(stream.shard));
        }
    }
    rounds_.end_parcel();
    surveys_.receive(parcel);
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
    const auto now = others_.clock.now();
    for (const NodeRouteOp& op : parcel.node_routes)
        routes_.ask(op, now);
    for (const TakenBatch::Taken& each : parcel.taken.taken) {
        if (!taken(parcel.from, each)) owner_.on_taken(each);
    }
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
    GroupSend sent = std::move(found->second);
    groups_.erase(found);
    GroupRoute& to = sent.publish.group;
    Unanswered& sum = of_groups_[to.shard];
    --sum.publishes;
    sum.bytes -= sent.publish.message.size();
    if (sent.publish.barrier) {
        spread_gate_.on_barrier(to.group, taken.receivers > 0, now());
        return true;
    }
    if (std::exchange(sent.publish.for_part, std::nullopt)) {
        parts_.answered(to.group, to.shard, load_of(taken.code), now(), taken.receivers);
        of_owner.receivers = std::min(taken.receivers, 1U);
        of_owner.code = mqtt::ReasonCode::Success;
        if (taken.receivers == 0 && !mutated(RuleMutant::PartRefusalIgnored)) {
            to.shard = shard_of_group(to.group, services_.layout());
            sent.publish.ticket = sent.ticket;
            send_to_group(std::move(sent.publish), sent.refusals + 1);
            return true;
        }
    }
    owner_.on_taken(of_owner);
    return true;
}

void WorkerNodes::distribute(const StreamPublish& publish) {
    const OutboxSource* source = publish.source ? &*publish.source : nullptr;
    owner_.publish(kStreams, publish.token, publish.message, false, source, publish.from,
                   publish.overtaken);
}

// The topic's earlier writes are applied: those of former owners before this one led, and its own
// because they hold the topic.
std::optional<EarlierWrite> WorkerNodes::earlier_write(const OutboxSource& source,
                                                       const mqtt::MessageView& message,
                                                       bool stored) {
    const ShardRunner* runner = runners_.leading_shard(source.stream.target.shard);
    if (runner == nullptr) return std::nullopt;
    const ShardState& state = runner->state();
    const std::string* audience =
        stored ? state.repeats().audience_of(source)
               : state.repeats().audience_after(source, hash64(message.topic));
    if (audience == nullptr) return std::nullopt;
    if (!stored) return EarlierWrite{Audience::decode(*audience), true};
    bool same = message.payload.empty();
    const auto read = state.retained_get(message.topic, runner->time(), [&](const auto& held) {
        same =
            held.message.payload == message.payload && held.message.publisher == message.publisher;
    });
    // After a failed read it counts as replaced, which loses nothing that is acknowledged.
    return EarlierWrite{Audience::decode(*audience), !read.ok() || !same};
}

bool WorkerNodes::fenced(ShardId shard, Incarnation node) {
    const ShardRunner* runner = runners_.leading_shard(shard);
    return runner != nullptr && runner->state().is_down(node);
}

void WorkerNodes::pass_on(std::string_view run) {
    for_each_series(run, [this](const Series& series) { owner_.pass_on(series); });
}

void WorkerNodes::hand_over(const HandOver& item, uint64_t token) {
    owner_.hand_over(item, LoopAsker{kStreams, token});
}

void WorkerNodes::answer(const HandOverDone& done) {
    const Outbound::Background background(outbound_, done.unhurried && done.hold_ms == 0);
    outbound_.leader(group_of(done.source)).done.push_back(done);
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
    const bool latest = owner.term >= others_.leaders.term(group_of(owner.source));
    return copies_.hear(owner) && latest;
}

void WorkerNodes::answer(const PortRef& loop, const StreamAnswer& answer) {
    outbound_.stream_answers(loop).push_back(answer);
}

bool WorkerNodes::confirm(ShardId shard, uint64_t round) {
    return rounds_.confirm(shard,
                           [this, shard, round](bool led) { streams_.round(shard, round, led); });
}

void WorkerNodes::send(const NodeCopy& copy) {
    outbound_.node(node_of(copy.to)).copies.push_back(copy);
}

void WorkerNodes::answer(const PortRef& owner, const NodeCopyAnswer& answer) {
    NodeCopyAnswer told = answer;
    told.at = services_.incarnation();
    outbound_.copy_answers(owner).push_back(told);
}

void WorkerNodes::pass_to_loops(std::string_view run) {
    for_each_series(run, [this](const Series& series) {
        destinations_.clear();
        (void)services_.match(series.first.topic, destinations_, true);
        if (mqtt::is_traced(series.first)) [[unlikely]]
            report_copy(series.first, destinations_.loops);
        outbound_.pass_to_loops(destinations_.loops, series);
    });
}

uint32_t WorkerNodes::to_loops(uint64_t ticket, const mqtt::MessageView& message, bool owed) {
    destinations_.clear();
    (void)services_.match(message.topic, destinations_, true);
    if (mqtt::is_traced(message)) [[unlikely]]
        report_copy(message, destinations_.loops);
    uint32_t loops = 0;
    for (uint64_t mask = destinations_.loops; mask != 0; mask &= mask - 1) {
        const LoopId loop(static_cast<uint16_t>(std::countr_zero(mask)));
        outbound_.loop(loop).publishes.add(ticket, owed ? PublishBatch::kOwed : 0, message);
        ++loops;
    }
    return loops;
}

void WorkerNodes::copied(const TakenBatch::Taken& taken, bool stale, const SourceFence& of) {
    if (stale) streams_.stale(of.source, of.term);
    owner_.on_copied(taken, stale);
}

void WorkerNodes::to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                           const OutboxSource* source) {
    GroupPublish publish{local_port(outbound_.self()), group, ticket, flat, std::nullopt};
    if (source != nullptr) publish.source = *source;
    const bool ordered = keeps_order(group.parts);
    // Nothing tells when QoS 0 has arrived, so it keeps to one path.
    if (ordered && ticket == 0) publish.group.parts = {};
    const bool gated = ticket != 0 && source == nullptr && (ordered || !spread_gate_.idle());
    if (gated && !spread_gate_.admit(publish, ordered, now())) return;
    // A witness can be asked for only while the item is distributed.
    if (const auto shard = send_to_group(std::move(publish), 0)) sent_to_leader(*shard);
}

bool WorkerNodes::keeps_order(const GroupParts& parts) const {
    const auto strategy = services_.context().part_strategy;
    return !parts.empty() && strategy && (parts.has_one_member() || hash_of(*strategy, {})) &&
           !mutated(RuleMutant::HashSpreadsWithBacklog);
}

// The next owner may choose another part, so only the home recognizes what comes again.
bool WorkerNodes::choose_part(GroupPublish& publish) {
    const auto strategy = services_.context().part_strategy;
    if (!strategy || *strategy == SharedStrategy::Sticky) return true;
    const auto message = mqtt::decode_message(publish.message.text());
    ASSERT(message.has_value(), "a message of this process is well formed");
    const bool once = publish.source || message->qos == mqtt::QoS::ExactlyOnce;
    if (once && !mutated(RuleMutant::ExactlyOnceInParts)) return true;
    const uint64_t topic = *strategy == SharedStrategy::HashTopic ? hash64(message->topic) : 0;
    auto hash = hash_of(*strategy, {message->publisher, topic});
    if (!hash && keeps_order(publish.group.parts)) hash = 0;
    const auto choice = parts_.choose(publish.group, hash, now(),
                                      hash64(hashed_levels(message->topic, services_.layout())));
    if (!choice || choice->shard.value() >= services_.layout().shards) return true;
    // By way of the home it would overtake those of its hash that wait.
    if (publish.ticket != 0 && !may_enqueue(choice->shard)) return !hash;
    publish.group.shard = choice->shard;
    publish.for_part = choice->tolerated;
    if (publish.ticket != 0) parts_.sent(publish.group.group, choice->shard, now());
    return true;
}

std::optional<ShardId> WorkerNodes::send_to_group(GroupPublish publish, uint32_t refusals) {
    if (!publish.group.parts.empty() && refusals < kPartRefusalsMax && !choose_part(publish)) {
        owner_.on_taken({publish.ticket, 0, mqtt::ReasonCode::QuotaExceeded});
        return std::nullopt;
    }
    if (publish.ticket == 0) {
        relay_.to_group(publish);
        return std::nullopt;
    }
    // It is kept until it is answered, under a ticket of this worker.
    const uint64_t ticket = kGroupTicketBit | next_ticket_++;
    GroupSend& kept = groups_[ticket] = {publish.ticket, publish, refusals};
    kept.publish.ticket = ticket;
    Unanswered& sum = of_groups_[publish.group.shard];
    ++sum.publishes;
    sum.bytes += publish.message.size();
    outbound_.leader(group_of(publish.group.shard)).groups.push_back(kept.publish);
    return publish.group.shard;
}

bool WorkerNodes::may_enqueue(ShardId shard) {
    const LaneClient& waiting = services_.lanes().lane(group_of(shard), LaneClass::Publish);
    const auto found = of_groups_.find(shard);
    const Unanswered groups = found == of_groups_.end() ? Unanswered() : found->second;
    const LanePacer::Backlog paced = services_.lanes().waiting(group_of(shard));
    return waiting.unanswered() + groups.publishes + paced.commands < kWaitingMax &&
           waiting.bytes() + groups.bytes + paced.bytes < kWaitingBytesMax;
}

// The commit of the write saves the publish a round.
void WorkerNodes::retain(ShardId shard, uint64_t token, const Retain& body) {
    if (streams_.wants_witness()) (void)streams_.await_witness();
    WorkerMode::retain(shard, token, body);
}

void WorkerNodes::committed(PortRef asker, Ticket ticket) {
    if (asker == kStreams) streams_.committed(ticket);
}

bool WorkerNodes::refusals_last(ShardId shard) {
    // Also on a full disk: the command that records a refusal carries no payload.
    return runners_.leading_shard(shard) != nullptr;
}

// All passes here, and a shard without a quorum holds up nobody.
bool WorkerNodes::to_live(ShardId shard, uint64_t /*token*/, const mqtt::MessageView& message) {
    const Term term = term_of(shard_of_topic(message.topic, services_.layout()));
    if (auto* replay = replayer_.replay_to(shard)) {
        replayer_.wait_for(*replay, 0, term, message);
    } else {
        send_live(shard, term, message);
    }
    return false;
}

bool WorkerNodes::probe(ShardId shard, uint64_t token) {
    if (auto* replay = replayer_.replay_to(shard)) {
        replay->behind.push_back({token, {}, {}});
    } else {
        send_probe(shard, token);
    }
    return true;
}

void WorkerNodes::answer(PortRef asker, const TakenBatch::Taken& taken) {
    if (asker != kStreams) return outbound_.taken(asker).push_back(taken);
    streams_.done(taken.ticket, taken.receivers, taken.code, taken.hold_ms);
}

void WorkerNodes::pass_on(Incarnation node, std::string_view run, ShardId of) {
    if (node_of(node) != node_of(services_.incarnation()) && !down(node))
        return copies_.pass_on(node, {of, term_of(of)}, run);
    if (!services_.tracing()) return;
    // The owner has counted it as a destination, and it will not report.
    for_each_series(run, [this](const Series& series) {
        if (mqtt::is_traced(series.first)) report_copy(series.first, 0);
    });
}

bool WorkerNodes::to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                          const OutboxSource* source, ShardId of) {
    // This node's loops are reached by themselves, those of an earlier start not at all.
    if (node_of(node) == node_of(services_.incarnation()) || down(node)) {
        const auto message = services_.tracing() ? mqtt::decode_message(flat.text()) : std::nullopt;
        if (message && mqtt::is_traced(*message)) report_copy(*message, 0);  // as in pass_on()
        return false;
    }
    Copy copy;
    copy.fence = {of, term_of(of)};
    copy.message = flat;
    if (source != nullptr) copy.source = *source;
    copies_.send(node, token, std::move(copy));
    ask_for_witness(node_of(node), of);
    return true;
}

bool WorkerNodes::probe(Incarnation node, ShardId of, uint64_t token) {
    if (node_of(node) == node_of(services_.incarnation()) || down(node)) return false;
    relay_.probe(node, of, token);
    return true;
}

bool WorkerNodes::begin_drain(ShardId shard, Term term) {
    drain_.begin(shard, term);
    return true;
}

bool WorkerNodes::holds_qos0(ShardId shard) const {
    return replayer_.holds_qos0() || streams_.holds_qos0(shard) || relay_.holds_topics_of(shard) ||
           owner_.waiting_qos0(shard) > 0;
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
    const uint64_t changes = others_.leaders.changes();
    if (changes == leader_changes_) return;
    leader_changes_ = changes;
    for (uint32_t at = 0; at < places_.size(); ++at) {
        const GroupId group(at);
        const Leaders::Place place = others_.leaders.at(group);
        if (place == places_[at] || place.node == NodeId()) continue;
        places_[at] = place;
        services_.lanes().moved(group, others_.leaders.at(group));
        for (const auto& [id, runner] : runners_.all)
            runner->moved(group);
        std::vector<uint64_t> tickets;
        for (const auto& [ticket, sent] : groups_) {
            if (group_of(sent.publish.group.shard) == group) tickets.push_back(ticket);
        }
        std::ranges::sort(tickets);
        for (const uint64_t ticket : tickets)
            outbound_.leader(group).groups.push_back(groups_.at(ticket).publish);
    }
}

void WorkerNodes::follow_peers() {
    const uint64_t changes = others_.peers.changes();
    if (changes == peer_changes_) return;
    peer_changes_ = changes;
    const PeerMap before = std::exchange(peers_, others_.peers.all());
    copies_.peers_changed(before, peers_);
    for (const auto& [node, peer] : peers_) {
        if (peer.first_up.value() > 0) streams_.down(Incarnation(peer.first_up.value() - 1));
    }
    std::vector<NodeId> linked;
    for (const auto& [node, peer] : peers_) {
        const auto known = before.find(node);
        if (known == before.end() || known->second.links != peer.links) linked.push_back(node);
    }
    for (const auto& [id, runner] : runners_.all)
        runner->peers_changed(linked);
    next_announcement_ = {};
}

bool WorkerNodes::end_turn() {
    hand_over_held();
    rounds_.read_retained_held();
    look();
    streams_.end_turn();
    owner_.begin_rounds();
    copies_.end_turn();
    relay_.end_turn();
    const auto now = others_.clock.now();
    routes_.sweep(now);
    for (const NodeRoutes::Change& change : routes_.take_changes()) {
        const auto shard = shard_of_filter(change.filter, services_.layout());
        send_route(shard ? group_of(*shard) : kWildcardsGroup, change);
    }
    for (const NodeRoutes::Shown& shown : routes_.take_shown())
        outbound_.loop(shown.loop).shown.push_back(shown.token);
    if (now >= next_announcement_) announce();
    // The heartbeats of a round leave in a turn of the groups, too.
    return rounds_.confirm_answers();
}

void WorkerNodes::send_route(GroupId holder, const NodeRoutes::Change& change) {
    Route body;
    body.filter = change.filter;
    body.destination = Destination::to_node(services_.incarnation());
    body.best_qos = mqtt::QoS::ExactlyOnce;
    body.remove = change.remove;
    body.serial = change.serial;
    services_.lanes().submit(holder, LaneClass::Control,
                             lane_token(LaneUser::NodeRoutes, change.token), std::nullopt, body);
}

void WorkerNodes::announce() {
    next_announcement_ = now() + kAnnounceEvery;
    parts_.forget_unused(now());
    if (parts_.in_use() && has(Feature::PartRates)) {
        ShardPlaces places{others_.self, {}, others_.peers.replicas()};
        for (ShardId shard; shard.value() < services_.layout().shards; shard = shard.next())
            places.leaders.push_back(others_.leaders.at(group_of(shard)).node);
        parts_.set_places(std::move(places));
    }
    spread_gate_.forget_unused(now());
    if (led_.empty()) return;
    const std::string item = encode_announcement({led_.begin(), led_.end()});
    for (const auto& [node, peer] : peers_) {
        if (node == others_.self || peer.running == Incarnation()) continue;
        others_.office.post(node, item);
    }
}

}  // namespace quorate::cluster
