#include "cluster/port/node_loop_port.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/stream/flat_run.h"
#include "proto/base/assert.h"
#include "proto/mqtt/publish_timeout.h"

namespace quorate::cluster {
namespace {

// The filter keeps one byte, so a failure that is told again has only its cause.
constexpr unsigned kFailureCauseShift = 4;

SharedFilter::Outcome outcome_of(const SharedAck& ack) {
    return static_cast<SharedFilter::Outcome>(
        std::to_underlying(ack.kind) | std::to_underlying(ack.failure.cause) << kFailureCauseShift);
}

void set_outcome(SharedAck& ack, SharedFilter::Outcome outcome) {
    ack.kind = static_cast<SharedAck::Kind>(outcome % (1U << kFailureCauseShift));
    ack.failure.cause = static_cast<JobFailure::Cause>(outcome >> kFailureCauseShift);
}

}  // namespace

NodeLoopPort::NodeLoopPort(const Context& context, LoopSink& sink)
    : PortBase(context, sink),
      others_(*context.others),
      streams_(context.layout.shards),
      in_streams_({context.credit.publishes_max, context.credit.bytes_max}),
      pauses_(others_.leaders),
      shared_(context.layout.shards, static_cast<SharedFilter::Outcome>(SharedAck::Kind::Settled)),
      survey_(context.layout.shards),
      places_(context.layout.shards) {}

void NodeLoopPort::misused() {
    QUORATE_FATAL("in a cluster every publish goes to its owner");
}

NodeLoopPort::Stream& NodeLoopPort::stream(ShardId shard) {
    auto& found = streams_[shard.value()];
    if (found == nullptr) found = std::make_unique<Stream>();
    return *found;
}

bool NodeLoopPort::publish_to_owner(Ticket ticket, const mqtt::MessageView& message,
                                    bool /*skip_loops*/) {
    const ShardId shard = shard_of_topic(message.topic, context_.layout);
    if (pauses_.contains(shard)) return false;
    Stream& stream = this->stream(shard);
    if (!stream.items.open()) begin(shard, stream);
    if (message.qos == mqtt::QoS::AtMostOnce && !message.retain) {
        // Dropped, and counted, when the owner's thread is far behind or nobody is known to own.
        if (!outbound_.admit(group_of(shard), message.payload.size())) return true;
        if (streams_wait_) {
            context_.exchange.count_drop();
        } else if (!stream.items.add_qos0(message)) {
            context_.exchange.count_lost();
        }
        stage(shard, stream);
        return true;
    }
    const std::size_t bytes = mqtt::encoded_message_size(message);
    // A shard that does not answer leaves credit to the others.
    const bool has_its_share = stream.items.bytes() > context_.credit.bytes_max / 16 * 7;
    if (has_its_share || stream.items.full() || !in_streams_.take(PublishStream::charge(bytes))) {
        refused_ = true;
        return false;
    }
    std::string large;
    std::string& flat = bytes < kRunBytes ? flat_ : large;
    flat.clear();
    mqtt::encode_message(flat, message);
    PublishStream::Publish publish;
    publish.connection = message.publisher;
    publish.ticket = ticket;
    publish.silent = ticket == 0;
    publish.deadline =
        others_.clock.now() +
        context_.publish_timeout * mqtt::publish_timeout_factor(message.payload.size());
    publish.message = SharedBytes(as_bytes(flat));
    const bool added = stream.items.add(std::move(publish)).has_value();
    ASSERT(added, "a stream that is not full takes an item");
    used_.insert(shard);
    stage(shard, stream);
    return true;
}

void NodeLoopPort::stage(ShardId shard, Stream& stream) {
    if (std::exchange(stream.staged, true)) return;
    staged_.push_back(shard);
}

void NodeLoopPort::begin(ShardId shard, Stream& stream) {
    const GroupId group = group_of(shard);
    const Leaders::Place place = others_.leaders.at(group);
    if (place.node == NodeId() || others_.clock.now() < stream.begin_at) return;
    stream.begun_at = place;
    count_lost(stream.items.take());
    stream.items.begin(others_.leaders.term(group), has(Feature::KeptMessages));
    stage(shard, stream);
}

void NodeLoopPort::on_stream_answer(const StreamAnswer& answer) {
    if (answer.shard.value() >= streams_.size()) return;
    const auto& found = streams_[answer.shard.value()];
    if (found == nullptr) return;
    if (!answer.refused) {
        found->items.answered(answer.attempt, answer.number, answer.code, answer.receivers,
                              answer.hold_ms);
    } else if (found->items.refused(answer.attempt, answer.number)) {
        found->begin_at = others_.clock.now() + kAgain;
    }
}

void NodeLoopPort::look_after_streams() {
    const auto now = others_.clock.now();
    const bool expire = now >= next_expire_;
    if (expire) next_expire_ = now + kExpireEvery;
    TakenBatch settled;
    CreditAmount unanswered;
    for (auto at = used_.begin(); at != used_.end();) {
        Stream& stream = *streams_[at->value()];
        if (expire) stream.items.expire(now);
        for (const PublishStream::Settled& each : stream.items.take_settled()) {
            const auto code =
                each.timed_out ? mqtt::ReasonCode::ImplementationSpecificError : each.code;
            if (each.ticket != 0)
                settled.taken.push_back({each.ticket, each.receivers, code, each.hold_ms});
        }
        if (!stream.items.open()) begin(*at, stream);
        unanswered.items += stream.items.unanswered();
        unanswered.bytes += stream.items.bytes();
        at = stream.items.unanswered() == 0 ? used_.erase(at) : std::next(at);
    }
    in_streams_.set_used(unanswered);
    if (!settled.taken.empty()) sink_.on_taken(settled);
}

// What was staged before the wait may have timed out since, or its client has gone on at another
// node: sent now, it would follow newer messages.
void NodeLoopPort::begin_waiting_streams() {
    for (const ShardId shard : staged_) {
        Stream& stream = *streams_[shard.value()];
        for (const StreamItem& item : stream.items.take().items) {
            if (item.number == 0) context_.exchange.count_drop(messages_in(item.message.text()));
        }
        stream.items.broken();
        begin(shard, stream);
    }
}

void NodeLoopPort::send_streams() {
    for (const ShardId shard : std::exchange(staged_, {})) {
        Stream& stream = *streams_[shard.value()];
        stream.staged = false;
        PublishStream::Output out = stream.items.take();
        if (!out.begin && out.items.empty()) continue;
        if (others_.leaders.at(group_of(shard)).node == NodeId()) count_lost(out);
        StreamParcel parcel{shard, context_.loop, out.begin, {}};
        std::size_t bytes = 0;
        for (StreamItem& item : out.items) {
            // In parts, since an item of a link is bounded: all that is unanswered may be here.
            if (bytes >= RemoteOutbound::kParcelBytes) {
                outbound_.leader(group_of(shard)).streams.push_back(std::move(parcel));
                parcel = {shard, context_.loop, std::nullopt, {}};
                bytes = 0;
            }
            bytes += item.message.size();
            parcel.items.push_back(std::move(item));
        }
        outbound_.leader(group_of(shard)).streams.push_back(std::move(parcel));
    }
}

bool NodeLoopPort::leaders_addressed(std::vector<bool>& shards) const {
    if (staged_.empty()) return false;
    std::vector<NodeId> nodes;
    for (const ShardId shard : staged_) {
        const NodeId node = others_.leaders.at(group_of(shard)).node;
        if (std::ranges::find(nodes, node) == nodes.end()) nodes.push_back(node);
    }
    shards.resize(context_.layout.shards);
    for (uint32_t at = 0; at < context_.layout.shards; ++at) {
        const NodeId node = others_.leaders.at(group_of(ShardId(at))).node;
        shards[at] = std::ranges::find(nodes, node) != nodes.end();
    }
    return true;
}

void NodeLoopPort::count_lost(const PublishStream::Output& unsent) {
    for (const StreamItem& item : unsent.items) {
        if (item.number == 0) context_.exchange.count_lost(messages_in(item.message.text()));
    }
}

bool NodeLoopPort::request_receipt(std::string_view topic, uint64_t token) {
    const ShardId shard = shard_of_topic(topic, context_.layout);
    // Without an owner the message was dropped, and nothing has to wait for it.
    if (others_.leaders.at(group_of(shard)).node == NodeId()) return false;
    receipts_.push_back({shard, token, std::string(topic)});
    return true;
}

bool NodeLoopPort::transferring(std::string_view topic) const {
    return pauses_.contains(shard_of_topic(topic, context_.layout));
}

void NodeLoopPort::on_notice(const PortRef& from, const TransferNotice& notice) {
    if (notice.step == TransferNotice::Step::Resume) {
        if (pauses_.resume(notice)) sink_.on_credit();
        return;
    }
    if (notice.step == TransferNotice::Step::PausePublishes)
        pauses_.pause(notice, places_[notice.shard.value()], others_.clock.now());
    transfer_acks_.push_back({from.node, {notice.shard, notice.round, context_.exchange.loops()}});
}

void NodeLoopPort::send_markers() {
    for (Receipt& request : receipts_)
        outbound_.leader(group_of(request.shard)).receipts.push_back(std::move(request));
    receipts_.clear();
    for (const auto& [node, ack] : transfer_acks_)
        outbound_.shard_on(node, ack.shard).transfer_acks.push_back(ack);
    transfer_acks_.clear();
}

void NodeLoopPort::hold(LoopParcel& parcel) {
    const uint64_t bytes = parcel.message_bytes();
    LoopParcel kept;
    kept.from = parcel.from;
    Exchange& exchange = context_.exchange;
    if (exchange.unread(outbound_.self()) <= exchange.unread_bytes_max()) {
        kept.deliveries = std::move(parcel.deliveries);
    } else {
        // Of QoS 0, which nobody asks about, there is enough.
        keep_answered(parcel.publishes);
        parcel.deliveries.for_each([&](const DeliveryView& delivery) {
            if (delivery.number.value() != 0) return kept.deliveries.add(delivery);
            exchange.count_drop();
        });
    }
    kept.publishes = std::move(parcel.publishes);
    kept.retained = std::move(parcel.retained);
    kept.shared = std::move(parcel.shared);
    kept.history_replies = std::move(parcel.history_replies);
    const bool any = !kept.retained.empty() || kept.publishes.count > 0 ||
                     kept.deliveries.count > 0 || !kept.shared.empty() ||
                     !kept.history_replies.empty();
    exchange.done(outbound_.self(), bytes - kept.message_bytes());
    if (any) held_.push_back({std::make_unique<LoopParcel>(std::move(kept))});
}

void NodeLoopPort::on_shared(const SharedDelivery& delivery) {
    SharedDelivery mine = delivery;
    if (delivery.number == 0) {
        mine.qos = mqtt::QoS::AtMostOnce;
        mine.ticket = 0;
        if (!shared_.hear(delivery.shard, delivery.term)) return count_stale_qos0();
        if (delivery.source && shared_.repeats_qos0(delivery.shard, *delivery.source)) return;
        return sink_.on_shared(mine);
    }
    SharedName name{delivery.shard, delivery.term, delivery.number, delivery.done, delivery.source};
    const SharedFilter::Verdict verdict = shared_.arrived(name, delivery.ticket);
    // To be answered here: for another member.
    SharedAck ack{delivery.shard, delivery.ticket, SharedAck::Kind::Unsent, {}, delivery.term};
    switch (verdict.kind) {
        case SharedFilter::Kind::New:
            mine.ticket = verdict.ticket;
            sink_.on_shared(mine);
            return;
        case SharedFilter::Kind::Settled:
            // That there was room again has been told already: so it is not waited for.
            if (verdict.outcome != static_cast<SharedFilter::Outcome>(SharedAck::Kind::NoRoom))
                set_outcome(ack, verdict.outcome);
            break;
        case SharedFilter::Kind::Full:
            break;
        case SharedFilter::Kind::Waiting:
        case SharedFilter::Kind::Stale:
            return;
    }
    outbound_.leader(group_of(ack.shard)).shared_acks.push_back(ack);
}

void NodeLoopPort::publisher_gone(uint64_t publisher) {
    for (const ShardId shard : used_)
        streams_[shard.value()]->items.connection_gone(publisher);
}

bool NodeLoopPort::awaits_gone(uint64_t publisher) const {
    return std::ranges::any_of(used_, [&](ShardId shard) {
        return streams_[shard.value()]->items.awaits_gone(publisher);
    });
}

void NodeLoopPort::shared_ack(const SharedAck& ack) {
    SharedAck told = ack;
    if (ack.kind != SharedAck::Kind::Room) {
        const auto asker = shared_.settled(ack.ticket, outcome_of(ack));
        if (!asker) return;
        told.ticket = asker->ticket;
        told.term = asker->term;
    }
    PortBase::shared_ack(told);
}

// Before the turn's own commands are staged: those follow what they were numbered after.
void NodeLoopPort::follow_leaders() {
    const uint64_t changes = others_.leaders.changes();
    if (changes == leader_changes_) return;
    leader_changes_ = changes;
    for (std::size_t shard = 0; shard < lanes_.size(); ++shard) {
        const ShardId id(static_cast<uint32_t>(shard));
        const GroupId group = group_of(id);
        const Leaders::Place place = others_.leaders.at(group);
        if (place == places_[shard] || place.node == NodeId()) continue;
        places_[shard] = place;
        if (lanes_[shard] != nullptr && lanes_[shard]->moved(place)) {
            lanes_[shard]->resend(outbound_.commands(group));
        }
        // An attempt that began after the change has lost nothing, and another would repeat QoS 1.
        const auto& stream = streams_[shard];
        if (stream != nullptr && !(stream->items.open() && stream->begun_at == place)) {
            const bool begun = stream->items.open() || stream->items.unanswered() > 0;
            stream->items.broken();
            stream->begin_at = {};
            if (begun) begin(id, *stream);
        }
        sink_.on_moved(id);
    }
}

void NodeLoopPort::give_up_held() {
    const auto now = others_.clock.now();
    if (!idle_since_) idle_since_ = now;
    const bool any = std::ranges::any_of(
        held_, [](const Waiting& held) { return held.parcel->publishes.count > 0; });
    // Otherwise all nodes may be without leases, and ending these sessions would help nobody.
    constexpr std::chrono::seconds kSlowDiskHolds{2};
    if (!any) return;
    const auto waited = now - *idle_since_;
    if (waited < context_.publish_timeout &&
        (waited < kSlowDiskHolds || !others_.leases.disk_is_slow()))
        return;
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
    const auto now = take_mail(others_.clock);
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
        if (!parcel.taken.taken.empty()) sink_.on_taken(parcel.taken);
        for (const StreamAnswer& answer : parcel.stream_answers)
            on_stream_answer(answer);
        give_answers(parcel);
        for (const TransferNotice& notice : parcel.transfer_notices)
            on_notice(parcel.from, notice);
        for (const SurveyAnswer& answer : parcel.survey_answers)
            survey_.answered(parcel.from.local() ? others_.self : node_of(parcel.from.node),
                             answer);
    }
    if (survey_.over(now)) sink_.on_surveyed(survey_.take_result());
    if (!act) give_up_held();
    look_after_streams();
    const auto place_of = [this](ShardId shard) { return places_[shard.value()]; };
    if (pauses_.expire(now, place_of)) sink_.on_credit();
    if (refused_ && in_streams_.relaxed()) {
        refused_ = false;
        sink_.on_credit();
    }
}

void NodeLoopPort::send_routes() {
    if (route_ops_.empty()) return;
    Exchange& exchange = context_.exchange;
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

void NodeLoopPort::send_survey() {
    std::vector<Incarnation> starts{context_.incarnation};
    std::set<NodeId> nodes{others_.self};
    for (const auto& [node, peer] : others_.peers.all()) {
        if (peer.running != Incarnation() && nodes.insert(node).second)
            starts.push_back(peer.running);
    }
    const SurveyQuestion question = survey_.ask(std::move(nodes), others_.clock.now());
    for (const Incarnation start : starts)
        outbound_.shard_on(start, ShardId()).surveys.push_back(question);
}

void NodeLoopPort::flush() {
    send_routes();
    if (survey_.wants_to_ask()) send_survey();
    const bool waited = std::exchange(streams_wait_, !may_act());
    if (waited && !streams_wait_) begin_waiting_streams();
    if (!streams_wait_) send_streams();
    send_markers();
    outbound_.flush();
    reader_.unpin();
}

}  // namespace quorate::cluster
