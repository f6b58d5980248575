// What the spread groups of feature level 12 add to commands, records and parcels.
#include "cluster/exchange/parcel_codec.h"
#include "tests/unit/formats/recorded_shard.h"

namespace quorate::cluster::formats {
namespace {

constexpr uint32_t kSpreadShards = 4;

// The first such name whose home is, or is not, shard 0.
std::string group_with_home(bool here) {
    for (char letter = 'a';; ++letter) {
        std::string name = letter + std::string("/t");
        if ((shard_of_group(name, {kSpreadShards, 0}) == ShardId(0)) == here) return name;
    }
}

void record_home(RecordedShard& shard, const std::string& group) {
    const std::string filter = share_filter_of(group);
    shard.add("Route.member", Route{filter, Destination::to_session(ShardId(2), SessionId(5)),
                                    mqtt::QoS::AtLeastOnce, false, RouteSerial(6)});
    shard.add("SpreadGroup", SpreadGroup{group});
    const WantedRoute part = shard.state.wanted_routes(RouteSerial(), 10).back();
    REQUIRE(part.part);
    shard.add("Made.part", Made{{{filter, part.member, part.route.serial}}});
    const Route route = shard.state.wanted_routes(RouteSerial(), 10).back().route;
    REQUIRE(route.parts.size() == 1);
    shard.add("Route.parts", route);
}

void record_part(RecordedShard& shard, const std::string& group) {
    shard.attach("Attach", "c", std::nullopt);
    const std::string filter = share_filter_of(group);
    shard.add("Subscribe", Subscribe{SessionId(1), Epoch(1), {{filter, mqtt::QoS::AtLeastOnce}}});
    const Route own = shard.state.wanted_routes(RouteSerial(), 10).back().route;
    const GroupMember clean{Destination::to_connection(sample_connection()), mqtt::QoS::ExactlyOnce,
                            RouteSerial(8), 20};
    shard.add("SetPart", SetPart{group, 7, {{own.destination, own.best_qos, own.serial}, clean}});
    const std::string flat = flatten(sample_message("t", "m"));
    EnqueueGroup enqueue{group, flat, std::nullopt};
    enqueue.for_part = true;
    for (const char* name : {"EnqueueGroup.1", "EnqueueGroup.2", "EnqueueGroup.3"})
        shard.add(name, enqueue);
    shard.add("GroupPick.retain", GroupPick{group, {MessageNumber(1), own.destination, true}});
    shard.add("ReturnBacklog", ReturnBacklog{group, 1});
}

TEST_CASE("Commands and records of spread groups keep their bytes", "[formats]") {
    RecordedShard shard(kSpreadShards);
    shard.set_rules(ShardRules::RouteSelectors);
    record_home(shard, group_with_home(true));
    record_part(shard, group_with_home(false));
    check_golden("level12/spread_commands.txt", shard.lines);
    check_golden("level12/spread_records.txt", dump_records(shard.store));

    storage::MemoryStateStore store;
    fill_store(store, read_golden("level12/spread_records.txt"));
    ShardState loaded({ShardId(0), {kSpreadShards, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(store).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.usage().spread_disk == shard.state.usage().spread_disk);
    CHECK(loaded.has_part(group_with_home(true), ShardId(2)));
    CHECK(loaded.routes().routes_of("t").at(0).parts.at(0).shard == ShardId(2));
    const ShardCounts counts = loaded.counts();
    CHECK(counts.spread_groups == 1);
    CHECK(counts.group_parts == 1);
    CHECK(counts.group_messages == 1);
    CHECK(counts.queued_messages == 1);
    CHECK(counts.outbox == 1);
}

TEST_CASE("The commands of spread groups are read only whole", "[formats]") {
    for (const char* name : {"SpreadGroup", "SetPart", "ReturnBacklog", "Route.parts"}) {
        const std::string bytes = golden_bytes("level12/spread_commands.txt", name);
        INFO(name);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(decode_command(bytes.substr(0, size)).ok());
    }
    const auto reads = [](const CommandBody& body) {
        std::string bytes;
        encode_command(bytes, {sample_lane(LaneClass::Control), CommandNumber(1), 7, {}}, body);
        return decode_command(bytes).ok();
    };
    const Destination shard = Destination::to_shard(ShardId(1));
    CHECK_FALSE(reads(SetPart{"g/t", 1, {{shard, mqtt::QoS::AtLeastOnce, RouteSerial(1)}}}));
    Route route{"t", shard, mqtt::QoS::AtLeastOnce, false, RouteSerial(1)};
    route.parts = GroupParts({{ShardId(1), 1}});
    CHECK_FALSE(reads(route));
}

TEST_CASE("Publishes for parts, and what parts and homes tell each other, keep their bytes",
          "[formats]") {
    WorkerParcel parcel;
    const SharedBytes flat(as_bytes(flatten(sample_message("t", "m"))));
    for (const PartLoad load : {PartLoad::Ready, PartLoad::Lagging, PartLoad::Stalled}) {
        parcel.groups.push_back({{}, {ShardId(3), "g/t"}, 4, flat, std::nullopt, false, load});
        parcel.taken.taken.push_back({4, 1, code_of(load)});
    }
    parcel.taken.taken.push_back({5, 0, code_of(PartLoad::Closed)});
    parcel.presence.push_back({ShardId(3), "g/t", Destination::to_shard(ShardId(2)), true, 256});
    parcel.presence.push_back({ShardId(3), "g/t", Destination::to_shard(ShardId(2)), true});
    GoldenLines lines{{"worker", {}}};
    encode_parcel(lines[0].bytes, parcel);
    check_golden("level12/spread_parcels.txt", lines);

    const auto read = decode_worker_parcel(lines[0].bytes);
    REQUIRE(read.ok());
    CHECK(((*read)->groups.at(2).for_part == PartLoad::Stalled));
    std::string again;
    encode_parcel(again, **read);
    CHECK(to_hex(again) == to_hex(lines[0].bytes));

    SECTION("a closed part takes nothing") {
        parcel.groups[0].for_part = PartLoad::Closed;
    }
    SECTION("no part takes what may come again") {
        parcel.groups[0].source = sample_source();
    }
    std::string refused;
    encode_parcel(refused, parcel);
    CHECK_FALSE(decode_worker_parcel(refused).ok());
}

}  // namespace
}  // namespace quorate::cluster::formats
