#include "broker/edge/udp/udp_socket.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include <netinet/in.h>
#include <sys/socket.h>

namespace quorate::broker {
namespace {

// The kernel caps it at net.core.rmem_max and net.core.wmem_max.
constexpr int kSocketBufferBytes = 4 << 20;

// What the header of one datagram points to.
struct DatagramSlot {
    sockaddr_in6 name{};  // or a sockaddr_in
    iovec data{};
    alignas(
        cmsghdr) std::array<char, CMSG_SPACE(sizeof(in6_pktinfo)) + CMSG_SPACE(sizeof(in_pktinfo)) +
                                      CMSG_SPACE(sizeof(uint32_t))> control{};
};

void set_socket_option(const UniqueFd& fd, int level, int name, int value) {
    ::setsockopt(fd.get(), level, name, &value, sizeof(value));
}

template <typename Value>
Value read_control(cmsghdr& message) {
    Value value{};
    std::memcpy(&value, CMSG_DATA(&message), sizeof(value));
    return value;
}

template <typename Value>
void write_control(msghdr& header, DatagramSlot& slot, int level, int type, const Value& value) {
    cmsghdr message{};
    message.cmsg_len = CMSG_LEN(sizeof(value));
    message.cmsg_level = level;
    message.cmsg_type = type;
    std::memcpy(slot.control.data(), &message, sizeof(message));
    std::memcpy(slot.control.data() + CMSG_LEN(0), &value, sizeof(value));
    header.msg_control = slot.control.data();
    header.msg_controllen = CMSG_SPACE(sizeof(value));
}

void set_source(msghdr& header, DatagramSlot& slot, const UdpPath& path) {
    if (path.local.family == PeerAddress::Family::V4) {
        in_pktinfo info{};
        std::memcpy(&info.ipi_spec_dst, path.local.bytes.data(), sizeof(in_addr));
        write_control(header, slot, IPPROTO_IP, IP_PKTINFO, info);
    } else if (path.local.family == PeerAddress::Family::V6) {
        in6_pktinfo info{};
        std::memcpy(&info.ipi6_addr, path.local.bytes.data(), sizeof(in6_addr));
        info.ipi6_ifindex = path.interface;
        write_control(header, slot, IPPROTO_IPV6, IPV6_PKTINFO, info);
    }
}

// Returns the size of the address.
socklen_t set_destination(sockaddr_in6& name, const UdpPath& path, bool ipv6_socket) {
    const PeerAddress& peer = path.peer;
    if (!ipv6_socket) {
        sockaddr_in v4{};
        v4.sin_family = AF_INET;
        v4.sin_port = htons(peer.port);
        std::memcpy(&v4.sin_addr, peer.bytes.data(), sizeof(in_addr));
        std::memcpy(&name, &v4, sizeof(v4));
        return sizeof(v4);
    }
    name = {};
    name.sin6_family = AF_INET6;
    name.sin6_port = htons(peer.port);
    name.sin6_scope_id = path.interface;
    if (peer.family == PeerAddress::Family::V4) {
        name.sin6_addr.s6_addr[10] = name.sin6_addr.s6_addr[11] = 0xFF;
        std::memcpy(&name.sin6_addr.s6_addr[12], peer.bytes.data(), sizeof(in_addr));
    } else {
        std::memcpy(&name.sin6_addr, peer.bytes.data(), sizeof(in6_addr));
    }
    return sizeof(name);
}

}  // namespace

struct UdpSocket::Incoming {
    std::array<mmsghdr, kBatch> headers{};
    std::array<DatagramSlot, kBatch> slots{};
    std::array<ReceivedDatagram, kBatch> datagrams{};
    std::unique_ptr<std::byte[]> bytes;
};

struct UdpSocket::Outgoing {
    std::array<mmsghdr, kBatch> headers{};
    std::array<DatagramSlot, kBatch> slots{};
    std::vector<std::byte> bytes;  // of the queued datagrams, one after the other
    std::size_t count = 0;
};

UdpSocket::UdpSocket(UniqueFd bound, Options options)
    : fd_(std::move(bound)),
      datagram_max_(options.datagram_max),
      in_(std::make_unique<Incoming>()),
      out_(std::make_unique<Outgoing>()) {
    sockaddr_in6 name{};
    socklen_t size = sizeof(name);
    ::getsockname(fd_.get(), reinterpret_cast<sockaddr*>(&name), &size);
    bound_ = PeerAddress::from(*reinterpret_cast<const sockaddr*>(&name));
    ipv6_ = name.sin6_family == AF_INET6;
    wildcard_ = bound_.bytes == PeerAddress().bytes;
    set_socket_option(fd_, SOL_SOCKET, SO_RCVBUF, kSocketBufferBytes);
    set_socket_option(fd_, SOL_SOCKET, SO_SNDBUF, kSocketBufferBytes);
    set_socket_option(fd_, SOL_SOCKET, SO_RXQ_OVFL, 1);
    // The options of IPv4 also govern the IPv4 peers of a dual-stack socket.
    if (wildcard_) set_socket_option(fd_, IPPROTO_IP, IP_PKTINFO, 1);
    if (wildcard_ && ipv6_) set_socket_option(fd_, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
    if (options.dont_fragment) {
        // PROBE also ignores ICMP messages about the path's MTU, which anybody can forge.
        set_socket_option(fd_, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
        if (ipv6_) set_socket_option(fd_, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
    }
    in_->bytes = std::make_unique_for_overwrite<std::byte[]>(kBatch * datagram_max_);
    for (std::size_t i = 0; i < kBatch; ++i)
        prepare_slot(i);
}

UdpSocket::~UdpSocket() = default;

void UdpSocket::prepare_slot(std::size_t index) {
    DatagramSlot& slot = in_->slots[index];
    slot.data = {in_->bytes.get() + index * datagram_max_, datagram_max_};
    msghdr& header = in_->headers[index].msg_hdr;
    header.msg_name = &slot.name;
    header.msg_namelen = sizeof(slot.name);
    header.msg_iov = &slot.data;
    header.msg_iovlen = 1;
    header.msg_control = slot.control.data();
    header.msg_controllen = slot.control.size();
}

void UdpSocket::read_slot(std::size_t index) {
    const DatagramSlot& slot = in_->slots[index];
    msghdr& header = in_->headers[index].msg_hdr;
    ReceivedDatagram& out = in_->datagrams[index];
    out.bytes = {static_cast<const std::byte*>(slot.data.iov_base), in_->headers[index].msg_len};
    out.truncated = (header.msg_flags & MSG_TRUNC) != 0;
    out.path.peer = PeerAddress::from(*reinterpret_cast<const sockaddr*>(&slot.name));
    const bool v6 = out.path.peer.family == PeerAddress::Family::V6;
    out.path.interface = v6 ? slot.name.sin6_scope_id : 0;
    PeerAddress& local = out.path.local;
    local = bound_;
    local.family = out.path.peer.family;
    for (cmsghdr* each = CMSG_FIRSTHDR(&header); each != nullptr;
         each = CMSG_NXTHDR(&header, each)) {
        if (each->cmsg_level == IPPROTO_IP && each->cmsg_type == IP_PKTINFO) {
            // Of a broadcast, this is the interface's own address.
            const in_addr address = read_control<in_pktinfo>(*each).ipi_spec_dst;
            std::memcpy(local.bytes.data(), &address, sizeof(address));
        } else if (v6 && each->cmsg_level == IPPROTO_IPV6 && each->cmsg_type == IPV6_PKTINFO) {
            const in6_addr address = read_control<in6_pktinfo>(*each).ipi6_addr;
            if (!IN6_IS_ADDR_MULTICAST(&address))
                std::memcpy(local.bytes.data(), &address, sizeof(address));
        } else if (each->cmsg_level == SOL_SOCKET && each->cmsg_type == SO_RXQ_OVFL) {
            const auto total = read_control<uint32_t>(*each);
            counters_.overflowed += total - std::exchange(overflows_seen_, total);
        }
    }
    counters_.bytes_in += out.bytes.size();
}

std::span<const ReceivedDatagram> UdpSocket::receive() {
    const int got = ::recvmmsg(fd_.get(), in_->headers.data(), kBatch, MSG_DONTWAIT, nullptr);
    counters_.reads += 1;
    const std::size_t count = got > 0 ? static_cast<std::size_t>(got) : 0;
    for (std::size_t i = 0; i < count; ++i) {
        read_slot(i);
        prepare_slot(i);
    }
    return {in_->datagrams.data(), count};
}

void UdpSocket::send(const UdpPath& path, ByteView datagram) {
    DatagramSlot& slot = out_->slots[out_->count];
    msghdr& header = out_->headers[out_->count].msg_hdr;
    header = {};
    header.msg_name = &slot.name;
    header.msg_namelen = set_destination(slot.name, path, ipv6_);
    header.msg_iov = &slot.data;
    header.msg_iovlen = 1;
    if (wildcard_) set_source(header, slot, path);
    slot.data.iov_len = datagram.size();
    out_->bytes.insert(out_->bytes.end(), datagram.begin(), datagram.end());
    if (++out_->count == kBatch) flush();
}

void UdpSocket::flush() {
    const std::size_t count = std::exchange(out_->count, 0);
    std::byte* next = out_->bytes.data();
    for (std::size_t i = 0; i < count; ++i) {
        out_->slots[i].data.iov_base = next;
        next += out_->slots[i].data.iov_len;
    }
    for (std::size_t done = 0; done < count;) {
        const int sent = ::sendmmsg(fd_.get(), &out_->headers[done],
                                    static_cast<unsigned>(count - done), MSG_DONTWAIT);
        counters_.writes += 1;
        for (int i = 0; i < sent; ++i)
            counters_.bytes_out += out_->headers[done++].msg_len;
        if (sent > 0 || errno == EINTR) continue;
        // Any other error than a full buffer concerns the first datagram alone.
        const std::size_t lost = errno == EAGAIN ? count - done : 1;
        counters_.unsent += lost;
        done += lost;
    }
    out_->bytes.clear();
}

UdpCounters UdpSocket::take_counters() {
    return std::exchange(counters_, {});
}

}  // namespace quorate::broker
