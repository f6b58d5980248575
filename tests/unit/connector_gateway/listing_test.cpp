#include "broker/connector/api/listing.h"

#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a listing gives each point a valid name that is unique for its device") {
    Listing listing(0ms);
    const auto named = [&listing](const std::string& name, const std::string& device = "") {
        BrowseEntry entry{"a", 1, name};
        entry.point_keys = {{"node", "a"}};
        entry.device = device;
        REQUIRE(listing.add(entry));
        return listing.entries().back().point_name;
    };
    CHECK(named(" Oil temp/+ (°C)") == "Oil_temp_C");
    CHECK(named("a_2") == "a_2");
    CHECK(named("a") == "a");
    CHECK(named("a") == "a_3");
    CHECK(named("a", "other") == "a");
    CHECK(named("status") == "status_2");
    CHECK(named("温度") == "温度");
    CHECK(named("\xE6\xB8 \u200B") == "point");
    CHECK(named(std::string(99, 'x')).size() <= kPointNameBytesMax);
    CHECK(named(std::string(99, 'x')).size() <= kPointNameBytesMax);
}

TEST_CASE("the name of a point has as much of its path as fits") {
    Listing listing(0ms);
    const auto named = [&listing](uint32_t depth, const std::string& name) {
        REQUIRE(listing.add(
            {.address = "a", .depth = depth, .name = name, .point_keys = {{"node", "a"}}}));
        CHECK(is_point_name(listing.entries().back().point_name));
        return listing.entries().back().point_name;
    };
    named(1, std::string(50, 'x'));
    named(2, "Motor98");
    CHECK(named(3, "Value11") == "Motor98.Value11");
    named(2, "Motor99");
    CHECK(named(3, "Value11") == "Motor99.Value11");
    CHECK(named(3, "Motor99.Value12") == "Motor99.Value12");
    named(1, "锅炉");
    CHECK(named(2, "温度") == "锅炉.温度");
}

TEST_CASE("a listing ends at its limits, and names the first") {
    Listing many(0ms);
    while (many.add({"a"})) {
    }
    CHECK(many.entries().size() == Listing::kEntriesMax);
    CHECK(many.has_time(29s));
    CHECK_FALSE(many.has_time(30s));
    CHECK(many.incomplete().ends_with("10000 entries"));
    Listing large(0ms);
    CHECK_FALSE(large.add({std::string(Listing::kBytesMax, 'a')}));
    CHECK(large.incomplete().ends_with("3 MiB"));
}

}  // namespace
}  // namespace quorate::broker::connector
