#include "broker/auth/verified_passwords.h"

#include "tests/unit/catch.h"

namespace quorate::broker {

TEST_CASE("Only right passwords are remembered, for their own hash and for a minute", "[auth]") {
    const auto hash_of = [](const char* password) {
        return PasswordHash::parse(PasswordHash::make_scram(password, ScramHash::Sha256)).value();
    };
    const PasswordHash first = hash_of("one");
    const PasswordHash changed = hash_of("two");
    VerifiedPasswords verified;
    const VerifiedPasswords::Time now{1000};
    for (int round = 0; round < 2; ++round) {
        CHECK_FALSE(verified.matches(first, "two", now));
        CHECK_FALSE(verified.matches(first, "", now));
        CHECK(verified.matches(first, "one", now));
        CHECK_FALSE(verified.matches(changed, "one", now));
        CHECK(verified.size() == 1);
    }
    CHECK_FALSE(verified.matches(first, "two", now + VerifiedPasswords::kKeptFor));
    CHECK(verified.size() == 0);
}

}  // namespace quorate::broker
