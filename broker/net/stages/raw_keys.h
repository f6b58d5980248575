// Raw public keys in the place of certificates, for DTLS clients that cannot parse X.509.
//
// Such a client gets the key of the listener's certificate. Its own key stands for the end-entity
// certificate with that key in `ca` or `ca_dir`, which is verified and names the client as if it
// had been sent. Before OpenSSL 3.2 nothing of this is offered.
//
// Thread: any; immutable after install(). Owner: TlsContext. Spec: RFC 7250, RFC 7925 §4.3.
#pragma once

#include <map>
#include <string>

struct evp_pkey_st;
struct ssl_ctx_st;
struct ssl_st;
struct x509_st;
struct x509_store_ctx_st;

namespace quorate::broker {

class RawKeys {
  public:
    // Requires: the context has its certificates, and this object outlives it. False: OpenSSL
    // refuses.
    [[nodiscard]] bool install(ssl_ctx_st* context);

    // The certificate that the client has sent, or that its raw key stands for. Null: none.
    [[nodiscard]] static x509_st* certificate_of(const ssl_st* ssl);

  private:
    static int verify(x509_store_ctx_st* chain, void* self) noexcept;
    [[nodiscard]] x509_st* find(const evp_pkey_st& key) const;

    std::map<std::string, x509_st*> by_key_;  // SubjectPublicKeyInfo; the contexts own them
};

}  // namespace quorate::broker
