#include <string>

#include "broker/auth/password_file.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("go-auth's hashes work in a file, and the cluster stores none of them", "[auth]") {
    // Made with Python's hashlib and crypt. The second has its salt as plain text.
    const std::string hash =
        GENERATE(as<std::string>(),
                 "PBKDF2$sha512$10$MDEyMzQ1Njc4OWFiY2RlZg==$zknqCoF4530OkVVMHV"
                 "N/mcqzL56JQSdLQMwBXQzKqysll48daUPxdJZDZ3xoFjqJgU8G85umVBT4pHTkVeNZxg==",
                 "PBKDF2$sha256$10$saltsalt$RdTi+69SmHPsJw00mqYbs1JymRFAtYdzT9"
                 "bQEKAeK2k=",
                 "$pbkdf2-sha512$i=10,l=32$MDEyMzQ1Njc4OWFiY2RlZg$zknqCoF4530O"
                 "kVVMHVN/mcqzL56JQSdLQMwBXQzKqys",
                 "$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC");
    const auto file = PasswordFile::parse_saved("bob:" + hash, "users", 1);
    REQUIRE(file.ok());
    const PasswordHash& read = file->find("bob")->hash;
    CHECK(read.matches("right"));
    CHECK_FALSE(read.matches("wrong"));
    CHECK_FALSE(read.matches(std::string("right\0x", 7)));
    CHECK_FALSE(PasswordFile::parse("bob:" + hash, "users", 1).ok());
}

TEST_CASE("a hash of go-auth that is damaged or too costly is refused", "[auth]") {
    const std::string key(24, 'A');
    CHECK(PasswordHash::parse_go_auth("PBKDF2$sha512$1$salt$" + key).has_value());
    for (const char* head : {"PBKDF2$md5$1$salt$", "PBKDF2$sha512$0$salt$", "PBKDF2$sha512$1$$",
                             "PBKDF2$sha512$99999999$salt$", "$pbkdf2-sha512$l=1$salt$"}) {
        CHECK_FALSE(PasswordHash::parse_go_auth(head + key).has_value());
    }
    CHECK_FALSE(PasswordHash::parse_go_auth("PBKDF2$sha512$1$salt$").has_value());
    CHECK_FALSE(PasswordHash::parse_go_auth("$2a$31$" + std::string(53, 'a')).has_value());
}

}  // namespace
}  // namespace quorate::broker
