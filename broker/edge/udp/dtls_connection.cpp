#include "broker/edge/udp/dtls_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <sys/time.h>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "broker/net/stages/tls_peer.h"
#include "proto/base/assert.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kDtlsMtuMin = 256;    // OpenSSL accepts no less
constexpr std::size_t kDtlsMtuMax = 1'400;  // larger flights would be fragmented by IP
constexpr std::size_t kCbcBodyMin = 48;     // the IV, and the blocks of a SHA-1 MAC
constexpr std::chrono::microseconds kFirstTimeoutMin = std::chrono::seconds(1);
constexpr std::chrono::microseconds kFirstTimeoutMax = std::chrono::seconds(20);
constexpr unsigned kTimeoutMaxUs = 60'000'000;  // RFC 6347 §4.2.4.1

}  // namespace

struct DtlsConnection::Wire {
    static DtlsConnection& of(BIO* bio) { return *static_cast<DtlsConnection*>(BIO_get_data(bio)); }

    static int read(BIO* bio, char* into, int room) noexcept {
        const ByteView record = std::exchange(of(bio).input_, {});
        BIO_clear_retry_flags(bio);
        if (record.empty() || std::cmp_greater(record.size(), room)) {
            BIO_set_retry_read(bio);
            return -1;
        }
        std::memcpy(into, record.data(), record.size());
        return static_cast<int>(record.size());
    }
    static int write(BIO* bio, const char* from, int size) noexcept {
        if (size <= 0) return 0;
        DtlsConnection& self = of(bio);
        if (self.state_ == State::Hello) return size;  // see skip_hellos()
        const ByteView datagram = as_bytes({from, static_cast<std::size_t>(size)});
        if (self.sequence_offset_ == 0) {
            self.host_.send(self.path_, datagram);
        } else {
            self.host_.send(self.path_,
                            as_bytes(renumber_plain_records(datagram, self.sequence_offset_)));
        }
        self.wrote_ = true;
        return size;
    }
    static unsigned next_timeout(SSL* ssl, unsigned previous_us) noexcept {
        if (previous_us == 0) return of(SSL_get_rbio(ssl)).first_timeout_us_;
        return std::min(2 * previous_us, kTimeoutMaxUs);
    }
    static long control(BIO*, int command, long, void*) noexcept {
        return command == BIO_CTRL_FLUSH ? 1 : 0;
    }
    static const BIO_METHOD* method() {
        static const BIO_METHOD* const shared = [] {
            BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "datagram");
            ASSERT(made != nullptr, "out of memory");
            BIO_meth_set_read(made, read);
            BIO_meth_set_write(made, write);
            BIO_meth_set_ctrl(made, control);
            return made;
        }();
        return shared;
    }
};

// OpenSSL 3.0 ignores SSL_MODE_RELEASE_BUFFERS for DTLS, and does not allocate released buffers
// again by itself. So an open association has its 33 KiB of them only during a call.
class DtlsConnection::Buffers {
  public:
    explicit Buffers(SSL* ssl) : ssl_(ssl) {
        ERR_clear_error();
        const int result = SSL_alloc_buffers(ssl);
        ASSERT(result == 1, "out of memory");
    }
    ~Buffers() {
        SSL_free_buffers(ssl_);
        ERR_clear_error();
    }
    Buffers(const Buffers&) = delete;
    Buffers& operator=(const Buffers&) = delete;

  private:
    SSL* ssl_;
};

DtlsConnection::DtlsConnection(UdpHost& host, const UdpPath& path,
                               std::shared_ptr<const TlsContext> context, std::size_t datagram_max)
    : host_(host),
      path_(path),
      context_(std::move(context)),
      ssl_(SSL_new(context_->get())),
      mtu_(static_cast<uint16_t>(std::clamp(datagram_max, kDtlsMtuMin, kDtlsMtuMax))) {
    BIO* const bio = BIO_new(Wire::method());
    ASSERT(ssl_ != nullptr && bio != nullptr, "out of memory");
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_, bio, bio);
    // With Encrypt-then-MAC, OpenSSL ends the association at a record with a wrong MAC.
    SSL_set_options(ssl_, SSL_OP_NO_QUERY_MTU | SSL_OP_NO_ENCRYPT_THEN_MAC);
    SSL_set_mtu(ssl_, mtu_);
    SSL_set_accept_state(ssl_);
}

DtlsConnection::~DtlsConnection() {
    SSL_free(ssl_);
}

void DtlsConnection::set_round_trip(std::chrono::nanoseconds round_trip) {
    const auto twice = std::chrono::duration_cast<std::chrono::microseconds>(2 * round_trip);
    first_timeout_us_ =
        static_cast<uint32_t>(std::clamp(twice, kFirstTimeoutMin, kFirstTimeoutMax).count());
    DTLS_set_timer_cb(ssl_, Wire::next_timeout);
}

