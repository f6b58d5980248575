#include "cluster/port/node_loop_port.h"

#include <algorithm>
#include <bit>
#include <map>
#include <utility>

#include "cluster/exchange/live_ticket.h"
#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

NodeLoopPort::NodeLoopPort(const Context& context, LoopSink& sink)
    : context_(context),
      sink_(sink),
      outbound_(context.exchange, context.exchange.port_of(context.loop), context.others),
      reader_(context.directory.reader(outbound_.self().value())),
      in_streams_({context.credit.publishes_max, context.credit.bytes_max}),
      at_workers_({context.credit.publishes_max, context.credit.bytes_max}),
      at_loops_(context.exchange.loops(),
                Credit({context.credit.loop_publishes_max, context.credit.loop_bytes_max})) {
    lanes_.resize(context.layout.shards);
    if (context.others != nullptr) {
        places_.resize(context.layout.shards);
        streams_.resize(context.layout.shards);
        pauses_.emplace(context.others->leaders);
        shared_.emplace(context.layout.shards,
                        static_cast<SharedFilter::Outcome>(SharedAck::Kind::Settled));
    }
}

WorkerId NodeLoopPort::worker_of(ShardId shard) const {
    return WorkerId(static_cast<uint16_t>(group_of(shard).value() % context_.workers));
}

LaneClient& NodeLoopPort::lane(ShardId shard) {
    auto& client = lanes_[shard.value()];
    if (client == nullptr) {
        const Lane lane{context_.incarnation, outbound_.self().value(), LaneClass::Control};
        client = std::make_unique<LaneClient>(group_of(shard), lane);
    }
    return *client;
}

bool NodeLoopPort::command(ShardId shard, uint64_t token, const CommandBody& body) {
    return lane(shard).submit(token, std::nullopt, body,
                              outbound_.leader(group_of(shard)).commands);
}

void NodeLoopPort::give_up(std::vector<uint64_t> tokens) {
    std::ranges::sort(tokens);
    for (const auto& lane : lanes_) {
        if (lane != nullptr) lane->give_up(tokens);
    }
}

bool NodeLoopPort::take_credit(std::size_t bytes) {
    if (!at_workers_.take(bytes)) {
        refused_ = true;
        return false;
    }
    outstanding_.push_back(bytes);
    return true;
}

// Answers come roughly in the order of the publishes; which one is paid back first does not matter.
void NodeLoopPort::return_credit() {
    if (outstanding_.empty()) return;
    at_workers_.answered({1, outstanding_.front()});
    outstanding_.pop_front();
}

bool NodeLoopPort::publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                                    bool skip_loops) {
    if (owner_distributes()) return into_stream(ticket, message);
    if (!take_credit(message.payload.size() + message.topic.size())) return false;
    const GroupId group = group_of(shard_of_topic(message.topic, context_.layout));
    outbound_.leader(group).owned.add(ticket, skip_loops ? WorkerParcel::kSkipLoops : 0, message);
    return true;
}

bool NodeLoopPort::publish_in_order(WorkerId via, Ticket ticket, const mqtt::MessageView& message,
                                    bool skip_loops) {
    if (!take_credit(message.payload.size() + message.topic.size())) return false;
    const uint8_t skip = skip_loops ? WorkerParcel::kSkipLoops : 0;
    outbound_.worker(via).owned.add(ticket, WorkerParcel::kInOrder | skip, message);
    // The publisher's previous message may be in this turn's parcel for another worker.
    if (!skip_loops) outbound_.post_atomically();
    return true;
}

void NodeLoopPort::query_outbox(const OutboxQuery& query) {
    outbound_.leader(group_of(query.shard)).outbox_queries.push_back(query);
}

void NodeLoopPort::publish_to_shard(ShardId shard, const mqtt::MessageView& message) {
    const GroupId group = group_of(shard);
    if (!outbound_.admit(group, message.payload.size())) return;
    outbound_.leader(group).live.add(live_ticket({shard, {}}), 0, message);
}

