#include "broker/ctl/commands/commands.h"
#include "tests/unit/catch.h"

namespace quorate::ctl {

TEST_CASE("options are listed with the nodes that share a value", "[ctl]") {
    const std::map<uint32_t, std::string> nodes = {{1, "a.x: 1\nb.y: \"k: v\"\n"},
                                                   {2, "a.x: 2\nb.y: \"k: v\"\nc.new: 3\n"},
                                                   {3, "a.x: 1\nb.y: \"k: v\""}};
    const auto listed = [&nodes](bool differing) {
        std::string out;
        for (const SettingView& each : settings_of(nodes, differing))
            out += each.option + " " + node_list(each.nodes, {}) + " " + each.value + "\n";
        return out;
    };
    CHECK(listed(false) == "a.x 1,3 1\na.x 2 2\nb.y 1,2,3 \"k: v\"\nc.new 2 3\n");
    CHECK(listed(true) == "a.x 1,3 1\na.x 2 2\nc.new 2 3\n");
}

TEST_CASE("names, addresses and paths are per-node options", "[ctl]") {
    for (const char* option : {"node.name", "node.data_dir", "listeners", "cluster.tls.key"})
        CHECK(is_per_node(option));
    for (const char* option : {"mqtt.max_qos", "log.level", "cluster.replication_factor"})
        CHECK_FALSE(is_per_node(option));
}

}  // namespace quorate::ctl
