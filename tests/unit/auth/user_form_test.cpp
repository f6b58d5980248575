#include "broker/auth/user_form.h"

#include <string>

#include "broker/auth/password_hash.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("user form: groups are stored without blanks") {
    CHECK(*check_user_form("ann", "", " ops , plant-7") == "ops,plant-7");
    CHECK(check_user_form("ann lee", "p:w\n", " ")->empty());
}

TEST_CASE("user form: no field can carry another field or line") {
    for (const char* name : {"", "a:b", "a\nb", "a\rb", "\ta", "#a", " #a"})
        CHECK_FALSE(check_user_form(name, "pw", "").ok());
    for (const char* groups : {"a:b", "a\nb", "a\n", "a #b", "a,", ",a", "a,,b"})
        CHECK_FALSE(check_user_form("ann", "pw", groups).ok());
}

TEST_CASE("user form: what passes fits into what the cluster stores") {
    CHECK_FALSE(check_user_form(std::string(1025, 'n'), "pw", "").ok());
    CHECK_FALSE(check_user_form("ann", std::string(65'536, 'p'), "").ok());
    CHECK_FALSE(check_user_form("ann", "pw", std::string(769, 'g')).ok());
    std::string groups = "g";
    for (int count = 1; count < 64; ++count)
        groups += ",g";
    CHECK(check_user_form("ann", "pw", groups).ok());
    CHECK_FALSE(check_user_form("ann", "pw", groups + ",g").ok());
    const std::string longest = PasswordHash::make_scram("old", ScramHash::Sha512);
    CHECK(user_entry(longest, "new", std::string(768, 'g')).size() <= 1024);
}

TEST_CASE("user form: a password replaces the hash, and none keeps it") {
    CHECK(user_entry("HASH:old", "", "new") == "HASH:new");
    CHECK(user_entry("HASH:old", "", "") == "HASH");
    CHECK(with_hash("HASH:a,b", "NEW") == "NEW:a,b");
    CHECK(with_hash("HASH", "NEW") == "NEW");
    const std::string made = user_entry("", "secret", "");
    CHECK(made.starts_with("$argon2id$"));
    CHECK(PasswordHash::parse(made)->matches("secret"));
}

TEST_CASE("user form: a SCRAM user keeps SCRAM with a new password") {
    for (const ScramHash kind : {ScramHash::Sha256, ScramHash::Sha512}) {
        const auto hash = PasswordHash::parse(
            user_entry(PasswordHash::make_scram("old", kind) + ":g", "new", ""));
        REQUIRE(hash);
        CHECK(hash->scram(kind));
        CHECK(hash->matches("new"));
    }
}

}  // namespace
}  // namespace quorate::broker
