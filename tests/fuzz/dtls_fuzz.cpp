// libFuzzer target: any datagrams at a DTLS server, from a stranger, from the address of a
// handshake and from that of an open association; any ClientHello with a valid cookie; and any
// correctly protected records.
// Oracle: the stranger gets no more bytes than it sent and no state, only authentic application
// data is delivered and only once, the association still works, and nothing is left after the
// timeout.
#include <optional>
#include <set>

#include <sys/mman.h>
#include <unistd.h>

#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "tests/unit/dtls/dtls_rig.h"

namespace {

using namespace quorate;
using namespace quorate::broker;
using namespace quorate::broker::test;

std::shared_ptr<const TlsContext> make_context() {
    const UniqueFd file(::memfd_create("keys", 0));
    const ssize_t written = ::write(file.get(), kPumpKeyLine.data(), kPumpKeyLine.size());
    ASSERT(written > 0, "cannot write the keys");
    TlsOptions options;
    options.datagram = true;
    options.psk_file = "/proc/self/fd/" + std::to_string(file.get());
    return TlsContext::create(options).value();
}

std::string big_endian(uint64_t value, std::size_t size) {
    std::string out;
    while (size-- > 0)
        out += static_cast<char>(value >> (8 * size));
    return out;
}

unsigned char* bytes_in(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

int size_of(const std::string& text) {
    return static_cast<int>(text.size());
}

std::string hello_record(uint16_t sequence, const std::string& body) {
    const std::string size = big_endian(body.size(), 3);
    return "\x16\xfe\xfd" + big_endian(sequence, 8) + big_endian(12 + body.size(), 2) + '\1' +
           size + big_endian(sequence, 2) + big_endian(0, 3) + size + body;
}

// `body` is that of a ClientHello without the cookie and its length.
void send_verified_hello(DtlsRig& rig, uint16_t port, std::string body) {
    constexpr std::size_t kSessionIdAt = 34;
    if (body.size() <= kSessionIdAt) return;
    const std::size_t cookie_at = kSessionIdAt + 1 + static_cast<uint8_t>(body[kSessionIdAt]);
    if (body.size() < cookie_at) return;
    body.insert(cookie_at, 1, '\0');
    const Datagrams answers = rig.turn(port, {hello_record(0, body)});
    // Any other answer is to a repetition, within its handshake.
    if (answers.size() != 1 || answers[0].size() != sizeof(DtlsHelloVerifyRequest)) return;
    body.replace(cookie_at, 1, answers[0].substr(answers[0].size() - 1 - sizeof(DtlsCookie)));
    const auto exchanges = static_cast<uint16_t>(1 + static_cast<uint8_t>(body[2]) % 3);
    rig.turn(port, {hello_record(exchanges, body)});
}

// A client that has completed its handshake and protects records itself, since OpenSSL writes only
// valid ones. Spec: RFC 5246 §6.3, RFC 5288 §3.
class Insider {
  public:
    static constexpr uint16_t kPort = 3;

    explicit Insider(DtlsRig& rig) : rig_(rig) {
        DtlsClient client(kPort, {.ciphers = "PSK-AES128-GCM-SHA256"});
        const bool connected = rig.connect(client);
        ASSERT(connected, "the handshake failed");
        std::string master(48, '\0');
        SSL_SESSION_get_master_key(SSL_get_session(client.ssl), bytes_in(master), master.size());
        std::string seed = "key expansion" + std::string(64, '\0');
        SSL_get_server_random(client.ssl, bytes_in(seed) + seed.size() - 64, 32);
        SSL_get_client_random(client.ssl, bytes_in(seed) + seed.size() - 32, 32);
        EVP_PKEY_CTX* const prf = EVP_PKEY_CTX_new_id(EVP_PKEY_TLS1_PRF, nullptr);
        std::size_t size = key_block_.size();
        EVP_PKEY_derive_init(prf);
        EVP_PKEY_CTX_set_tls1_prf_md(prf, EVP_sha256());
        EVP_PKEY_CTX_set1_tls1_prf_secret(prf, bytes_in(master), size_of(master));
        EVP_PKEY_CTX_add1_tls1_prf_seed(prf, bytes_in(seed), size_of(seed));
        const int derived = EVP_PKEY_derive(prf, bytes_in(key_block_), &size);
        EVP_PKEY_CTX_free(prf);
        ASSERT(derived == 1, "no keys");
    }

    // A byte for the content type, one for the sequence number, then the plaintext.
    void send(RecordReader in) {
        const auto type = static_cast<char>(20 + in.u8() % 4);
        const uint8_t sequence = in.u8();
        const int before = rig_.received;
        rig_.turn(kPort, {seal(type, sequence, std::string(in.rest()))});
        if (rig_.received == before) return;
        const bool fresh = delivered_.insert(sequence).second;
        ASSERT(type == 23 && fresh && rig_.received == before + 1, "a wrong record was delivered");
    }

  private:
    std::string seal(char type, uint8_t sequence, std::string text) {
        constexpr int kTagBytes = 16;
        const std::string number = big_endian(1, 2) + big_endian(sequence, 6);
        const std::string kind = type + std::string("\xfe\xfd");
        std::string nonce = key_block_.substr(32, 4) + number;
        std::string header = number + kind + big_endian(text.size(), 2);
        std::string tag(kTagBytes, '\0');
        EVP_CIPHER_CTX* const cipher = EVP_CIPHER_CTX_new();
        int size = 0;
        EVP_EncryptInit(cipher, EVP_aes_128_gcm(), bytes_in(key_block_), bytes_in(nonce));
        EVP_EncryptUpdate(cipher, nullptr, &size, bytes_in(header), size_of(header));
        EVP_EncryptUpdate(cipher, bytes_in(text), &size, bytes_in(text), size_of(text));
        EVP_EncryptFinal(cipher, bytes_in(tag), &size);
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data());
        EVP_CIPHER_CTX_free(cipher);
        const std::string body = number + text + tag;
        return kind + number + big_endian(body.size(), 2) + body;
    }

    DtlsRig& rig_;
    std::string key_block_ = std::string(40, '\0');
    std::set<uint8_t> delivered_;
};

// The first four send their operand as a datagram, and are its port.
enum class Act : uint8_t {
    FromStranger,
    FromOpen,
    FromHandshake,
    FromInsider,
    Message,           // on the open association
    Record,            // of the insider
    Hello,             // from the address of the handshake
    HelloFromInsider,  // beside its association
    Wait,              // 100 ms for each byte
    Count,
};

void check_echo(DtlsRig& rig, DtlsClient& client, const std::string& message = "ping") {
    const bool works = rig.echoes(client, message);
    ASSERT(works, "the association does not work");
}

void send_forged(DtlsRig& rig, Act from, const std::string& datagram) {
    const uint64_t connections = rig.connections;
    const int received = rig.received;
    std::size_t answered = 0;
    for (const std::string& each : rig.turn(static_cast<uint16_t>(from), {datagram}))
        answered += each.size();
    ASSERT(from > Act::FromOpen || answered <= datagram.size(), "an answer amplifies");
    ASSERT(rig.connections <= connections, "a stranger has state");
    ASSERT(rig.received == received, "a forged message was delivered");
}

}  // namespace

