#include "broker/auth/token_verifier.h"

#include "broker/security/public_issuer.h"
#include "proto/base/base64.h"
#include "proto/base/hash.h"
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
std::string groups_by(const std::string& claim, const std::string& more, bool split = false) {
    const char* why = "";
    const auto proof =
        verifier({.groups_claim = claim, .split_groups = split})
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

TEST_CASE("Without a new option, a token has the groups that 0.5.0 gave it", "[auth][jwt]") {
    CHECK(groups_by("scope", R"("scope":"openid  staff ")") == "openid  staff |");
    CHECK(groups_by("groups", R"("groups":["b c","","a","a"],"scope":"x y")") == "b c|a|a|");
    for (const std::string none : {"null", "[]", R"("")", R"([""])"})
        CHECK(groups_by("groups", R"("groups":)" + none).empty());
    CHECK(groups_by("groups", R"("roles":{"a":{}})").empty());
    CHECK(groups_by("groups", R"("hasgroups":true)") == std::string(kUnknownGroups) + "|");
}

TEST_CASE("split_groups splits one text at its spaces, and no item of a list", "[auth][jwt]") {
    CHECK(groups_by("scope", R"("scope":" openid  staff ")", true) == "openid|staff|");
    CHECK(groups_by("scope", R"("scope":["plant 7"])", true) == "plant 7|");
    CHECK(groups_by("scope", R"("scope":"a\tb")", true).starts_with("refused"));
    std::string most;
    for (int i = 0; i < 1024; ++i)
        most += "g ";
    CHECK(groups_by("scope", R"("scope":")" + most + '"', true).size() == most.size());
    CHECK(groups_by("scope", R"("scope":")" + most + R"(g")", true).ends_with("limit of 1024"));
}

TEST_CASE("The keys of an object of roles are groups", "[auth][jwt]") {
    const std::string name = "urn:zitadel:iam:org:project:roles";
    CHECK(groups_by(name, '"' + name + R"(":{"ops":{"17":"a.example"},"qa 2":{}})") == "ops|qa 2|");
    CHECK(groups_by("r", R"("r":{"ops":true})") == "ops|");
    for (const std::string other : {R"({"admin":false})", R"({"roles":["a"]})", R"({"a\n":{}})"})
        CHECK(groups_by("r", R"("r":)" + other).starts_with("refused"));
}

TEST_CASE("Each required claim must have one of its values", "[auth][jwt]") {
    const auto passes = [](std::vector<std::string> required, const std::string& more) {
        const TokenVerifier by = verifier({.groups_claim = "scope",
                                           .split_groups = true,
                                           .required_claims = std::move(required)});
        return verdict(by, token(R"({"sub":"a","exp":2000000,)" + more + "}")) == "a";
    };
    CHECK(passes({"hd=a", "hd=b", "ok=true"}, R"("hd":"a","ok":true)"));
    CHECK(passes({"hd=a", "hd=b", "org.id=7"}, R"("hd":["c","b"],"org":{"id":7})"));
    CHECK(passes({"dn=o=x", "scope=mqtt"}, R"("dn":"o=x","scope":"openid mqtt")"));
    CHECK_FALSE(passes({"scope=mqtt"}, R"("scope":"openid mqtt2")"));
    CHECK_FALSE(passes({"hd=a", "ok=true"}, R"("hd":"a","ok":false)"));
    for (const char* wrong : {R"("x":"a")", R"("hd":"A")", R"("hd":"a b")", R"("hd":null)",
                              R"("hd":[])", R"("hd":[["a"]])", R"("hd":{"a":"a"})"})
        CHECK_FALSE(passes({"hd=a"}, wrong));
}

TEST_CASE("A proof outlives a new member of its key, but no other key or rule", "[auth][jwt]") {
    const auto with = [](const std::string& jwk) {
        return TokenVerifier::make({.username_claim = "sub"}, R"({"keys":[)" + jwk + "]}").value();
    };
    for (const char* kind : {"P-256", "oct"}) {
        const SigningKey key(kind);
        const std::string algorithm = kind[0] == 'P' ? "ES256" : "HS256";
        const char* why = "";
        const auto proof = with(key.jwk()).verify(
            key.token(algorithm, R"({"sub":"a","exp":2000000})"), "c", kNow, why);
        REQUIRE(proof != nullptr);
        CHECK(with(key.jwk(R"(,"use":"sig","x5t":"abc")")).holds(proof->entry));
        CHECK_FALSE(with(key.jwk(R"(,"kid":"other")")).holds(proof->entry));
        CHECK_FALSE(with(key.jwk(R"(,"alg":")" + algorithm + '"')).holds(proof->entry));
        for (const SigningKey& other : {issuer(), SigningKey::of_secret(std::string(64, '!'))})
            CHECK_FALSE(with(other.jwk()).holds(proof->entry));
        const TokenKeys same = with(key.jwk()).keys();
        CHECK_FALSE(TokenVerifier({.username_claim = "sub", .split_groups = true}, same)
                        .holds(proof->entry));
        CHECK_FALSE(TokenVerifier({.username_claim = "sub", .required_claims = {"a=b"}}, same)
                        .holds(proof->entry));
    }
}

TEST_CASE("The mark that 0.5.0 stored in a will is understood", "[auth][jwt]") {
    const std::string secret(32, 's');
    const std::string jwk = R"({"k":")" + encode_base64(secret, Base64::Url) + R"(","kty":"oct"})";
    uint64_t stored = hash64(jwk);
    for (const std::string_view option : {"", "", "sub", "", "", ""})
        stored = hash64(option, stored);
    const auto by = TokenVerifier::make({.username_claim = "sub"}, R"({"keys":[)" + jwk + "]}");
    CHECK(by->holds(stored));
    CHECK_FALSE(by->holds(stored + 1));
}

TEST_CASE("Without an issuer, the URL of the keys tells whether they are public", "[auth][jwt]") {
    const auto warns = [](const char* keys, const char* named_issuer = "") {
        Config config;
        config.listeners.resize(1);
        config.auth.jwt.keys = keys;
        config.auth.jwt.issuer = named_issuer;
        std::vector<ConfigProblem> problems;
        check_public_issuer(config, problems);  // which fetches nothing
        return !problems.empty();
    };
    const char* const entra = "https://login.microsoftonline.com/t/discovery/v2.0/keys";
    CHECK(warns("https://www.googleapis.com/oauth2/v3/certs"));
    CHECK(warns(entra));
    CHECK_FALSE(warns(entra, "https://login.microsoftonline.com/t/v2.0"));
    CHECK_FALSE(warns("https://gitlab.com.example/keys"));
    CHECK_FALSE(warns("", "https://accounts.google.com"));
}

TEST_CASE("A password with dots is no token", "[auth][jwt]") {
    for (const char* password :
         {"", "a.b.c", "..", "eyJ", "eyJhbGciOiJub25lIn0.x", "correct horse"})
        CHECK_FALSE(TokenVerifier::is_token(password));
}

}  // namespace quorate::broker::test
