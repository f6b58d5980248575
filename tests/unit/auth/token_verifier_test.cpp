#include "broker/auth/token_verifier.h"

#include "broker/auth/base64.h"
#include "tests/unit/auth/signing_key.h"
#include "tests/unit/catch.h"

namespace quorate::broker::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr TokenVerifier::Moment kNow = {seconds(1'000'000), seconds(50)};

const SigningKey& issuer() {
    static const SigningKey key("P-256");
    return key;
}

TokenVerifier verifier(TokenOptions options) {
    options.keys_file = "keys";
    if (options.username_claim.empty()) options.username_claim = "sub";
    auto made = TokenVerifier::make(options, R"({"keys":[)" + issuer().jwk() + "]}");
    REQUIRE(made.ok());
    return std::move(made).value();
}

std::string token(const std::string& claims) {
    return issuer().token("ES256", claims);
}

// The user that a token proves, or why it is refused.
std::string verdict(const TokenVerifier& by, const std::string& text, const char* client = "c") {
    const char* why = "";
    const auto proof = by.verify(text, client, kNow, why);
    return proof != nullptr ? proof->username : std::string("refused: ") + why;
}

}  // namespace

TEST_CASE("A token proves its user, groups, and when the connection ends", "[auth][jwt]") {
    const char* why = "";
    const TokenVerifier by = verifier({.groups_claim = "groups"});
    const auto proof = by.verify(
        token(R"({"sub":"alice","exp":1000060.5,"groups":["ops","plant 7"]})"), "c", kNow, why);
    REQUIRE(proof != nullptr);
    CHECK(proof->username == "alice");
    CHECK(proof->groups == std::vector<std::string>{"ops", "plant 7"});
    CHECK(proof->ends_at == milliseconds(110'500));
    CHECK(by.holds(proof->entry));
    CHECK_FALSE(verifier({.issuer = "other"}).holds(proof->entry));
}

TEST_CASE("A token allows what its claim of access says, and nothing when it says nothing",
          "[auth][jwt]") {
    const char* why = "";
    const TokenVerifier by = verifier({.access_claim = "acl"});
    const auto access = [&](const std::string& claim) {
        const auto proof =
            by.verify(token(R"({"sub":"a","exp":2000000)" + claim + "}"), "c", kNow, why);
        return proof == nullptr ? nullptr : proof->access;
    };
    const auto some = access(R"(,"acl":{"publish":["a/#","b"],"subscribe":["+/c"]})");
    REQUIRE(some != nullptr);
    CHECK(some->publish == std::vector<std::string>{"a/#", "b"});
    CHECK(some->subscribe == std::vector<std::string>{"+/c"});
    const auto none = access("");
    REQUIRE(none != nullptr);
    CHECK((none->publish.empty() && none->subscribe.empty()));
    for (const char* bad : {R"("all")", R"({"publish":"a"})", R"({"publish":["a#"]})",
                            R"({"subscribe":[1]})", R"({"subscribe":[""]})", "null"}) {
        CHECK(access(std::string(R"(,"acl":)") + bad) == nullptr);
    }
}

TEST_CASE("A token counts from nbf, with a minute for clocks, until exp, which it must have",
          "[auth][jwt]") {
    const TokenVerifier by = verifier({});
    CHECK(verdict(by, token(R"({"sub":"a","exp":1000001,"nbf":1000060})")) == "a");
    CHECK(verdict(by, token(R"({"sub":"a","exp":1e300})")) == "a");
    CHECK(verdict(by, token(R"({"sub":"a","exp":2000000,"nbf":1000061})")) ==
          "refused: the JWT is not valid yet (nbf)");
    CHECK(verdict(by, token(R"({"sub":"a","exp":2000000,"nbf":"0"})")) ==
          "refused: the JWT is not valid yet (nbf)");
    CHECK(verdict(by, token(R"({"sub":"a","exp":1000000})")) == "refused: the JWT has expired");
    for (const char* never :
         {R"({"sub":"a"})", R"({"sub":"a","exp":"2000000"})", R"({"sub":"a","exp":null})"}) {
        CHECK(verdict(by, token(never)) == "refused: the JWT has no valid exp claim");
    }
}

TEST_CASE("A token is for this broker, by its issuer and audience", "[auth][jwt]") {
    const TokenVerifier by = verifier({.issuer = "me", .audience = "mqtt"});
    const auto with = [&](const std::string& more) {
        return verdict(by, token(R"({"sub":"a","exp":2000000)" + more + "}"));
    };
    CHECK(with(R"(,"iss":"me","aud":"mqtt")") == "a");
    CHECK(with(R"(,"iss":"me","aud":["web","mqtt"])") == "a");
    CHECK(with(R"(,"aud":"mqtt")") == "refused: the JWT has the wrong issuer (iss)");
    CHECK(with(R"(,"iss":"me")") == "refused: the JWT has the wrong audience (aud)");
    CHECK(with(R"(,"iss":"me","aud":["web",5])") ==
          "refused: the JWT has the wrong audience (aud)");
    CHECK(verdict(verifier({}), token(R"({"sub":"a","exp":2000000,"aud":"web"})")) ==
          "refused: the JWT has the wrong audience (aud)");
}

TEST_CASE("A token may be bound to a client id", "[auth][jwt]") {
    const TokenVerifier by = verifier({.client_id_claim = "device"});
    const std::string bound = token(R"({"sub":"a","exp":2000000,"device":"d1"})");
    CHECK(verdict(by, bound, "d1") == "a");
    for (const char* other : {"d2", "", "d"})
        CHECK(verdict(by, bound, other) == "refused: the JWT is for another client ID");
    CHECK(verdict(by, token(R"({"sub":"a","exp":2000000})"), "") ==
          "refused: the JWT is for another client ID");
}

TEST_CASE("A token that names no user, or a list that is none, is refused", "[auth][jwt]") {
    const TokenVerifier by = verifier({.groups_claim = "groups"});
    for (const char* claims :
         {R"({"exp":2000000})", R"({"sub":"","exp":2000000})", R"({"sub":5,"exp":2000000})",
          R"({"sub":"a\nb","exp":2000000})", R"({"sub":"a","exp":2000000,"groups":"ops"})",
          R"({"sub":"a","exp":2000000,"groups":["ops",1]})"}) {
        INFO(claims);
        CHECK(verdict(by, token(claims)) ==
              "refused: the JWT has a missing or invalid user or groups claim");
    }
}

TEST_CASE("What is forged, cut or read in two ways is refused", "[auth][jwt]") {
    const TokenVerifier by = verifier({});
    const std::string claims = R"({"sub":"a","exp":2000000})";
    const std::string good = token(claims);
    REQUIRE(verdict(by, good) == "a");
    const std::string none = encode_base64(R"({"alg":"none"})", Base64::Url) + "." +
                             encode_base64(claims, Base64::Url) + ".";
    CHECK(TokenVerifier::is_token(none));
    CHECK(verdict(by, none) == "refused: the JWT is not signed by a known key");
    CHECK(verdict(by, SigningKey("P-256").token("ES256", claims)).starts_with("refused"));
    CHECK(verdict(by, issuer().token("ES256", R"({"alg":"ES256","crit":["x"],"x":1})", claims)) ==
          "refused: the JWT has an unsupported crit header");
    CHECK(verdict(by, token(R"({"sub":"a","sub":"b","exp":2000000})")) ==
          "refused: the JWT is malformed");
    CHECK(verdict(by, token("[]")) == "refused: the JWT is malformed");
    for (std::size_t size = 0; size < good.size(); ++size) {
        INFO(size);
        CHECK(verdict(by, good.substr(0, size)).starts_with("refused"));
    }
    CHECK(verdict(by, good + ".").starts_with("refused"));
    CHECK(verdict(by, good + "=").starts_with("refused"));
}

TEST_CASE("A password with dots is no token", "[auth][jwt]") {
    for (const char* password :
         {"", "a.b.c", "..", "eyJ", "eyJhbGciOiJub25lIn0.x", "correct horse"})
        CHECK_FALSE(TokenVerifier::is_token(password));
}

}  // namespace quorate::broker::test
