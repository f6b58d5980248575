#include "broker/connector/runtime/placement.h"

#include <algorithm>
#include <set>

#include "proto/base/hash.h"
#include "tests/unit/catch.h"

namespace quorate::broker::connector {
namespace {

std::vector<std::string> node_names(uint32_t count) {
    std::vector<std::string> names;
    for (uint32_t i = 1; i <= count; ++i)
        names.push_back("n" + std::to_string(i));
    return names;
}

TEST_CASE("No node runs more than its share of a connector's partitions") {
    for (const uint32_t count : {1U, 3U, 7U, 30U}) {
        std::vector<std::string> nodes = node_names(count);
        const std::vector<std::string> reversed(nodes.rbegin(), nodes.rend());
        for (const uint32_t partitions : {1U, 2U, 8U, 64U}) {
            const Placed placed{"history", partitions};
            const auto holders = preferred_nodes(placed, nodes);
            CHECK(holders == preferred_nodes(placed, reversed));
            CHECK(std::ranges::count(holders, std::string_view()) == 0);
            for (const std::string& node : nodes)
                CHECK(std::ranges::count(holders, node) <= (partitions + count - 1) / count);
        }
    }
}

TEST_CASE("The hash alone chooses the node of a first partition") {
    const std::vector<std::string> nodes = node_names(7);
    for (const char* name : {"history", "a", "b", "c"}) {
        const uint64_t key = hash64(client_id_of(name, 0));
        const auto weight = [key](const std::string& node) { return hash64(node, key); };
        CHECK(preferred_nodes({name, 16}, nodes)[0] == std::ranges::max(nodes, {}, weight));
    }
}

TEST_CASE("Partitions run only on allowed nodes, and an affinity keeps connectors together") {
    const std::vector<std::string> nodes = node_names(7);
    const std::vector<std::string> allowed{"n2", "n5", "n9"};
    const auto holders = preferred_nodes({"history", 8, {}, allowed}, nodes);
    CHECK(std::ranges::count(holders, "n2") == 4);
    CHECK(std::ranges::count(holders, "n5") == 4);
    CHECK(preferred_nodes({"history", 2, {}, allowed}, node_names(1)) ==
          std::vector<std::string_view>(2));
    std::set<std::string_view> together;
    for (const char* name : {"a", "b", "c", "d"})
        together.insert(preferred_nodes({name, 1, "plc:502"}, nodes).at(0));
    CHECK(together.size() == 1);
}

}  // namespace
}  // namespace quorate::broker::connector
