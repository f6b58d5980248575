// The part of LinkCore that knows who may have a stream, and which are up.
#include <algorithm>
#include <mutex>
#include <utility>

#include "cluster/link/core.h"
#include "proto/base/assert.h"
#include "proto/base/log_names.h"

namespace quorate::link {

namespace {

int64_t nanoseconds_now() {
    return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

}  // namespace

LinkCore::Peer* LinkCore::find(NodeId node) const {
    const auto found = peers_.find(node);
    return found == peers_.end() ? nullptr : found->second.get();
}

// The lock prefers who shares it, and of many threads one is always writing.
std::unique_lock<std::shared_mutex> LinkCore::own_peers() {
    peers_wanted_.store(true);
    std::unique_lock lock(peers_mutex_);
    peers_wanted_.store(false);
    return lock;
}

bool LinkCore::is_member(NodeId node) const {
    const Peer* peer = find(node);
    return peer != nullptr && peer->named;
}

Known LinkCore::known(const Peer& peer, TrafficClass traffic) const {
    return {peer.member.name, peer.heard, peer.epochs_heard[index_of(traffic)],
            peer.member.first_up, peer.member.last_start};
}

Verdict LinkCore::judge_dialer(const Hello& hello, const Proof& proof) const {
    const Peer* peer = find(hello.peer.node);
    if (peer == nullptr || !peer->named) return link::judge_dialer(hello, self_, nullptr, proof);
    const Known facts = known(*peer, hello.traffic);
    return link::judge_dialer(hello, self_, &facts, proof);
}

Verdict LinkCore::judge_acceptor(const Hello& hello, NodeId wanted, const Proof& proof) const {
    const Peer* peer = find(wanted);
    ASSERT(peer != nullptr, "a line belongs to a peer");
    return link::judge_acceptor(hello, self_, wanted, known(*peer, hello.traffic), proof);
}

Verdict LinkCore::judge_question(const Hello& hello, const Proof& proof) const {
    const Peer* peer = find(hello.peer.node);
    if (peer == nullptr || !peer->named) return link::judge_question(hello, self_, nullptr, proof);
    const Known facts = known(*peer, hello.traffic);
    return link::judge_question(hello, self_, &facts, proof);
}

void LinkCore::become(Self self) {
    if (stopping_) return;
    const bool only_accepts_more = self.node == self_.node &&
                                   self.incarnation == self_.incarnation &&
                                   self.version_min < self_.version_min;
    self_ = std::move(self);
    if (!only_accepts_more) end_all(LinkEnd::Replaced);
    const TimePoint now = std::chrono::steady_clock::now();
    for (auto& [node, peer] : peers_)
        dial_soon(*peer, now);
}

void LinkCore::set_members(std::vector<Member> members) {
    if (stopping_) return;
    const TimePoint now = std::chrono::steady_clock::now();
    std::vector<NodeId> before;
    for (auto& [node, peer] : peers_) {
        if (std::exchange(peer->named, false)) before.push_back(node);
    }
    uint32_t named = 0;
    for (Member& member : members) {
        if (member.node == self_.node || member.node == NodeId()) continue;
        if (++named > options_.members_max) {
            log_.error(
                {"link_member_limit_reached", "cluster has too many members; some get no links"},
                {{"members", members.size()}, {"limit", options_.members_max}});
            break;
        }
        name_member(std::move(member), now);
    }
    for (const NodeId node : before) {
        Peer& peer = *find(node);
        if (peer.named) continue;
        for (std::size_t i = 0; i < kTrafficClasses; ++i) {
            if (peer.incoming[i] != nullptr) peer.incoming[i]->end(LinkEnd::Removed);
            if (peer.lines[i].stream) peer.lines[i].stream->end(LinkEnd::Removed);
        }
    }
    loop_.schedule(now);
}

void LinkCore::name_member(Member member, TimePoint now) {
    Peer* peer = find(member.node);
    if (peer == nullptr) {
        auto fresh = std::make_unique<Peer>(loop_, options_);
        peer = fresh.get();
        member_starts_until_ = now + kFailureGrace;
        if (is_numeric(split_address(member.last_address).host))
            peer->addresses.add_hint(member.last_address);
        const auto lock = own_peers();
        peers_.emplace(member.node, std::move(fresh));
    }
    peer->named = true;
    log_.names().set_node(member.node, member.name);
    const std::vector<std::string> before = peer->places();
    member.first_up = std::max(member.first_up, peer->member.first_up);
    member.last_start = std::max(member.last_start, peer->member.last_start);
    peer->member = std::move(member);
    if (!peer->known_by_name()) peer->addresses.clear_hints();
    const bool teller_is_over = peer->heard != Incarnation() && peer->heard < peer->member.first_up;
    if (teller_is_over) peer->told_address.clear();
    end_starts(*peer, Incarnation(1), peer->member.first_up);
    if (peer->places() != before) {
        peer->addresses.set_resolved({});
        peer->resolve_at = {};
        dial_soon(*peer, now);
    }
}

// Those that are no members any more, once their streams have ended.
void LinkCore::remove_unnamed() {
    const auto gone = [](const Peer& peer) {
        return !peer.named && !peer.resolving &&
               std::ranges::all_of(peer.lines, [](const Line& line) { return !line.stream; }) &&
               std::ranges::all_of(peer.incoming, [](const auto* each) { return each == nullptr; });
    };
    if (std::ranges::none_of(peers_, [&](const auto& entry) { return gone(*entry.second); })) {
        return;
    }
    refresh_metrics();
    const auto lock = own_peers();
    std::erase_if(peers_, [&](const auto& entry) { return gone(*entry.second); });
}

// An incarnation that is newer than all that was heard: what belongs to the older ones ends.
void LinkCore::hear(Peer& peer, Incarnation incarnation) {
    if (incarnation <= peer.heard) return;
    peer.heard = incarnation;
    member_starts_until_ = std::chrono::steady_clock::now() + kFailureGrace;
    peer.contact_streams.store(0);
    peer.contact_at.store(nanoseconds_now());
    for (auto& directions : peer.stream_at) {
        for (auto& at : directions)
            at.store(peer.contact_at.load());
    }
    peer.contact_of.store(incarnation.value());
    peer.epochs_heard = {};
    end_starts(peer, Incarnation(), incarnation);
}

void LinkCore::end_starts(Peer& peer, Incarnation first, Incarnation end) {
    const auto meant = [&](Incarnation start) { return start >= first && start < end; };
    for (std::size_t i = 0; i < kTrafficClasses; ++i) {
        if (peer.incoming[i] != nullptr && meant(peer.incoming[i]->id().peer.incarnation)) {
            peer.incoming[i]->end(LinkEnd::Replaced);
        }
        OutgoingStream* stream = peer.lines[i].stream.get();
        if (stream != nullptr && stream->up() && meant(stream->incarnation())) {
            stream->end(LinkEnd::Replaced);
        }
    }
}

void LinkCore::told_to_end(NodeId by, const Proof& proof, const Fencing& fencing) {
    const Peer* peer = find(by);
    if (peer == nullptr || !ended_) return;
    const bool proven =
        !proof.tls || certifies(proof.uris, self_.cluster_id, by, peer->member.name);
    if (proven) ended_(fencing);
}

void LinkCore::stream_began(Peer& peer, Incarnation incarnation) {
    if (incarnation == Incarnation() || incarnation != peer.heard) return;
    peer.contact_streams.fetch_add(1);
    peer.contact_at.store(nanoseconds_now());
}

void LinkCore::stream_ended(Peer& peer, Incarnation incarnation, LinkEnd reason) {
    if (incarnation == Incarnation() || incarnation != peer.heard) return;
    peer.contact_streams.fetch_sub(1);
    const bool closed = reason == LinkEnd::Closed;
    peer.contact_closed.store(closed);
    // Of silence nothing was heard.
    if (closed) peer.contact_at.store(nanoseconds_now());
}

void LinkCore::alive(const StreamId& stream) {
    Peer* peer = find(stream.peer.node);
    const Incarnation from = stream.peer.incarnation;
    if (peer == nullptr || from == Incarnation() || from != peer->heard) return;
    const int64_t now = nanoseconds_now();
    peer->contact_at.store(now, std::memory_order_relaxed);
    peer->stream_at[index_of(stream.traffic)][static_cast<std::size_t>(stream.direction)].store(
        now, std::memory_order_relaxed);
}

std::optional<LinkContact> LinkCore::contact(NodeId node, Incarnation incarnation) const {
    const std::shared_lock lock(peers_mutex_);
    const Peer* peer = find(node);
    if (peer == nullptr || peer->contact_of.load() != incarnation.value()) return std::nullopt;
    const int64_t now = nanoseconds_now();
    std::chrono::nanoseconds ago(now - peer->contact_at.load());
    const bool connected = peer->contact_streams.load() > 0;
    // It lives, and is as well within reach as by the worst of the streams that clients wait for.
    if (connected && ago < options_.ping_interval * 3 / 2) {
        for (const TrafficClass traffic : {TrafficClass::Consensus, TrafficClass::Publishes}) {
            for (const auto& at : peer->stream_at[index_of(traffic)])
                ago = std::max(ago, std::chrono::nanoseconds(now - at.load()));
        }
    }
    return LinkContact{connected, !connected && peer->contact_closed.load(), ago};
}

LogLevel LinkCore::level_of_up(Peer& peer, Incarnation start) {
    const bool all_up = start != Incarnation() && start == peer.heard &&
                        peer.contact_streams.load() >= static_cast<int32_t>(2 * kTrafficClasses);
    return all_up && std::exchange(peer.logged_down, false) ? LogLevel::Info : LogLevel::Debug;
}

LogLevel LinkCore::level_of_down(Peer* peer, Incarnation start, LinkEnd reason) const {
    const bool starting = start == Incarnation() || self_.incarnation == Incarnation();
    const bool wanted = stopping_ || reason == LinkEnd::Removed;
    // Streams of a start that is over also end as replaced.
    const bool replaced = reason == LinkEnd::Replaced && peer != nullptr && start == peer->heard &&
                          start >= peer->member.first_up;
    if (peer == nullptr || starting || wanted || replaced) return LogLevel::Debug;
    return std::exchange(peer->logged_down, true) ? LogLevel::Debug : LogLevel::Info;
}

bool LinkCore::incoming_arrived(IncomingStream& /*stream*/) {
    accept_next();
    loop_.schedule(std::chrono::steady_clock::now());
    const auto strangers = std::ranges::count_if(
        incoming_, [](const auto& each) { return !each->up() && !each->waits(); });
    return static_cast<std::size_t>(strangers) <= options_.strangers_max;
}

void LinkCore::incoming_up(IncomingStream& stream) {
    const StreamId& id = stream.id();
    Peer& peer = *find(id.peer.node);
    hear(peer, id.peer.incarnation);
    stream_began(peer, id.peer.incarnation);
    IncomingStream*& place = peer.incoming[index_of(id.traffic)];
    if (place != nullptr) place->end(LinkEnd::Replaced);
    place = &stream;
    // Epochs are counted within an incarnation, which a node that starts does not have yet.
    if (id.peer.incarnation == peer.heard && peer.heard != Incarnation()) {
        peer.epochs_heard[index_of(id.traffic)] = id.epoch;
    }
    metrics_.add<Metric::LinkStreamsIn>(id.traffic);
    log_.write(level_of_up(peer, id.peer.incarnation), {"link_up", "link up"},
               {{"node", id.peer.node.value()},
                {"incarnation", id.peer.incarnation.value()},
                {"class", to_string(id.traffic)},
                {"direction", "in"}});
    handler_.on_up(id);
    // It lives and reaches us: no reason to wait with the other direction, nor for an attempt that
    // was made while it was out of reach.
    const TimePoint now = std::chrono::steady_clock::now();
    for (std::size_t i = 0; i < kTrafficClasses; ++i) {
        Line& line = peer.lines[i];
        if (line.stream && !line.stream->hangs(now)) continue;
        if (line.stream) line.stream->end(LinkEnd::Unreachable);
        if (peer.reached_at().empty()) line.next_address = i;
        line.dial_at = now;
        line.backoff = std::chrono::milliseconds(0);
        loop_.schedule(now);
    }
}

void LinkCore::incoming_ended(IncomingStream& stream, LinkEnd reason) {
    const StreamId& id = stream.id();
    Peer* peer = find(id.peer.node);
    if (peer != nullptr) {
        IncomingStream*& place = peer->incoming[index_of(id.traffic)];
        if (place == &stream) place = nullptr;
        stream_ended(*peer, id.peer.incarnation, reason);
    }
    metrics_.sub<Metric::LinkStreamsIn>(id.traffic);
    metrics_.add<Metric::LinkReset>(reason);
    if (reason == LinkEnd::Malformed || reason == LinkEnd::Window) {
        log_.warn({"link_batch_rejected",
                   "peer sent a malformed batch or exceeded its send window; closing the link"},
                  {{"node", id.peer.node.value()}, {"reason", to_string(reason)}});
    }
    log_.write(level_of_down(peer, id.peer.incarnation, reason), {"link_down", "link down"},
               {{"node", id.peer.node.value()},
                {"class", to_string(id.traffic)},
                {"direction", "in"},
                {"reason", to_string(reason)}});
    handler_.on_down(id, reason);
}

void LinkCore::outgoing_up(OutgoingStream& stream) {
    const StreamId id = stream.id();
    Peer& peer = *find(id.peer.node);
    peer.failures.clear();
    hear(peer, id.peer.incarnation);
    if (peer.known_by_name()) peer.addresses.confirm(stream.route().address);
    redial(peer, std::chrono::steady_clock::now());
    stream_began(peer, id.peer.incarnation);
    metrics_.add<Metric::LinkStreamsOut>(id.traffic);
    log_.write(level_of_up(peer, id.peer.incarnation), {"link_up", "link up"},
               {{"node", id.peer.node.value()},
                {"incarnation", id.peer.incarnation.value()},
                {"class", to_string(id.traffic)},
                {"direction", "out"},
                {"address", stream.route().address}});
    handler_.on_up(id);
}

void LinkCore::outgoing_ended(OutgoingStream& stream, LinkEnd reason) {
    metrics_.add<Metric::LinkReset>(reason);
    const TimePoint now = std::chrono::steady_clock::now();
    Peer* peer = find(stream.route().node);
    ASSERT(peer != nullptr, "a peer outlives its streams");
    Line& line = peer->lines[index_of(stream.route().traffic)];
    // After a stream that was up the same address is tried first, at once after a restart.
    if (stream.was_up()) {
        const std::vector<std::string> candidates = peer->addresses.candidates();
        const auto same = std::ranges::find(candidates, stream.route().address);
        line.next_address =
            same == candidates.end() ? 0 : static_cast<std::size_t>(same - candidates.begin());
        line.backoff = std::chrono::milliseconds(0);
    }
    line.backoff = std::clamp(2 * line.backoff, options_.backoff_min, options_.backoff_max);
    const auto all = static_cast<uint64_t>(line.backoff.count());
    const auto pause = std::chrono::milliseconds(all - random_.below(all / 2 + 1));
    line.dial_at = reason == LinkEnd::Replaced ? now : now + pause;
    if (stream.route().traffic == kProbeClass && !stream.was_up())
        line.dial_at = std::min(line.dial_at, stream.started() + options_.probe_interval);
    loop_.schedule(line.dial_at);
    if (!stream.was_up()) return;
    stream_ended(*peer, stream.incarnation(), reason);
    metrics_.sub<Metric::LinkStreamsOut>(stream.route().traffic);
    log_.write(level_of_down(peer, stream.incarnation(), reason), {"link_down", "link down"},
               {{"node", stream.route().node.value()},
                {"class", to_string(stream.route().traffic)},
                {"direction", "out"},
                {"reason", to_string(reason)}});
    handler_.on_down(stream.id(), reason);
}

void LinkCore::outgoing_done(OutgoingStream& stream) {
    loop_.schedule(std::chrono::steady_clock::now());
    Peer* peer = find(stream.route().node);
    if (peer == nullptr || stream.was_up() || stopping_) return;
    if (stream.abandoned()) return;
    log_at(log_,
           peer->failures.note(stream.failure(), stream.misconfigured(),
                               std::chrono::steady_clock::now()),
           {"link_open_failed", "cannot open a link to a peer"},
           {{"node", stream.route().node.value()},
            {"class", to_string(stream.route().traffic)},
            {"address", stream.route().address},
            {"text", stream.failure()}});
}

}  // namespace quorate::link
