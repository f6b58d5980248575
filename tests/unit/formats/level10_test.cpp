// What feature level 10 adds to the commands and records of `meta`.
#include "cluster/meta/meta_anew.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/meta/meta_harness.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("The meta command of level 10 and a node with a zone keep their bytes", "[formats]") {
    const SetZone set{NodeId(1), "eu-west-1a"};
    std::string bytes;
    encode_meta_command(bytes, 1001, set);
    check_golden("level10/meta_commands.txt", {{"SetZone", bytes}});

    cluster::test::Meta meta;
    meta.ask(cluster::test::form_of({"n1", "n2"}, 1, 1));
    meta.ask(StartNode{NodeId(1), "n1", 10});
    meta.ask(StartNode{NodeId(2), "n2", 10});
    REQUIRE(meta.code(set) == MetaCode::Applied);
    check_golden("level10/meta_records.txt", dump_records(meta.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level10/meta_records.txt"));
    MetaState loaded;
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.node(NodeId(1))->zone == "eu-west-1a");
    CHECK(loaded.node(NodeId(2))->zone.empty());
    CHECK(loaded.digest() == meta.state.digest());
}

TEST_CASE("A restored node does not inherit the zone of the backup's first node", "[formats]") {
    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level10/meta_records.txt"));
    MetaState state;
    REQUIRE(state.load(stored).ok());
    storage::StateBatch batch;
    write_anew(state, 78, "restored", batch);
    REQUIRE(stored.write(batch).ok());
    REQUIRE(state.load(stored).ok());
    REQUIRE(state.nodes().size() == 1);
    CHECK(state.node(NodeId(1))->zone.empty());
}

}  // namespace
}  // namespace quorate::cluster::formats