// A byte chooses the suite. Then each act has a byte, and two for the length of its operand.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    constexpr std::array kSuites{"PSK-AES128-CCM8", "PSK-AES128-GCM-SHA256", "PSK-AES128-CBC-SHA",
                                 "PSK-AES128-CBC-SHA256"};
    static const std::shared_ptr<const TlsContext> context = make_context();
    RecordReader in({reinterpret_cast<const char*>(data), size});
    DtlsRig rig(context);
    DtlsClient open(1, {.ciphers = kSuites.at(in.u8() % kSuites.size())});
    DtlsClient shaking(2);
    const bool connected = rig.connect(open);
    ASSERT(connected, "the handshake failed");
    rig.turn(shaking.port, rig.verified_hello(shaking));
    std::optional<Insider> insider;
    while (!in.rest().empty()) {
        const auto act = static_cast<Act>(in.u8() % static_cast<uint8_t>(Act::Count));
        const std::size_t wanted = in.u16();
        const std::string operand(in.raw(std::min(wanted, in.rest().size())));
        if (act <= Act::FromInsider) {
            send_forged(rig, act, operand);
        } else if (act == Act::Message) {
            if (!operand.empty()) check_echo(rig, open, operand.substr(0, 1'024));
        } else if (act == Act::Record) {
            if (!insider) insider.emplace(rig);
            insider->send(RecordReader(operand));
        } else if (act == Act::Hello) {
            send_verified_hello(rig, shaking.port, operand);
        } else if (act == Act::HelloFromInsider) {
            if (!insider) insider.emplace(rig);
            send_verified_hello(rig, Insider::kPort, operand);
        } else {
            check_echo(rig, open);  // so that it outlives the wait
            rig.time += std::chrono::milliseconds(100) * static_cast<int>(operand.size() % 100);
            rig.turn(0);
        }
    }
    check_echo(rig, open);
    rig.time += DtlsServer::kHandshakeTimeouts * DtlsRig::kTimeout;
    rig.turn(0);
    ASSERT(rig.connections == 0, "something outlives its timeout");
    return 0;
}
