#include "broker/auth/scram.h"

#include "proto/base/base64.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

// The example of RFC 7677 §3.
constexpr const char* kFirst = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
constexpr const char* kServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
constexpr const char* kFinal =
    "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
    "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

ScramSecret pencil(ScramHash hash) {
    return ScramSecret::of(hash, "pencil",
                           *decode_base64("W22ZaJ0SNY7soEsUEjb6gQ==", Base64::Padded), 4096);
}

std::unique_ptr<const Proof> somebody() {
    auto proof = std::make_unique<Proof>();
    proof->username = "user";
    return proof;
}

std::optional<std::string> finish(const std::string& final,
                                  std::unique_ptr<const Proof> proof = somebody(),
                                  ScramHash hash = ScramHash::Sha256) {
    auto exchange = ScramExchange::begin(hash, kFirst);
    REQUIRE(exchange);
    CHECK(exchange->username() == "user");
    CHECK(exchange->challenge(pencil(hash), std::move(proof), kServerNonce) ==
          "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
    return exchange->finish(final);
}

}  // namespace

TEST_CASE("The exchange of RFC 7677 ends as it says", "[auth][scram]") {
    CHECK(finish(kFinal) == "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
}

TEST_CASE("The same exchange with SHA-512 ends as another implementation says", "[auth][scram]") {
    const std::string final =
        "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p="
        "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==";
    CHECK(finish(final, somebody(), ScramHash::Sha512) ==
          "v=ZQnYEgWQMFmmsM8aQMF0nDDCy/"
          "AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw==");
    CHECK_FALSE(finish(final));
    CHECK_FALSE(finish(kFinal, somebody(), ScramHash::Sha512));
}

TEST_CASE("What a client is asked for a name that nobody has stays the same", "[auth][scram]") {
    const auto salt = [](std::string_view name, std::string_view key) {
        const ScramSecret secret = ScramSecret::stand_in(ScramHash::Sha512, name, key);
        CHECK(secret.salt.size() == kScramSaltBytes);
        CHECK(secret.iterations == kScramIterations);
        CHECK(secret.stored_key.size() == 64);
        return secret.salt;
    };
    CHECK(salt("mallory", "k") == salt("mallory", "k"));
    CHECK(salt("mallory", "k") != salt("trudy", "k"));
    CHECK(salt("mallory", "k") != salt("mallory", "other"));
}

TEST_CASE("A right answer for nobody is refused like a wrong one", "[auth][scram]") {
    CHECK_FALSE(finish(kFinal, nullptr));
    std::string wrong = kFinal;
    wrong[wrong.size() - 10] ^= 1;
    CHECK_FALSE(finish(wrong));
}

TEST_CASE("An answer that is cut or of another exchange is refused", "[auth][scram]") {
    const std::string whole = kFinal;
    for (std::size_t size = 0; size < whole.size(); ++size)
        CHECK_FALSE(finish(whole.substr(0, size)));
    CHECK_FALSE(finish("c=eSws" + whole.substr(6)));
    CHECK_FALSE(finish("c=biws,r=other" + whole.substr(whole.rfind(",p="))));
}

TEST_CASE("A name may have commas and equals signs, written as the RFC says", "[auth][scram]") {
    const auto exchange = ScramExchange::begin(ScramHash::Sha256, "y,,n=a=2Cb=3Dc,r=x");
    REQUIRE(exchange);
    CHECK(exchange->username() == "a,b=c");
}

TEST_CASE("A beginning that is malformed or asks for more is refused", "[auth][scram]") {
    for (const char* first :
         {"", "n,,", "n,,n=user", "n,,n=,r=x", "n,,n=a=2cb,r=x", "n,,n=a=,r=x", "n,,r=x,n=user",
          "n,,n=user,r=", "n,,n=user,r=a b", "p=tls-unique,,n=user,r=x", "n,a=admin,n=user,r=x",
          "n,,m=x,n=user,r=x", "x,,n=user,r=x"}) {
        INFO(first);
        CHECK_FALSE(ScramExchange::begin(ScramHash::Sha256, first));
    }
    CHECK_FALSE(ScramExchange::begin(ScramHash::Sha256, "n,,n=" + std::string(5000, 'a') + ",r=x"));
    CHECK(scram_hash("SCRAM-SHA-512") == ScramHash::Sha512);
    CHECK_FALSE(scram_hash("SCRAM-SHA-1"));
    CHECK(ScramExchange::make_nonce() != ScramExchange::make_nonce());
}

}  // namespace quorate::broker::test
