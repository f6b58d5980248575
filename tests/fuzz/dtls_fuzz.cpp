// libFuzzer target: any datagrams at a DTLS server, from a stranger, from the address of a
// handshake and from that of an open association.
// Oracle: the stranger gets no more bytes than it sent and no state, no message is delivered, the
// association still works, and nothing is left after the timeout.
#include <sys/mman.h>
#include <unistd.h>

#include "tests/unit/dtls/dtls_rig.h"

namespace {

using namespace quorate;
using namespace quorate::broker;
using namespace quorate::broker::test;

std::shared_ptr<const TlsContext> make_context() {
    const UniqueFd file(::memfd_create("keys", 0));
    const ssize_t written = ::write(file.get(), kPumpKeyLine.data(), kPumpKeyLine.size());
    ASSERT(written > 0, "cannot write the keys");
    TlsOptions options;
    options.datagram = true;
    options.psk_file = "/proc/self/fd/" + std::to_string(file.get());
    return TlsContext::create(options).value();
}

}  // namespace

// A byte chooses the suite. Then each datagram has a byte for its sender and two for its length.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    constexpr std::array kSuites{"PSK-AES128-CCM8", "PSK-AES128-GCM-SHA256", "PSK-AES128-CBC-SHA",
                                 "PSK-AES128-CBC-SHA256"};
    static const std::shared_ptr<const TlsContext> context = make_context();
    RecordReader in({reinterpret_cast<const char*>(data), size});
    DtlsRig rig(context);
    DtlsClient open(1, {.ciphers = kSuites.at(in.u8() % kSuites.size())});
    DtlsClient shaking(2);
    const bool connected = rig.connect(open);
    ASSERT(connected, "the handshake failed");
    rig.turn(shaking.port, rig.verified_hello(shaking));
    while (!in.rest().empty()) {
        const auto port = static_cast<uint16_t>(in.u8() % 3);
        const std::size_t wanted = in.u16();
        const std::string datagram(in.raw(std::min(wanted, in.rest().size())));
        std::size_t answered = 0;
        for (const std::string& each : rig.turn(port, {datagram}))
            answered += each.size();
        ASSERT(port == shaking.port || answered <= datagram.size(), "an answer amplifies");
        ASSERT(rig.connections <= 2, "a stranger has state");
    }
    ASSERT(rig.received == 0, "a forged message was delivered");
    const bool works = rig.echoes(open);
    ASSERT(works, "a forged record ended the association");
    rig.time += DtlsRig::kTimeout;
    rig.turn(0);
    ASSERT(rig.connections == 0, "something outlives its timeout");
    return 0;
}
