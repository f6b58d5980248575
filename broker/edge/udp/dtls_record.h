// The little of DTLS that is read and written before a peer has any state.
//
// Thread: any. Spec: RFC 6347 §4.1, §4.2.1, §4.2.2.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "proto/base/bytes.h"

namespace quorate::broker {

struct DtlsRecord {
    enum class Type : uint8_t { ChangeCipherSpec = 20, Alert, Handshake, ApplicationData };
    static constexpr std::size_t kHeaderBytes = 13;

    Type type = Type::Handshake;
    bool encrypted = false;  // epoch 1; there is no later one without renegotiation
    ByteView bytes;          // with the header

    // The record that `datagram` begins with. None: malformed.
    [[nodiscard]] static std::optional<DtlsRecord> parse(ByteView datagram);
    [[nodiscard]] uint64_t sequence() const;
    [[nodiscard]] ByteView body() const { return bytes.subspan(kHeaderBytes); }
};

using DtlsCookie = std::array<std::byte, 16>;
using DtlsRandom = std::array<std::byte, 32>;

// The start of a ClientHello, which may go on in further fragments.
struct DtlsClientHello {
    uint16_t message_sequence = 0;
    DtlsRandom random{};
    ByteView cookie;

    // None: another record, or one that ends before the cookie does.
    [[nodiscard]] static std::optional<DtlsClientHello> parse(const DtlsRecord& record);
};

// Smaller than any record that DtlsClientHello::parse() accepts. It has both sequence numbers of
// the hello, so a client whose cookie is no longer valid takes it for new.
using DtlsHelloVerifyRequest = std::array<std::byte, 44>;
[[nodiscard]] DtlsHelloVerifyRequest make_hello_verify_request(const DtlsRecord& hello,
                                                               const DtlsCookie& cookie);

// A record with the shortest ClientHello that has no cookie, numbered twice with `sequence`.
[[nodiscard]] std::string make_bare_client_hello(uint16_t sequence);
// A fatal handshake_failure in the clear, numbered above all other records of a handshake.
[[nodiscard]] std::string make_handshake_failure_alert();
// A copy of `datagram` in which the records in the clear are numbered higher by `offset`.
[[nodiscard]] std::string renumber_plain_records(ByteView datagram, uint64_t offset);

}  // namespace quorate::broker
