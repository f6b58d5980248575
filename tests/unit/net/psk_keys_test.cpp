#include "broker/net/stages/psk_keys.h"

#include <fstream>

#include <openssl/ssl.h>

#include "tests/unit/catch.h"
#include "tests/unit/net/certificates.h"
#include "tests/unit/net/tls_pair.h"

namespace quorate::broker::test {
namespace {

const std::string kKey = "0123456789abcdef";
const std::string kHex = "30313233343536373839616263646566";

std::string write(const Certificates& certificates, const std::string& text) {
    std::ofstream(certificates.file("keys.psk"), std::ios::binary) << text;
    return certificates.file("keys.psk");
}

TlsClientOptions device(const std::string& identity, const std::string& key, int version) {
    TlsClientOptions options;
    options.psk_identity = identity;
    options.psk = key;
    options.version_max = version;
    if (version == TLS1_2_VERSION) options.ciphers12 = "PSK";
    return options;
}

}  // namespace

TEST_CASE("who has a shared key is who it is for, without any certificate", "[tls][psk]") {
    Certificates certificates;
    TlsOptions options;
    options.psk_file = write(certificates, "# pumps\npump:7:" + kHex + "\r\nb:" + kHex + "ff\n");
    const auto context = context_of(options);
    const int version = GENERATE(TLS1_2_VERSION, TLS1_3_VERSION);
    Pair pair(context, device("pump:7", kKey, version));
    pair.carry();
    REQUIRE(pair.server.state() == TlsStream::State::Open);
    CHECK(pair.server.peer()->psk_identity == "pump:7");
    pair.client.write("up");
    pair.carry();
    CHECK(pair.received == "up");
    for (const auto& [identity, key] :
         {std::pair<std::string, std::string>{"b", kKey}, {"c", kKey}, {"pump:7", kKey + "x"}}) {
        Pair stranger(context, device(identity, key, version));
        stranger.carry();
        CHECK(stranger.server.state() == TlsStream::State::Failed);
    }
}

TEST_CASE("beside certificates a key proves an identity only when it was used", "[tls][psk]") {
    Certificates certificates;
    TlsOptions options = certificates.options();
    options.psk_file = write(certificates, "pump:" + kHex);
    const auto context = context_of(options);
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        Pair good(context, device("pump", kKey, version));
        good.carry();
        REQUIRE(good.server.state() == TlsStream::State::Open);
        CHECK(good.server.peer()->psk_identity == "pump");
    }
    Pair plain(context, {});
    plain.carry();
    REQUIRE(plain.server.state() == TlsStream::State::Open);
    CHECK(plain.server.peer()->psk_identity.empty());
    // An unknown identity is passed over, and the certificate shown; so is one of a hash that does
    // not go with the cipher suite.
    Pair unknown(context, device("mallory", kKey, TLS1_3_VERSION));
    unknown.carry();
    REQUIRE(unknown.server.state() == TlsStream::State::Open);
    CHECK(unknown.server.peer()->psk_identity.empty());
    TlsClientOptions other_hash = device("pump", "no such key, of bytes", TLS1_3_VERSION);
    other_hash.suites13 = "TLS_AES_256_GCM_SHA384";
    Pair passed_over(context, other_hash);
    passed_over.carry();
    CHECK((passed_over.server.state() != TlsStream::State::Open ||
           passed_over.server.peer()->psk_identity.empty()));
}

TEST_CASE("keys are read as people write them", "[tls][psk]") {
    const std::string text =
        GENERATE(as<std::string>(), "pump 7:abcd", "\xEF\xBB\xBFpump 7:ABCD\r\n",
                 "\t pump 7 : abcd \t\n\n", "pump 7:abcd # since 12:30", "\"pump 7\":'abcd'",
                 "pump 7:0xabcd", std::string("\xFF\xFEp\0u\0m\0p\0 \0007\0:\0a\0b\0c\0d\0", 24));
    const auto keys = PskKeys::parse(text, "f");
    REQUIRE(keys.ok());
    CHECK((*keys)->find("pump 7") == "\xAB\xCD");
}

TEST_CASE("a short key is accepted with a warning", "[tls][psk]") {
    const auto keys = PskKeys::parse("pump #1:" + kHex + "\nodd:abc\n", "f");
    REQUIRE(keys.ok());
    CHECK((*keys)->find("pump #1") == kKey);
    CHECK((*keys)->find("odd") == "\x0A\xBC");
    CHECK((*keys)->warning().starts_with("f:2: a key of fewer than 16 bytes"));
    CHECK((*PskKeys::parse("a:" + kHex, "f"))->warning().empty());
}

TEST_CASE("a line that is no key refuses the file, and is named without it", "[tls][psk]") {
    Certificates certificates;
    for (const std::string& bad : {std::string(), std::string("a"), ":" + kHex, std::string("a:"),
                                   "a:" + std::string(514, '1'), "a:x" + kHex.substr(1),
                                   "b:" + kHex, std::string("a\x01:") + kHex}) {
        const auto loaded = PskKeys::load(write(certificates, "b:" + kHex + "\n" + bad + "\n"));
        INFO(bad);
        CHECK(loaded.ok() == bad.empty());
        if (loaded.ok()) continue;
        CHECK(loaded.error().message.find("keys.psk:2: expected") != std::string::npos);
        CHECK(loaded.error().message.find(kHex.substr(2, 20)) == std::string::npos);
    }
    CHECK_FALSE(PskKeys::load(write(certificates, "# none\n")).ok());
    CHECK_FALSE(PskKeys::load(certificates.file("absent")).ok());
}

}  // namespace quorate::broker::test