bool NodeLoopPort::publish_to_group(const GroupRoute& group, Ticket ticket,
                                    const mqtt::MessageView& message) {
    if (ticket != 0 && !take_credit(message.payload.size() + message.topic.size())) return false;
    const GroupId leads = group_of(group.shard);
    if (ticket == 0 && !outbound_.admit(leads, message.payload.size())) return true;
    outbound_.leader(leads).group_batch.add(group, ticket, message);
    return true;
}

void NodeLoopPort::publish_to_loop(LoopId loop, Ticket ticket, const mqtt::MessageView& message) {
    if (ticket != 0) {
        at_loops_[loop.value()].use(message.payload.size() + message.topic.size());
    } else if (!outbound_.admit(loop, message.payload.size())) {
        return;
    }
    outbound_.loop(loop).publishes.add(ticket, 0, message);
}

bool NodeLoopPort::loops_ready(uint64_t loops) {
    for (; loops != 0; loops &= loops - 1) {
        if (!at_loops_[static_cast<std::size_t>(std::countr_zero(loops))].covers(1)) {
            refused_ = true;
            return false;
        }
    }
    return true;
}

void NodeLoopPort::return_loop_credit(LoopId loop, std::size_t answers) {
    Credit& there = at_loops_[loop.value()];
    const CreditAmount used = there.used();
    if (used.items > 0) there.answered({answers, used.bytes / used.items * answers});
}

bool NodeLoopPort::relaxed() const {
    return in_streams_.relaxed() && at_workers_.relaxed() &&
           std::ranges::all_of(at_loops_, &Credit::relaxed);
}

void NodeLoopPort::taken(PortRef port, const TakenBatch::Taken& taken) {
    outbound_.taken(port).push_back(taken);
}

void NodeLoopPort::want(const Want& want) {
    outbound_.leader(group_of(want.shard)).wants.push_back(want);
}

void NodeLoopPort::shared_ack(const SharedAck& ack) {
    SharedAck told = ack;
    if (shared_ && ack.kind != SharedAck::Kind::Room) {
        const auto outcome = static_cast<SharedFilter::Outcome>(ack.kind);
        const auto asker = shared_->settled(ack.ticket, outcome);
        if (!asker) return;
        told.ticket = asker->ticket;
        told.term = asker->term;
    }
    outbound_.leader(group_of(ack.shard)).shared_acks.push_back(told);
}

void NodeLoopPort::retained(const RetainedQuery& query) {
    const ShardId first = query.durable ? query.durable->shard : query.at.shard;
    auto& queries = outbound_.leader(group_of(first)).retained;
    queries.push_back(query);
    queries.back().from = local_port(outbound_.self());
}

std::optional<ShardId> NodeLoopPort::next_retained(ShardId from) {
    for (std::size_t shard = from.value(); shard < context_.retained_in.size(); ++shard) {
        if (context_.retained_in[shard].load() > 0) return ShardId(static_cast<uint32_t>(shard));
    }
    return std::nullopt;
}

void NodeLoopPort::loop_route(std::string_view filter, bool add, uint64_t token) {
    DirectoryOp op;
    op.kind = add ? DirectoryOp::Kind::AddLoop : DirectoryOp::Kind::RemoveLoop;
    op.filter = filter;
    op.loop = context_.loop;
    route_ops_.push_back(std::move(op));
    // Among other nodes one for each op.
    if (owner_distributes() || token != 0) route_tokens_.push_back(token);
}

bool NodeLoopPort::match(std::string_view topic, Destinations& out) {
    return reader_.pin().match(topic, out);
}

uint64_t NodeLoopPort::table_version() {
    reader_.pin();
    return reader_.version();
}

// Before the turn's own commands are staged: those follow what they were numbered after.
void NodeLoopPort::follow_leaders() {
    const uint64_t changes = outbound_.leader_changes();
    if (changes == leader_changes_) return;
    leader_changes_ = changes;
    for (std::size_t shard = 0; shard < lanes_.size(); ++shard) {
        const ShardId id(static_cast<uint32_t>(shard));
        const GroupId group = group_of(id);
        const Leaders::Place place = outbound_.leader_place(group);
        if (place == places_[shard] || place.node == NodeId()) continue;
        places_[shard] = place;
        if (lanes_[shard] != nullptr && lanes_[shard]->moved(place)) {
            lanes_[shard]->resend(outbound_.commands(group));
        }
        if (const auto& stream = streams_[shard]; stream != nullptr) {
            const bool begun = stream->items.open() || stream->items.unanswered() > 0;
            stream->items.broken();
            stream->begin_at = {};
            if (begun) begin(id, *stream);
        }
        sink_.on_moved(id);
    }
}

