#include "broker/connector/bridge/transport/tls_stream.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "broker/connector/api/dialer.h"
#include "broker/connector/bridge/transport/tcp_stream.h"

namespace quorate::broker::connector::bridge {
namespace {

Error tls_error(std::string what) {
    const unsigned long code = ERR_get_error();
    ERR_clear_error();
    if (ERR_SYSTEM_ERROR(code)) {
        what.append(": ").append(io_error(ERR_GET_REASON(code)).message);
    } else if (const char* reason = ERR_reason_error_string(code); code != 0 && reason != nullptr) {
        what.append(": ").append(reason);
    }
    return {ErrorCode::Io, std::move(what)};
}

Status load_files(SSL_CTX* context, const TlsSettings& tls) {
    const auto& [ca, cert, key] = tls.files;
    // An encrypted key fails instead of asking at the terminal.
    SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
    // With a PSK no CA is trusted, so a server cannot pass with a certificate instead.
    if (tls.psk.empty() && (tls.system_cas || (ca.empty() && tls.ca_dir.empty())))
        SSL_CTX_set_default_verify_paths(context);
    if (!ca.empty() && SSL_CTX_load_verify_file(context, ca.c_str()) != 1)
        return tls_error("cannot load " + ca);
    if (!tls.ca_dir.empty() && SSL_CTX_load_verify_dir(context, tls.ca_dir.c_str()) != 1)
        return tls_error("cannot load " + tls.ca_dir);
    if (cert.empty()) return {};
    if (SSL_CTX_use_certificate_chain_file(context, cert.c_str()) != 1)
        return tls_error("cannot load " + cert);
    if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
        return tls_error("cannot load " + key);
    return {};
}

class TlsStream final : public Stream {
  public:
    explicit TlsStream(std::unique_ptr<Stream> tcp) : tcp_(std::move(tcp)) {}
    ~TlsStream() override {
        if (usable_) SSL_shutdown(ssl_.get());
        ERR_clear_error();
        OPENSSL_cleanse(psk_.data(), psk_.size());
    }
    TlsStream(const TlsStream&) = delete;
    TlsStream& operator=(const TlsStream&) = delete;

    Status start(const TlsSettings& tls) {
        ERR_clear_error();
        const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_client_method()),
                                                                   SSL_CTX_free);
        if (!context) return tls_error("cannot start TLS");
        if (Status loaded = load_files(context.get(), tls); !loaded) return loaded;
        ssl_.reset(SSL_new(context.get()));
        SSL* const ssl = ssl_.get();
        if (ssl == nullptr || SSL_set_fd(ssl, fd()) != 1) return tls_error("cannot start TLS");
        SSL_set_connect_state(ssl);
        SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
        SSL_set_min_proto_version(ssl, tls.tls13_only ? TLS1_3_VERSION : TLS1_2_VERSION);
        SSL_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
        SSL_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        SSL_clear_mode(ssl, SSL_MODE_AUTO_RETRY);  // a flood of other records must not hold us
        if ((!tls.ciphers.empty() && SSL_set_cipher_list(ssl, tls.ciphers.c_str()) != 1) ||
            (!tls.ciphersuites.empty() && SSL_set_ciphersuites(ssl, tls.ciphersuites.c_str()) != 1))
            return tls_error("cannot use the configured ciphers");
        if (!tls.alpn.empty()) {
            const std::string list = static_cast<char>(tls.alpn.size()) + tls.alpn;
            SSL_set_alpn_protos(ssl, reinterpret_cast<const uint8_t*>(list.data()),
                                static_cast<unsigned>(list.size()));
        }
        if (!name_server(tls)) return tls_error("cannot use the server name");
        return tls.psk.empty() ? Status() : use_psk(tls);
    }

