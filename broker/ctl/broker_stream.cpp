#include "broker/ctl/broker_stream.h"

#include <array>
#include <csignal>
#include <memory>
#include <utility>

#include <poll.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "proto/base/addresses.h"
#include "proto/pem/pem_file.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kSchemeBytes = 6;  // "tcp://"

Error broken() {
    const char* reason = ERR_reason_error_string(ERR_get_error());
    return {ErrorCode::Unavailable,
            reason != nullptr ? reason : "the broker closed the connection"};
}

Error flag_error(const char* flag, const std::string& cause) {
    return {ErrorCode::InvalidArgument, std::string(flag) + ": " + cause};
}

Status load_broker_ca(SSL_CTX* context, const std::string& file) {
    if (file.empty()) {
        if (SSL_CTX_set_default_verify_paths(context) == 1) return {};
        return flag_error("--broker-ca", "cannot load the system's CAs: " + pem::openssl_reason());
    }
    const auto bundle = pem::read_authorities(file);
    if (!bundle) return flag_error("--broker-ca", bundle.error().message);
    for (const pem::Certificate& each : bundle->certificates) {
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get()) != 1)
            return flag_error("--broker-ca", pem::openssl_reason());
    }
    return {};
}

Status load_client_chain(SSL_CTX* context, const std::string& file) {
    if (file.empty()) return flag_error("--client-key", "requires --client-cert");
    const auto chain = pem::read_chain(file);
    if (!chain) return flag_error("--client-cert", chain.error().message);
    for (const pem::Certificate& each : chain->certificates) {
        const bool taken = each == chain->certificates.front()
                               ? SSL_CTX_use_certificate(context, each.get()) == 1
                               : SSL_CTX_add1_chain_cert(context, each.get()) == 1;
        if (!taken) return flag_error("--client-cert", pem::openssl_reason());
    }
    return {};
}

// Unlike pem::read_private_key, lets OpenSSL ask for the passphrase of an encrypted key.
Status load_client_key(SSL_CTX* context, const std::string& file) {
    if (file.empty()) return flag_error("--client-cert", "requires --client-key");
    Result<std::string> read = pem::read_text(file);
    if (!read) return flag_error("--client-key", read.error().message);
    std::string& text = *read;
    const std::unique_ptr<BIO, decltype(&BIO_free)> in(
        BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), &BIO_free);
    const pem::PrivateKey key(in ? PEM_read_bio_PrivateKey(in.get(), nullptr, nullptr, nullptr)
                                 : nullptr);
    OPENSSL_cleanse(text.data(), text.size());
    if (key && SSL_CTX_use_PrivateKey(context, key.get()) == 1) return {};
    return flag_error("--client-key", "expected the private key of --client-cert in \"" + file +
                                          "\": " + pem::openssl_reason());
}

}  // namespace

BrokerStream::~BrokerStream() {
    BIO_free_all(bio_);
}

Status BrokerStream::open(const MqttRequest& to, Deadline deadline) {
    const std::string& url = to.broker;
    const bool secure = url.starts_with("tls://");
    const std::size_t colon = url.rfind(':');
    if ((!secure && !url.starts_with("tcp://")) || colon <= kSchemeBytes || url.ends_with(':') ||
        url.find_first_not_of("0123456789", colon + 1) != std::string::npos) {
        return Error{ErrorCode::InvalidArgument, "expected tcp://HOST:PORT or tls://HOST:PORT"};
    }
    std::string host = url.substr(kSchemeBytes, colon - kSchemeBytes);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (secure) {
        if (Status status = prepare_tls(to, host); !status.ok()) return status;
    } else if (!to.tls_ca.empty() || !to.tls_cert.empty()) {
        return Error{ErrorCode::InvalidArgument, "certificate flags need a tls:// URL in --broker"};
    }
    std::signal(SIGPIPE, SIG_IGN);
    Result<UniqueFd> connected = connect_to_host(host, url.substr(colon + 1), deadline);
    if (!connected.ok()) return connected.error();
    socket_ = std::move(connected).value();
    bio_ = BIO_push(bio_, BIO_new_socket(socket_.get(), BIO_NOCLOSE));
    return bio_ != nullptr ? Status() : broken();
}

// The handshake comes with the first write.
Status BrokerStream::prepare_tls(const MqttRequest& to, const std::string& host) {
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> owned(SSL_CTX_new(TLS_client_method()),
                                                                  &SSL_CTX_free);
    SSL_CTX* const context = owned.get();
    if (context == nullptr) return broken();
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    if (Status status = load_broker_ca(context, to.tls_ca); !status) return status;
    if (!to.tls_cert.empty() || !to.tls_key.empty()) {
        if (Status status = load_client_chain(context, to.tls_cert); !status) return status;
        if (Status status = load_client_key(context, to.tls_key); !status) return status;
    }
    bio_ = BIO_new_ssl(context, 1);
    SSL* ssl = nullptr;
    BIO_ctrl(bio_, BIO_C_GET_SSL, 0, &ssl);
    if (ssl == nullptr) return broken();
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) == 1) return {};
    std::string name = host;
    SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
    return !host.empty() && SSL_set1_host(ssl, host.c_str()) == 1 ? Status() : broken();
}

bool BrokerStream::wait(Deadline deadline) const {
    return await_socket(socket_.get(), BIO_should_read(bio_) != 0 ? POLLIN : POLLOUT, deadline);
}

Status BrokerStream::write(std::string_view bytes, Deadline deadline) {
    while (!bytes.empty()) {
        std::size_t size = 0;
        if (BIO_write_ex(bio_, bytes.data(), bytes.size(), &size) == 1) {
            bytes.remove_prefix(size);
        } else if (BIO_should_retry(bio_) == 0) {
            return broken();
        } else if (!wait(deadline)) {
            return Error{ErrorCode::Unavailable, "timed out while sending to the broker"};
        }
    }
    return {};
}

Status BrokerStream::read(std::string& to, Deadline deadline) {
    std::array<char, 16 << 10> piece{};
    std::size_t size = 0;
    while (BIO_read_ex(bio_, piece.data(), piece.size(), &size) != 1) {
        if (BIO_should_retry(bio_) == 0) return broken();
        if (!wait(deadline)) return {};
    }
    to.append(piece.data(), size);
    return {};
}

}  // namespace quorate::ctl