void NodeLoopPort::keep_answered(PublishBatch& batch) {
    PublishBatch kept;
    kept.from = batch.from;
    batch.for_each([&](Ticket ticket, uint8_t flags, const auto& message) {
        if (ticket != 0) return kept.add(ticket, flags, message);
        context_.exchange.count_drop();
    });
    batch = std::move(kept);
}

bool NodeLoopPort::give_messages(Waiting& waiting, std::chrono::nanoseconds now) {
    LoopParcel& parcel = *waiting.parcel;
    if (now - waiting.since > context_.qos0_wait) {
        waiting.since = std::chrono::nanoseconds::max();  // once
        const uint64_t bytes = parcel.message_bytes();
        keep_answered(parcel.publishes);
        context_.exchange.done(outbound_.self(), bytes - parcel.message_bytes());
    }
    for (const RetainedPage& page : std::exchange(parcel.retained, {}))
        sink_.on_retained(page);
    if (parcel.publishes.count > 0 && !sink_.on_publishes(parcel.publishes)) return false;
    if (parcel.deliveries.count > 0) sink_.on_deliveries(parcel.deliveries);
    for (const SharedDelivery& delivery : parcel.shared)
        on_shared(delivery);
    context_.exchange.done(outbound_.self(), parcel.message_bytes());
    return true;
}

void NodeLoopPort::give_answers(const LoopParcel& parcel) {
    if (!parcel.taken.taken.empty()) {
        const std::size_t answers = parcel.taken.taken.size();
        const PortRef from = parcel.from;
        if (from.local() && context_.exchange.is_loop(from.port)) {
            return_loop_credit(context_.exchange.loop_at(from.port), answers);
        } else {
            for (std::size_t i = 0; i < answers; ++i)
                return_credit();
        }
        sink_.on_taken(parcel.taken);
    }
    for (const StreamAnswer& answer : parcel.stream_answers)
        on_stream_answer(answer);
    for (const GroupAnswer& answer : parcel.answers)
        on_answer(answer);
    // After the answers: a connection that was attached in the same turn is known by then.
    for (const LetGoRequest& request : parcel.let_go)
        sink_.on_let_go(request);
    for (const BacklogNotice& notice : parcel.backlogs)
        sink_.on_backlog(notice);
    for (const uint64_t token : parcel.shown)
        sink_.on_shown(token);
    for (const Receipt& receipt : parcel.receipts)
        sink_.on_receipt(receipt.token);
    for (const OutboxReport& report : parcel.outbox_reports)
        sink_.on_outbox(report);
    for (const TransferNotice& notice : parcel.transfer_notices)
        on_notice(parcel.from, notice);
}

void NodeLoopPort::give_up_held() {
    const auto now = context_.others->clock.now();
    if (!idle_since_) idle_since_ = now;
    const bool any = std::ranges::any_of(
        held_, [](const Waiting& held) { return held.parcel->publishes.count > 0; });
    if (!any || now - *idle_since_ < context_.publish_timeout) return;
    sink_.end_memory_sessions();
    for (const Waiting& waiting : held_) {
        LoopParcel& held = *waiting.parcel;
        const uint64_t bytes = held.message_bytes();
        const PublishBatch given_up = std::exchange(held.publishes, {});
        given_up.for_each([&](Ticket ticket, uint8_t /*flags*/, const auto& /*message*/) {
            if (ticket != 0) taken(given_up.from, {ticket, 0, mqtt::ReasonCode::Success});
        });
        context_.exchange.done(outbound_.self(), bytes - held.message_bytes());
    }
}

