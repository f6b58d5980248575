#include "cluster/worker/publish/live_relay.h"

#include <string>

#include "cluster/exchange/live_ticket.h"
#include "cluster/group/group_ids.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

bool LiveRelay::admit(ShardId shard, uint64_t bytes) {
    const GroupId group = group_of(shard);
    const NodeId leader = others_.leaders.at(group).node;
    if (leader == others_.self)
        return outbound_.admit(outbound_.exchange().worker_of(group), bytes);
    if (leader == NodeId()) outbound_.exchange().count_lost();
    return leader != NodeId();
}

void LiveRelay::to_sessions(ShardId shard, Term term, const mqtt::MessageView& message) {
    if (paused(shard)) [[unlikely]] {
        std::string flat;
        mqtt::encode_message(flat, message);
        hold(shard, {Live{term, SharedBytes(as_bytes(flat))},
                     shard_of_topic(message.topic, layout_), flat.size()});
    } else if (others_.leaders.at(group_of(shard)).node == NodeId()) {
        outbound_.exchange().count_lost();
    } else {
        outbound_.pass_live(group_of(shard), live_ticket({shard, term}), message);
    }
}

void LiveRelay::to_group(const GroupPublish& publish) {
    const ShardId shard = publish.group.shard;
    if (paused(shard)) [[unlikely]] {
        const auto message = mqtt::decode_message(publish.message.text());
        ASSERT(message.has_value(), "a message of this process is well formed");
        hold(shard, {publish, shard_of_topic(message->topic, layout_), publish.message.size()});
    } else if (admit(shard, publish.message.size())) {
        outbound_.leader(group_of(shard)).groups.push_back(publish);
    }
}

void LiveRelay::hold(ShardId shard, Held held) {
    Exchange& exchange = outbound_.exchange();
    if (held_bytes_ > 0 && held_bytes_ + held.bytes > exchange.unread_bytes_max()) {
        exchange.count_lost();
        return;
    }
    held_bytes_ += held.bytes;
    ++held_of_[held.of];
    held_[shard].push_back(std::move(held));
}

void LiveRelay::send_held() {
    for (auto at = held_.begin(); at != held_.end();) {
        const ShardId shard = at->first;
        if (pauses_.contains(shard)) {
            ++at;
            continue;
        }
        for (const Held& held : at->second) {
            if (const auto* request = std::get_if<Receipt>(&held.what)) {
                outbound_.leader(group_of(shard)).receipts.push_back(*request);
                continue;
            }
            held_bytes_ -= held.bytes;
            if (--held_of_[held.of] == 0) held_of_.erase(held.of);
            if (const auto* live = std::get_if<Live>(&held.what)) {
                const auto message = mqtt::decode_message(live->message.text());
                ASSERT(message.has_value(), "a message kept by this process is well formed");
                to_sessions(shard, live->term, *message);
            } else {
                to_group(std::get<GroupPublish>(held.what));
            }
        }
        at = held_.erase(at);
    }
}

Ticket LiveRelay::open_probe(uint64_t token) {
    const Ticket ticket = kProbeBit | next_probe_++;
    probes_[ticket] = {token, others_.clock.now() + kReceiptWait};
    return ticket;
}

void LiveRelay::probe(ShardId shard, uint64_t token) {
    const Receipt request{shard, open_probe(token)};
    if (paused(shard)) {
        held_[shard].push_back({request, shard, 0});
    } else {
        outbound_.leader(group_of(shard)).receipts.push_back(request);
    }
}

// QoS 0 for a node enters its parcel only at the end of the iteration, and the request must follow.
void LiveRelay::probe(Incarnation node, ShardId of, uint64_t token) {
    later_.emplace_back(NodeProbe{node, {of, open_probe(token)}});
}

void LiveRelay::on_probe(const PortRef& from, const Receipt& request) {
    later_.emplace_back(Echo{from, request.token});
}

void LiveRelay::receipt(const PortRef& loop, const Receipt& answer) {
    later_.emplace_back(LoopReceipt{loop, answer});
}

bool LiveRelay::on_taken(const TakenBatch::Taken& taken) {
    if ((taken.ticket & kProbeBit) == 0) return false;
    if (const auto found = probes_.extract(taken.ticket))
        owner_.on_taken({found.mapped().token, 0, mqtt::ReasonCode::Success});
    return true;
}

void LiveRelay::on_notice(const PortRef& from, const TransferNotice& notice) {
    if (notice.step == TransferNotice::Step::Resume) {
        if (pauses_.resume(notice)) send_held();
        return;
    }
    pauses_.pause(notice, others_.leaders.at(group_of(notice.shard)), others_.clock.now());
    later_.emplace_back(
        NoticeAck{from.node, {notice.shard, notice.round, outbound_.exchange().workers()}});
}

void LiveRelay::end_turn() {
    if (pauses_.empty() && probes_.empty()) return;
    const auto now = others_.clock.now();
    const auto place_of = [this](ShardId shard) { return others_.leaders.at(group_of(shard)); };
    if (pauses_.expire(now, place_of)) send_held();
    while (!probes_.empty() && probes_.begin()->second.until <= now)
        (void)on_taken({probes_.begin()->first, 0, mqtt::ReasonCode::Success});
}

bool LiveRelay::after_flush() {
    if (later_.empty()) return false;
    for (const auto& item : later_) {
        if (const auto* echo = std::get_if<Echo>(&item)) {
            outbound_.taken(echo->to).push_back({echo->ticket, 0, mqtt::ReasonCode::Success});
        } else if (const auto* asked = std::get_if<NodeProbe>(&item)) {
            outbound_.shard_on(asked->node, asked->request.shard)
                .receipts.push_back(asked->request);
        } else if (const auto* given = std::get_if<LoopReceipt>(&item)) {
            outbound_.at(given->loop).receipts.push_back(given->answer);
        } else {
            const auto& noted = std::get<NoticeAck>(item);
            outbound_.shard_on(noted.node, noted.ack.shard).transfer_acks.push_back(noted.ack);
        }
    }
    later_.clear();
    return true;
}

}  // namespace quorate::cluster