    Result<bool> handshake() override {
        ERR_clear_error();
        const int code = SSL_do_handshake(ssl_.get());
        if (const Status status = check(code, read_blocked_); !status) return status.error();
        usable_ = code == 1;
        return usable_;
    }
    Result<std::size_t> read(std::span<char> into) override {
        std::size_t size = 0;
        ERR_clear_error();
        const int code = SSL_read_ex(ssl_.get(), into.data(), into.size(), &size);
        if (const Status status = check(code, read_blocked_); !status) return status.error();
        return size;
    }
    Result<std::size_t> write(std::string_view bytes) override {
        std::size_t size = 0;
        if (bytes.empty()) return size;
        ERR_clear_error();
        const int code = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &size);
        if (const Status status = check(code, write_blocked_); !status) return status.error();
        return size;
    }
    bool wants_write() const override { return read_blocked_ || write_blocked_; }
    bool has_buffered() const override { return SSL_pending(ssl_.get()) > 0; }
    int fd() const override { return tcp_->fd(); }

  private:
    bool name_server(const TlsSettings& tls) {
        SSL* const ssl = ssl_.get();
        std::string name = tls.server_name;
        if (is_ip_address(name)) {
            return !tls.verify_name ||
                   X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str()) == 1;
        }
        return SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                        name.data()) == 1 &&
               (!tls.verify_name || SSL_set1_host(ssl, name.c_str()) == 1);
    }

    Status use_psk(const TlsSettings& tls) {
        if (OPENSSL_hexstr2buf_ex(psk_.data(), psk_.size(), &psk_size_, tls.psk.c_str(), '\0') != 1)
            return tls_error("the pre-shared key is not a hexadecimal number of at most 256 bytes");
        psk_identity_ = tls.psk_identity;
        SSL_set_ex_data(ssl_.get(), 0, this);
        SSL_set_psk_client_callback(ssl_.get(), give_psk);
        return {};
    }

    static unsigned give_psk(SSL* ssl, const char* /*hint*/, char* identity, unsigned identity_max,
                             unsigned char* key, unsigned key_max) {
        const auto& self = *static_cast<const TlsStream*>(SSL_get_ex_data(ssl, 0));
        if (self.psk_identity_.size() >= identity_max || self.psk_size_ > key_max) return 0;
        std::copy_n(self.psk_identity_.c_str(), self.psk_identity_.size() + 1, identity);
        std::copy_n(self.psk_.begin(), self.psk_size_, key);
        return static_cast<unsigned>(self.psk_size_);
    }

    Status check(int code, bool& blocked) {
        const int cause = errno;
        const int error = SSL_get_error(ssl_.get(), code);
        blocked = error == SSL_ERROR_WANT_WRITE;
        if (error == SSL_ERROR_NONE || error == SSL_ERROR_WANT_READ || blocked) return {};
        usable_ = false;
        if (const long verdict = SSL_get_verify_result(ssl_.get()); verdict != X509_V_OK) {
            return Error{ErrorCode::Io,
                         std::string("TLS: cannot verify the server's certificate: ") +
                             X509_verify_cert_error_string(verdict)};
        }
        if (error == SSL_ERROR_SSL) return tls_error("TLS");
        if (error == SSL_ERROR_SYSCALL && cause != 0) return io_error(cause);
        return Error{ErrorCode::Io, "the remote broker closed the connection"};
    }

    std::unique_ptr<Stream> tcp_;
    std::unique_ptr<SSL, void (*)(SSL*)> ssl_{nullptr, SSL_free};
    std::string psk_identity_;
    std::array<unsigned char, 256> psk_{};
    std::size_t psk_size_ = 0;
    bool usable_ = false;
    bool read_blocked_ = false;  // on writing
    bool write_blocked_ = false;
};

}  // namespace

Result<std::unique_ptr<Stream>> start_tls(std::unique_ptr<Stream> tcp,
                                          const TlsSettings& settings) {
    auto stream = std::make_unique<TlsStream>(std::move(tcp));
    if (const Status started = stream->start(settings); !started) return started.error();
    return std::unique_ptr<Stream>(std::move(stream));
}

}  // namespace quorate::broker::connector::bridge
