#include "broker/ctl/broker_stream.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <memory>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

namespace quorate::ctl {
namespace {

constexpr std::size_t kSchemeBytes = 6;  // "tcp://"

bool ready(int socket, short events, BrokerStream::Deadline deadline) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    pollfd asked{socket, events, 0};
    return left.count() > 0 && ::poll(&asked, 1, static_cast<int>(left.count())) != 0;
}

Error broken() {
    const char* reason = ERR_reason_error_string(ERR_get_error());
    return {ErrorCode::Unavailable,
            reason != nullptr ? reason : "the broker closed the connection"};
}

}  // namespace

BrokerStream::~BrokerStream() {
    BIO_free_all(bio_);
    if (socket_ >= 0) ::close(socket_);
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
    if (Status status = connect(host, url.substr(colon + 1), deadline); !status.ok()) return status;
    bio_ = BIO_push(bio_, BIO_new_socket(socket_, BIO_NOCLOSE));
    return bio_ != nullptr ? Status() : broken();
}

Status BrokerStream::connect(const std::string& host, const std::string& port, Deadline deadline) {
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    if (const int error = ::getaddrinfo(host.c_str(), port.c_str(), &wanted, &found); error != 0) {
        return Error{ErrorCode::Unavailable, ::gai_strerror(error)};
    }
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> all(found, &::freeaddrinfo);
    int error = 0;
    for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
        socket_ = ::socket(each->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        error = ::connect(socket_, each->ai_addr, each->ai_addrlen) == 0 ? 0 : errno;
        if (error == EINPROGRESS) {
            error = ETIMEDOUT;
            socklen_t size = sizeof(error);
            if (ready(socket_, POLLOUT, deadline))
                ::getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size);
        }
        if (error == 0) return {};
        ::close(std::exchange(socket_, -1));
    }
    return Error{ErrorCode::Unavailable, std::strerror(error)};
}

// The handshake comes with the first write.
Status BrokerStream::prepare_tls(const MqttRequest& to, const std::string& host) {
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> owned(SSL_CTX_new(TLS_client_method()),
                                                                  &SSL_CTX_free);
    SSL_CTX* const context = owned.get();
    if (context == nullptr) return broken();
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    const int trusts = to.tls_ca.empty() ? SSL_CTX_set_default_verify_paths(context)
                                         : SSL_CTX_load_verify_file(context, to.tls_ca.c_str());
    if (trusts != 1)
        return Error{ErrorCode::InvalidArgument, "cannot load the CA certificate of --broker-ca"};
    if ((!to.tls_cert.empty() || !to.tls_key.empty()) &&
        (SSL_CTX_use_certificate_chain_file(context, to.tls_cert.c_str()) != 1 ||
         SSL_CTX_use_PrivateKey_file(context, to.tls_key.c_str(), SSL_FILETYPE_PEM) != 1)) {
        return Error{ErrorCode::InvalidArgument,
                     "cannot load --client-cert and --client-key as a matching pair"};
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
    return ready(socket_, BIO_should_read(bio_) != 0 ? POLLIN : POLLOUT, deadline);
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
