// Sends each request once, matches its answer, and lets the devices of a network take turns.
//
// A device has one request at a time. So has a network, which is one address or one network behind
// it, except that a turn ends when the answer is well overdue: a silent device does not occupy an
// MS/TP line for a whole timeout. While another device answers, doubtful requests take at most a
// fifth of the network's time.
//
// Pure. Thread: the connector's. Times are steady. Devices are those of the Site.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/bacnet/link.h"

namespace quorate::broker::connector::bacnet {

struct Call {
    Request request;
    // It may go to a new address of the device's name. All later calls follow it.
    bool identifies = false;
    bool doubtful = false;  // its last try got no answer
    bool hasty = false;     // it ends when its answer is well overdue
    Milliseconds send_by = gateway::kNever;
};

struct Completion {
    std::size_t device = 0;
    Reply reply;
};

class Client {
  public:
    // Both outlive it.
    Client(const Site& site, Link& link);

    // When the device itself can take a call, regardless of the network's turn.
    [[nodiscard]] Milliseconds idle_at(std::size_t device) const;
    // When it can also have the turn.
    [[nodiscard]] Milliseconds turn_at(std::size_t device) const;
    // When its network takes a doubtful call.
    [[nodiscard]] Milliseconds doubt_at(std::size_t device) const {
        return networks_[network_of(device)].doubt_at;
    }
    [[nodiscard]] std::size_t network_of(std::size_t device) const {
        return peers_[device].network;
    }
    // Why its open call is unlikely to get an answer. None: it has none, or that is not overdue.
    [[nodiscard]] std::optional<std::string> overdue(Milliseconds now, std::size_t device) const;

    // False: nothing was sent, and idle_at() has moved. True: one Completion follows.
    // Requires: now >= idle_at(device).
    [[nodiscard]] bool start(Milliseconds now, std::size_t device, Call call);
    [[nodiscard]] std::optional<Completion> on_datagram(Milliseconds now, const Datagram& datagram);
    // The calls that have timed out, or could not be sent.
    [[nodiscard]] std::vector<Completion> expire(Milliseconds now);
    [[nodiscard]] Milliseconds expires_at() const;

  private:
    struct OpenCall {
        Request request;
        std::optional<Transaction> transaction{};  // none: the device has no address
        Milliseconds sent_at{0};
        Milliseconds deadline{0};
        Reply otherwise{};  // at the deadline
        bool doubtful = false;
        bool router_complained = false;  // `otherwise` has its words
    };
    struct Peer {
        std::size_t network = 0;
        Endpoint address{};
        std::optional<OpenCall> call{};
        Milliseconds idle_at{0};
        bool answers = false;
    };
    struct Network {
        std::size_t turn_of = 0;
        Milliseconds turn_ends{0};
        Milliseconds doubt_at{0};
        Milliseconds slowest{0};  // of the recent answers
    };

    // After this long an answer is well overdue.
    [[nodiscard]] Milliseconds patience(std::size_t device) const;
    void take_turn(Milliseconds now, std::size_t device, bool doubtful);
    [[nodiscard]] Completion complete(Milliseconds now, std::size_t device, Reply reply);

    const Site& site_;
    Link& link_;
    std::vector<Peer> peers_;
    std::vector<Network> networks_;
};

}  // namespace quorate::broker::connector::bacnet
