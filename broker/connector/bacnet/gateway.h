// One attachment of a BACnet connector: polls, publishes and writes.
//
//   a command ──► its device's instance is checked ──► claim ──► fence ──► WriteProperty, once
//
// The check comes before the fence, so that no round trip lies between the fence and the write. For
// the same reason, a claim takes the turn of its network and keeps it during the fence.
//
// Pure. Thread: the connector's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/connector/bacnet/poller.h"
#include "broker/connector/gateway/attachment.h"

namespace quorate::broker::connector::bacnet {

class Gateway final : private gateway::WriteTarget, private ReadObserver {
  public:
    // All outlive it.
    Gateway(const gateway::BrokerParts& parts, const Site& site, Link& link, uint64_t seed);

    void on_event(Now now, SessionEvent event);
    void on_datagram(Now now, const Datagram& datagram);
    // Sends what is due. Call it after the events, and again within the time that it returns.
    [[nodiscard]] Milliseconds step(Now now);

  private:
    struct OpenWrite {
        uint64_t serial = 0;
        std::size_t point = 0;
        PointValue value;  // as the device gets it
    };
    struct LastRead {
        Sample sample;
        Milliseconds at{0};
        bool doubted = false;  // it was published as uncertain
    };

    [[nodiscard]] Status check(std::size_t point, const PointValue& value) const override;
    [[nodiscard]] bool answers(std::size_t device) const override;
    [[nodiscard]] bool down(std::size_t device) const override;
    [[nodiscard]] bool ready(std::size_t point) const override;
    [[nodiscard]] std::string name_of(std::size_t device) const override;
    void on_sample(Now now, std::size_t point, Sample sample) override;
    void on_device(Now now, std::size_t device, const std::string& cause) override;

    void on_completion(Now now, const Completion& completion);
    void start_write(const gateway::Writer::Write& write);
    // Those where a claimed write waits for its fence.
    [[nodiscard]] std::set<std::size_t> held_networks() const;
    [[nodiscard]] Poller::Demand demand() const;
    void doubt_if_old(Milliseconds now, LastRead& last) const;
    void doubt_old_samples();

    const Site& site_;
    Reporter& reporter_;
    gateway::Attachment attachment_;
    Client client_;
    Poller poller_;
    const uint64_t first_fence_;
    Milliseconds now_{0};
    Milliseconds doubt_at_{0};
    bool running_ = false;
    std::map<std::size_t, OpenWrite> writes_;          // by device
    std::vector<std::optional<LastRead>> last_reads_;  // by point; none: it is not good
    std::vector<std::string> causes_;                  // by device; empty: it is not down
};

}  // namespace quorate::broker::connector::bacnet
