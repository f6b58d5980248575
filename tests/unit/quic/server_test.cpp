#include "broker/edge/quic/connection_ids.h"
#include "tests/unit/catch.h"
#include "tests/unit/quic/quic_rig.h"

namespace quorate::broker::test {
namespace {

using namespace std::string_view_literals;

// A CRYPTO frame with the first bytes of a ClientHello, which leaves the handshake open.
constexpr auto kHelloBegins = "\x06\0\x06\x01\0\x10\0\x03\x03"sv;

std::string hello(int number) {
    return initial_packet("connection" + std::to_string(number), kHelloBegins);
}

bool is_retry(const std::vector<std::string>& answers) {
    return answers.size() == 1 && (static_cast<uint8_t>(answers[0][0]) & 0xb0U) == 0xb0U;
}

// The Initial that follows a Retry.
std::string after_retry(const std::string& retry, std::string_view frames = kHelloBegins) {
    constexpr std::size_t kIdAt = 13;  // behind the version and "client"
    constexpr std::size_t kTokenAt = kIdAt + quic::ConnectionId::kOwnSize;
    constexpr std::size_t kTag = 16;
    return initial_packet(retry.substr(kIdAt, quic::ConnectionId::kOwnSize), frames,
                          retry.substr(kTokenAt, retry.size() - kTokenAt - kTag), 1);
}

TEST_CASE("a connection ID names its loop to its own listener only") {
    const auto secrets = quic::ListenerSecrets::make({});
    const auto other = quic::ListenerSecrets::make({});
    for (uint16_t loop = 0; loop < 8; ++loop) {
        const quic::ConnectionId id = secrets.make_id(loop);
        CHECK(secrets.loop_of(id, 8) == loop);
        CHECK(!other.loop_of(id, 8));
        CHECK(!secrets.loop_of(quic::ConnectionId(id.view().first(8)), 8));
    }
}

TEST_CASE("an Initial that does not decrypt takes no share of the limits") {
    QuicRig rig;
    std::string forged = hello(1);
    forged[600] = static_cast<char>(forged[600] ^ 1);
    rig.admits = false;  // it would be answered with a refusal
    CHECK(rig.turn(1, {forged}).empty());
    CHECK(rig.drops == std::vector{DatagramDrop::Forged});
    CHECK(rig.turn(1, {hello(1)}).size() == 1);
    CHECK(rig.drops.back() == DatagramDrop::Refused);
    rig.admits = true;
    rig.turn(1, {forged, hello(1)});
    CHECK(rig.connections == 1);
    CHECK(rig.front_end().clients() == 1);
}

TEST_CASE("Retry begins at a quarter of the handshakes, and its token is for one address") {
    QuicRig rig;
    CHECK(!is_retry(rig.turn(1, {hello(1)})));
    CHECK(!is_retry(rig.turn(2, {hello(2)})));
    const std::vector<std::string> retry = rig.turn(3, {hello(3)});
    REQUIRE(is_retry(retry));
    rig.turn(4, {after_retry(retry[0])});
    CHECK(rig.drops == std::vector{DatagramDrop::Forged});
    CHECK(rig.connections == 2);
    SECTION("in time") {
        rig.turn(3, {after_retry(retry[0])});
        CHECK(rig.connections == 3);
    }
    SECTION("too late") {
        rig.time += std::chrono::minutes(1);
        rig.turn(3, {after_retry(retry[0])});
        CHECK(rig.connections == 2);
    }
}

TEST_CASE("an Initial without the start of the ClientHello is always answered") {
    const std::string_view frames = GENERATE("\x01"sv, "\x06\x20\x02zz"sv);  // PING; later CRYPTO
    const std::string early = initial_packet("connection", frames);
    SECTION("with a Retry, and after that with an acknowledgement") {
        QuicRig rig;
        const std::vector<std::string> retry = rig.turn(1, {early});
        REQUIRE(is_retry(retry));
        CHECK(rig.connections == 0);
        const std::vector<std::string> answer = rig.turn(1, {after_retry(retry[0], frames)});
        CHECK((answer.size() == 1 && !is_retry(answer)));
        CHECK(rig.connections == 1);
    }
    SECTION("without Retry, with an acknowledgement each time") {
        QuicRig rig({.retry = QuicRetry::Never});
        for (const std::string& each : {early, initial_packet("connection", frames, {}, 1)}) {
            const std::vector<std::string> answer = rig.turn(1, {each});
            CHECK((answer.size() == 1 && !is_retry(answer)));
        }
        CHECK(rig.connections == 1);
        CHECK(rig.drops.empty());
    }
}

TEST_CASE("a datagram that opens no connection is logged with its cause") {
    QuicRig rig({.retry = QuicRetry::Always});
    std::string other_version = hello(1);
    other_version[1] = '\x1a';
    const std::string retry = rig.turn(2, {hello(1)}).at(0);
    rig.turn(1, {"\xc0", other_version, hello(1).substr(0, 600), std::string(40, 'A'),
                 after_retry(retry)});
    CHECK(rig.logged == std::vector{"quic_malformed"sv, "quic_version_unsupported"sv,
                                    "quic_initial_invalid"sv, "quic_connection_unknown"sv,
                                    "quic_token_invalid"sv});
}

TEST_CASE("handshakes beyond the share of a turn wait for the next one") {
    QuicRig rig({.retry = QuicRetry::Never});
    rig.steps_per_turn = 2;
    rig.turn(1, {hello(1), hello(2), hello(3)});
    CHECK(rig.connections == 2);
    CHECK(rig.work_requested);
    rig.turn(1, {});
    CHECK(rig.connections == 3);
    CHECK(rig.drops.empty());
    CHECK(!rig.work_requested);
}

TEST_CASE("a stateless reset is smaller than its cause, and the same after a restart") {
    const auto token_for = [](std::size_t size) {
        QuicRig rig;
        const auto answers = rig.turn(1, {std::string(size, 'A')});
        REQUIRE(answers.size() == 1);
        CHECK(answers[0].size() < size);
        return answers[0].substr(answers[0].size() - 16);
    };
    CHECK(token_for(22) == token_for(1'200));
    CHECK(QuicRig().turn(1, {std::string(21, 'A')}).empty());
}

TEST_CASE("TLS options that QUIC cannot apply are refused by name") {
    const auto error_with = [](auto change) {
        TlsOptions options = quic_tls_options();
        change(options);
        const Status started = QuicRig().start(TlsContext::create(options).value());
        return started ? std::string() : started.error().message;
    };
    CHECK(error_with([](TlsOptions& tls) { tls.groups = "prime256v1, X448"; }).empty());
    CHECK(error_with([](TlsOptions& tls) { tls.groups = "X25519:secp256k1"; }) ==
          "QUIC cannot use tls.groups: secp256k1 is not supported; remove it");
    CHECK(error_with([](TlsOptions& tls) {
              tls.ciphersuites = "TLS_AES_128_CCM_8_SHA256";
          }).starts_with("QUIC cannot use tls.ciphersuites"));
    CHECK(error_with([](TlsOptions& tls) {
              tls.max_version = TlsVersion::Tls12;
          }).starts_with("QUIC cannot use tls.max_version"));
}

}  // namespace
}  // namespace quorate::broker::test
