#include "cluster/worker/worker_router.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cluster/exchange/live_ticket.h"
#include "cluster/group/group_ids.h"
#include "cluster/worker/leader/group_runner_base.h"
#include "cluster/worker/leader/shard_runner.h"
#include "cluster/worker/leader/user_tally.h"
#include "proto/base/assert.h"
#include "proto/base/metrics.h"
#include "proto/mqtt/publisher.h"

namespace quorate::cluster {
namespace {

// What a worker may have unanswered in a lane follows from what its askers may have unanswered at
// it, so the lane itself never refuses.
constexpr LaneWindow kWorkerLane{UINT32_MAX, UINT64_MAX};

// But loops refuse what a shard without a quorum does not answer in time, and come with more. Most
// of its topics' gate stays free for publishes that do not go there.
constexpr std::size_t kWaitingMax = OwnerGate::kOpenMax / 16;
constexpr uint64_t kWaitingBytesMax = uint64_t{256} << 20U;

}  // namespace

WorkerRouter::WorkerRouter(const Context& context)
    : context_(context),
      outbound_(context.exchange, context.exchange.port_of(context.worker), context.others),
      owner_(*this, context.layout, {context.exchange.unread_bytes_max(), kWaitingBytesMax}),
      reader_(context.directory.reader(outbound_.self().value())) {
    if (context.others != nullptr && context.metrics != nullptr) {
        owner_.watch(*context.log, context.metrics->make_shard());
    }
    if (context.others == nullptr) {
        sequencer_.emplace(owner_, outbound_, context.layout);
        return;
    }
    nodes_.emplace(WorkerNodes::Context{*this, outbound_, owner_, *context.others, context.layout});
}

ShardRunner* WorkerRouter::shard_runner(ShardId shard) {
    const auto found = runners_.find(group_of(shard));
    ASSERT(found != runners_.end(), "a parcel reached the wrong worker");
    return static_cast<ShardRunner*>(found->second);
}

void WorkerRouter::receive(const WorkerParcel& parcel) {
    if (nodes_) nodes_->look();
    hand_over_held();
    parcel.commands.for_each([this](GroupId group, std::string_view command) {
        if (GroupRunnerBase* runner = leading(group)) runner->propose(command);
    });
    parcel.owned.for_each([&](Ticket ticket, uint8_t flags, const mqtt::MessageView& message) {
        if (sequencer_ && sequencer_->receive(parcel.from, ticket, flags, message)) return;
        const bool here = context_.others == nullptr ||
                          leading_shard(shard_of_topic(message.topic, context_.layout)) != nullptr;
        if (!here) return;
        owner_.publish(parcel.from, ticket, message, (flags & WorkerParcel::kSkipLoops) != 0);
    });
    parcel.live.for_each([this](Ticket ticket, uint8_t, const mqtt::MessageView& message) {
        const LiveTicket live = read_live_ticket(ticket);
        ShardRunner* runner = leading_shard(live.to);
        const ShardId topics = shard_of_topic(message.topic, context_.layout);
        if (runner == nullptr || (nodes_ && !nodes_->hear({topics, live.owner})))
            return count_lost(1);
        runner->publish_live(message);
    });
    for (const HandOver& entry : parcel.hand_overs)
        hand_over(entry);
    parcel.group_batch.for_each(
        [&](ShardId shard, std::string_view group, Ticket ticket, std::string_view flat) {
            GroupPublish publish;
            publish.from = parcel.from;
            publish.group = {shard, std::string(group)};
            publish.ticket = ticket;
            publish.message = SharedBytes(as_bytes(flat));
            if (ShardRunner* runner = leading_shard(shard)) runner->publish_group(publish);
        });
    const auto hand_to = [this](ShardId shard, const auto& work) {
        if (ShardRunner* runner = leading_shard(shard)) work(*runner);
    };
    for (const GroupPublish& publish : parcel.groups) {
        ShardRunner* runner = leading_shard(publish.group.shard);
        if (runner != nullptr) runner->publish_group(publish);
        if (runner == nullptr && publish.ticket == 0 && !publish.to_outbox) count_lost(1);
    }
    for (const OutboxQuery& query : parcel.outbox_queries)
        hand_to(query.shard, [&](ShardRunner& to) { to.query_outbox(query); });
    for (const Want& want : parcel.wants)
        hand_to(want.shard, [&](ShardRunner& to) { to.want(want); });
    for (const SharedAck& ack : parcel.shared_acks)
        hand_to(ack.shard, [&](ShardRunner& to) { to.shared_ack(ack); });
    for (const SharedPresence& presence : parcel.presence)
        hand_to(presence.shard, [&](ShardRunner& to) { to.presence(presence); });
    for (const RetainedQuery& query : parcel.retained)
        read_retained(query);
    for (const PassingPage& each : parcel.pages)
        outbound_.later_pages(each.loop).push_back(each.page);
    for (const HandOverDone& done : parcel.done)
        hand_to(done.source, [&](ShardRunner& to) { to.hand_over_done(done); });
    if (nodes_) nodes_->receive(parcel);
    for (const TakenBatch::Taken& taken : parcel.taken.taken) {
        if (sequencer_ && sequencer_->on_taken(taken)) continue;
        if (!nodes_ || !nodes_->taken(parcel.from, taken)) owner_.on_taken(taken);
    }
    for (const GroupAnswer& answer : parcel.answers)
        on_answer(answer);
    for (const GroupAnswer& answer : parcel.shown_answers)
        route_answer(GroupAnswer(answer));
    for (const auto& [group, term] : parcel.tables_shown) {
        if (GroupRunnerBase* runner = leading(group)) runner->tables_shown(term);
    }
    if (parcel.wildcards_shown) runners_.at(kWildcardsGroup)->shown(*parcel.wildcards_shown);
    context_.exchange.done(outbound_.self(), parcel.message_bytes());
}

// What a runner of this node may be asked for. Alone every group is led here, and what comes before
// it is waits; among others whoever asks is to look for the leader again.
GroupRunnerBase* WorkerRouter::leading(GroupId group) {
    const auto found = runners_.find(group);
    if (context_.others == nullptr) {
        ASSERT(found != runners_.end(), "a parcel reached the wrong worker");
        return found->second;
    }
    return found != runners_.end() && found->second->leading() ? found->second : nullptr;
}

ShardRunner* WorkerRouter::leading_shard(ShardId shard) {
    return static_cast<ShardRunner*>(leading(group_of(shard)));
}

void WorkerRouter::start(GroupRunnerBase& runner) {
    runner.start_serving();
}

bool WorkerRouter::end_turn() {
    if (nodes_) nodes_->look();  // before new commands: those follow what is sent again
    bool proposed = false;
    for (auto& [group, runner] : runners_)
        proposed = runner->end_turn() || proposed;
    hand_over_held();
    read_retained_held();
    if (nodes_) nodes_->end_turn();
    if (sequencer_) sequencer_->end_turn(oldest_replay());
    confirm_answers();
    outbound_.flush();
    if (nodes_ ? nodes_->after_flush() : sequencer_->after_flush(oldest_replay()))
        outbound_.flush();
    reader_.unpin();
    // The heartbeats of a round leave in a turn of the groups, too.
    return std::exchange(round_begun_, false) || proposed;
}

void WorkerRouter::hand_over(const HandOver& entry) {
    const ShardId shard = entry.source.stream.target.shard;
    if (!nodes_) return owner_.hand_over(entry);
    if (leading_shard(shard) == nullptr) return;  // sent again to who leads
    if (hand_over_order_.accept(entry)) hand_over_accepted(entry);
}

void WorkerRouter::hand_over_accepted(const HandOver& entry) {
    const ShardId shard = entry.source.stream.target.shard;
    if (leading_shard(shard) == nullptr) return;
    const bool taken = held_.empty() && nodes_->may_act(shard) && nodes_->hand_over(entry);
    if (!taken) held_.push_back(entry);
}

void WorkerRouter::hand_over_held() {
    if (held_.empty()) return;
    for (const HandOver& entry : std::exchange(held_, {}))
        hand_over_accepted(entry);
}

void WorkerRouter::moved(GroupId group) {
    const Leaders::Place place = outbound_.leader_place(group);
    const auto found = lanes_.find(group);
    if (found != lanes_.end()) {
        for (auto& client : found->second) {
            if (client == nullptr || !client->moved(place)) continue;
            client->resend(outbound_.commands(group));
        }
    }
    for (auto& [id, runner] : runners_)
        runner->moved(group);
}

void WorkerRouter::peers_changed(const std::vector<NodeId>& linked) {
    for (auto& [id, runner] : runners_)
        runner->peers_changed(linked);
}

void WorkerRouter::load_table() {
    (void)reader_.pin();
}

void WorkerRouter::match_all(std::string_view topic, Destinations& out) {
    (void)match(topic, out, true);
}

void WorkerRouter::send_route(GroupId holder, const NodeRoutes::Change& change) {
    Route body;
    body.filter = change.filter;
    body.destination = Destination::to_node(incarnation_);
    body.best_qos = mqtt::QoS::ExactlyOnce;
    body.remove = change.remove;
    body.serial = change.serial;
    submit(holder, LaneClass::Control, lane_token(LaneUser::NodeRoutes, change.token), std::nullopt,
           body);
}

LaneClient& WorkerRouter::lane(GroupId group, LaneClass lane_class) {
    ASSERT(lane_class != LaneClass::Leader, "a leader's own commands are not numbered");
    auto& client = lanes_[group][static_cast<std::size_t>(lane_class)];
    if (client == nullptr) {
        const Lane lane{incarnation_, outbound_.self().value(), lane_class};
        client = std::make_unique<LaneClient>(group, lane, kWorkerLane);
    }
    return *client;
}

void WorkerRouter::submit(GroupId group, LaneClass lane_class, uint64_t token,
                          std::optional<SourceFence> fence, const CommandBody& body) {
    CommandParcel& out = outbound_.leader(group).commands;
    const bool sent = lane(group, lane_class).submit(token, fence, body, out);
    ASSERT(sent, "a worker's lane has no bound of its own");
}

bool WorkerRouter::admit_unanswered(GroupId group, uint64_t bytes) {
    const uint64_t waits = lane(group, LaneClass::Publish).bytes();
    if (waits == 0 || waits + bytes <= context_.exchange.unread_bytes_max()) return true;
    context_.exchange.count_drop();
    return false;
}

void WorkerRouter::route_answer(GroupAnswer&& answer) {
    const Lane& lane = answer.answer.lane;
    if (lane.lane_class == LaneClass::Leader) return;  // the leader's own: nobody waits
    const PortId port(lane.producer);
    const bool ours = node_of(lane.incarnation) == node_of(incarnation_);
    // Of an earlier start of this node, or of a port that it has no more.
    if (ours && lane.incarnation != incarnation_) return;
    if (ours && port.value() >= context_.exchange.ports()) return;
    outbound_.answers({ours ? Incarnation() : lane.incarnation, port}).push_back(std::move(answer));
}

void WorkerRouter::on_answer(const GroupAnswer& routed) {
    const Answer& answer = routed.answer;
    const auto lanes = lanes_.find(routed.group);
    const bool ours = answer.lane.lane_class != LaneClass::Leader && lanes != lanes_.end();
    if (!ours) return;
    const auto& known = lanes->second[static_cast<std::size_t>(answer.lane.lane_class)];
    if (known == nullptr || known->lane() != answer.lane) return;
    LaneClient& client = *known;
    if (answer.code == AnswerCode::Gap) {
        client.gap(answer.number, outbound_.commands(routed.group));
        return;
    }
    // Nothing was applied, and nothing of this start will be: it has to end.
    if (answer.code == AnswerCode::Fenced) return;
    const auto token = client.answered(answer.number);
    if (client.behind()) client.go_on(outbound_.commands(routed.group));
    if (!token) return;
    const uint64_t rest = *token & ((uint64_t{1} << 56) - 1);
    const ShardId shard(static_cast<uint32_t>(rest >> 32));
    switch (static_cast<LaneUser>(*token >> 56)) {
        case LaneUser::Owner:
            owner_.on_command(rest, answer);
            return;
        case LaneUser::Routes:
            shard_runner(shard)->route_answered(static_cast<uint32_t>(rest));
            return;
        case LaneUser::HandOver:
            shard_runner(shard)->hand_over_answered(static_cast<uint32_t>(rest));
            return;
        case LaneUser::Group:
            shard_runner(shard)->group_answered(static_cast<uint32_t>(rest), answer);
            return;
        case LaneUser::Unwatched:
            return;
        case LaneUser::NodeRoutes:
            nodes_->route_answered(
                static_cast<uint32_t>(rest),
                answer.code == AnswerCode::Applied || answer.code == AnswerCode::Duplicate);
            return;
        case LaneUser::Replay:
            on_replayed(rest, answer);
            return;
    }
}

bool WorkerRouter::match(std::string_view topic, Destinations& out, bool whole) {
    return reader_.pin().match(
        topic, out, whole ? DirectoryTable::kNoStepLimit : DirectoryTable::kMatchStepsMax);
}

Destinations WorkerRouter::destinations(std::string_view topic) {
    Destinations out;
    (void)match(topic, out, false);
    return out;
}

bool WorkerRouter::may_retain(const mqtt::MessageView& message, bool accepted) {
    if (context_.retained == nullptr) return true;
    const ShardRunner* runner = leading_shard(shard_of_topic(message.topic, context_.layout));
    if (runner == nullptr) return false;  // another node took it for a topic of another shard
    if (!accepted && runner->disk_full()) {
        note_disk_refusal();
        return false;
    }
    const int64_t now = context_.retained->load(std::memory_order_relaxed);
    const bool full = now >= 0 && static_cast<uint64_t>(now) >= context_.retained_max;
    const uint32_t user = mqtt::publishing_user(message.publisher);
    const bool user_full = context_.users != nullptr && user != 0 &&
                           context_.users->retained(user) >= context_.retained_user_max;
    // Full: only replacing is allowed.
    return !(full || user_full) || runner->has_retained(message.topic);
}

bool WorkerRouter::may_enqueue(ShardId shard) {
    if (!nodes_) return true;
    const LaneClient& waiting = lane(group_of(shard), LaneClass::Publish);
    const WorkerNodes::Unanswered groups = nodes_->unanswered(shard);
    return waiting.unanswered() + groups.publishes < kWaitingMax &&
           waiting.bytes() + groups.bytes < kWaitingBytesMax;
}

void WorkerRouter::enqueue(ShardId shard, uint64_t token, const Enqueue& body, ShardId of) {
    const GroupId group = group_of(shard);
    CommandParcel& out = outbound_.leader(group).commands;
    std::optional<SourceFence> fence;
    if (nodes_) fence = SourceFence{of, nodes_->term_of(of)};
    const bool sent = lane(group, LaneClass::Publish)
                          .submit(lane_token(LaneUser::Owner, token), fence, body, out);
    ASSERT(sent, "a worker's lane has no bound of its own");
}

bool WorkerRouter::to_node(Incarnation node, uint64_t token, const SharedBytes& flat,
                           const OutboxSource* source, ShardId of) {
    return nodes_ && nodes_->to_node(node, token, flat, source, of);
}

void WorkerRouter::pass_on(Incarnation node, std::string_view run, ShardId of) {
    if (nodes_) nodes_->pass_on(node, run, of);
}

bool WorkerRouter::owns(ShardId of) {
    return !nodes_ || nodes_->owns(of);
}

bool WorkerRouter::first_time(const OutboxSource& source) {
    return !nodes_ || nodes_->first_time(source);
}

bool WorkerRouter::refusals_last(ShardId shard) {
    // Also on a full disk: the command that records a refusal carries no payload.
    return nodes_ && has(Feature::LastingRefusal) && leading_shard(shard) != nullptr;
}

void WorkerRouter::retain(ShardId shard, uint64_t token, const Retain& body) {
    std::optional<SourceFence> fence;
    if (nodes_) fence = SourceFence{shard, nodes_->term_of(shard)};
    submit(group_of(shard), LaneClass::Publish, lane_token(LaneUser::Owner, token), fence, body);
}

void WorkerRouter::to_group(const GroupRoute& group, Ticket ticket, const SharedBytes& flat,
                            const OutboxSource* source) {
    GroupPublish publish{local_port(outbound_.self()), group, ticket, flat, std::nullopt};
    if (source != nullptr) publish.source = *source;
    if (nodes_) return nodes_->to_group(publish);
    if (ticket == 0 && !outbound_.admit(group_of(group.shard), flat.size())) return;
    outbound_.leader(group_of(group.shard)).groups.push_back(std::move(publish));
}

// Parcels within a node do not get lost, so its own loops have nothing to filter.
void WorkerRouter::to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message,
                           const OutboxSource* /*source*/) {
    if (ticket == 0 && !outbound_.admit(loop, message.payload.size())) return;
    outbound_.loop(loop).publishes.add(ticket, 0, message);
}

