#include "broker/auth/token_keys.h"

#include "broker/auth/base64.h"
#include "tests/unit/auth/signing_key.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

std::string set_of(const std::string& keys) {
    return R"({"keys":[)" + keys + "]}";
}

TokenKeys good(const std::string& text) {
    auto keys = TokenKeys::parse(text, "keys");
    INFO((keys ? std::string() : keys.error().message));
    REQUIRE(keys.ok());
    return std::move(keys).value();
}

std::string bad(const std::string& text) {
    const auto keys = TokenKeys::parse(text, "keys");
    REQUIRE_FALSE(keys.ok());
    CHECK(keys.error().message.find("CANARY") == std::string::npos);
    return keys.error().message;
}

// Whether the keys take what `signer` signed by one algorithm and called by another.
bool takes(const TokenKeys& keys, const SigningKey& signer, const std::string& algorithm,
           const std::string& called = "", const std::string& id = "") {
    const std::string text = "header.claims";
    const std::string signature = signer.signature(algorithm, text);
    return keys.verify({called.empty() ? algorithm : called, id, text, signature}) != nullptr;
}

}  // namespace

TEST_CASE("Every algorithm is verified with its kind of key and with no other", "[auth][jwt]") {
    const std::vector<std::pair<const char*, std::vector<const char*>>> kinds = {
        {"oct", {"HS256", "HS384", "HS512"}},
        {"RSA", {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"}},
        {"P-256", {"ES256"}},
        {"P-384", {"ES384"}},
        {"P-521", {"ES512"}},
    };
    for (const auto& [kind, own] : kinds) {
        const SigningKey key(kind);
        const TokenKeys keys = good(set_of(key.jwk()));
        for (const char* algorithm : own) {
            INFO(algorithm);
            CHECK(takes(keys, key, algorithm));
            for (const char* other : {"none", "HS256", "RS256", "PS256", "ES256", "ES384"}) {
                if (std::string(other) != algorithm)
                    CHECK_FALSE(takes(keys, key, algorithm, other));
            }
        }
        if (std::string(kind) == "oct") continue;
        CHECK(takes(good(key.pem()), key, own.front()));
        CHECK_FALSE(takes(good(SigningKey(kind).pem()), key, own.front()));
    }
}

TEST_CASE("The example of RFC 7515 for ES256 is verified", "[auth][jwt]") {
    const TokenKeys keys = good(
        R"({"keys":[{"kty":"EC","crv":"P-256",
            "x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",
            "y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]})");
    const std::string text =
        "eyJhbGciOiJFUzI1NiJ9."
        "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cn"
        "V"
        "lfQ";
    const auto signature = decode_base64(
        "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q",
        Base64::Url);
    REQUIRE(signature);
    CHECK(keys.verify({"ES256", "", text, *signature}) != nullptr);
    CHECK(keys.verify({"ES256", "", text + "x", *signature}) == nullptr);
    CHECK(keys.verify({"ES256", "", text, signature->substr(1)}) == nullptr);
    CHECK(keys.verify({"ES256", "", text, ""}) == nullptr);
}

TEST_CASE("A PEM file may hold several keys, and nothing else", "[auth][jwt]") {
    const SigningKey one("RSA");
    const SigningKey other("P-256");
    const TokenKeys keys = good("# of two issuers\n" + one.pem() + "\n" + other.pem());
    CHECK(takes(keys, one, "RS256"));
    CHECK(takes(keys, other, "ES256"));
    CHECK(bad(one.pem() + SigningKey("RSA-1024").pem()).starts_with("keys: expected only PEM"));
    CHECK(bad(one.pem() + "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
              .starts_with("keys: expected only PEM"));
}

TEST_CASE("A token without a key's name is tried with few keys", "[auth][jwt]") {
    const SigningKey last("P-256");
    std::string keys;
    for (const char* id : {"a", "b", "c", "d"})
        keys += SigningKey("P-256").jwk(R"(,"kid":")" + std::string(id) + "\"") + ",";
    const TokenKeys five = good(set_of(keys + last.jwk(R"(,"kid":"e")")));
    CHECK(takes(five, last, "ES256", "", "e"));
    CHECK_FALSE(takes(five, last, "ES256"));
}

TEST_CASE("A public key is no secret of an HMAC", "[auth][jwt]") {
    const SigningKey key("RSA");
    const TokenKeys keys = good(key.pem());
    const SigningKey forger = SigningKey::of_secret(key.pem());
    CHECK_FALSE(takes(keys, forger, "HS256"));
    CHECK_FALSE(takes(keys, forger, "HS256", "RS256"));
}

TEST_CASE("A key with an algorithm or a name serves these alone", "[auth][jwt]") {
    const SigningKey key("RSA");
    const TokenKeys keys = good(set_of(key.jwk(R"(,"alg":"RS384","kid":"a")")));
    CHECK(takes(keys, key, "RS384", "", "a"));
    CHECK(takes(keys, key, "RS384"));
    CHECK_FALSE(takes(keys, key, "RS256", "", "a"));
    CHECK_FALSE(takes(keys, key, "RS384", "", "b"));
}

TEST_CASE("Keys of other kinds and uses are passed over, but one must remain", "[auth][jwt]") {
    const SigningKey key("P-256");
    const std::string others = R"({"kty":"OKP","crv":"Ed25519","x":"AA"},)"
                               R"({"kty":"EC","crv":"secp256k1","x":"AA","y":"AA"},)" +
                               SigningKey("RSA").jwk(R"(,"use":"enc")");
    CHECK(good(set_of(others + "," + key.jwk(R"(,"use":"sig")"))).all().size() == 1);
    CHECK(bad(set_of(others)).find("at least one signing key") != std::string::npos);
}

TEST_CASE("A malformed or weak key refuses the whole file", "[auth][jwt]") {
    const std::string whole = SigningKey("P-256").jwk();
    for (const std::string& wrong :
         {std::string(R"({"kty":"oct","k":"CANARY"})"), std::string(R"({"kty":"oct","k":5})"),
          std::string(R"({"kty":"RSA","n":"AQAB","e":"AQAB"})"), std::string(R"({"k":"CANARY"})"),
          std::string("5"), SigningKey("RSA-1024").jwk(),
          SigningKey("RSA").jwk(R"(,"alg":"HS256")"),
          std::string(R"({"kty":"EC","crv":"P-256","x":"AA","y":"AA"})"),
          R"({"kty":"EC","crv":"P-256","x":")" + std::string(43, 'A') + R"(","y":")" +
              std::string(43, 'A') + R"("})"}) {
        INFO(wrong);
        CHECK(bad(set_of(whole + "," + wrong)).find("JWKS entry 2") != std::string::npos);
    }
    for (const std::string& text :
         {std::string(), std::string("CANARY"), std::string("{}"), std::string(R"({"keys":{}})"),
          std::string(R"({"keys":[]})"), whole, set_of(whole).substr(0, 80),
          std::string("-----BEGIN PUBLIC KEY-----\nCANARY\n-----END PUBLIC KEY-----\n"),
          SigningKey("RSA-1024").pem(), std::string(100'000, '[')}) {
        CHECK(bad(text).starts_with("keys: expected "));
    }
}

}  // namespace quorate::broker::test
