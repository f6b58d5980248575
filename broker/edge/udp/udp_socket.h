// A bound UDP socket that receives and sends in batches, one system call for each.
//
// Thread: that which holds the loop's turn. Errors: counted, since UDP may lose datagrams anyway.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "broker/edge/udp/udp_host.h"
#include "broker/net/address.h"

namespace quorate::broker {

struct ReceivedDatagram {
    UdpPath path;
    ByteView bytes;
    bool truncated = false;
};

struct UdpCounters {
    uint64_t reads = 0;  // system calls
    uint64_t writes = 0;
    uint64_t bytes_in = 0;
    uint64_t bytes_out = 0;
    uint64_t overflowed = 0;  // datagrams that the kernel's receive buffer had no room for
    uint64_t unsent = 0;
};

class UdpSocket {
  public:
    static constexpr std::size_t kBatch = 32;

    struct Options {
        std::size_t datagram_max = 1'200;  // a longer one is received as truncated
        bool dont_fragment = false;
    };

    UdpSocket(UniqueFd bound, Options options);
    ~UdpSocket();
    UdpSocket(const UdpSocket&) = delete;
    UdpSocket& operator=(const UdpSocket&) = delete;

    [[nodiscard]] int descriptor() const { return fd_.get(); }

    // Valid until the next call. Fewer than kBatch: the socket is empty.
    [[nodiscard]] std::span<const ReceivedDatagram> receive();
    // Copies the datagram. A full batch leaves at once.
    void send(const UdpPath& path, ByteView datagram);
    void flush();

    // Since the last call.
    [[nodiscard]] UdpCounters take_counters();

  private:
    struct Incoming;
    struct Outgoing;

    void prepare_slot(std::size_t index);
    void read_slot(std::size_t index);

    UniqueFd fd_;
    const std::size_t datagram_max_;
    bool ipv6_ = false;
    bool wildcard_ = false;  // only then does the local address vary
    PeerAddress bound_;
    std::unique_ptr<Incoming> in_;
    std::unique_ptr<Outgoing> out_;
    uint32_t overflows_seen_ = 0;
    UdpCounters counters_;
};

}  // namespace quorate::broker