bool WorkerRouter::to_live(ShardId shard, uint64_t token, const mqtt::MessageView& message) {
    // The sequencer's retained messages have waited for older pages already.
    const bool sequenced = sequencer_ && sequencer_->distributing();
    if (const auto replay = replay_to(shard); replay != replays_.end() && !sequenced) {
        return wait_for(replay->second, token, message);
    }
    send_live(shard, owner_term(message.topic), message);
    return false;
}

Term WorkerRouter::owner_term(std::string_view topic) const {
    return nodes_ ? nodes_->term_of(shard_of_topic(topic, context_.layout)) : Term();
}

void WorkerRouter::send_live(ShardId shard, Term owner, const mqtt::MessageView& message) {
    if (nodes_) return nodes_->relay().to_sessions(shard, owner, message);
    const GroupId group = group_of(shard);
    if (!outbound_.admit(group, message.payload.size())) return;
    outbound_.leader(group).live.add(live_ticket({shard, owner}), 0, message);
}

bool WorkerRouter::probe(ShardId shard, uint64_t token) {
    if (const auto replay = replay_to(shard); replay != replays_.end()) {
        replay->second.behind.push_back({token, {}, {}});
    } else {
        nodes_->relay().probe(shard, token);
    }
    return true;
}

bool WorkerRouter::probe(Incarnation node, ShardId of, uint64_t token) {
    return nodes_->probe(node, of, token);
}

void WorkerRouter::receipt(PortRef loop, const Receipt& given) {
    nodes_->relay().receipt(loop, given);
}

bool WorkerRouter::holds_qos0(ShardId shard) const {
    return behind_replays_ > 0 || nodes_->holds_qos0(shard);
}

void WorkerRouter::answer(PortRef asker, const TakenBatch::Taken& taken) {
    if (asker == WorkerNodes::kStreams) return nodes_->distributed(taken);
    if (sequencer_ && sequencer_->defer(asker, taken, next_replay_)) return;
    outbound_.taken(asker).push_back(taken);
}

void WorkerRouter::answer(const HandOverDone& done) {
    outbound_.leader(group_of(done.source)).done.push_back(done);
}

}  // namespace quorate::cluster