// Puts OpenSSL in the state that follows the cookie exchanges.
void DtlsConnection::begin(const DtlsRecord& hello) {
    const uint16_t exchanges = DtlsClientHello::parse(hello).value().message_sequence;
    if (exchanges > 1) {
        skip_hellos(exchanges);
        // The client would take lower numbers for replays of the HelloVerifyRequests that it got.
        sequence_offset_ = hello.sequence() - std::min<uint64_t>(hello.sequence(), exchanges);
        input_ = hello.bytes;
        state_ = State::Handshake;
        return;
    }
    const std::unique_ptr<BIO_ADDR, decltype(&BIO_ADDR_free)> unused(BIO_ADDR_new(),
                                                                     &BIO_ADDR_free);
    ASSERT(unused != nullptr, "out of memory");
    state_ = State::Handshake;
    if (DTLSv1_listen(ssl_, unused.get()) != 1) fail();
}

// DTLSv1_listen() knows of one exchange only, and Finished covers the message numbers. So OpenSSL
// counts them up itself, over hellos without a cookie whose answers are discarded.
void DtlsConnection::skip_hellos(uint16_t count) {
    SSL_set_options(ssl_, SSL_OP_COOKIE_EXCHANGE);
    for (uint16_t sequence = 0; sequence < count; ++sequence) {
        const std::string hello = make_bare_client_hello(sequence);
        input_ = as_bytes(hello);
        SSL_do_handshake(ssl_);  // a failure shows again at the next call
        input_ = {};
    }
}

void DtlsConnection::handshake(const DtlsRecord& record) {
    ERR_clear_error();
    input_ = record.bytes;
    if (state_ == State::Hello) begin(record);
    if (state_ == State::Handshake) {
        const int result = SSL_do_handshake(ssl_);
        if (result == 1) {
            open();
        } else if (SSL_get_error(ssl_, result) != SSL_ERROR_WANT_READ) {
            fail();
        }
    }
    input_ = {};
}

bool DtlsConnection::awaits_finished() const {
    return state_ == State::Handshake && SSL_get_state(ssl_) == TLS_ST_SR_CHANGE;
}

// OpenSSL sends no alert on request.
void DtlsConnection::send_failure_alert() {
    host_.send(path_, as_bytes(make_handshake_failure_alert()));
}

void DtlsConnection::open() {
    state_ = State::Open;
    peer_ = describe_peer(ssl_);
    const bool aead = SSL_CIPHER_is_aead(SSL_get_current_cipher(ssl_)) == 1;
    body_min_ = static_cast<uint16_t>(
        aead ? mtu_ - DTLS_get_data_mtu(ssl_) - DtlsRecord::kHeaderBytes + 1 : kCbcBodyMin);
    const unsigned code = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl_));
    if (code >= TLSEXT_max_fragment_length_512 && code <= TLSEXT_max_fragment_length_4096)
        message_max_ = static_cast<uint16_t>(256U << code);  // RFC 6066 §4
    SSL_free_buffers(ssl_);
}

std::optional<std::chrono::nanoseconds> DtlsConnection::retransmit_in() const {
    timeval left{};
    if (state_ != State::Handshake || DTLSv1_get_timeout(ssl_, &left) != 1) return std::nullopt;
    return std::chrono::seconds(left.tv_sec) + std::chrono::microseconds(left.tv_usec);
}

void DtlsConnection::retransmit() {
    ERR_clear_error();
    if (state_ == State::Handshake && DTLSv1_handle_timeout(ssl_) < 0) fail();
}

DtlsConnection::Received DtlsConnection::receive(const DtlsRecord& record,
                                                 std::span<std::byte, kMessageMax> into) {
    // OpenSSL takes a record that is shorter than its tag for a fatal error.
    if (!record.encrypted || record.body().size() < body_min_) return {};
    const Buffers buffers(ssl_);
    input_ = record.bytes;
    wrote_ = false;
    std::size_t size = 0;
    const int result = SSL_read_ex(ssl_, into.data(), into.size(), &size);
    input_ = {};
    if (result == 1) return {true, size};
    const int error = SSL_get_error(ssl_, result);
    // It answers a repeated Finished with its own last flight.
    if (error == SSL_ERROR_WANT_READ) return {wrote_, 0};
    if (error == SSL_ERROR_ZERO_RETURN) {
        SSL_shutdown(ssl_);
        state_ = State::Ended;
    } else {
        fail();
    }
    return {true, 0};
}

void DtlsConnection::send(ByteView message) {
    if (state_ != State::Open || message.empty()) return;
    if (message.size() > message_max_) {
        host_.drop(DatagramDrop::SendFailed);
        return;
    }
    const Buffers buffers(ssl_);
    std::size_t written = 0;
    if (SSL_write_ex(ssl_, message.data(), message.size(), &written) != 1) fail();
}

void DtlsConnection::close() {
    if (state_ != State::Open) return;
    const Buffers buffers(ssl_);
    SSL_shutdown(ssl_);
    state_ = State::Ended;
}

void DtlsConnection::fail() {
    error_ = take_failure_reason(ssl_);
    state_ = State::Failed;
}

bool DtlsConnection::withdrawn(const TlsContext& current) const {
    return peer_withdrawn(ssl_, peer_, *context_, current);
}

uint64_t DtlsConnection::peer_mark() const {
    return mark_of_peer(ssl_, peer_, *context_);
}

}  // namespace quorate::broker
