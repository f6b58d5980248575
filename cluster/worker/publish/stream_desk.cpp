#include "cluster/worker/publish/stream_desk.h"

#include <algorithm>
#include <utility>

#include "cluster/stream/flat_run.h"
#include "proto/base/assert.h"

namespace quorate::cluster {

void StreamDesk::lead(ShardId shard, Term term) {
    follow(shard);
    Shard& led = shards_[shard];
    led.acceptor.lead(term);
    led.gate.lead(term);
    led.gate.first_entry_applied(term);
}

void StreamDesk::follow(ShardId shard) {
    const auto found = shards_.find(shard);
    if (found == shards_.end()) return;
    for (const Held& held : found->second.held)
        drop(held.run);
    shards_.erase(found);
    std::erase_if(open_, [shard](const auto& entry) { return entry.second.answer.shard == shard; });
}

void StreamDesk::arrived(const PortRef& from, const StreamName& name, const StreamParcel& parcel,
                         bool may_act, bool witnessed) {
    const auto found = shards_.find(parcel.shard);
    if (found == shards_.end()) {
        for (const StreamItem& item : parcel.items) {
            if (item.number == 0) drop(item.message);
        }
        // Not led here, or not yet: the loop looks for the owner again.
        if (parcel.begin)
            return refuse(from, parcel.shard, parcel.begin->attempt, parcel.begin->first);
        if (parcel.items.empty()) return;
        const StreamItem& first = parcel.items.front();
        return refuse(from, parcel.shard, first.attempt, first.number);
    }
    Shard& shard = found->second;
    const bool begins = may_act && shard.gate.accepts();
    if (parcel.begin && shard.acceptor.begin(name, *parcel.begin, begins) == Acceptance::Refuse) {
        refuse(from, parcel.shard, parcel.begin->attempt, parcel.begin->first);
    }
    std::optional<uint32_t> refused;
    for (const StreamItem& item : parcel.items) {
        // What the gate has no room for is not accepted either: nothing later overtakes it.
        switch (shard.acceptor.item(name, item, may_act && shard.gate.accepts())) {
            case Acceptance::Accept:
                take(from, name, parcel.shard, shard, item, witnessed);
                break;
            case Acceptance::Refuse:
                if (refused != item.attempt) refuse(from, parcel.shard, item.attempt, item.number);
                refused = item.attempt;
                break;
            case Acceptance::Ignore:
                if (item.number == 0) drop(item.message);
                break;
        }
    }
}

void StreamDesk::arrived(const PortRef& from, const Receipt& request) {
    if (holds_qos0(request.shard)) {
        shards_.at(request.shard).held.back().receipts.emplace_back(from, request);
    } else {
        host_.request_receipt(from, request);
    }
}

bool StreamDesk::holds_qos0(ShardId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && !found->second.held.empty();
}

void StreamDesk::drop(const SharedBytes& run) {
    const std::size_t messages = messages_in(run.text());
    dropped_ += messages;
    host_.count_lost(messages);
}

void StreamDesk::take(const PortRef& from, const StreamName& name, ShardId id, Shard& shard,
                      const StreamItem& item, bool witnessed) {
    if (item.number == 0) return take_qos0(shard, item.message);
    const auto message = mqtt::decode_message(item.message.text());
    if (!message) return;  // of another node: judged by the codec
    StreamPublish publish;
    publish.message = *message;
    publish.token = next_token_;
    publish.from = name.incarnation;
    Open& open = admit(id, shard, witnessed);
    open.loop = from;
    open.answer.attempt = item.attempt;
    open.answer.number = item.number;
    publish.source = source_of(name, id, item);
    publish.overtaken = item.overtaken;
    // Retained QoS 0 waits for no lease, and must not overtake what does.
    if (message->qos == mqtt::QoS::AtMostOnce) send_held(shard, next_round_);
    host_.distribute(publish);
    distributing_.reset();
}

StreamDesk::Open& StreamDesk::admit(ShardId id, Shard& shard, bool witnessed) {
    // QoS 0 that waits has a round coming, and no later item is answered before it has left.
    const bool by_witness = shard.held.empty();
    const uint64_t token = next_token_++;
    const bool opened = shard.gate.open(token, witnessed && by_witness);
    ASSERT(opened, "the gate was asked before the item was accepted");
    if (by_witness && !witnessed) distributing_ = id;
    Open& open = open_[token];
    open.answer.shard = id;
    return open;
}

std::optional<ShardId> StreamDesk::wants_witness() const {
    if (!distributing_) return std::nullopt;
    const auto found = shards_.find(*distributing_);
    const bool wanted =
        found != shards_.end() && found->second.gate.wants_confirmation(next_token_ - 1);
    return wanted ? distributing_ : std::nullopt;
}

uint64_t StreamDesk::await_witness() {
    const uint64_t token = next_token_ - 1;
    if (const auto shard = std::exchange(distributing_, std::nullopt))
        shards_.at(*shard).gate.await_witness(token);
    return token;
}

void StreamDesk::witnessed(ShardId shard, uint64_t token) {
    const auto found = shards_.find(shard);
    if (found == shards_.end() || token >= next_token_) return;
    std::vector<uint64_t> answers;
    found->second.gate.witnessed(token, answers);
    send(answers);
}

void StreamDesk::committed(uint64_t token) {
    const auto found = open_.find(token);
    // As in admit(), QoS 0 that waits for a round has to leave first.
    if (found != open_.end() && !holds_qos0(found->second.answer.shard))
        witnessed(found->second.answer.shard, token);
}

void StreamDesk::take_qos0(Shard& shard, const SharedBytes& run) {
    const Time now = host_.now();
    shard.lease_wanted = shard.lease_wanted || now + kLeaderLease / 2 >= shard.lease_until;
    if (shard.held.empty() && shard.gate.may_send_qos0(shard.lease_until, now)) {
        return host_.pass_on(run.text());
    }
    const bool full = shard.held.size() >= kQos0RunsMax ||
                      (!shard.held.empty() && shard.held_bytes >= kQos0BytesMax);
    if (full) {
        drop(run);
        return;
    }
    shard.held_bytes += run.size();
    shard.held.push_back({run, next_round_});
}

void StreamDesk::send_held(Shard& shard, uint64_t round) {
    for (; !shard.held.empty() && shard.held.front().round <= round; shard.held.pop_front()) {
        shard.held_bytes -= shard.held.front().run.size();
        host_.pass_on(shard.held.front().run.text());
        for (const auto& [loop, request] : shard.held.front().receipts)
            host_.request_receipt(loop, request);
    }
}

bool StreamDesk::arrived(const HandOver& item, bool witnessed) {
    const ShardId id = item.source.stream.target.shard;
    const auto found = shards_.find(id);
    if (found == shards_.end() || !found->second.gate.accepts()) return false;
    const uint64_t token = next_token_;
    Open& open = admit(id, found->second, witnessed);
    open.hand_over = {item.source.stream.source, item.source.stream.target, item.source.number};
    // What a client has published is in an outbox only at QoS 2.
    const auto message = mqtt::decode_message(item.message.text());
    open.hand_over->unhurried = message && message->qos != mqtt::QoS::ExactlyOnce;
    host_.hand_over(item, token);
    distributing_.reset();
    return true;
}

void StreamDesk::done(uint64_t token, uint32_t receivers, mqtt::ReasonCode code, uint16_t hold_ms) {
    const auto found = open_.find(token);
    if (found == open_.end()) return;
    found->second.answer.receivers = receivers;
    found->second.answer.code = code;
    found->second.answer.hold_ms = hold_ms;
    if (found->second.hand_over) found->second.hand_over->hold_ms = hold_ms;
    std::vector<uint64_t> answers;
    shards_.at(found->second.answer.shard).gate.complete(token, answers);
    send(answers);
}

void StreamDesk::stale(ShardId shard, Term term) {
    const auto found = shards_.find(shard);
    if (found != shards_.end() && found->second.gate.term() == term) found->second.gate.stale();
}

void StreamDesk::round(ShardId shard, uint64_t round, bool confirmed) {
    const auto found = shards_.find(shard);
    if (found == shards_.end()) return;
    Shard& led = found->second;
    const auto begun = led.rounds.find(round);
    const Time at = begun == led.rounds.end() ? Time{0} : begun->second;
    if (begun != led.rounds.end()) led.rounds.erase(begun);
    if (!confirmed) return led.gate.round_failed(round);
    led.lease_until = std::max(led.lease_until, at + Time(kLeaderLease));
    if (!led.held.empty() && host_.may_act(shard) && led.gate.may_send_qos0(led.lease_until, at)) {
        // A round that took longer than a lease lasts still vouches for what came before it.
        const bool leased = led.gate.may_send_qos0(led.lease_until, host_.now());
        send_held(led, leased ? next_round_ : round);
    }
    std::vector<uint64_t> answers;
    led.gate.round_confirmed(round, answers);
    send(answers);
}

void StreamDesk::end_turn() {
    for (auto& [id, shard] : shards_) {
        const bool waited_for = shard.gate.wants_round();
        // What waits for the tables too asks for no round before they may be used.
        const bool waits = !shard.held.empty() && host_.may_act(id);
        shard.lease_wanted = shard.lease_wanted || waits;
        const bool lease = shard.lease_wanted && shard.rounds.empty();
        if (!waited_for && !lease) continue;
        const uint64_t round = next_round_++;
        const Time now = host_.now();
        if (!host_.confirm(id, round)) continue;
        shard.rounds.emplace(round, now);
        shard.lease_wanted = false;
        if (waited_for) shard.gate.round_begun(round);
    }
}

void StreamDesk::down(Incarnation incarnation) {
    for (auto& [id, shard] : shards_)
        shard.acceptor.down(incarnation);
}

void StreamDesk::send(const std::vector<uint64_t>& tokens) {
    for (const uint64_t token : tokens) {
        const auto found = open_.find(token);
        if (found == open_.end()) continue;
        const Open open = std::move(found->second);
        open_.erase(found);
        if (open.hand_over) {
            host_.answer(*open.hand_over);
        } else {
            host_.answer(open.loop, open.answer);
        }
    }
}

void StreamDesk::refuse(const PortRef& to, ShardId shard, uint32_t attempt, uint64_t from) {
    StreamAnswer answer;
    answer.shard = shard;
    answer.attempt = attempt;
    answer.refused = true;
    answer.number = from;
    host_.answer(to, answer);
}

}  // namespace quorate::cluster
