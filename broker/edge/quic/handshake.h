// The TLS handshake of one QUIC connection. GnuTLS runs it, but the client's certificate is
// verified by OpenSSL with the listener's store, so that QUIC and TLS accept the same clients.
//
// Thread: one loop. Owner: a connection, until the handshake is over.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/edge/quic/credentials.h"

struct gnutls_session_int;

namespace quorate::broker::quic {

// What a client has proved.
struct ClientIdentity {
    ClientIdentity() = default;
    ~ClientIdentity();
    ClientIdentity(const ClientIdentity&) = delete;
    ClientIdentity& operator=(const ClientIdentity&) = delete;

    TlsPeer peer;
    std::vector<x509_st*> chain;  // verified and owned; empty: it showed no certificate
};

class Handshake {
  public:
    // `trust` is newer than the credentials if GnuTLS refused a reloaded certificate.
    Handshake(std::shared_ptr<const Credentials> credentials,
              std::shared_ptr<const TlsContext> trust);
    ~Handshake();
    Handshake(const Handshake&) = delete;
    Handshake& operator=(const Handshake&) = delete;

    // Has sessions with these credentials ask their Handshake for the server's certificate.
    static void install(gnutls_certificate_credentials_st* certificates);

    [[nodiscard]] gnutls_session_int* session() const;
    // Once GnuTLS has finished. Null: a certificate is required and none was verified.
    [[nodiscard]] std::unique_ptr<ClientIdentity> finish();
    // Why it was refused here; empty if it was not.
    [[nodiscard]] const std::string& refusal() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace quorate::broker::quic
