#include "broker/auth/token_verifier.h"

#include "proto/base/base64.h"
#include "tests/unit/access/rights.h"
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

// The groups of a token with these further claims, each followed by a bar, or why it is refused.
std::string groups_by(const std::string& claim, const std::string& more) {
    const char* why = "";
    const auto proof =
        verifier({.groups_claim = claim})
            .verify(token(R"({"sub":"a","exp":2000000,)" + more + "}"), "c", kNow, why);
    if (proof == nullptr) return std::string("refused: ") + why;
    std::string out;
    for (const std::string& group : proof->groups)
        out += group + "|";
    return out;
}

}  // namespace

TEST_CASE("Every claim option reaches nested claims", "[auth][jwt]") {
    const TokenVerifier by = verifier({.username_claim = "who.name",
                                       .client_id_claim = "who.device.id",
                                       .groups_claim = "realm_access.roles",
                                       .access_claim = "mqtt.acl"});
    const std::string nested = token(R"({"exp":2000000,"who":{"name":"ann","device":{"id":"d"}},
        "realm_access":{"roles":["ops"]},"mqtt":{"acl":{"publish":["a"]}}})");
    const char* why = "";
    const auto proof = by.verify(nested, "d", kNow, why);
    REQUIRE(proof != nullptr);
    CHECK(proof->username == "ann");
    CHECK(proof->groups == std::vector<std::string>{"ops"});
    CHECK(rights::writes(*proof->access, "a"));
    CHECK(verdict(by, nested, "e") == "refused: the JWT is for another client ID");
}

TEST_CASE("A name with dots wins over a path, at every level", "[auth][jwt]") {
    CHECK(groups_by("a.b", R"("a":{"b":["path"]},"a.b":["name"])") == "name|");
    CHECK(groups_by("https://x.example/roles", R"("https://x.example/roles":["r"])") == "r|");
    CHECK(groups_by("https://x.example/c.roles", R"("https://x.example/c":{"roles":"r"})") == "r|");
    CHECK(groups_by("access.my.app.roles", R"("access":{"my.app":{"roles":["r"]}})") == "r|");
    CHECK(groups_by("a.b.c", R"("a.b":{},"a":{"b":{"c":"r"}})") == "r|");
    for (const char* path : {"a.b", ".a", "a.", "a..b", "."})
        CHECK(groups_by(path, R"("a":"text")").empty());
}

TEST_CASE("Groups are a list of up to 1024, a single text, or null", "[auth][jwt]") {
    CHECK(groups_by("groups", R"("groups":"plant 7")") == "plant 7|");
    CHECK(groups_by("groups", R"("groups":null)").empty());
    CHECK(groups_by("groups", R"("groups":"")").empty());
    CHECK(groups_by("groups", R"("groups":5)").starts_with("refused"));
    std::string many = R"("groups":["g")";
    for (int i = 1; i < 1024; ++i)
        many += R"(,"g")";
    CHECK(groups_by("groups", many + "]").size() == 2048);
    CHECK(groups_by("groups", many + R"(,"g"])") ==
          "refused: the JWT has more groups than the limit of 1024");
}

TEST_CASE("A token whose groups were left out is not one without groups", "[auth][jwt]") {
    for (const char* marker : {R"("_claim_names":{"groups":"src1"})", R"("hasgroups":true)"}) {
        CHECK(groups_by("groups", marker) == std::string(kUnknownGroups) + "|");
        CHECK(groups_by("", marker).empty());
        CHECK(groups_by("roles", std::string(marker) + R"(,"roles":["r"])") == "r|");
    }
    CHECK(groups_by("groups", R"("_claim_names":{"address":"src1"},"hasgroups":false)").empty());
}

TEST_CASE("The nesting of header and claims is limited", "[auth][jwt]") {
    const auto deep = [](std::size_t levels) {
        return R"("x":)" + std::string(levels, '[') + std::string(levels, ']');
    };
    const std::string too_deep = "refused: the JWT is nested deeper than the limit of 64 levels";
    CHECK(groups_by("groups", deep(63)).empty());
    CHECK(groups_by("groups", deep(64)) == too_deep);
    CHECK(groups_by("groups", deep(100'000)) == too_deep);
    CHECK(verdict(verifier({}), issuer().token("ES256", "{" + deep(1000) + "}", "{}")) == too_deep);
    CHECK(verdict(verifier({}), issuer().token("ES256", "{" + deep(2000) + "}", "{}")) ==
          "refused: the JWT header is longer than the limit of 4096 bytes");
}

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
    CHECK((rights::writes(*some, "a/x") && rights::writes(*some, "b") &&
           !rights::writes(*some, "x/c")));
    CHECK((rights::subscribes(*some, "+/c") && !rights::subscribes(*some, "b")));
    const auto none = access("");
    REQUIRE(none != nullptr);
    CHECK(none->rules.empty());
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
          R"({"sub":"a\nb","exp":2000000})", R"({"sub":"a","exp":2000000,"groups":{"a":"ops"}})",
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
