// Where LinkCore looks for a member, and when.
#include <algorithm>
#include <utility>

#include "cluster/link/core.h"

namespace quorate::link {

namespace {

constexpr std::chrono::seconds kResolveInterval{5};  // at most so often for one peer

}  // namespace

std::vector<std::string> LinkCore::Peer::places() const {
    std::vector<std::string> out = member.addresses;
    if (told_address.empty()) return out;
    std::erase(out, told_address);
    out.insert(out.begin(), told_address);
    return out;
}

void LinkCore::told_address(PeerId by, const std::string& address) {
    Peer& peer = *find(by.node);
    const std::vector<std::string> before = peer.places();
    // A start that no quorum has granted may be of a copied disk: answered, it could make a
    // majority of a minority. It only chooses among the addresses that are dialed anyway.
    if (by.incarnation == Incarnation() && std::ranges::find(before, address) == before.end())
        return;
    peer.told_address = address;
    if (peer.places() == before) return;
    peer.addresses.clear();
    for (Line& line : peer.lines)
        line.next_address = 0;
    dial_soon(peer, std::chrono::steady_clock::now());
}

void LinkCore::dial_soon(Peer& peer, TimePoint now) {
    for (Line& line : peer.lines) {
        line.dial_at = now;
        line.backoff = std::chrono::milliseconds(0);
    }
    loop_.schedule(now);
}

void LinkCore::dial(Peer& peer, TrafficClass traffic, TimePoint now) {
    Line& line = peer.lines[index_of(traffic)];
    line.dial_at = now + options_.backoff_max;
    if (stopping_ || self_.node == NodeId() || self_.cluster_id.empty()) return;
    if (peer.addresses.empty()) {
        resolve(peer, now);
        return;
    }
    if (line.next_address > 0 && line.next_address % peer.addresses.size() == 0 &&
        now >= peer.resolve_at) {
        resolve(peer, now);  // all were tried; a name may have new ones
    }
    const std::string& address = peer.addresses[line.next_address++ % peer.addresses.size()];
    ++last_epoch_;
    ++line.attempts;
    metrics_.add<Metric::LinkReconnects>(traffic);
    line.stream = std::make_unique<OutgoingStream>(
        *this, line.queue, line.writer,
        OutgoingStream::Route{peer.member.node, traffic, last_epoch_, address});
    line.stream->start(now);
}

void LinkCore::resolve(Peer& peer, TimePoint now) {
    if (std::exchange(peer.resolving, true)) return;
    peer.resolve_at = now + kResolveInterval;
    resolver_.ask(peer.places(), [this, node = peer.member.node,
                                  asked = peer.places()](std::vector<std::string> found) {
        on_resolved(node, asked, std::move(found));
    });
}

void LinkCore::on_resolved(NodeId node, const std::vector<std::string>& asked,
                           std::vector<std::string> addresses) {
    Peer* peer = find(node);
    if (peer == nullptr || stopping_) return;
    peer->resolving = false;
    const bool moved_meanwhile = peer->places() != asked;
    if (moved_meanwhile) return resolve(*peer, std::chrono::steady_clock::now());
    if (addresses.empty()) {
        metrics_.add<Metric::LinkReset>(LinkEnd::Unreachable);
        log_.warn("no address of a member is known",
                  {{"node", node.value()}, {"name", peer->member.name}});
        return;
    }
    if (peer->addresses == addresses) return;
    peer->addresses = std::move(addresses);
    dial_soon(*peer, std::chrono::steady_clock::now());
}

}  // namespace quorate::link
