#include "cluster/worker/publish/copy_desk.h"

#include <iterator>
#include <utility>

#include "cluster/stream/flat_run.h"

namespace quorate::cluster {
namespace {

// Of one shard's topics to one node. Loops refuse what is not answered in time and come with more,
// and a node whose leases are out answers nothing, though it is not down.
constexpr uint64_t kCopyBytesMax = uint64_t{64} << 20U;

}  // namespace

// Numbers begin anew with each term, so the sender of this node's last one stays.
bool CopyDesk::over(const SenderName& name, const CopySender& sender) const {
    const auto led = led_.find(name.from.source);
    return led != led_.end() && name.from.term < led->second && sender.unanswered() == 0;
}

void CopyDesk::lead(ShardId shard, Term term) {
    led_[shard] = term;
    std::erase_if(senders_, [this](const auto& entry) { return over(entry.first, entry.second); });
}

void CopyDesk::send(Incarnation to, uint64_t token, Copy copy) {
    const SenderName name{to, copy.fence};
    auto found = senders_.find(name);
    if (found == senders_.end())
        found = senders_.emplace(name, CopySender(CopyWindow{copies_max_, kCopyBytesMax})).first;
    if (found->second.send(token, std::move(copy))) return flush(name, found->second);
    ++refused_;
    host_.copied({token, 0, mqtt::ReasonCode::QuotaExceeded}, false, name.from);
}

void CopyDesk::pass_on(Incarnation to, const SourceFence& from, std::string_view more) {
    const SenderName name{to, from};
    std::string& run = runs_[name];
    run.append(more);
    if (run.size() >= kRunBytes) flush_run(name, run);
}

void CopyDesk::flush_run(const SenderName& name, std::string& run) {
    Copy copy;
    copy.fence = name.from;
    copy.message = SharedBytes(as_bytes(run));
    host_.send({std::move(copy), name.to});
    run.clear();
}

void CopyDesk::end_turn() {
    // Their memory is kept for as long as there is something in each turn.
    std::erase_if(runs_, [](const auto& entry) { return entry.second.empty(); });
    for (auto& [name, run] : runs_)
        flush_run(name, run);
}

void CopyDesk::flush(const SenderName& name, CopySender& sender) {
    for (Copy& copy : sender.take())
        host_.send({std::move(copy), name.to});
}

void CopyDesk::answered(const NodeCopyAnswer& answer) {
    const auto found = senders_.find({answer.at, answer.fence});
    if (found == senders_.end()) return;
    std::vector<CopySender::Done> done;
    found->second.answered(answer.number, answer.verdict, done);
    flush(found->first, found->second);
    if (over(found->first, found->second)) senders_.erase(found);
    tell(done, answer);
}

void CopyDesk::tell(const std::vector<CopySender::Done>& done, const NodeCopyAnswer& answer) {
    const auto code = answer.rejected ? mqtt::ReasonCode::QuotaExceeded : mqtt::ReasonCode::Success;
    for (const CopySender::Done& each : done)
        host_.copied({each.token, answer.receivers, code, answer.hold_ms}, each.stale,
                     answer.fence);
}

void CopyDesk::arrived(const PortRef& from, Incarnation owner, const Copy& copy) {
    if (copy.number == 0) {
        if (fence_.up(owner) && fence_.hear(copy.fence)) {
            host_.pass_to_loops(copy.message.text());
        } else {
            host_.count_lost(messages_in(copy.message.text()));
        }
        return;
    }
    const auto message = mqtt::decode_message(copy.message.text());
    if (!message) return;
    Waiting waiting;
    waiting.owner = from;
    waiting.answer.fence = copy.fence;
    waiting.answer.number = copy.number;
    if (copy.source && copy.source->stream.target.kind == OutboxTargetKind::Publisher)
        waiting.source = copy.source;
    waiting.answer.verdict = receiver_.receive({owner, copy.fence.source, copy.fence.term}, copy);
    if (waiting.answer.verdict == CopyVerdict::Queue) {
        waiting.answer.verdict = CopyVerdict::Taken;
        const uint64_t ticket = kTicketBit | next_ticket_++;
        waiting.awaited = host_.to_loops(ticket, *message, copy.source && !waiting.source);
        if (waiting.awaited > 0) {
            waiting_.emplace_hint(waiting_.end(), ticket, std::move(waiting));
            return;
        }
    } else if (waiting.answer.verdict == CopyVerdict::Taken) {
        waiting.answer.receivers = 1;  // who took it is not known any more: somebody may have
        if (waiting.source) {
            repeats_waiting_.emplace_back(kTicketBit | next_ticket_, std::move(waiting));
            return answer_repeats();
        }
    }
    host_.answer(from, waiting.answer);
}

// What was taken of a loop whose node is down is forgotten, so its publishes are taken no more.
bool CopyDesk::refuses(const OutboxSource& source) const {
    const OutboxTarget& stream = source.stream.target;
    return stream.kind == OutboxTargetKind::Publisher &&
           (!fence_.up(stream.node) || repeats_.refuses(source));
}

void CopyDesk::answer_repeats() {
    for (; !repeats_waiting_.empty(); repeats_waiting_.pop_front()) {
        auto& [ticket, repeat] = repeats_waiting_.front();
        if (!waiting_.empty() && waiting_.begin()->first < ticket) return;
        repeat.answer.rejected = refuses(*repeat.source);
        host_.answer(repeat.owner, repeat.answer);
    }
}

void CopyDesk::taken(const TakenBatch::Taken& taken) {
    const auto found = waiting_.find(taken.ticket);
    if (found == waiting_.end()) return;
    found->second.answer.receivers += taken.receivers;
    found->second.answer.hold_ms = std::max(found->second.answer.hold_ms, taken.hold_ms);
    if (taken.code != mqtt::ReasonCode::Success) found->second.answer.rejected = true;
    if (--found->second.awaited > 0) return;
    host_.answer(found->second.owner, found->second.answer);
    if (found->second.answer.rejected && found->second.source) refuse(*found->second.source);
    waiting_.erase(found);
    answer_repeats();
}

void CopyDesk::peers_changed(const PeerMap& before, const PeerMap& now) {
    for (const auto& [node, peer] : now) {
        const auto known = before.find(node);
        const Peer was = known == before.end() ? Peer{} : known->second;
        if (peer.first_up > was.first_up) {
            const Incarnation last_down(peer.first_up.value() - 1);
            fence_.down(last_down);
            receiver_.down(last_down);
        }
        if (peer == was) continue;
        const SenderName first{make_incarnation(node, 0), {}};
        for (auto at = senders_.lower_bound(first);
             at != senders_.end() && node_of(at->first.to) == node;) {
            if (at->first.to < peer.first_up) {
                std::vector<CopySender::Done> done;
                at->second.down(done);
                NodeCopyAnswer by_nobody;
                by_nobody.fence = at->first.from;
                at = senders_.erase(at);
                tell(done, by_nobody);
                continue;
            }
            if (peer.links != was.links) {
                at->second.resend();
                flush(at->first, at->second);
            }
            ++at;
        }
    }
}

}  // namespace quorate::cluster