void NodeLoopPort::receive() {
    // In this order: whoever has sent what arrived is known to lead, and what an earlier leader was
    // asked for is asked for again before anything older than that comes.
    context_.exchange.mailbox(context_.loop).take(mail_);
    const auto now =
        context_.others != nullptr ? context_.others->clock.now() : SystemClock().now();
    for (std::unique_ptr<LoopParcel>& parcel : mail_)
        arrived_.push_back({std::move(parcel), now});
    mail_.clear();
    follow_leaders();
    const bool act = may_act();
    bool time = true;
    if (act) {
        if (std::exchange(idle_since_, std::nullopt)) {
            for (Waiting& held : held_)
                held.since = now;
        }
        while (!held_.empty() && (time = give_messages(held_.front(), now)))
            held_.pop_front();
    }
    for (; time && !arrived_.empty(); arrived_.pop_front()) {
        LoopParcel& parcel = *arrived_.front().parcel;
        if (!act) {
            hold(parcel);
        } else if (!give_messages(arrived_.front(), now)) {
            break;
        }
        give_answers(parcel);
    }
    if (!act) give_up_held();
    if (owner_distributes()) look_after_streams();
    const auto place_of = [this](ShardId shard) { return places_[shard.value()]; };
    if (pauses_ && pauses_->expire(now, place_of)) sink_.on_credit();
    if (refused_ && relaxed()) {
        refused_ = false;
        sink_.on_credit();
    }
}

void NodeLoopPort::on_answer(const GroupAnswer& routed) {
    const auto shard = shard_of_group(routed.group);
    if (!shard || shard->value() >= lanes_.size()) return;
    LaneClient& client = lane(*shard);
    if (routed.answer.code == AnswerCode::Gap) {
        client.gap(routed.answer.number, outbound_.commands(routed.group));
        return;
    }
    // Nothing was applied, and nothing of this start will be: told "committed", a PUBREL would
    // leave for what the next connection is sent again.
    if (routed.answer.code == AnswerCode::Fenced) return;
    const bool was_full = client.full();
    if (const auto token = client.answered(routed.answer.number)) {
        sink_.on_answer(*token, routed.answer);
    }
    if (client.behind()) client.go_on(outbound_.commands(routed.group));
    if (was_full && !client.full()) sink_.on_credit();
}

void NodeLoopPort::send_routes() {
    if (route_ops_.empty()) return;
    Exchange& exchange = context_.exchange;
    if (!owner_distributes()) {
        auto parcel = std::make_unique<LoopParcel>();
        parcel->from = local_port(outbound_.self());
        parcel->shown = std::exchange(route_tokens_, {});
        context_.directory.change(
            std::exchange(route_ops_, {}),
            [&exchange, loop = context_.loop, held = std::move(parcel)]() mutable {
                if (!held->shown.empty()) exchange.post(loop, std::move(held));
            });
        return;
    }
    // First this node's own threads, then the node's routes.
    std::map<uint16_t, std::unique_ptr<WorkerParcel>> parcels;
    for (std::size_t i = 0; i < route_ops_.size(); ++i) {
        const DirectoryOp& op = route_ops_[i];
        const auto shard = shard_of_filter(op.filter, context_.layout);
        const WorkerId worker = exchange.worker_of(shard ? group_of(*shard) : kWildcardsGroup);
        auto& parcel = parcels[worker.value()];
        if (parcel == nullptr) {
            parcel = std::make_unique<WorkerParcel>();
            parcel->from = local_port(outbound_.self());
        }
        const bool add = op.kind == DirectoryOp::Kind::AddLoop;
        parcel->node_routes.push_back({context_.loop, op.filter, add, route_tokens_[i]});
    }
    route_tokens_.clear();
    context_.directory.change(std::exchange(route_ops_, {}),
                              [&exchange, held = std::move(parcels)]() mutable {
                                  for (auto& [worker, parcel] : held)
                                      exchange.post(WorkerId(worker), std::move(parcel));
                              });
}

void NodeLoopPort::flush() {
    send_routes();
    const bool waited = std::exchange(streams_wait_, !may_act());
    if (waited && !streams_wait_) begin_waiting_streams();
    if (!streams_wait_) send_streams();
    send_markers();
    outbound_.flush();
    reader_.unpin();
}

}  // namespace quorate::cluster
