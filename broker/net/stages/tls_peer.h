// What a finished handshake has proved about the client, the same for TLS, DTLS and QUIC.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "broker/net/stages/tls_context.h"

struct ssl_st;
struct x509_st;

namespace quorate::broker {

// For a handshake of another library. The mark is TlsContext::mark_of(certificate).
[[nodiscard]] TlsPeer describe_certificate(const x509_st& certificate, bool verified);
// Whether the revocation lists of `current` have the client's certificate or an issuer of it.
[[nodiscard]] bool chain_revoked(std::span<x509_st* const> chain, const TlsContext& current);

// For a handshake of OpenSSL that was made with the context `used`.
[[nodiscard]] TlsPeer describe_peer(ssl_st* ssl);
// Of the pre-shared key or the certificate; 0: the client showed neither.
[[nodiscard]] uint64_t mark_of_peer(const ssl_st* ssl, const TlsPeer& peer, const TlsContext& used);
// The client's chain is revoked in `current`, or its pre-shared key is another there.
[[nodiscard]] bool peer_withdrawn(const ssl_st* ssl, const TlsPeer& peer, const TlsContext& used,
                                  const TlsContext& current);
// Of TlsPeer::version and TlsPeer::cipher, such as "TLS 1.3" and "TLS_AES_128_GCM_SHA256".
[[nodiscard]] std::string tls_version_name(uint16_t version);
[[nodiscard]] std::string tls_cipher_name(uint16_t cipher);
// Why the last call on `ssl` failed. Empties the thread's error queue.
[[nodiscard]] std::string take_failure_reason(const ssl_st* ssl);

}  // namespace quorate::broker
