#include <deque>
#include <filesystem>
#include <fstream>
#include <thread>

#include <malloc.h>

#include "broker/edge/udp/dtls_connection.h"
#include "broker/edge/udp/dtls_cookies.h"
#include "broker/net/stages/tls_peer.h"
#include "tests/unit/catch.h"
#include "tests/unit/dtls/dtls_rig.h"
#include "tests/unit/net/certificates.h"

namespace quorate::broker::test {
namespace {

using std::chrono::seconds;

std::shared_ptr<const TlsContext> dtls_context(TlsOptions options) {
    options.datagram = true;
    auto made = TlsContext::create(options);
    INFO((made ? "" : made.error().message));
    REQUIRE(made.ok());
    return *made;
}

std::shared_ptr<const TlsContext> psk_context(std::string_view lines = kPumpKeyLine,
                                              TlsOptions options = {}) {
    const TempDir dir;
    options.psk_file = dir.file("keys");
    std::ofstream(options.psk_file) << lines;
    return dtls_context(options);
}

DtlsClientOptions with_certificate(const Certificates& files, const std::string& name) {
    return {.ciphers = "ECDHE-ECDSA-AES128-CCM8",
            .certificate_file = files.file(name + ".crt"),
            .key_file = files.file(name + ".key")};
}

// Splits a ClientHello after `size` bytes of its body; the second record gets the next number.
Datagrams fragments_of(const std::string& hello, std::size_t size) {
    constexpr std::size_t kHeaders = 25;
    const auto part = [&hello](std::size_t offset, std::size_t length) {
        std::string out = hello.substr(0, kHeaders) + hello.substr(kHeaders + offset, length);
        const auto put = [&out](std::size_t at, std::size_t value) {
            out[at] = static_cast<char>(value >> 8U);
            out[at + 1] = static_cast<char>(value);
        };
        put(11, length + 12);
        put(20, offset);
        put(23, length);
        if (offset > 0) out[10] = static_cast<char>(out[10] + 20);
        return out;
    };
    return {part(0, size), part(size, hello.size() - kHeaders - size)};
}

// OpenSSL times retransmissions by the real clock.
template <typename Step>
Datagrams await_retransmission(Step step) {
    for (int i = 0; i < 3'000; ++i) {
        if (Datagrams flight = step(); !flight.empty()) return flight;
        // style-exempt(sleep): the pause of a loop that waits for a condition
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return {};
}

TEST_CASE("DTLS: a peer has no state until it returns a cookie", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    const Datagrams hello = client.receive();
    const Datagrams answer = rig.turn(1, hello);
    REQUIRE(answer.size() == 1);
    CHECK(rig.connections == 0);
    CHECK_FALSE(rig.server->next_deadline());
    const Datagrams second = client.receive(answer);

    SECTION("the answer is smaller than the shortest hello, and than many in one datagram") {
        const std::string shortest = fragments_of(hello[0], 36)[0];
        CHECK(rig.turn(2, {shortest}).at(0).size() < shortest.size());
        CHECK(rig.turn(2, {fragments_of(hello[0], 35)[0]}).empty());
        CHECK(rig.turn(2, {shortest + shortest + shortest}).size() == 1);
    }
    SECTION("the cookie is good only at its address") {
        CHECK(rig.turn(2, second).at(0).size() == answer[0].size());
        CHECK(rig.connections == 0);
    }
    SECTION("it outlasts one change of the secret") {
        rig.time += DtlsCookies::kPeriod;
        CHECK(rig.converse(client, second));
    }
    SECTION("but not two") {
        rig.time += 2 * DtlsCookies::kPeriod;
        rig.turn(1, second);
        CHECK(rig.connections == 0);
        CHECK(rig.converse(client, second));  // with a second cookie
    }
    SECTION("a flood that has used up the answers to strangers denies no cookie") {
        rig.answers_strangers = false;
        CHECK(rig.turn(2, hello).size() == 1);
        CHECK(rig.drops[DatagramDrop::Overload] == 0);
    }
}

TEST_CASE("DTLS: a client whose port changes gets further cookies", "[dtls]") {
    const uint16_t changes = GENERATE(as<uint16_t>(), 1, 2, 7, 8);
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    Datagrams hello = rig.verified_hello(client);
    while (client.port <= changes) {
        hello = client.receive(rig.turn(++client.port, hello));
        REQUIRE(rig.connections == 0);
    }
    if (changes < DtlsConnection::kCookieExchangesMax) {
        CHECK((rig.converse(client, hello) && rig.echoes(client)));
    } else {
        CHECK(rig.turn(client.port, hello).empty());
        CHECK(rig.logged == std::vector<std::string>{"dtls_cookie_exchanges_exceeded"});
    }
}

TEST_CASE("DTLS: after a second cookie, no record has the number of an earlier one", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    Datagrams hello = rig.verified_hello(client);
    hello.at(0)[10] = 10;  // as after lost copies
    hello = client.receive(rig.turn(++client.port, hello));
    hello.at(0)[10] = 11;
    const Datagrams flight = rig.turn(client.port, hello);
    CHECK(DtlsRecord::parse(as_bytes(flight.at(0))).value().sequence() == 11);
    CHECK(rig.converse(client, client.receive(flight)));
}

TEST_CASE("DTLS: a handshake outlasts a round trip of 11 s", "[dtls]") {
    constexpr seconds kRoundTrip{11};
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    const Datagrams hello = rig.verified_hello(client);
    rig.time += kRoundTrip;
    const Datagrams finished = client.receive(rig.turn(1, hello));
    CHECK(rig.server->next_deadline() > rig.time + kRoundTrip);  // no flight is repeated before
    SECTION("and so does the wait for the first message") {
        rig.time += kRoundTrip;
        rig.turn(1);
        REQUIRE(rig.converse(client, finished));
        rig.time += kRoundTrip;
        rig.turn(1);
        CHECK(rig.echoes(client));
    }
    SECTION("but not silence, which ends with an alert") {
        rig.time += DtlsServer::kHandshakeTimeouts * DtlsRig::kTimeout;
        client.receive(rig.turn(1));
        CHECK(client.closed);
        CHECK(rig.failures.at(0).second == "timed out");
    }
}

// Of a client that vanished without close_notify.
bool resumes(DtlsRig& rig, const DtlsClient& earlier, const DtlsClientOptions& options = {}) {
    DtlsClient client(100, options);
    SSL_set_options(client.ssl, SSL_OP_NO_TICKET);
    SSL_set_session(client.ssl, SSL_get_session(earlier.ssl));
    const bool resumed =
        rig.connect(client) && rig.echoes(client) && SSL_session_reused(client.ssl) == 1;
    SSL_set_shutdown(client.ssl, SSL_SENT_SHUTDOWN);  // or it spoils the session of `earlier`
    return resumed;
}

TEST_CASE("DTLS: a client with a key resumes by session ID, until a reload", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient first(1);
    REQUIRE(rig.connect(first));
    for (int round = 0; round < 2; ++round) {
        REQUIRE(resumes(rig, first));
        CHECK(rig.session->peer().psk_identity == "pump");
        CHECK(rig.session->tls_mark() == rig.context->shared_key_mark("pump"));
    }
    rig.context = psk_context("pump:00112233445566778899aabbccddeeff\n");
    CHECK_FALSE(resumes(rig, first));
}

TEST_CASE("DTLS: a client with a certificate resumes without a ticket", "[dtls]") {
    Certificates files;
    DtlsRig rig(dtls_context(files.options(ClientCertificate::Require)));
    const auto options = with_certificate(files, files.make_client("device", "/CN=device-7"));
    DtlsClient first(1, options);
    SSL_set_options(first.ssl, SSL_OP_NO_TICKET);
    REQUIRE(rig.connect(first));
    REQUIRE(resumes(rig, first, options));
    CHECK(rig.session->peer().verified);
    CHECK(rig.session->peer().common_name == "device-7");
}

TEST_CASE("DTLS: the oldest sessions make room in the cache", "[dtls]") {
    const TicketExpiry expiry;
    SessionCache cache(expiry, 1'000);
    DtlsRig rig(psk_context());
    REQUIRE(cache.install(rig.context->get()));
    std::deque<DtlsClient> clients;
    for (uint16_t port = 1; port <= 5; ++port)
        REQUIRE(rig.connect(clients.emplace_back(port)));
    CHECK(resumes(rig, clients.back()));
    CHECK_FALSE(resumes(rig, clients.front()));
}

#if OPENSSL_VERSION_PREREQ(3, 2)
TEST_CASE("DTLS: a raw public key stands for its certificate in ca_dir", "[dtls]") {
    Certificates files;
    const TempDir trusted;
    TlsOptions options = files.options(ClientCertificate::Require);
    options.ca_dir = std::filesystem::path(trusted.file("any")).parent_path();
    files.make_client("unlisted", "/CN=unlisted");
    files.make_client("device", "/CN=device-7");
    std::filesystem::copy_file(files.file("device.crt"), trusted.file("device.crt"));
    DtlsRig rig(dtls_context(options));
    const auto connects = [&](const std::string& name) {
        const unsigned char raw = TLSEXT_cert_type_rpk;
        DtlsClient client(1, with_certificate(files, name));
        SSL_set1_client_cert_type(client.ssl, &raw, 1);
        SSL_set1_server_cert_type(client.ssl, &raw, 1);
        if (!rig.connect(client)) return false;
        CHECK(SSL_get0_peer_rpk(client.ssl) != nullptr);
        CHECK(SSL_SESSION_is_resumable(SSL_get_session(client.ssl)) == 0);
        return rig.echoes(client);
    };
    for (const char* name : {"unlisted", "ca"})
        CHECK_FALSE(connects(name));
    REQUIRE(connects("device"));
    CHECK(rig.session->peer().verified);
    CHECK(rig.session->peer().common_name == "device-7");
    rig.context = dtls_context(options);
    rig.turn(1);
    CHECK(rig.connections == 1);
    SECTION("until that is revoked") {
        options.crl_file = files.revoke("device");
    }
    SECTION("or removed") {
        std::filesystem::rename(trusted.file("device.crt"), trusted.file("device.crt.old"));
        std::filesystem::copy_file(files.file("unlisted.crt"), trusted.file("unlisted.crt"));
    }
    rig.context = dtls_context(options);
    rig.turn(1);
    CHECK(rig.connections == 0);
    CHECK_FALSE(connects("device"));
}
#endif

TEST_CASE("DTLS: a ClientHello may come in fragments", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1, {.ciphers = "ALL", .mtu = 256});
    const Datagrams hello = rig.verified_hello(client);
    REQUIRE(hello.size() > 1);
    CHECK(rig.converse(client, hello));
    CHECK(rig.echoes(client));
}

TEST_CASE("DTLS: the suites of devices work, and no forged record ends them", "[dtls]") {
    static const Certificates files;
    const std::string suite = GENERATE(
        "PSK-AES128-CCM8", "PSK-AES128-CCM", "PSK-AES128-GCM-SHA256", "PSK-AES128-CBC-SHA256",
        "PSK-AES128-CBC-SHA", "PSK-AES256-CBC-SHA384", "ECDHE-PSK-AES128-CBC-SHA256",
        "ECDHE-PSK-CHACHA20-POLY1305", "ECDHE-ECDSA-AES128-CCM8", "ECDHE-ECDSA-AES128-GCM-SHA256",
        "ECDHE-ECDSA-AES128-SHA256", "ECDHE-ECDSA-AES256-SHA384");
    INFO(suite);
    DtlsRig rig(psk_context(kPumpKeyLine, files.options()));
    DtlsClient client(1, {.ciphers = suite});
    REQUIRE(rig.connect(client));
    for (std::size_t size = 1; size <= 32; ++size) {
        CHECK(rig.turn(1, {client.seal(std::string(size, 'x'))}).at(0).size() <=
              size + DtlsServer::kOverheadMax);
    }
    const std::string valid = client.seal("once");
    Datagrams forged;
    for (std::size_t size = 1; size <= 130; ++size) {
        for (const char type : {'\x15', '\x16', '\x17'}) {
            forged.push_back(type + valid.substr(1, 11) + static_cast<char>(size) +
                             std::string(size, '\x02'));
        }
    }
    for (std::size_t at = DtlsRecord::kHeaderBytes; at < valid.size(); ++at)
        forged.emplace_back(valid)[at] ^= 1;
    forged.emplace_back("\x15\xFE\xFD\0\0\0\0\0\0\0\x63\0\x02\x02\x28", 15);  // a plain alert
    CHECK(rig.turn(1, forged).empty());
    CHECK(rig.drops[DatagramDrop::Forged] == forged.size());
    CHECK(rig.turn(1, {valid, valid}).size() == 1);
    CHECK(rig.echoes(client));
    CHECK(rig.closes == 0);
}

TEST_CASE("DTLS: other datagrams are counted and get no answer", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    REQUIRE(rig.connect(client));
    const std::string record = client.seal("x");
    CHECK(rig.turn(2, {record, record.substr(0, record.size() - 1), "\x02\x16"}).empty());
    CHECK(rig.drops[DatagramDrop::UnknownPeer] == 1);
    CHECK(rig.drops[DatagramDrop::Malformed] == 2);
    CHECK(rig.turn(1, {record, record}).size() == 1);
    CHECK(rig.logged == std::vector<std::string>{"dtls_association_unknown", "dtls_malformed",
                                                 "dtls_malformed", "dtls_record_forged"});
}

TEST_CASE("DTLS: a new handshake replaces an association only when it has finished", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient old(1);
    const Datagrams hello = rig.verified_hello(old);
    REQUIRE(rig.converse(old, hello));
    CHECK(rig.turn(1, hello).empty());
    DtlsClient impostor(1, {.key = "fedcba9876543210"});
    CHECK_FALSE(rig.connect(impostor));
    CHECK(rig.echoes(old));
    CHECK(rig.closes == 0);
    DtlsClient rebooted(1);
    REQUIRE(rig.connect(rebooted));
    CHECK(rig.closes == 1);
    CHECK(rig.connections == 1);
    CHECK(rig.echoes(rebooted));
    CHECK_FALSE(rig.echoes(old));
}

TEST_CASE("DTLS: lost flights are sent again", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    DTLS_set_timer_cb(client.ssl, nullptr);  // This client has OpenSSL's own timer.
    REQUIRE_FALSE(rig.turn(1, rig.verified_hello(client)).empty());
    const Datagrams finished = client.receive(await_retransmission([&] {
        rig.time += std::chrono::milliseconds(10);
        return rig.turn(1);
    }));
    REQUIRE_FALSE(rig.turn(1, finished).empty());
    CHECK(rig.converse(client, await_retransmission([&] { return client.receive(); })));
    CHECK(rig.echoes(client));
    CHECK(rig.handshakes == 1);
}

TEST_CASE("DTLS: handshakes are limited", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    DtlsClient other(2, {.key = "fedcba9876543210"});
    SECTION("in number and time") {
        rig.open_max = 1;
        CHECK_FALSE(rig.connect(other));
        const Datagrams hello = rig.verified_hello(client);
        CHECK(rig.turn(1, hello).empty());
        CHECK(rig.refusals == 1);
        rig.time += DtlsRig::kTimeout;
        rig.turn(2);
        CHECK(rig.failures.at(0).first == TlsFailure::Timeout);
        CHECK(rig.failures.at(0).second.find("wrong pre-shared key") != std::string::npos);
        CHECK(rig.connections == 0);
        CHECK(rig.converse(client, hello));
    }
    SECTION("by the listener") {
        rig.admits = false;
        CHECK_FALSE(rig.connect(client));
        CHECK(rig.drops[DatagramDrop::Refused] == 1);
    }
    SECTION("in each turn, with a bounded backlog") {
        rig.computes = false;
        const Datagrams hello = rig.verified_hello(client);
        CHECK(rig.turn(1, Datagrams(1'000, hello.at(0))).empty());
        CHECK(rig.drops[DatagramDrop::Overload] > 500);
        CHECK(rig.work_requested);
        rig.computes = true;
        CHECK(rig.converse(client, {}));
    }
}

TEST_CASE("DTLS: how an association ends", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    REQUIRE(rig.connect(client));
    REQUIRE(rig.echoes(client));
    CHECK(rig.session->peer().psk_identity == "pump");
    CHECK(rig.session->tls_mark() == rig.context->shared_key_mark("pump"));
    rig.session->set_established();
    CHECK(rig.newcomers == 0);
    SECTION("a valid record postpones the deadline") {
        rig.time += DtlsRig::kTimeout - seconds(1);
        CHECK(rig.echoes(client));
        rig.time += DtlsRig::kTimeout - seconds(1);
        CHECK(rig.converse(client, {}));
        rig.time += seconds(1);
    }
    SECTION("a sleeper keeps it") {
        rig.session->close_at(std::nullopt);
        CHECK_FALSE(rig.server->next_deadline());
        rig.session->close_at(rig.time + seconds(3'600));
        rig.time += seconds(3'599);
        CHECK(rig.converse(client, {}));
        rig.time += seconds(1);
    }
    SECTION("by the gateway") {
        rig.session->close();
        CHECK(rig.closes == 0);
    }
    SECTION("by the client") {
        SSL_shutdown(client.ssl);
    }
    SECTION("with the loop") {
        rig.server->close_all();
    }
    SECTION("by a reload that changes its key") {
        rig.context = psk_context();
        CHECK(rig.echoes(client));
        rig.context = psk_context("pump:00112233445566778899aabbccddeeff\n");
    }
    CHECK_FALSE(rig.converse(client, client.output()));
    CHECK(rig.closes == 1);
    CHECK(rig.connections == 0);
}

TEST_CASE("DTLS: a key that is withdrawn during the handshake is refused", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1);
    const Datagrams finished = client.receive(rig.turn(1, rig.verified_hello(client)));
    rig.context = psk_context("other:00112233445566778899aabbccddeeff\n");
    CHECK_FALSE(rig.converse(client, finished));
    CHECK(rig.connections == 0);
}

TEST_CASE("DTLS: client certificates are verified and revoked", "[dtls]") {
    Certificates files;
    TlsOptions options = files.options(ClientCertificate::Require);
    DtlsRig rig(dtls_context(options), 300);
    DtlsClient device(1, with_certificate(files, files.make_client("device", "/CN=device-7")));
    const Datagrams flight = rig.turn(1, rig.verified_hello(device));
    CHECK(std::ranges::all_of(flight, [](const std::string& each) { return each.size() <= 300; }));
    REQUIRE(rig.converse(device, device.receive(flight)));
    REQUIRE(rig.echoes(device));
    CHECK(rig.session->peer().verified);
    CHECK(rig.session->peer().common_name == "device-7");

    DtlsClient resumed(2, with_certificate(files, "device"));
    SSL_set_session(resumed.ssl, SSL_get_session(device.ssl));
    Datagrams last = resumed.receive(rig.turn(2, rig.verified_hello(resumed)));
    REQUIRE(SSL_session_reused(resumed.ssl) == 1);
    last.push_back(resumed.seal("at once"));
    CHECK(rig.converse(resumed, last));
    CHECK(resumed.messages == Datagrams{"at once"});

    DtlsClient stranger(3, with_certificate(files, files.make_stranger()));
    DtlsClient bare(4, {.ciphers = "ECDHE"});
    options.crl_file = files.revoke("device");
    rig.context = dtls_context(options);
    DtlsClient revoked(5, with_certificate(files, "device"));
    for (DtlsClient* const each : {&stranger, &bare, &revoked}) {
        CHECK_FALSE(rig.connect(*each));
        CHECK(rig.failures.back().first == TlsFailure::Certificate);
    }
    CHECK(rig.failures.size() == 3);
    CHECK_FALSE(rig.converse(device, {}));
    CHECK(rig.connections == 0);
}

TEST_CASE("DTLS: the name that a client asks for chooses the certificate", "[dtls]") {
    Certificates files;
    files.make_client("plant", "/CN=plant", "DNS:plant.example");
    TlsOptions options = files.options();
    options.others.push_back({files.file("plant.crt"), files.file("plant.key"), "", ""});
    DtlsRig rig(dtls_context(options));
    DtlsClient client(1, {.ciphers = "ECDHE", .host = "plant.example"});
    REQUIRE(rig.connect(client));
    X509* const shown = SSL_get0_peer_certificate(client.ssl);
    CHECK(describe_certificate(*shown, false).common_name == "plant");
}

TEST_CASE("DTLS: a message above the client's fragment length is dropped alone", "[dtls]") {
    DtlsRig rig(psk_context());
    DtlsClient client(1, {.fragment_length = TLSEXT_max_fragment_length_512});
    REQUIRE(rig.connect(client));
    REQUIRE(rig.echoes(client, std::string(512, 'x')));
    CHECK(rig.session->message_max() == 512);
    rig.session->send(as_bytes(std::string(513, 'x')));
    CHECK(rig.drops[DatagramDrop::SendFailed] == 1);
    CHECK(rig.echoes(client));
}

TEST_CASE("DTLS: an idle association holds no record buffers", "[dtls]") {
    constexpr uint16_t kClients = 50;
    DtlsRig rig(psk_context());
    const auto connect = [&rig](uint16_t port) {
        DtlsClient client(port);
        REQUIRE((rig.connect(client) && rig.echoes(client)));
    };
    connect(0);
    const std::size_t before = mallinfo2().uordblks;
    for (uint16_t port = 1; port <= kClients; ++port)
        connect(port);
    // The buffers are 33 KiB. OpenSSL's other state is 35 KiB in 3.0, and 70 in 3.5.
    constexpr std::size_t kKibMax = OPENSSL_VERSION_PREREQ(3, 2) ? 88 : 56;
    CHECK((mallinfo2().uordblks - before) / kClients < kKibMax << 10U);
}

}  // namespace
}  // namespace quorate::broker::test
