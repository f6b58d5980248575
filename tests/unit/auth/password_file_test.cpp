#include "broker/auth/password_file.h"

#include <fstream>

#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

namespace quorate::broker::test {
namespace {

// In the form of mosquitto_passwd; nobody's.
const std::string kHash = "$6$c2FsdHNhbHQ=$" + std::string(86, 'A') + "==";

PasswordFile good(const std::string& text) {
    auto parsed = PasswordFile::parse(text, "users", 1);
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::move(parsed).value();
}

std::string bad(const std::string& text) {
    const auto parsed = PasswordFile::parse(text, "users", 1);
    REQUIRE_FALSE(parsed.ok());
    return parsed.error().message;
}

std::string line(const std::string& name, const std::string& groups = "") {
    return name + ":" + kHash + (groups.empty() ? "" : ":" + groups) + "\n";
}

}  // namespace

TEST_CASE("A password file has a user a line, with groups or without", "[auth]") {
    const PasswordFile file = good("# devices\n\n" + line("zoe") + line("adam", "ops,plant-7") +
                                   line("Zo\xc3\xab") + "\r\n");
    CHECK(file.size() == 3);
    REQUIRE(file.find("adam") != nullptr);
    CHECK(file.find("adam")->groups == std::vector<std::string>{"ops", "plant-7"});
    REQUIRE(file.find("zoe") != nullptr);
    CHECK(file.find("zoe")->groups.empty());
    for (const char* nobody : {"", "ada", "adamm", "Adam", "# devices"})
        CHECK(file.find(nobody) == nullptr);
}

TEST_CASE("One bad line refuses the whole file, is named, and not shown", "[auth]") {
    const std::string two = line("a") + line("b");
    for (const char* wrong :
         {"c", "c:", ":$6$x", "c:CANARY", "c:$6$CANARY$CANARY", "a b\x01:CANARY"}) {
        INFO(wrong);
        const std::string message = bad(two + wrong + "\n" + line("d"));
        CHECK(message.starts_with("users:3: expected "));
        CHECK(message.find("CANARY") == std::string::npos);
    }
    CHECK(
        bad(line("a", "x,,y")).starts_with("users:1: expected at most 64 comma-separated groups"));
    CHECK(bad(line("a", ",")).starts_with("users:1: "));
    CHECK(bad(line(std::string(5000, 'a')))
              .starts_with("users:1: expected a line of at most 4096 bytes"));
    CHECK(bad(line("a") + line("b") + line("a")) == "users: user \"a\" is listed more than once");
}

TEST_CASE("A password file without users is refused, not taken for nobody's", "[auth]") {
    CHECK(bad("") == "users:1: expected at least one user");
    CHECK(bad("# later\n\n") == "users:3: expected at least one user");
    const TempDir dir;
    CHECK_FALSE(PasswordFile::load(dir.file("missing"), 1).ok());
    CHECK_FALSE(PasswordFile::load(dir.file("."), 1).ok());
    std::ofstream(dir.file("users")) << line("a");
    CHECK(PasswordFile::load(dir.file("users"), 1).ok());
}

TEST_CASE("An unknown user is always checked against the same other one", "[auth]") {
    const PasswordFile file = good(line("a") + line("b") + line("c"));
    CHECK(file.stand_in("x").name == file.stand_in("x").name);
    bool differs = false;
    for (const char* name : {"u", "v", "w", "x", "y", "z", "1", "2", "3"})
        differs = differs || file.stand_in(name).name != file.stand_in("t").name;
    CHECK(differs);
}

TEST_CASE("SCRAM is offered for the hashes that some line serves", "[auth]") {
    const PasswordFile file =
        good(line("a") + "b:" + PasswordHash::make_scram("x", ScramHash::Sha256) + "\n");
    CHECK(file.offers(ScramHash::Sha256));
    CHECK_FALSE(file.offers(ScramHash::Sha512));
}

TEST_CASE("What an entry is known by changes with its line alone", "[auth]") {
    const PasswordFile before = good(line("a") + line("b"));
    const PasswordFile after = good("# moved\n" + line("b") + line("a", "ops"));
    CHECK(before.find("b")->entry == after.find("b")->entry);
    CHECK(before.find("a")->entry != after.find("a")->entry);
}

}  // namespace quorate::broker::test
