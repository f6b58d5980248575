// What feature level 18 adds so that shards check the wall between tenants.
#include "cluster/meta/queue_table.h"
#include "tests/unit/formats/recorded_shard.h"
#include "tests/unit/shard/harness.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Grants keep their bytes", "[formats]") {
    const mqtt::TenantKey acme = mqtt::key_of_tenant("acme");
    const mqtt::TenantGrant grant({acme, mqtt::key_of_tenant("bolt")});
    RecordedShard shard;
    shard.set_rules(ShardRules::KeptMessages);
    shard.attach("Attach", "c", {});
    shard.add(
        "Subscribe",
        Subscribe{
            SessionId(1), Epoch(1), {{"#", mqtt::QoS::AtLeastOnce}}, 9, GrantChange{grant, 60}});
    shard.add("Regrant", Subscribe{SessionId(1), Epoch(1), {}, 9, GrantChange{{}, 60}});
    const std::string message = testing::flat("t", "x");
    shard.add("Enqueue", Enqueue{.message = message, .source = {}, .only = {}, .tenant = acme});
    shard.add(
        "Replay",
        Replay{
            SessionId(1), "#", {}, {}, {message, message}, {}, {}, {mqtt::TenantKey::None, acme}});
    shard.add("Member", Route{.filter = "$share/g/#",
                              .destination = Destination::to_connection(sample_connection()),
                              .best_qos = mqtt::QoS::AtLeastOnce,
                              .serial = RouteSerial(1),
                              .settings = {.grant = mqtt::TenantGrant::for_all()}});
    shard.add("DeclareQueue", DeclareQueue{"g/#", QueueSettings{.limits = {9, 4096},
                                                                .cross_tenant = CrossTenant::No}});
    shard.add("HoldRule", HoldRule{0, 7, false, TopicHold{.filters = {"#"}, .grant = grant}});
    check_golden("level18/grant_commands.txt", shard.lines);
    check_golden("level18/grant_records.txt", dump_records(shard.store));

    storage::MemoryStateStore stored;
    fill_store(stored, read_golden("level18/grant_records.txt"));
    ShardState loaded({ShardId(0), {1, 0}}, RecordedShard::options());
    REQUIRE(loaded.load(stored).ok());
    CHECK(loaded.digest() == shard.state.digest());
    CHECK(loaded.requeues(SessionId(1), "t", acme));
    CHECK_FALSE(loaded.requeues(SessionId(1), "t", mqtt::key_of_tenant("other")));
    CHECK(loaded.group_grant("g/#").empty());
}

TEST_CASE("A queue's record says whether it stores the messages of tenants", "[formats]") {
    const auto parse = [](const char* text) { return QueueRecord::parse("#queue g", text); };
    for (const char* text : {"1 5 9 3 0 0 0 #", "2 5 9 3 0 0 0 #", "3 5 9 3 0 0 0 1 3 #"})
        CHECK((parse(text)->text() == text && !parse(text)->settings.skips_tenants()));
    for (const char* text : {"3 5 9 3 0 0 0 0 1 #", "3 5 9 3 0 0 0 1 2 #"})
        CHECK((parse(text)->text() == text && parse(text)->settings.skips_tenants()));
    for (const char* text : {"3 5 9 3 0 0 0 0 0 #", "3 5 9 3 0 0 0 0 4 #", "3 5 9 3 0 0 0 2 1 #"})
        CHECK_FALSE(parse(text));
}

}  // namespace
}  // namespace quorate::cluster::formats
