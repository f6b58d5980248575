#include "broker/net/stages/tls_protocol.h"

#include <fstream>
#include <tuple>

#include <openssl/ssl.h>

#include "tests/unit/catch.h"
#include "tests/unit/net/certificates.h"
#include "tests/unit/net/tls_pair.h"

namespace quorate::broker::test {
namespace {

// The suite that the two agree on; empty: none.
std::string agreed_suite(const TlsOptions& options, const TlsClientOptions& client) {
    Pair pair(context_of(options), client);
    pair.carry();
    return pair.server.state() == TlsStream::State::Open ? pair.client.cipher() : "";
}

TlsClientOptions client_of_12(const std::string& ciphers) {
    TlsClientOptions client;
    client.version_max = TLS1_2_VERSION;
    client.ciphers12 = ciphers + ":@SECLEVEL=0";
    return client;
}

}  // namespace

TEST_CASE("a list with a name that would be skipped is a fault of its option", "[tls]") {
    using Member = std::string TlsOptions::*;
    const std::tuple<Member, const char*, const char*, const char*> cases[] = {
        {&TlsOptions::ciphers, "HIGH:ECDHE-RSA-AES129", "ciphers", "\"ECDHE-RSA-AES129\""},
        {&TlsOptions::ciphers, "HIGH:!SHA-1", "ciphers", "\"!SHA-1\""},
        {&TlsOptions::ciphers, "ECDHE+AESGMC", "ciphers", "AESGMC"},
        {&TlsOptions::ciphers, "HIGH:DEFAULT", "ciphers", "only at the start"},
        {&TlsOptions::ciphers, "HIGH:@SECLEVL=1", "ciphers", "SECLEVL"},
        {&TlsOptions::ciphers, "HIGH:!HIGH", "ciphers", "at least one"},
        {&TlsOptions::ciphers, "HIGH:aNULL", "ciphers", "authenticate and encrypt"},
        {&TlsOptions::ciphers, "NULL-SHA256", "ciphers", "authenticate and encrypt"},
        {&TlsOptions::ciphers, "TLS_AES_128_GCM_SHA256", "ciphers", "set it in ciphersuites"},
        {&TlsOptions::ciphersuites, "TLS_AES_128_GCM_SHA256:HIGH", "ciphersuites", "\"HIGH\""},
        {&TlsOptions::groups, "X25519:P-255", "groups", "\"P-255\""},
        {&TlsOptions::groups, ":", "groups", "at least one"},
        {&TlsOptions::psk_hint, "plant", "psk_hint", "psk_file"}};
    for (const auto& [member, value, option, cause] : cases) {
        TlsOptions options;
        options.*member = value;
        const std::vector<TlsFault> faults = check_tls_files(options);
        INFO(value);
        REQUIRE(faults.size() == 1);
        INFO(faults[0].expected);
        CHECK(option_name(faults[0].option) == option);
        CHECK(faults[0].expected.find(cause) != std::string::npos);
    }
}

TEST_CASE("published cipher lists are accepted", "[tls]") {
    TlsOptions options;
    options.ciphers =
        GENERATE(as<std::string>(), "DEFAULT:!aNULL:!eNULL:!LOW:!EXPORT:!SSLv2:@STRENGTH",
                 "EECDH+AESGCM, AES256+EECDH, !kDHE, +SHA1",
                 "HIGH:!MD5:!RC4:!3DES:!PSK:!EDH-RSA-DES-CBC3-SHA", "ALL:@SECLEVEL=1");
    options.groups = "prime256v1, secp384r1";
    CHECK(check_tls_protocol(options).empty());
}

TEST_CASE("versions, suites and groups are those of the options", "[tls]") {
    Certificates certificates;
    TlsOptions options = certificates.options();
    options.ciphers = "ECDHE-ECDSA-AES128-SHA256";
    options.ciphersuites = "TLS_CHACHA20_POLY1305_SHA256";
    CHECK(agreed_suite(options, client_of_12("ALL")) == options.ciphers);
    CHECK(agreed_suite(options, {}) == options.ciphersuites);
    options.max_version = TlsVersion::Tls12;
    CHECK(agreed_suite(options, {}) == options.ciphers);
    options.min_version = TlsVersion::Tls13;
    CHECK_FALSE(TlsContext::create(options));
    options.max_version = TlsVersion::Tls13;
    CHECK(agreed_suite(options, client_of_12("ALL")).empty());
    options.groups = "P-384";
    Pair pair(context_of(options), {});
    pair.carry();
    CHECK(pair.client.group().find("384") != std::string::npos);
}

TEST_CASE("a slow group is used only with a client that has no fast one", "[tls]") {
    Certificates certificates;
    const auto context = context_of(certificates.options());
    for (const auto& [offered, chosen] : {std::pair{"P-384:X25519", "X25519"},
                                          {"P-521:P-256", "prime256v1"},
                                          {"P-384", "secp384r1"}}) {
        TlsClientOptions client;
        client.groups = offered;
        Pair pair(context, client);
        pair.carry();
        CHECK(pair.client.group() == chosen);
    }
}

TEST_CASE("a wide list enables no anonymous or unencrypted suite", "[tls]") {
    Certificates certificates;
    TlsOptions options = certificates.options();
    options.ciphers = "ALL:ECDHE:@SECLEVEL=0";
    CHECK(agreed_suite(options, client_of_12("aNULL:eNULL")).empty());
}

TEST_CASE("a PSK suite with forward secrecy is preferred", "[tls][psk]") {
    Certificates certificates;
    TlsOptions options;
    options.psk_file = certificates.file("keys");
    std::ofstream(options.psk_file) << "pump:61626364\n";
    TlsClientOptions client = client_of_12("PSK-AES128-GCM-SHA256:ECDHE-PSK-AES128-CBC-SHA256");
    client.psk_identity = "pump";
    client.psk = "abcd";
    CHECK(agreed_suite(options, client) == "ECDHE-PSK-AES128-CBC-SHA256");
}

}  // namespace quorate::broker::test
