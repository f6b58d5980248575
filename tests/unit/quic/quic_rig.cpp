#include "tests/unit/quic/quic_rig.h"

#include <algorithm>
#include <array>
#include <utility>

#include <sys/mman.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

namespace quorate::broker::test {
namespace {

using namespace std::string_view_literals;

const unsigned char* octets(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

// The key and the certificate in one file, which lasts as long as the process.
std::string make_identity_file() {
    EVP_PKEY* const key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256");
    X509* const certificate = X509_new();
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 86'400);
    X509_NAME* const name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, octets("localhost"), -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, EVP_sha256());
    const int file = ::memfd_create("identity", 0);
    BIO* const out = BIO_new_fd(file, BIO_NOCLOSE);
    PEM_write_bio_X509(out, certificate);
    PEM_write_bio_PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
    BIO_free(out);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return "/proc/self/fd/" + std::to_string(file);
}

std::string hmac_of(std::string_view key, std::string_view text) {
    std::string digest(32, '\0');
    HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), octets(text), text.size(),
         reinterpret_cast<unsigned char*>(digest.data()), nullptr);
    return digest;
}

// HKDF-Expand-Label of RFC 8446 §7.1, for at most one block.
std::string expand_label(std::string_view secret, const std::string& label, std::size_t size) {
    std::string info{'\0', static_cast<char>(size), static_cast<char>(label.size() + 6)};
    info.append("tls13 ").append(label).append("\0\1"sv);
    return hmac_of(secret, info).substr(0, size);
}

// With a nonce it is GCM, and the tag follows.
std::string aes(std::string_view key, std::string_view text, std::string_view nonce = {},
                std::string_view header = {}) {
    constexpr int kTag = 16;
    std::string out(text.size() + kTag, '\0');
    auto* const into = reinterpret_cast<unsigned char*>(out.data());
    EVP_CIPHER_CTX* const cipher = EVP_CIPHER_CTX_new();
    int size = 0;
    EVP_EncryptInit(cipher, nonce.empty() ? EVP_aes_128_ecb() : EVP_aes_128_gcm(), octets(key),
                    octets(nonce));
    if (!nonce.empty())
        EVP_EncryptUpdate(cipher, nullptr, &size, octets(header), static_cast<int>(header.size()));
    EVP_EncryptUpdate(cipher, into, &size, octets(text), static_cast<int>(text.size()));
    if (!nonce.empty()) {
        EVP_EncryptFinal(cipher, into + text.size(), &size);
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTag, into + text.size());
    }
    EVP_CIPHER_CTX_free(cipher);
    return out;
}

std::string two_byte_varint(std::size_t value) {
    return {static_cast<char>(0x40U | value >> 8U), static_cast<char>(value)};
}

Log quiet_log() {
    static const std::unique_ptr<Logger> logger = [] {
        LogOptions options;
        options.level = LogLevel::Error;
        return Logger::open(options).value();
    }();
    return {*logger, "test"};
}

}  // namespace

TlsOptions quic_tls_options() {
    static const std::string file = make_identity_file();
    TlsOptions options;
    options.certificate_file = options.key_file = file;
    return options;
}

std::string initial_packet(std::string_view destination, std::string_view frames,
                           std::string_view token, uint8_t number) {
    constexpr auto kSalt =
        "\x38\x76\x2c\xf7\xf5\x59\x34\xb3\x4d\x17\x9a\xe6\xa4\xc8\x0c\xad\xcc\xbb\x7f\x0a"sv;
    const std::string secret = expand_label(hmac_of(kSalt, destination), "client in", 32);
    std::string payload(frames);
    payload.resize(std::max<std::size_t>(payload.size(), 1'170));
    std::string header("\xc0\0\0\0\1"sv);
    header.append(1, static_cast<char>(destination.size())).append(destination).append("\6client");
    header.append(two_byte_varint(token.size())).append(token);
    header.append(two_byte_varint(1 + payload.size() + 16)).append(1, static_cast<char>(number));
    std::string nonce = expand_label(secret, "quic iv", 12);
    nonce.back() = static_cast<char>(nonce.back() ^ number);
    const std::string sealed = aes(expand_label(secret, "quic key", 16), payload, nonce, header);
    const std::string mask = aes(expand_label(secret, "quic hp", 16), sealed.substr(3, 16));
    header.front() = static_cast<char>(header.front() ^ (mask[0] & 0x0f));
    header.back() = static_cast<char>(header.back() ^ mask[1]);
    return header + sealed;
}

QuicRig::QuicRig(const QuicConfig& config)
    : config_(config),
      event_loop_(LoopId(0), clock_),
      front_end_(event_loop_, {}, status_, metrics_.make_shard(), quiet_log(), 7) {
    static const auto usual = TlsContext::create(quic_tls_options()).value();
    const Status started = start(usual);
    ASSERT(started.ok(), "no QUIC server");
}

QuicRig::~QuicRig() {
    server->close_all();
    server.reset();
}

Status QuicRig::start(std::shared_ptr<const TlsContext> context) {
    context_ = std::move(context);
    const std::array<UdpHost*, 1> hosts{this};
    auto made = quic::make_servers(hosts, config_);
    if (!made) return made.error();
    server = std::move(made->front());
    return {};
}

std::vector<std::string> QuicRig::turn(uint16_t port, const std::vector<std::string>& datagrams) {
    const UdpPath path{{{127, 0, 0, peer_host}, port, PeerAddress::Family::V4},
                       {{127, 0, 0, 1}, 14'567, PeerAddress::Family::V4}};
    steps_ = 0;
    work_requested = false;
    for (const std::string& datagram : datagrams)
        server->on_datagram(path, as_bytes(datagram));
    server->work();
    static_cast<void>(server->flush());
    return std::exchange(sent_, {});
}

void QuicRig::pass(std::chrono::nanoseconds duration) {
    time += duration;
    event_loop_.run_once({});  // it has no hooks, and only reads the clock
    front_end_.on_tick(time);
}

void QuicRig::send(const UdpPath&, ByteView datagram) {
    sent_.emplace_back(reinterpret_cast<const char*>(datagram.data()), datagram.size());
}

std::optional<UdpAdmission> QuicRig::admit(const PeerAddress&) {
    if (!admits) return std::nullopt;
    return UdpAdmission{OpenCount(connections), OpenCount()};
}

}  // namespace quorate::broker::test
