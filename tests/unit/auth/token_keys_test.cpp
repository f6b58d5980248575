#include "broker/auth/token_keys.h"

#include "proto/base/base64.h"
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
        {"Ed25519", {"EdDSA"}},
        {"Ed448", {"EdDSA"}},
    };
    for (const auto& [kind, own] : kinds) {
        const SigningKey key(kind);
        const TokenKeys keys = good(set_of(key.jwk()));
        for (const char* algorithm : own) {
            INFO(algorithm);
            CHECK(takes(keys, key, algorithm));
            for (const char* other :
                 {"none", "HS256", "RS256", "PS256", "ES256", "ES384", "EdDSA"}) {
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

TEST_CASE("A PEM file may hold several keys, and what else it holds is skipped", "[auth][jwt]") {
    const SigningKey one("RSA");
    const SigningKey other("P-256");
    const TokenKeys keys = good("# of two issuers\n" + one.pem() + "\n" + other.pem());
    CHECK(takes(keys, one, "RS256"));
    CHECK(takes(keys, other, "ES256"));
    const TokenKeys mixed = good("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n" +
                                 SigningKey("RSA-1024").pem() + one.pem());
    CHECK(mixed.all().size() == 1);
    CHECK(takes(mixed, one, "RS256"));
    REQUIRE(mixed.skipped().size() == 2);
    CHECK(
        mixed.skipped()[0].starts_with("keys:1: skipped the key: expected a public key, not a c"));
    CHECK(mixed.skipped()[1] ==
          "keys:4: skipped the key: expected an RSA key of 2048 to 8192 bits, got 1024");
}

TEST_CASE("An Edwards key also verifies under the algorithm named after its curve", "[auth][jwt]") {
    const SigningKey key("Ed25519");
    const TokenKeys keys = good(set_of(SigningKey("Ed448").jwk() + "," + key.jwk()));
    CHECK(takes(keys, key, "EdDSA"));
    CHECK(takes(keys, key, "Ed25519"));
    CHECK_FALSE(takes(keys, key, "Ed448"));
}

TEST_CASE("PEM inside a JWKS does not make it a PEM file", "[auth][jwt]") {
    const SigningKey key("RSA");
    std::string pem;
    for (const char c : key.pem())
        pem += c == '\n' ? std::string("\\n") : std::string(1, c);
    const std::string value = R"("value":")" + pem + '"';
    for (const std::string& text :
         {R"({"keys":[)" + key.jwk() + R"(],"public_cert":{)" + value + "}}",
          set_of(key.jwk("," + value)), set_of(R"({"kty":"RSA",)" + value + "}")}) {
        CHECK(takes(good(text), key, "RS256"));
    }
}

TEST_CASE("A key file gives the same key however it was saved", "[auth][jwt]") {
    const SigningKey key("P-256");
    for (const std::string& clean : {key.pem(), set_of("\n" + key.jwk() + "\n")}) {
        std::string windows = "\xEF\xBB\xBF";
        std::string wide = "\xFF\xFE";
        std::string indented;
        for (const char c : clean) {
            windows += c == '\n' ? std::string(" \r\n") : std::string(1, c);
            indented += c == '\n' ? std::string("\n\n\t") : std::string(1, c);
            wide += {c, '\0'};
        }
        for (const std::string& saved : {windows, wide, indented})
            CHECK(good(saved).all().at(0).mark == good(clean).all().at(0).mark);
    }
    const std::string secret(32, '\xFF');
    const std::string padded = R"({"kty":"oct","k":")" + encode_base64(secret, Base64::Padded);
    CHECK(takes(good(set_of(padded + "\"}")), SigningKey::of_secret(secret), "HS256"));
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
    const TokenKeys keys = good(set_of(others + "," + key.jwk(R"(,"use":"sig")")));
    CHECK(keys.all().size() == 1);
    CHECK(keys.skipped().size() == 2);  // a key for encryption is no fault
    CHECK(bad(set_of(others)).find("at least one usable signing key") != std::string::npos);
}

TEST_CASE("A malformed or weak key is skipped, and named", "[auth][jwt]") {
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
        const TokenKeys keys = good(set_of(std::string(whole).append(",").append(wrong)));
        CHECK(keys.all().size() == 1);
        REQUIRE(keys.skipped().size() == 1);
        CHECK(keys.skipped()[0].starts_with("keys: skipped key 2: expected "));
        CHECK(bad(set_of(wrong)).find("; keys: skipped key 1: expected ") != std::string::npos);
    }
    const std::string weak = SigningKey("RSA-1024").jwk(R"(,"kid":"old\u001b")");
    CHECK(good(set_of(weak + "," + whole)).skipped().at(0) ==
          R"(keys: skipped key 1 (kid "old\u001b"): )"
          "expected an RSA key of 2048 to 8192 bits, got 1024");
}

TEST_CASE("A file that is no key set is refused with the cause or the limit", "[auth][jwt]") {
    const std::string whole = SigningKey("P-256").jwk();
    for (const std::string& text :
         {std::string(), std::string("CANARY"), std::string("{}"), std::string(R"({"keys":{}})"),
          std::string(R"({"keys":[]})"), whole,
          std::string("-----BEGIN PUBLIC KEY-----\nCANARY\n-----END PUBLIC KEY-----\n"),
          SigningKey("RSA-1024").pem()}) {
        CHECK(bad(text).starts_with("keys: expected "));
    }
    CHECK(bad(set_of(whole).substr(0, 80)).starts_with("keys:1: invalid JSON"));
    CHECK(bad(set_of(whole + ",\n")) ==
          "keys:2: invalid JSON at column 1: a comma before the closing bracket");
    CHECK(bad(set_of(std::string(100'000, '[') + std::string(100'000, ']'))) ==
          "keys: JSON is nested deeper than the limit of 64 levels");
    std::string many = whole;
    for (std::size_t i = 0; i < TokenKeys::kKeysMax; ++i)
        many += "," + whole;
    CHECK(bad(set_of(many)) == "keys: more keys than the limit of 256");
}

}  // namespace quorate::broker::test
