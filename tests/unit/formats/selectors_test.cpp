// What the selectors of feature level 12 add to commands and records.
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Commands and records with selectors keep their bytes", "[formats]") {
    RecordedShard shard;
    shard.set_rules(ShardRules::RouteSelectors);
    Attach partition;
    partition.client_id = "$connector/c/63";
    partition.session_expiry_s = kNeverExpires;
    partition.connection = sample_connection();
    partition.queue_limits = {1000, 1U << 20U, QueuePolicy::Reject, 63, 64};
    shard.add("Attach", partition);
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{"t", mqtt::QoS::AtLeastOnce}}});
    const Route route = shard.state.wanted_routes(RouteSerial(), 1).at(0).route;
    CHECK(route.selector == Selector::of_partition(63, 64));
    shard.add("Route.selector", route);
    check_golden("level12/selector_commands.txt", shard.lines);
    check_golden("level12/selector_records.txt", dump_records(shard.store));

    storage::MemoryStateStore store;
    fill_store(store, read_golden("level12/selector_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.routes().routes_of("t").at(0).selector == route.selector);
}

TEST_CASE("A route with a selector is read only whole, and only if it leads to a shard",
          "[formats]") {
    const std::string bytes = golden_bytes("level12/selector_commands.txt", "Route.selector");
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_command(bytes.substr(0, size)).ok());
    auto command = decode_command(bytes);
    REQUIRE(command.ok());
    std::get<Route>(command->body).destination = Destination::to_group(ShardId(0), "g/t");
    std::string to_group;
    encode_command(to_group, command->header, command->body);
    CHECK_FALSE(decode_command(to_group).ok());
}

}  // namespace
}  // namespace quorate::cluster::formats
