// A listener's TlsContext as GnuTLS needs it: the same certificates, keys, suites and groups.
//
// Thread: any; immutable. Owner: shared by a loop and its handshakes. Errors: create() names the
// option that QUIC cannot apply.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "broker/edge/quic/connection_ids.h"
#include "broker/net/stages/tls_context.h"
#include "proto/base/result.h"

struct gnutls_certificate_credentials_st;
struct gnutls_pcert_st;
struct gnutls_priority_st;
struct gnutls_privkey_st;

namespace quorate::broker::quic {

class Credentials {
    struct Passkey {};  // only create() makes them

  public:
    struct Identity {
        const TlsIdentity* source = nullptr;
        std::vector<gnutls_pcert_st> chain;  // freed by the Credentials, like the key
        gnutls_privkey_st* key = nullptr;
    };

    Credentials(Passkey, std::shared_ptr<const TlsContext> context);
    [[nodiscard]] static Result<std::shared_ptr<const Credentials>> create(
        std::shared_ptr<const TlsContext> context);
    ~Credentials();
    Credentials(const Credentials&) = delete;
    Credentials& operator=(const Credentials&) = delete;

    // The one for this server name (SNI); the first one for any other name.
    [[nodiscard]] const Identity& identity_for(std::string_view name) const;
    [[nodiscard]] gnutls_certificate_credentials_st* certificates() const { return certificates_; }
    [[nodiscard]] gnutls_priority_st* priority() const { return priority_; }
    // Derived from the private key and the host name, so that a restarted broker can reset the
    // connections of its predecessor, and another machine with the same key cannot.
    [[nodiscard]] Secret reset_secret() const;

  private:
    [[nodiscard]] Status set_priority();
    [[nodiscard]] Status add_identity(const TlsIdentity& source);
    void announce_authorities();

    std::shared_ptr<const TlsContext> context_;
    std::vector<Identity> identities_;
    gnutls_certificate_credentials_st* certificates_ = nullptr;  // owned
    gnutls_priority_st* priority_ = nullptr;                     // owned
};

}  // namespace quorate::broker::quic
