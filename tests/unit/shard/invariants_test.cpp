// check_invariants() is given states that load() accepts, though a record is missing or wrong.
#include "tests/unit/shard/invariants.h"

#include <string>

#include "cluster/topics/state_key.h"
#include "tests/unit/catch.h"
#include "tests/unit/meta/meta_harness.h"
#include "tests/unit/shard/harness.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing::invariants_test {

// Copies a store. `edit` may change each value, and returns whether the record stays.
template <typename Edit>
void copy_store(const storage::StateStore& from, storage::StateStore& to, const Edit& edit) {
    storage::StateBatch batch;
    const Status scanned = from.scan("", "", [&](std::string_view key, std::string_view stored) {
        std::string value(stored);
        if (edit(key, value)) batch.put(key, value);
        return true;
    });
    REQUIRE(scanned.ok());
    REQUIRE(to.write(batch).ok());
}

std::string broken_without(Family family, Harness& harness) {
    storage::MemoryStateStore store;
    copy_store(harness.store(), store, [family](std::string_view key, const std::string&) {
        return static_cast<Family>(key.front()) != family;
    });
    ShardState state({ShardId(0), {1, 0}}, harness.options());
    REQUIRE(state.load(store).ok());
    return broken_invariant(state);
}

TEST_CASE("A shard notices routes and subscriptions that have lost their other half", "[R-4]") {
    Harness plain;
    run_line(plain, "attach c1");
    run_line(plain, "subscribe c1 t,1");
    CHECK(broken_without(Family::Retained, plain).empty());
    CHECK(broken_without(Family::Subscription, plain) ==
          "invariant of route t: it does not follow its subscribers");

    Harness shared;
    run_line(shared, "attach c1");
    run_line(shared, "subscribe c1 $share/g/t,1");
    shared.apply(shared.header(),
                 Route{"$share/g/t", Destination::to_session(ShardId(0), SessionId(1)),
                       mqtt::QoS::AtLeastOnce, false, RouteSerial(1)});
    CHECK(broken_without(Family::Subscription, shared) ==
          "invariant of route $share/g/t: its member has left");
    CHECK(broken_without(Family::Group, shared) ==
          "invariant of route $share/g/t: its group has ended");
    CHECK(broken_without(Family::OwedRoute, shared) ==
          "invariant of session c1: a shared subscription has no route");
}

TEST_CASE("A shard notices an entry that has not written its changes", "[R4]") {
    Attach attach;
    attach.client_id = "c";
    std::string command;
    encode_command(command, {Harness::default_lane(), CommandNumber(1), 1, {}}, attach);
    ShardState state({ShardId(0), {1, 0}}, {});
    storage::StateBatch batch;
    Actions actions;
    REQUIRE(state.apply(ClusterTime(1), command, batch, actions).ok());
    CHECK(broken_invariant(state) == "invariant of session c: a change is not written");
    state.end_entry(batch);
    CHECK(broken_invariant(state).empty());
}

TEST_CASE("Meta notices two members of one name, and a group that is missing", "[R4]") {
    test::Meta meta;
    REQUIRE(meta.code(test::form_of({"first", "other", "third"}, 3, 2)) == MetaCode::Applied);
    CHECK(broken_invariant(meta.state).empty());
    const auto broken_by = [&meta](const auto& edit) {
        storage::MemoryStateStore store;
        copy_store(meta.store, store, edit);
        MetaState state;
        REQUIRE(state.load(store).ok());
        return broken_invariant(state);
    };
    CHECK(broken_by([](std::string_view, std::string& value) {
              const std::size_t at = value.find("other");
              if (at != std::string::npos) value.replace(at, 5, "first");
              return true;
          }) == "invariant of node 2: another member has its name");

    std::string group;
    RecordWriter out(group);
    write_record(out, *meta.state.group(kMetaGroup));
    CHECK(broken_by([&group](std::string_view, const std::string& value) {
              return !value.ends_with(group);
          }) == "invariant of meta: its groups are not those of its layout");
}

}  // namespace quorate::cluster::testing::invariants_test
