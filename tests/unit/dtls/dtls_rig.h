// A DTLS server and OpenSSL clients that exchange datagrams in memory. Also for the fuzz target.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "broker/edge/udp/dtls_associations.h"
#include "broker/edge/udp/dtls_record.h"
#include "broker/net/stages/tls_context.h"
#include "proto/base/assert.h"

namespace quorate::broker::test {

using Datagrams = std::vector<std::string>;

struct DtlsClientOptions {
    std::string ciphers = "PSK-AES128-CCM8";
    std::string identity = "pump";
    std::string key = "0123456789abcdef";
    std::string certificate_file{};
    std::string key_file{};
    std::string host{};
    long mtu = 1'200;
    uint8_t fragment_length = TLSEXT_max_fragment_length_DISABLED;
};

// The line of a psk_file for the defaults above.
inline constexpr std::string_view kPumpKeyLine = "pump:30313233343536373839616263646566\n";

class DtlsClient {
  public:
    explicit DtlsClient(uint16_t from, DtlsClientOptions chosen = {})
        : port(from), options_(std::move(chosen)) {
        static SSL_CTX* const context = SSL_CTX_new(DTLS_client_method());
        ssl = SSL_new(context);
        SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
        SSL_set_app_data(ssl, &options_);
        SSL_set_options(ssl, SSL_OP_NO_QUERY_MTU);
        SSL_set_mtu(ssl, options_.mtu);
        SSL_set_tlsext_max_fragment_length(ssl, options_.fragment_length);
        SSL_set_psk_client_callback(ssl, give_key);
        const int known = SSL_set_cipher_list(ssl, (options_.ciphers + ":@SECLEVEL=0").c_str());
        ASSERT(known == 1, "unknown cipher suite");
        if (!options_.host.empty())
            SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, 0, options_.host.data());
        if (!options_.certificate_file.empty()) {
            SSL_use_certificate_file(ssl, options_.certificate_file.c_str(), SSL_FILETYPE_PEM);
            SSL_use_PrivateKey_file(ssl, options_.key_file.c_str(), SSL_FILETYPE_PEM);
        }
        // OpenSSL would repeat a flight after a second of real time, so after any stall.
        DTLS_set_timer_cb(ssl, ten_minutes_us);
        SSL_set_connect_state(ssl);
    }
    ~DtlsClient() { SSL_free(ssl); }
    DtlsClient(const DtlsClient&) = delete;
    DtlsClient& operator=(const DtlsClient&) = delete;

    // Returns what it sends in answer, a record to a datagram.
    Datagrams receive(const Datagrams& datagrams = {}) {
        read();
        for (const std::string& each : datagrams) {
            BIO_write(SSL_get_rbio(ssl), each.data(), static_cast<int>(each.size()));
            read();
        }
        return output();
    }
    std::string seal(std::string_view message) {
        SSL_write(ssl, message.data(), static_cast<int>(message.size()));
        return output().at(0);
    }
    Datagrams output() {
        char* data = nullptr;
        const long size = BIO_get_mem_data(SSL_get_wbio(ssl), &data);
        ByteView rest = as_bytes({data, static_cast<std::size_t>(size)});
        Datagrams found;
        while (const auto record = DtlsRecord::parse(rest)) {
            found.emplace_back(as_text(record->bytes));
            rest = rest.subspan(record->bytes.size());
        }
        BIO_ctrl(SSL_get_wbio(ssl), BIO_CTRL_RESET, 0, nullptr);
        return found;
    }
    [[nodiscard]] bool open() const { return SSL_is_init_finished(ssl) == 1 && !closed; }

    uint16_t port;
    SSL* ssl = nullptr;
    Datagrams messages;
    bool closed = false;

  private:
    static unsigned ten_minutes_us(SSL*, unsigned) { return 600'000'000U; }
    static unsigned give_key(SSL* self, const char*, char* identity, unsigned, unsigned char* key,
                             unsigned) {
        const auto& given = *static_cast<const DtlsClientOptions*>(SSL_get_app_data(self));
        std::memcpy(identity, given.identity.c_str(), given.identity.size() + 1);
        std::ranges::copy(given.key, key);
        return static_cast<unsigned>(given.key.size());
    }
    void read() {
        std::array<char, 2'048> buffer{};
        while (!closed) {
            ERR_clear_error();
            const int size = SSL_read(ssl, buffer.data(), static_cast<int>(buffer.size()));
            if (size <= 0) {
                closed = SSL_get_error(ssl, size) != SSL_ERROR_WANT_READ;
                return;
            }
            messages.emplace_back(buffer.data(), static_cast<std::size_t>(size));
        }
    }

