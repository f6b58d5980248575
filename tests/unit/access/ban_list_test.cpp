#include "broker/access/ban_list.h"

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

using std::chrono::seconds;

BanList good(const std::string& text) {
    auto parsed = BanList::parse(text, "bans");
    INFO((parsed ? std::string() : parsed.error().message));
    REQUIRE(parsed.ok());
    return std::move(parsed).value();
}

PeerAddress address(const char* text) {
    return AddressRange::parse(text)->first;
}

TEST_CASE("Users, Client Identifiers and networks are banned, and nobody else", "[access]") {
    const BanList bans = good(
        "# since Monday\n\nuser mallory\r\nclient pump 7  \naddress 203.0.113.0/24\n"
        "address 2001:db8::/32\n");
    CHECK(bans.size() == 4);
    const PeerAddress home = address("192.0.2.1");
    CHECK(bans.holds("mallory", "c", home, seconds(1)));
    CHECK(bans.holds("alice", "pump 7", home, seconds(1)));
    CHECK(bans.holds("", "c", address("203.0.113.9"), seconds(1)));
    CHECK(bans.holds("", "c", address("2001:db8:1::1"), seconds(1)));
    CHECK_FALSE(bans.holds("alice", "mallory", home, seconds(1)));
    CHECK_FALSE(bans.holds("", "", home, seconds(1)));
    CHECK(good("").size() == 0);
}

TEST_CASE("A ban with an end is over then, and the longest of several counts", "[access]") {
    const BanList bans = good(
        "user u until 2027-01-31T12:00:00Z\n"
        "address 192.0.2.1 until 1970-01-02T00:00:01Z\n"
        "client c until 1970-01-01T00:00:05Z\nclient c\n");
    const PeerAddress home = address("198.51.100.1");
    CHECK(bans.holds("u", "", home, seconds(1'801'396'799)));
    CHECK_FALSE(bans.holds("u", "", home, seconds(1'801'396'800)));
    CHECK(bans.holds("", "", address("192.0.2.1"), seconds(86'400)));
    CHECK_FALSE(bans.holds("", "", address("192.0.2.1"), seconds(86'401)));
    CHECK(bans.holds("", "c", home, seconds(6)));
}

TEST_CASE("A ban is the same however it is typed and saved", "[access]") {
    const std::string wide("\xFF\xFEu\0s\0e\0r\0 \0u\0\r\0\n\0", 18);
    for (const std::string& text : std::vector<std::string>{
             "user u # stolen", "user\tu\t#\tstolen", "  User  u  ", "USER \"u\"", "user 'u' #x",
             "\xEF\xBB\xBFuser u\r\n", "  # x\ruser u\r", wide, "user u Until 2999-01-01 #x"}) {
        INFO(text);
        const BanList bans = good(text);
        CHECK(bans.size() == 1);
        CHECK(bans.holds("u", "", {}, seconds(1)));
        CHECK(bans.warnings(seconds(1)).empty());
    }
}

TEST_CASE("Quotes make a name literal, and unquoted names keep their blanks", "[access]") {
    for (const auto& [written, name] :
         std::vector<std::pair<std::string, std::string>>{{"\"p-*\"", "p-*"},
                                                          {"\"a, b\"", "a, b"},
                                                          {"'a # b'", "a # b"},
                                                          {"\"a until b\"", "a until b"},
                                                          {"a  b", "a  b"},
                                                          {"Bob's 'pump", "Bob's 'pump"},
                                                          {"#7", "#7"},
                                                          {"a#7", "a#7"},
                                                          {"until", "until"},
                                                          {"CN=a b,O=c", "CN=a b,O=c"}}) {
        INFO(written);
        const BanList bans = good("client " + written + " until 1970-01-01T00:00:05Z # why");
        CHECK(bans.size() == 1);
        CHECK(bans.holds("", name, {}, seconds(4)));
        CHECK_FALSE(bans.holds("", name, {}, seconds(5)));
    }
}

TEST_CASE("An ambiguous name bans each reading, with a warning", "[access]") {
    for (const auto& [written, names] :
         std::vector<std::pair<std::string, std::vector<std::string>>>{
             {"a, b", {"a", "b", "a, b"}},
             {"a #7", {"a", "a #7"}},
             {"a b", {"a b"}},
             {"a\xC2\xA0", {"a\xC2\xA0"}}}) {
        INFO(written);
        const BanList bans = good("\nclient " + written);
        CHECK(bans.size() == names.size());
        for (const std::string& name : names)
            CHECK(bans.holds("", name, {}, seconds(1)));
        REQUIRE(bans.warnings(seconds(1)).size() == 1);
        CHECK(bans.warnings(seconds(1)).front().starts_with("bans:2: "));
    }
}

TEST_CASE("The end of a ban is read in its zone, and one that has passed is told", "[access]") {
    constexpr seconds kMidnight(1'801'440'000);  // 2027-02-01T00:00:00Z
    for (const std::string time :
         {"2027-01-31", "2027-02-01T01:00:00+01:00", "2027-01-31t18:30:00.25-05:30",
          "2027-02-01 00:00:00Z", "\"2027-02-01 01:00 +0100\"", "2027-02-01 00:00:00 UTC"}) {
        INFO(time);
        const BanList bans = good("user u\tUNTIL\t" + time);
        CHECK(bans.holds("u", "", {}, kMidnight - seconds(1)));
        CHECK_FALSE(bans.holds("u", "", {}, kMidnight));
        CHECK(bans.warnings(kMidnight - seconds(1)).empty());
        REQUIRE(bans.warnings(kMidnight).size() == 1);
        CHECK(bans.warnings(kMidnight).front().starts_with("bans:1: the ban has ended"));
    }
}

TEST_CASE("A line may list addresses, and mapped ones are IPv4", "[access]") {
    const BanList bans = good("address ::ffff:203.0.113.0/120, ::FFFF:192.0.2.1 10.0.0.1 #x");
    for (const char* banned : {"203.0.113.9", "192.0.2.1", "10.0.0.1"})
        CHECK(bans.holds("", "", address(banned), seconds(1)));
    for (const char* other : {"203.0.114.9", "192.0.2.2", "::1"})
        CHECK_FALSE(bans.holds("", "", address(other), seconds(1)));
}

TEST_CASE("A no-break space after a keyword is named", "[access]") {
    const auto parsed = BanList::parse("user\u00A0u", "bans");
    REQUIRE_FALSE(parsed.ok());
    CHECK(parsed.error().message.find("no-break") != std::string::npos);
}

TEST_CASE("One bad line refuses the whole list and is named", "[access]") {
    for (const char* wrong :
         {"user", "user ", "mallory", "users mallory", "address 10.0.0.1/8", "address host",
          "user u until tomorrow", "user u until 2027-02-30T00:00:00Z",
          "user u until 2027-01-31T24:00:00Z", "user u until 2027-01-31T12:00:00", "user u until",
          "user u untill 2027-01-31T12:00:00Z", "client pump-*", "client # who", "client \"\"",
          "client \"a\" \"b\"", "address 10.0.0.*", "address ,",
          "user u until 2027-01-31T12:00:00+25:00"}) {
        INFO(wrong);
        const auto parsed = BanList::parse("user a\n" + std::string(wrong) + "\nuser b\n", "bans");
        REQUIRE_FALSE(parsed.ok());
        CHECK(parsed.error().message.starts_with("bans:2: expected "));
    }
}

}  // namespace
}  // namespace quorate::broker
