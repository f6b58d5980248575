// The UDP socket of a connector, a test or a browse.
//
// Those of a process that bind the same fixed port share its socket and its invoke IDs, and each
// sees every datagram. The IDs outlast the socket, so a new holder takes no late answer of the old.
//
// Thread: one. Errors: a port that cannot be bound fails each send. Bounded: kBatchMax.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/bacnet/link.h"
#include "broker/connector/bacnet/resolver.h"

namespace quorate::broker::connector::bacnet {

class UdpLink final : public Link {
  public:
    enum class User : uint8_t { Connector, Guest };  // see Transaction

    // `site` and `interrupt` outlive it.
    UdpLink(const Site& site, const Interrupt& interrupt, User user);
    ~UdpLink() override;
    UdpLink(const UdpLink&) = delete;
    UdpLink& operator=(const UdpLink&) = delete;

    [[nodiscard]] std::optional<Result<Endpoint>> address_of(std::size_t device) override;
    [[nodiscard]] bool take_id(Milliseconds now, Milliseconds timeout,
                               Transaction& transaction) override;
    void settle_id(Milliseconds now, const Transaction& transaction, bool read) override;
    [[nodiscard]] Status send(const Transaction& transaction, std::string_view datagram,
                              Milliseconds send_by) override;

    // Waits until datagrams arrive, `other` is readable, or the interrupt or the limit comes.
    [[nodiscard]] std::vector<Datagram> receive(Milliseconds limit, int other = -1);

  private:
    // Of one read of a socket, so that a flood leaves time for the rest.
    static constexpr std::size_t kBatchMax = 512;

    struct Port;

    [[nodiscard]] static std::shared_ptr<Port> port_at(Endpoint bind);
    void read_socket(uint32_t socket, int fd);

    const Site& site_;
    const Interrupt& interrupt_;
    const User user_;
    Resolver resolver_;
    const std::shared_ptr<Port> port_;
    Signal arrived_;               // another user of the port has filled the inbox
    std::vector<Datagram> inbox_;  // under the port's mutex
};

}  // namespace quorate::broker::connector::bacnet
