// libFuzzer target: any datagrams at a QUIC server, as they are or as the frames of a correctly
// protected Initial packet, which reach ngtcp2's frame parser and the TLS handshake.
// Oracle: at most three times the bytes are sent back, handshakes stay within their limit, and
// closing leaves no client.
#include <algorithm>

#include "tests/unit/quic/quic_rig.h"

// A byte chooses the Retry mode. Then each datagram has a byte of flags and two for its length.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker;
    RecordReader in({reinterpret_cast<const char*>(data), size});
    test::QuicRig rig({.retry = static_cast<QuicRetry>(in.u8() % 3)});
    std::size_t received = 0;
    std::size_t sent = 0;
    for (uint8_t number = 0; !in.rest().empty(); ++number) {
        const unsigned flags = in.u8();
        const std::size_t wanted = in.u16() % 4'096;
        std::string datagram(in.raw(std::min(wanted, in.rest().size())));
        const unsigned peer = flags >> 4U;
        if ((flags & 1U) != 0) {
            datagram =
                test::initial_packet("connection" + std::to_string(peer), datagram, {}, number);
        }
        if ((flags & 2U) != 0) rig.time += std::chrono::seconds(2);
        if (datagram.empty()) continue;
        received += datagram.size();
        const auto port = static_cast<uint16_t>(1 + peer + (flags & 4U));
        for (const std::string& answer : rig.turn(port, {datagram}))
            sent += answer.size();
        ASSERT(sent <= 3 * received, "the answers amplify");
        ASSERT(rig.connections <= rig.handshakes_open_max(), "too many handshakes");
    }
    rig.server->close_all();
    ASSERT(rig.connections == 0 && rig.front_end().clients() == 0, "a client is left");
    return 0;
}
