#include "cluster/worker/publish/transfer_drain.h"

#include <utility>

namespace quorate::cluster {

void TransferDrain::begin(ShardId shard, Term term) {
    Drain& drain = drains_[shard] = {};
    drain.notice.shard = shard;
    drain.notice.term = term;
    send(drain, Step::PausePublishes);
}

void TransferDrain::send(Drain& drain, Step step) {
    drain.notice.step = step;
    drain.notice.round = next_round_++;
    drain.until = others_.clock.now() + kStepWait;
    drain.awaited = {{others_.self, 0}};
    notices_.emplace_back(others_.self, drain.notice);
    for (const auto& [node, peer] : others_.peers.all()) {
        const bool runs = peer.running != Incarnation() && peer.running >= peer.first_up;
        if (node == others_.self || !runs) continue;
        notices_.emplace_back(node, drain.notice);
        if (!drain.silent.contains(node)) drain.awaited[node] = 0;
    }
}

bool TransferDrain::advance(ShardId shard, bool passed_on) {
    Drain& drain = drains_.at(shard);
    const Step step = drain.notice.step;
    // Loops that have stopped would never acknowledge.
    if (drain.notice.for_loops() && outbound_.exchange().loops_stopped())
        drain.awaited.erase(others_.self);
    const bool complete = drain.awaited.empty() && (passed_on || step != Step::PausePublishes);
    if (!complete && others_.clock.now() < drain.until) return false;
    if (step == Step::Confirm) return true;
    for (const auto& [node, acks] : drain.awaited)
        drain.silent.insert(node);
    send(drain, step == Step::PausePublishes ? Step::PauseLive : Step::Confirm);
    return false;
}

void TransferDrain::cancel(ShardId shard) {
    if (auto found = drains_.extract(shard)) send(found.mapped(), Step::Resume);
}

void TransferDrain::on_ack(const PortRef& from, const TransferAck& ack) {
    const auto found = drains_.find(ack.shard);
    if (found == drains_.end() || found->second.notice.round != ack.round) return;
    auto& awaited = found->second.awaited;
    const auto node = awaited.find(from.local() ? others_.self : node_of(from.node));
    if (node != awaited.end() && ++node->second >= ack.threads) awaited.erase(node);
}

bool TransferDrain::after_flush() {
    if (notices_.empty()) return false;
    for (const auto& [node, notice] : std::exchange(notices_, {})) {
        if (node == others_.self) {
            outbound_.exchange().broadcast(local_port(outbound_.self()), notice);
        } else {
            outbound_.node(node).transfer_notices.push_back(notice);
        }
    }
    return true;
}

}  // namespace quorate::cluster
