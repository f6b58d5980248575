#include "cluster/port/port_base.h"

#include <algorithm>
#include <utility>

#include "cluster/group/group_ids.h"

namespace quorate::cluster {

PortBase::PortBase(const Context& context, LoopSink& sink)
    : context_(context),
      sink_(sink),
      outbound_(context.exchange, context.exchange.port_of(context.loop), context.others),
      reader_(context.directory.reader(outbound_.self().value())),
      lanes_(context.layout.shards) {}

WorkerId PortBase::worker_of(ShardId shard) const {
    return WorkerId(static_cast<uint16_t>(group_of(shard).value() % context_.workers));
}

LaneClient& PortBase::lane(ShardId shard) {
    auto& client = lanes_[shard.value()];
    if (client == nullptr) {
        const Lane lane{context_.incarnation, outbound_.self().value(), LaneClass::Control};
        client = std::make_unique<LaneClient>(group_of(shard), lane, context_.credit.lane);
    }
    return *client;
}

bool PortBase::command(ShardId shard, uint64_t token, const CommandBody& body) {
    return lane(shard).submit(token, std::nullopt, body,
                              outbound_.leader(group_of(shard)).commands);
}

bool PortBase::lane_crowded(ShardId shard) const {
    const auto& lane = lanes_[shard.value()];
    return lane != nullptr && lane->crowded();
}

void PortBase::give_up(std::vector<uint64_t> tokens) {
    std::ranges::sort(tokens);
    for (const auto& lane : lanes_) {
        if (lane != nullptr) lane->give_up(tokens);
    }
}

void PortBase::query_outbox(const OutboxQuery& query) {
    outbound_.leader(group_of(query.shard)).outbox_queries.push_back(query);
}

void PortBase::taken(PortRef port, const TakenBatch::Taken& taken) {
    outbound_.taken(port).push_back(taken);
}

void PortBase::want(const Want& want) {
    outbound_.leader(group_of(want.shard)).wants.push_back(want);
}

void PortBase::shared_ack(const SharedAck& ack) {
    outbound_.leader(group_of(ack.shard)).shared_acks.push_back(ack);
}

void PortBase::retained(const RetainedQuery& query) {
    const ShardId first = query.durable ? query.durable->shard : query.at.shard;
    auto& queries = outbound_.leader(group_of(first)).retained;
    queries.push_back(query);
    queries.back().from = local_port(outbound_.self());
}

void PortBase::history(ShardId shard, uint64_t token, const HistoryQuery& query) {
    outbound_.leader(group_of(shard)).history_requests.push_back({shard, token, query});
}

std::optional<ShardId> PortBase::next_retained(ShardId from) {
    for (std::size_t shard = from.value(); shard < context_.retained_in.size(); ++shard) {
        if (context_.retained_in[shard].load() > 0) return ShardId(static_cast<uint32_t>(shard));
    }
    return std::nullopt;
}

void PortBase::loop_route(std::string_view filter, bool add, uint64_t token) {
    DirectoryOp op;
    op.kind = add ? DirectoryOp::Kind::AddLoop : DirectoryOp::Kind::RemoveLoop;
    op.filter = filter;
    op.loop = context_.loop;
    route_ops_.push_back(std::move(op));
    route_tokens_.push_back(token);
}

bool PortBase::match(std::string_view topic, Destinations& out) {
    return reader_.pin().match(topic, out);
}

uint64_t PortBase::table_version() {
    reader_.pin();
    return reader_.version();
}

std::chrono::nanoseconds PortBase::take_mail(const Clock& clock) {
    context_.exchange.mailbox(context_.loop).take(mail_);
    const auto now = clock.now();
    for (std::unique_ptr<LoopParcel>& parcel : mail_)
        arrived_.push_back({std::move(parcel), now});
    mail_.clear();
    return now;
}

void PortBase::keep_answered(PublishBatch& batch) {
    PublishBatch kept;
    kept.from = batch.from;
    batch.for_each([&](Ticket ticket, uint8_t flags, const auto& message) {
        if (ticket != 0) return kept.add(ticket, flags, message);
        context_.exchange.count_drop();
    });
    batch = std::move(kept);
}

bool PortBase::give_messages(Waiting& waiting, std::chrono::nanoseconds now) {
    LoopParcel& parcel = *waiting.parcel;
    if (now - waiting.since > context_.qos0_wait) {
        waiting.since = std::chrono::nanoseconds::max();  // so that this runs once per parcel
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
    for (HistoryReply& reply : parcel.history_replies)
        sink_.on_history(reply.token, reply.page);
    return true;
}

void PortBase::give_answers(const LoopParcel& parcel) {
    for (const GroupAnswer& answer : parcel.answers)
        on_answer(answer);
    // These follow the answers, so that a connection attached in the same iteration is known.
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
}

void PortBase::on_answer(const GroupAnswer& routed) {
    const auto shard = shard_of_group(routed.group);
    if (!shard || shard->value() >= lanes_.size()) return;
    LaneClient& client = lane(*shard);
    if (routed.answer.code == AnswerCode::Gap) {
        // A shard that expects a command which it had answered has lost committed entries.
        if (client.forgotten(routed.answer.number, routed.answer.expected))
            context_.exchange.note_rollback(routed.group);
        client.gap(routed.answer.number, outbound_.commands(routed.group));
        return;
    }
    // This incarnation is down, so the command will never be applied. The sink must not take it for
    // committed: it would send PUBREL for a message that the next connection gets again.
    if (routed.answer.code == AnswerCode::Fenced) return;
    const bool was_full = client.full();
    const bool was_crowded = client.crowded();
    if (const auto token = client.answered(routed.answer.number)) {
        sink_.on_answer(*token, routed.answer);
    }
    if (client.behind()) client.go_on(outbound_.commands(routed.group));
    if ((was_full && !client.full()) || (was_crowded && !client.crowded())) sink_.on_credit();
}

}  // namespace quorate::cluster
