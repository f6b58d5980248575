// What aioquic cannot ask for. The handshake runs in TLS records over a socket pair.
#include "broker/edge/quic/handshake.h"

#include <array>

#include <gnutls/gnutls.h>
#include <sys/socket.h>

#include "tests/unit/catch.h"
#include "tests/unit/net/certificates.h"

namespace quorate::broker::quic {
namespace {

struct Seen {
    bool agreed = false;
    bool stapled = false;
    int authorities = 0;  // that the server named for the client's certificate
};

int note_authorities(gnutls_session_t session, const gnutls_datum_t*, int count,
                     const gnutls_pk_algorithm_t*, int, gnutls_retr2_st* chosen) {
    static_cast<Seen*>(gnutls_session_get_ptr(session))->authorities = count;
    *chosen = {};
    return 0;
}

Seen shake_hands(const TlsOptions& options, const std::string& client_priority = "NORMAL") {
    const auto context = TlsContext::create(options).value();
    const Handshake server(Credentials::create(context).value(), context);
    std::array<int, 2> ends{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
    const UniqueFd server_end(ends[0]);
    const UniqueFd client_end(ends[1]);
    Seen seen;
    gnutls_certificate_credentials_t none = nullptr;
    gnutls_certificate_allocate_credentials(&none);
    gnutls_certificate_set_retrieve_function(none, note_authorities);
    gnutls_session_t client = nullptr;
    gnutls_init(&client, GNUTLS_CLIENT | GNUTLS_NONBLOCK);
    gnutls_session_set_ptr(client, &seen);
    REQUIRE(gnutls_priority_set_direct(client, client_priority.c_str(), nullptr) == 0);
    gnutls_credentials_set(client, GNUTLS_CRD_CERTIFICATE, none);
    std::array<unsigned char, 4> name{'m', 'q', 't', 't'};
    const gnutls_datum_t alpn{name.data(), name.size()};
    gnutls_alpn_set_protocols(client, &alpn, 1, 0);
    gnutls_transport_set_int(client, client_end.get());
    gnutls_transport_set_int(server.session(), server_end.get());
    int of_client = GNUTLS_E_AGAIN;
    int of_server = GNUTLS_E_AGAIN;
    for (int flight = 0; flight < 8 && of_server == GNUTLS_E_AGAIN; ++flight) {
        if (of_client == GNUTLS_E_AGAIN) of_client = gnutls_handshake(client);
        of_server = gnutls_handshake(server.session());
    }
    seen.agreed = of_client == 0 && of_server == 0;
    gnutls_datum_t status{};
    seen.stapled = seen.agreed && gnutls_ocsp_status_request_get(client, &status) == 0;
    gnutls_deinit(client);
    gnutls_certificate_free_credentials(none);
    return seen;
}

TEST_CASE("GnuTLS applies the listener's OCSP response, authorities and groups") {
    test::Certificates files;
    TlsOptions options = files.options(ClientCertificate::Optional);
    const Seen plain = shake_hands(options);
    CHECK(plain.agreed);
    CHECK(!plain.stapled);
    CHECK(plain.authorities == 1);

    options.ocsp_file = files.make_status("server");
    CHECK(shake_hands(options).stapled);

    options.groups = "P-384";
    CHECK(shake_hands(options).agreed);
    CHECK(!shake_hands(options, "NORMAL:-GROUP-ALL:+GROUP-X25519").agreed);
}

}  // namespace
}  // namespace quorate::broker::quic
