#include "broker/auth/password_file.h"

#include <fstream>

#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

namespace quorate::broker::test {
namespace {

// In the form of mosquitto_passwd; nobody's.
const std::string kHash = "$6$c2FsdHNhbHQ=$" + std::string(86, 'A') + "==";

PasswordFile good(const std::string& text) {
    auto parsed = PasswordFile::parse_saved(text, "users", 1);
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::move(parsed).value();
}

std::string bad(const std::string& text) {
    const auto parsed = PasswordFile::parse_saved(text, "users", 1);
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
    for (const char* wrong : {"c:", ":$6$x", "c:CANARY", "c:$6$CANARY$CANARY", "a b\x01:CANARY"}) {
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
    CHECK(bad("a:CANARY\n").find("plain-text password") != std::string::npos);
    CHECK(bad("a:\n").ends_with("the user has no password"));
    CHECK(bad("\"a:" + kHash + "\"\n").ends_with("remove the quotes"));
}

TEST_CASE("Blanks and comments around a hash and its groups change nothing", "[auth]") {
    const uint64_t clean = good(line("a b", "x,#y")).find("a b")->entry;
    for (const std::string& text :
         {"a b:" + kHash + ":x,#y \t\r\n", "\ta b\t: " + kHash + " : x ,#y",
          "\xEF\xBB\xBF  # old\ra b:" + kHash + ":x,#y\t# since May: ops\r"}) {
        INFO(text);
        const PasswordFile file = good(text);
        REQUIRE(file.find("a b") != nullptr);
        CHECK(file.find("a b")->entry == clean);
        CHECK(file.warnings().empty());
    }
}

TEST_CASE("A line without a colon is skipped with a warning that does not show it", "[auth]") {
    const PasswordFile file = good(line("a") + "CANARY\n");
    CHECK(file.size() == 1);
    CHECK(file.warnings() ==
          std::vector<std::string>{"users:2: the line has no colon and is skipped; expected "
                                   "name:HASH or name:HASH:group,group"});
    CHECK(bad("# users\nalice CANARY\n") == "users:2: expected name:HASH or name:HASH:group,group");
    std::string many = line("a");
    for (int i = 0; i < 1000; ++i)
        many += "x\n";
    CHECK(good(many).warnings().size() == 21);
}

TEST_CASE("The last line of a user counts, unless it would lose the groups", "[auth]") {
    const PasswordFile file = good(line("a", "old") + line("b") + line("a", "new"));
    CHECK(file.find("a")->groups == std::vector<std::string>{"new"});
    CHECK(file.warnings().at(0).starts_with("users:3: this line replaces line 1"));
    CHECK(bad(line("a", "guests") + line("a"))
              .starts_with("users:2: the same user has groups on line 1 and none here"));
}

TEST_CASE("Spaces and quotes stay in a user name, with a warning", "[auth]") {
    for (const char* name : {" a", "a ", "\"a\"", "m\xFCller"}) {
        INFO(name);
        const PasswordFile file = good(line(name));
        CHECK(file.find(name) != nullptr);
        CHECK(file.warnings().size() == 1);
    }
    // Only mosquitto's lines also give the trimmed name, and never that of another user.
    CHECK(good(line(" a")).find("a") != nullptr);
    CHECK(good(line("a", "own") + line(" a")).find("a")->groups.size() == 1);
    CHECK(good(" a:" + PasswordHash::make_scram("x", ScramHash::Sha256)).find("a") == nullptr);
}

TEST_CASE("Stored users are read exactly, so that all nodes read them alike", "[auth]") {
    const auto stored = [](const std::string& text) { return PasswordFile::parse(text, "u", 1); };
    const auto users = stored(line(" a") + line("a") + line(" #b") +
                              line("\xEF\xBB\xBF"
                                   "c"));
    REQUIRE(users.ok());
    CHECK(users->size() == 4);
    CHECK(users->find(" #b") != nullptr);
    CHECK(users->find("c") == nullptr);
    for (const std::string& text : {std::string(), "a:" + kHash + " ", line("a") + line("a"),
                                    line("a", "x, y"), line("a") + "b\n"}) {
        INFO(text);
        CHECK_FALSE(stored(text).ok());
    }
}

TEST_CASE("A password file may be empty, but not missing", "[auth]") {
    CHECK(good("").size() == 0);
    CHECK(good("# later\n\n").warnings().at(0).starts_with("users:1: the file has no users"));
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
