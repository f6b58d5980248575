#include "cluster/group/heartbeats.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "cluster/raft/message_codec.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

// Until the tick after the next has begun: all groups have asked by then.
constexpr uint32_t kAlarmTicks = 2;

bool is_beat(const raft::Message& message) {
    return std::holds_alternative<raft::Heartbeat>(message.body) ||
           std::holds_alternative<raft::HeartbeatReply>(message.body);
}

}  // namespace

void encode(std::string& out, const Beats& beats) {
    RecordWriter writer(out);
    writer.id(beats.worker);
    writer.u16(beats.workers);
    writer.u32(beats.stopped);
    std::string message;
    for (const GroupBeat& beat : beats.of_groups) {
        message.clear();
        raft::encode_message(message, beat.message);
        writer.id(beat.group);
        writer.text(message);
    }
}

std::optional<Beats> decode_beats(std::string_view bytes) {
    RecordReader reader(bytes);
    Beats beats;
    beats.worker = reader.id<WorkerId>();
    beats.workers = reader.u16();
    beats.stopped = reader.u32();
    if (reader.failed() || beats.worker.value() >= beats.workers) return std::nullopt;
    while (!reader.rest().empty()) {
        const auto group = reader.id<GroupId>();
        const auto message = raft::decode_message(reader.text());
        if (reader.failed() || !message.ok() || !is_beat(*message)) return std::nullopt;
        beats.of_groups.push_back(GroupBeat{group, *message});
    }
    return beats;
}

void Heartbeats::send(GroupId group, raft::Message message) {
    const NodeId to = is_beat(message) ? out_.node_of(message.to) : NodeId();
    if (to == NodeId()) return out_.send(group, std::move(message));
    peers_[to].gathered.push_back(GroupBeat{group, std::move(message)});
}

void Heartbeats::tick() {
    for (auto at = peers_.begin(); at != peers_.end();) {
        Peer& peer = at->second;
        if (!peer.asked_for() && peer.gathered.empty()) {
            at = peers_.erase(at);
            continue;
        }
        ++peer.unsent;
        for (Watched& worker : peer.workers) {
            worker.unheard = std::exchange(worker.asked_for, false) ? worker.unheard + 1 : 0;
            if (worker.alarm > 0) --worker.alarm;
        }
        ++at;
    }
}

bool Heartbeats::Peer::asked_for() const {
    return std::ranges::any_of(workers, &Watched::asked_for);
}

uint32_t Heartbeats::unheard(GroupId group, ReplicaId replica) {
    Peer& peer = peers_[out_.node_of(replica)];
    Watched& worker = peer.workers[group.value() % peer.workers.size()];
    worker.asked_for = true;
    return worker.alarm > 0 ? kStopped : worker.unheard;
}

void Heartbeats::flush() {
    for (auto& [node, peer] : peers_) {
        const bool due = peer.unsent >= kBeatTicks && peer.asked_for();
        if (peer.gathered.empty() && !due) continue;
        out_.send_beats(node, Beats{worker_, workers_, std::exchange(peer.gathered, {}), stopped_});
        peer.unsent = 0;
    }
    out_.flush();
}

void Heartbeats::heard(NodeId from, const Beats& beats) {
    const auto found = peers_.find(from);
    if (found == peers_.end()) return;
    std::vector<Watched>& workers = found->second.workers;
    const bool told = std::exchange(found->second.told, true);
    if (workers.size() != beats.workers) {
        // Another number of workers than it had: it was started anew.
        workers.assign(beats.workers, Watched{0, true, {}, told ? kAlarmTicks : 0});
    }
    Watched& worker = workers[beats.worker.value()];
    worker.unheard = 0;
    if (worker.stopped.value_or(beats.stopped) != beats.stopped) worker.alarm = kAlarmTicks;
    worker.stopped = beats.stopped;
}

}  // namespace quorate::cluster