    DtlsClientOptions options_;
};

// The host of a server whose receiver echoes each message.
class DtlsRig final : public UdpHost, public DtlsServer::Receiver {
  public:
    static constexpr std::chrono::seconds kTimeout{10};

    explicit DtlsRig(std::shared_ptr<const TlsContext> first, std::size_t datagram_max = 1'200)
        : context(std::move(first)),
          server(make_dtls_associations(*this, *this, datagram_max,
                                        std::make_unique<Environment>(*this))) {}

    // One turn of the loop; returns what was sent to that port.
    Datagrams turn(uint16_t port, const Datagrams& datagrams = {}) {
        UdpPath path;
        path.peer.family = PeerAddress::Family::V4;
        path.peer.port = port;
        for (const std::string& each : datagrams)
            server->on_datagram(path, as_bytes(each));
        server->work();
        return std::exchange(sent_[port], {});
    }
    // Until neither side has more to say; returns whether the client is open.
    bool converse(DtlsClient& client, Datagrams flight) {
        do {
            flight = client.receive(turn(client.port, flight));
        } while (!flight.empty());
        return client.open();
    }
    bool connect(DtlsClient& client) { return converse(client, client.receive()); }
    // The ClientHello with a cookie.
    Datagrams verified_hello(DtlsClient& client) {
        return client.receive(turn(client.port, client.receive()));
    }
    bool echoes(DtlsClient& client, const std::string& message = "ping") {
        client.messages.clear();
        return converse(client, {client.seal(message)}) && client.messages == Datagrams{message};
    }

    FrontEnd& front_end() override { std::abort(); }
    uint16_t listener() const override { return 0; }
    std::chrono::nanoseconds now() const override { return time; }
    std::shared_ptr<const TlsContext> tls() const override { return context; }
    void send(const UdpPath& path, ByteView datagram) override {
        sent_[path.peer.port].emplace_back(as_text(datagram));
    }
    void drop(DatagramDrop cause) override { ++drops[cause]; }
    void log_refusal(LogMessage message, const PeerAddress&, std::string_view) override {
        logged.emplace_back(message.event.view());
    }
    bool may_answer_stranger(const PeerAddress&) override { return answers_strangers; }
    std::optional<UdpAdmission> admit(const PeerAddress&) override {
        if (!admits) return std::nullopt;
        return UdpAdmission{OpenCount(connections), OpenCount(newcomers)};
    }
    bool listening() const override { return true; }
    uint32_t handshakes_open_max() const override { return open_max; }
    bool may_compute_handshake() override { return computes; }
    void request_work() override { work_requested = true; }
    uint16_t loop() const override { return 0; }
    uint16_t loops() const override { return 1; }
    void forward(uint16_t, const UdpPath&, ByteView) override { std::abort(); }

    void on_message(DtlsSession& from, ByteView message) override {
        session = &from;
        ++received;
        from.send(message);
    }
    void on_closed(DtlsSession& gone) override {
        if (session == &gone) session = nullptr;
        ++closes;
    }

    std::shared_ptr<const TlsContext> context;
    std::chrono::nanoseconds time = std::chrono::hours(1);
    uint32_t open_max = 100;
    bool admits = true;
    bool computes = true;
    bool answers_strangers = true;
    bool work_requested = false;

    std::atomic<uint64_t> connections{0};
    std::atomic<uint64_t> newcomers{0};
    std::map<DatagramDrop, std::size_t> drops;
    std::vector<std::string> logged;  // events
    std::vector<std::pair<TlsFailure, std::string>> failures;
    DtlsSession* session = nullptr;  // of the last message
    int handshakes = 0;
    int refusals = 0;
    int received = 0;
    int closes = 0;
    std::unique_ptr<DtlsServer> server;

  private:
    struct Environment final : DtlsEnvironment {
        explicit Environment(DtlsRig& owner) : rig(owner) {}
        std::chrono::nanoseconds connect_timeout() const override { return kTimeout; }
        void on_handshake_done(std::chrono::nanoseconds) override { ++rig.handshakes; }
        void on_handshake_failed(const PeerAddress&, TlsFailure kind,
                                 std::string_view reason) override {
            rig.failures.emplace_back(kind, reason);
        }
        void on_handshake_refused(const PeerAddress&) override { ++rig.refusals; }
        void on_association_failed(const PeerAddress&, std::string_view) override {}
        DtlsRig& rig;
    };

    std::map<uint16_t, Datagrams> sent_;
};

}  // namespace quorate::broker::test
