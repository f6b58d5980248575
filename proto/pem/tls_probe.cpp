#include "proto/pem/tls_probe.h"

#include <array>
#include <cerrno>
#include <memory>

#include <poll.h>
#include <sys/socket.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "proto/base/addresses.h"
#include "proto/base/unique_fd.h"

namespace quorate::pem {
namespace {

using ProbeDeadline = std::chrono::steady_clock::time_point;

UniqueFd connect_to(const std::string& address, ProbeDeadline deadline) {
    const std::size_t colon = address.rfind(':');
    if (colon == std::string::npos || address.starts_with("unix:")) return {};
    Result<UniqueFd> socket =
        connect_to_host(address.substr(0, colon), address.substr(colon + 1), deadline);
    return socket.ok() ? std::move(socket).value() : UniqueFd();
}

struct Observed {
    std::optional<HandshakeFault> of_server;
    bool certificate_requested = false;
};

int note_verification(int good, X509_STORE_CTX* chain) noexcept {
    if (good == 1) return 1;
    const auto* const ssl = static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
    HandshakeFault& fault = static_cast<Observed*>(SSL_get_app_data(ssl))->of_server.emplace();
    const int error = X509_STORE_CTX_get_error(chain);
    if (error != X509_V_ERR_CERT_HAS_EXPIRED && error != X509_V_ERR_CERT_NOT_YET_VALID) {
        fault.text = std::string("is not trusted (") + X509_verify_cert_error_string(error) + ")";
        return 0;
    }
    fault.period = period_of(*X509_STORE_CTX_get_current_cert(chain));
    const bool leaf = X509_STORE_CTX_get_error_depth(chain) == 0;
    fault.text = (leaf ? "" : "has a CA that ") + fault.period->fault();
    return 0;
}

int note_request(SSL*, void* observed) noexcept {
    static_cast<Observed*>(observed)->certificate_requested = true;
    return 1;
}

bool configure(SSL_CTX* context, const TlsProbe& probe) {
    const Result<Bundle> authorities = parse_bundle(probe.authorities);
    const Result<Bundle> chain = parse_bundle(probe.chain);
    if (!authorities || !chain) return false;
    for (const Certificate& each : authorities->certificates)
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get());
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);  // as gRPC
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, note_verification);
    constexpr std::array<unsigned char, 3> kHttp2{2, 'h', '2'};
    if (SSL_CTX_set_alpn_protos(context, kHttp2.data(), kHttp2.size()) != 0) return false;
    if (chain->certificates.empty()) return true;
    for (const Certificate& each : chain->certificates) {
        const bool taken = each == chain->certificates.front()
                               ? SSL_CTX_use_certificate(context, each.get()) == 1
                               : SSL_CTX_add1_chain_cert(context, each.get()) == 1;
        if (!taken) return false;
    }
    const std::unique_ptr<BIO, decltype(&BIO_free)> in(
        BIO_new_mem_buf(probe.key.data(), static_cast<int>(probe.key.size())), &BIO_free);
    std::array<char, 1> no_password{};
    const PrivateKey key(
        in ? PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, no_password.data()) : nullptr);
    return key && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
}

// Whether the connection ends before the server's first HTTP/2 frame. Through memory, because
// OpenSSL's own writes would raise SIGPIPE.
bool ends_unanswered(SSL* ssl, int socket, ProbeDeadline deadline) {
    BIO* const in = BIO_new(BIO_s_mem());
    BIO* const out = BIO_new(BIO_s_mem());
    SSL_set_bio(ssl, in, out);
    if (in == nullptr || out == nullptr) return false;
    SSL_set_connect_state(ssl);
    constexpr int kChunkBytes = 16 << 10;
    std::array<char, kChunkBytes> bytes{};
    for (;;) {
        ERR_clear_error();
        const int read = SSL_read(ssl, bytes.data(), 1);
        if (read > 0) return false;
        if (SSL_get_error(ssl, read) != SSL_ERROR_WANT_READ) return true;
        for (int size = 0; (size = BIO_read(out, bytes.data(), kChunkBytes)) > 0;) {
            if (::send(socket, bytes.data(), static_cast<std::size_t>(size), MSG_NOSIGNAL) != size)
                return false;
        }
        if (!await_socket(socket, POLLIN, deadline)) return false;
        const ssize_t size = ::recv(socket, bytes.data(), bytes.size(), 0);
        if (size <= 0) return true;
        BIO_write(in, bytes.data(), static_cast<int>(size));
    }
}

std::optional<HandshakeFault> find_fault(const TlsProbe& probe) {
    const ProbeDeadline deadline = std::chrono::steady_clock::now() + probe.within;
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(
        SSL_CTX_new(TLS_client_method()), &SSL_CTX_free);
    if (!context || !configure(context.get(), probe)) return std::nullopt;
    Observed observed;
    SSL_CTX_set_cert_cb(context.get(), note_request, &observed);
    const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context.get()), &SSL_free);
    const UniqueFd socket = connect_to(probe.address, deadline);
    if (!ssl || !socket) return std::nullopt;
    SSL_set_app_data(ssl.get(), &observed);
    const bool ended = ends_unanswered(ssl.get(), socket.get(), deadline);
    if (observed.of_server) return observed.of_server;
    if (!ended || !observed.certificate_requested) return std::nullopt;
    const X509* const own = SSL_CTX_get0_certificate(context.get());
    if (own == nullptr) return HandshakeFault{true, "is required"};
    const Period period = period_of(*own);
    if (period.fault().empty()) return HandshakeFault{true, ""};
    return HandshakeFault{true, period.fault(), period};
}

}  // namespace

std::optional<HandshakeFault> probe_tls(const TlsProbe& probe) {
    std::optional<HandshakeFault> fault = find_fault(probe);
    ERR_clear_error();
    return fault;
}

}  // namespace quorate::pem
