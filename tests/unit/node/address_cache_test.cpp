#include "cluster/node/address_cache.h"

#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "tests/unit/catch.h"

namespace {

using namespace quorate;
using namespace quorate::cluster;

link::LinkState reached(uint32_t node, const std::string& address) {
    link::LinkState state;
    state.node = NodeId(node);
    state.address = address;
    return state;
}

std::string cached(const std::string& folder, uint32_t node) {
    std::vector<link::Member> members{{NodeId(node), "n", {"name:1"}}};
    AddressCache(folder).fill_in(members);
    return members.front().last_address;
}

}  // namespace

TEST_CASE("the address cache skips lines that it cannot read", "[node]") {
    const CachedAddresses read =
        parse_address_cache("2 10.0.0.2:7400\nx 1\n\n0 a\n4 \n99999999999 b\n3 [::1]:7\n5 10.0");
    CHECK(format_address_cache(read) == "2 10.0.0.2:7400\n3 [::1]:7\n");
}

TEST_CASE("the address cache keeps unreachable members and forgets removed ones", "[node]") {
    std::string folder = std::filesystem::temp_directory_path() / "quorate-peers-XXXXXX";
    REQUIRE(::mkdtemp(folder.data()) != nullptr);
    AddressCache cache(folder);
    CHECK(cache.update({reached(2, "a:1"), reached(3, "b:1"), reached(4, "c:1")}).ok());
    CHECK(cache.update({reached(2, ""), reached(3, "d:1")}).ok());
    CHECK(cached(folder, 2) == "a:1");
    CHECK(cached(folder, 3) == "d:1");
    CHECK(cached(folder, 4).empty());
    std::filesystem::remove_all(folder);
    CHECK_FALSE(cache.update({reached(2, "e:1")}).ok());
}
