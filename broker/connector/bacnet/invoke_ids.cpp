#include "broker/connector/bacnet/invoke_ids.h"

#include <algorithm>
#include <bitset>

namespace quorate::broker::connector::bacnet {

InvokeIds::Peer& InvokeIds::peer_of(const Transaction& transaction) {
    const auto [peer, is_new] =
        peers_.try_emplace({transaction.to, transaction.route.network, transaction.route.mac});
    // An earlier process may have had the port.
    if (is_new) peer->second.last = static_cast<uint8_t>(random_.next());
    return peer->second;
}

std::optional<uint8_t> InvokeIds::choose(Milliseconds now, const Transaction& transaction) {
    const Peer& peer = peer_of(transaction);
    std::bitset<kIds> held;
    for (std::size_t id = 0; id < kIds; ++id)
        held[id] = now < peer.held_until[id];
    for (auto read = peer.reads.lower_bound({transaction.digest, 0});
         read != peer.reads.end() && read->first.first == transaction.digest; ++read) {
        if (now < read->second) held.set(read->first.second);
    }
    const bool low =
        kIds - held.count() <= (fixed_port_ ? kReserve : 0) || peer.reads.size() >= kReadsMax;
    const bool early = now < peer.paced_until[transaction.guest ? 1 : 0];
    if (held.all() || (low && (!fixed_port_ || early))) return std::nullopt;
    uint8_t id = peer.last;
    do {
        ++id;
    } while (held[id]);
    return id;
}

bool InvokeIds::take(Milliseconds now, Milliseconds timeout, Transaction& transaction) {
    forget_expired(now);
    std::optional<uint8_t> id = choose(now, transaction);
    if (!id && !fixed_port_) {
        ++socket_;
        peers_.clear();
        id = choose(now, transaction);
    }
    if (!id) return false;
    Peer& peer = peer_of(transaction);
    peer.last = *id;
    peer.paced_until[transaction.guest ? 1 : 0] = now + (transaction.guest ? 2 : 1) * kPace;
    // A connector that stops does not settle.
    peer.held_until[*id] = now + timeout + kHold;
    transaction.socket = socket_;
    transaction.invoke_id = *id;
    ++open_[socket_];
    return true;
}

void InvokeIds::settle(Milliseconds now, const Transaction& transaction, bool read) {
    if (--open_[transaction.socket] == 0) open_.erase(transaction.socket);
    if (transaction.socket != socket_) return;
    Peer& peer = peer_of(transaction);
    peer.held_until[transaction.invoke_id] = read ? now : now + kHold;
    if (read) peer.reads[{transaction.digest, transaction.invoke_id}] = now + kHold;
}

void InvokeIds::forget_expired(Milliseconds now) {
    if (now < forget_at_) return;
    forget_at_ = now + kHold / 6;
    for (auto& [address, peer] : peers_)
        std::erase_if(peer.reads, [now](const auto& read) { return read.second <= now; });
    std::erase_if(peers_, [now](const auto& peer) {
        return peer.second.reads.empty() && std::ranges::max(peer.second.held_until) + kHold <= now;
    });
}

}  // namespace quorate::broker::connector::bacnet
