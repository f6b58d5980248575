#include "broker/connector/bacnet/client.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "proto/base/hash.h"

namespace quorate::broker::connector::bacnet {

Client::Client(const Site& site, Link& link) : site_(site), link_(link) {
    std::map<std::tuple<std::string, uint16_t, uint16_t>, std::size_t> numbers;
    for (const Device& device : site.devices) {
        const auto known =
            numbers.try_emplace({device.host, device.port, device.route.network}, numbers.size());
        peers_.push_back({known.first->second});
    }
    networks_.resize(numbers.size());
}

Milliseconds Client::idle_at(std::size_t device) const {
    return peers_[device].call ? gateway::kNever : peers_[device].idle_at;
}

Milliseconds Client::turn_at(std::size_t device) const {
    return std::max(idle_at(device), networks_[network_of(device)].turn_ends);
}

std::optional<std::string> Client::overdue(Milliseconds now, std::size_t device) const {
    const std::optional<OpenCall>& call = peers_[device].call;
    if (!call) return std::nullopt;
    if (call->router_complained) return call->otherwise.cause;
    if (now - call->sent_at < patience(device)) return std::nullopt;
    return fmt::format("no answer within {} ms", (now - call->sent_at).count());
}

Milliseconds Client::patience(std::size_t device) const {
    // An MS/TP router waits up to 300 ms for a station's reply.
    constexpr Milliseconds kPatienceMin{400};
    return std::min(site_.timeout,
                    std::max(kPatienceMin, 4 * networks_[network_of(device)].slowest));
}

bool Client::start(Milliseconds now, std::size_t device, Call call) {
    constexpr Milliseconds kResolverPoll{20};
    Peer& peer = peers_[device];
    ASSERT(!peer.call, "the device has an open call");
    Endpoint to = peer.address;
    if (call.identifies) {
        const std::optional<Result<Endpoint>> address = link_.address_of(device);
        if (!address) {
            peer.idle_at = now + kResolverPoll;
            return false;
        }
        if (!address->ok()) {
            peer.call = OpenCall{{}, {}, now, now, {Reply::Kind::Unsent, address->error().message}};
            return true;
        }
        to = address->value();
    }
    const Route& route = site_.devices[device].route;
    const Milliseconds timeout = call.hasty ? patience(device) : site_.timeout;
    Transaction transaction{to, route, hash64(encode_request(call.request, {}, 0))};
    if (!link_.take_id(now, timeout, transaction)) {
        peer.idle_at = now + InvokeIds::kPace;
        return false;
    }
    peer.address = to;
    const Status sent = link_.send(
        transaction, encode_request(call.request, route, transaction.invoke_id), call.send_by);
    OpenCall open{std::move(call.request), std::move(transaction), now, now, {}, call.doubtful};
    if (sent.ok()) {
        open.deadline = now + timeout;
        open.otherwise = {Reply::Kind::Timeout,
                          fmt::format("no answer within {} ms", timeout.count())};
        take_turn(now, device, call.doubtful);
    } else {
        open.otherwise = {Reply::Kind::Unsent, sent.error().message};
    }
    peer.call = std::move(open);
    return true;
}

void Client::take_turn(Milliseconds now, std::size_t device, bool doubtful) {
    Network& network = networks_[network_of(device)];
    network.turn_of = device;
    network.turn_ends = now + patience(device);
    const auto competes = [this, device](const Peer& other) {
        return other.answers && other.network == network_of(device) && &other != &peers_[device];
    };
    if (doubtful && std::ranges::any_of(peers_, competes))
        network.doubt_at = now + 5 * patience(device);
}

std::optional<Completion> Client::on_datagram(Milliseconds now, const Datagram& datagram) {
    const std::optional<Frame> frame = decode_frame(datagram.bytes);
    for (std::size_t device = 0; frame && device < peers_.size(); ++device) {
        std::optional<OpenCall>& call = peers_[device].call;
        // Past the deadline, the answer may have waited in the socket of a paused process.
        if (!call || !call->transaction || call->transaction->to != datagram.from ||
            call->transaction->socket != datagram.socket || now >= call->deadline)
            continue;
        const Route& route = call->transaction->route;
        // A router's message names no request and may be about an earlier one, so it ends none.
        if (auto complaint =
                route.network != 0 ? router_complaint(*frame, route.network) : std::nullopt) {
            call->otherwise.cause = std::move(*complaint);
            call->router_complained = true;
        }
        if (frame->source != route) continue;
        if (auto reply = decode_answer(*frame, call->request, call->transaction->invoke_id))
            return complete(now, device, std::move(*reply));
    }
    return std::nullopt;
}

std::vector<Completion> Client::expire(Milliseconds now) {
    std::vector<Completion> out;
    for (std::size_t device = 0; device < peers_.size(); ++device) {
        if (const auto& call = peers_[device].call; call && now >= call->deadline)
            out.push_back(complete(now, device, call->otherwise));
    }
    return out;
}

Milliseconds Client::expires_at() const {
    Milliseconds first = gateway::kNever;
    for (const Peer& peer : peers_) {
        if (peer.call) first = std::min(first, peer.call->deadline);
    }
    return first;
}

Completion Client::complete(Milliseconds now, std::size_t device, Reply reply) {
    Peer& peer = peers_[device];
    const OpenCall call = std::move(*peer.call);
    peer.call.reset();
    peer.answers = reply.answered();
    if (call.transaction) link_.settle_id(now, *call.transaction, !reply.values.empty());
    Network& network = networks_[peer.network];
    if (network.turn_of == device) network.turn_ends = Milliseconds(0);
    if (reply.answered()) {
        network.slowest = std::max(now - call.sent_at, network.slowest * 7 / 8);
        if (call.doubtful) network.doubt_at = Milliseconds(0);
    }
    return {device, std::move(reply)};
}

}  // namespace quorate::broker::connector::bacnet
