// What a log that lost its end is known by, and whom that binds.
#include <filesystem>

#include "tests/unit/storage/log_subject.h"

using namespace quorate;
using namespace quorate::storage;
using namespace quorate::storage::test;

TEST_CASE("a log that ends below its durable mark is amnesic, a longer one is not [R6]") {
    MemoryLogStore store;
    create(store, 5);
    LogBatch batch;
    batch.append(kGroup, id(6, 1), 1, data("6"));
    write(store, batch);
    REQUIRE(store.write_durable_mark().ok());
    batch.clear();
    batch.append(kGroup, id(7, 1), 1, data("7"));
    write(store, batch);
    store.forget_writes(1);
    CHECK(store.load(kGroup).value().amnesia.empty());
    store.forget_writes(1);
    const GroupLog log = store.load(kGroup).value();
    CHECK(log.amnesia.find("durable up to 6") != std::string::npos);
    store.forget_writes(1);
    const GroupLog gone = store.load(kGroup).value();
    CHECK_FALSE(gone.exists);
    CHECK_FALSE(gone.amnesia.empty());
}

TEST_CASE("what is missed is missed at every start, until another replica begins there [R6]") {
    MemoryLogStore store;
    Random random(1);
    create(store, 5);
    REQUIRE(store.write_durable_mark().ok());
    store.forget_writes(1);
    for (int start = 0; start < 3; ++start) {
        CHECK_FALSE(store.load(kGroup).value().amnesia.empty());
        REQUIRE(store.write_durable_mark().ok());
        store.crash(random);
    }
    const GroupLog log = store.load(kGroup).value();
    LogBatch batch;
    GroupMeta anew;
    anew.generation = log.meta.generation.next();
    anew.replica = ReplicaId(log.meta.replica.value() + 1);
    batch.meta(kGroup, anew);
    write(store, batch);
    REQUIRE(store.write_durable_mark().ok());
    store.crash(random);
    CHECK(store.load(kGroup).value().amnesia.empty());
}

TEST_CASE("a term or a truncation that is forgotten is amnesia too [R6]") {
    MemoryLogStore store;
    create(store, 5);
    LogBatch batch;
    batch.hard_state(kGroup, HardState{Term(9), ReplicaId(2), LogIndex(0)});
    write(store, batch);
    REQUIRE(store.write_durable_mark().ok());
    store.forget_writes(1);
    CHECK(store.load(kGroup).value().amnesia.find("term") != std::string::npos);

    MemoryLogStore other;
    create(other, 5);
    batch.clear();
    batch.truncate(kGroup, LogIndex(3));
    write(other, batch);
    REQUIRE(other.write_durable_mark().ok());
    other.forget_writes(1);
    CHECK(other.load(kGroup).value().amnesia.find("truncation") != std::string::npos);
}

TEST_CASE("a lawful truncation below the mark is no amnesia") {
    MemoryLogStore store;
    create(store, 5);
    REQUIRE(store.write_durable_mark().ok());
    LogBatch batch;
    batch.truncate(kGroup, LogIndex(3));
    write(store, batch);
    Random random(1);
    store.crash(random);
    const GroupLog log = store.load(kGroup).value();
    CHECK(log.amnesia.empty());
    CHECK(log.last == id(2, 1));
}

TEST_CASE("a removed group is gone, and one made anew owes nothing that it had promised [R-8]") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 5);
        LogBatch batch;
        batch.hard_state(kGroup, HardState{Term(7), ReplicaId(1), LogIndex(5)});
        write(subject.store(), batch);
        REQUIRE(subject.store().write_durable_mark().ok());
        CHECK(subject.store().meta(kGroup).value().replica == ReplicaId(1));
        batch.clear();
        batch.remove(kGroup);
        write(subject.store(), batch);
        CHECK(subject.store().meta(kGroup).error().code == ErrorCode::NotFound);
        // The process ends before a mark says so.
        LogStore* store = &subject.reopen();
        CHECK(store->groups().value().empty());
        CHECK(store->load(kGroup).value().amnesia.empty());
        // Also when the next copy was made before one does.
        create(*store, 2);
        store = &subject.reopen();
        GroupLog log = store->load(kGroup).value();
        CHECK(log.amnesia.empty());
        CHECK(log.last == id(2, 1));
        CHECK(log.hard_state.term == Term(1));
        // A third life, of a copy that was not opened before it was removed.
        REQUIRE(store->write_durable_mark().ok());
        store = &subject.reopen();
        write(*store, batch);
        REQUIRE(store->write_durable_mark().ok());
        create(subject.reopen(), 1);
        CHECK(subject.reopen().load(kGroup).value().last == id(1, 1));
    });
}

TEST_CASE("a replica that begins in the place of another owes nothing of what it promised [R-8]") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 5);
        LogBatch batch;
        batch.hard_state(kGroup, HardState{Term(7), ReplicaId(1), LogIndex(5)});
        write(subject.store(), batch);
        REQUIRE(subject.store().write_durable_mark().ok());
        // The process ends before a mark is written of the new one.
        batch.clear();
        batch.meta(kGroup, GroupMeta{Generation(2), ReplicaId(2), {}, 0, "config"});
        batch.hard_state(kGroup, HardState{Term(1), ReplicaId(2), LogIndex(0)});
        batch.append(kGroup, id(1, 1), 1, data("1"));
        write(subject.store(), batch);
        const GroupLog log = subject.reopen().load(kGroup).value();
        CHECK(log.amnesia.empty());
        CHECK(log.meta.replica == ReplicaId(2));
        CHECK(log.last == id(1, 1));
    });
}

TEST_CASE("nor does one that begins where nothing can be read any more [R-8]") {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        MemoryLogStore store;
        create(store, 4);
        LogBatch batch;
        batch.truncate(kGroup, LogIndex(4));
        write(store, batch);
        REQUIRE(store.write_durable_mark().ok());
        Random random(seed);
        store.flip_bit(random);
        REQUIRE_FALSE(store.load(kGroup).ok());
        batch.clear();
        batch.meta(kGroup, GroupMeta{Generation(2), ReplicaId(2), {}, 0, "config"});
        batch.hard_state(kGroup, HardState{Term(1), ReplicaId(2), LogIndex(0)});
        write(store, batch);
        store.crash(random);
        const GroupLog log = store.load(kGroup).value();
        CHECK(log.amnesia.empty());
        CHECK(log.meta.replica == ReplicaId(2));
    }
}

TEST_CASE("a copy that was made anew and forgets is amnesic like any other [R6]") {
    MemoryLogStore store;
    create(store, 5);
    LogBatch batch;
    batch.remove(kGroup);
    write(store, batch);
    create(store, 1);
    batch.clear();
    batch.append(kGroup, id(2, 1), 1, data("2"));
    write(store, batch);
    REQUIRE(store.write_durable_mark().ok());
    store.forget_writes(1);
    CHECK_FALSE(store.load(kGroup).value().amnesia.empty());
    store.forget_writes(1);
    const GroupLog gone = store.load(kGroup).value();
    CHECK_FALSE(gone.exists);
    CHECK_FALSE(gone.amnesia.empty());
}

TEST_CASE("a durable mark survives restarts and says what a rolled back disk lacks") {
    const quorate::test::TempDir dir;
    StorageOptions options;
    options.data_dir = dir.path() + "/data";
    {
        auto engine = RocksEngine::open(options);
        REQUIRE(engine.ok());
        create((*engine)->log(), 3);
    }
    std::filesystem::copy(options.data_dir + "/log", dir.path() + "/old",
                          std::filesystem::copy_options::recursive);
    {
        auto engine = RocksEngine::open(options);
        REQUIRE(engine.ok());
        REQUIRE((*engine)->log().load(kGroup).ok());
        LogBatch batch;
        batch.append(kGroup, id(4, 1), 1, data("4"));
        write((*engine)->log(), batch);
        REQUIRE((*engine)->log().write_durable_mark().ok());
    }
    std::filesystem::remove_all(options.data_dir + "/log");
    std::filesystem::rename(dir.path() + "/old", options.data_dir + "/log");
    // Also at a second start: what the process between notes does not hide what is missed.
    for (int start = 0; start < 2; ++start) {
        auto engine = RocksEngine::open(options);
        REQUIRE(engine.ok());
        CHECK_FALSE((*engine)->log().load(kGroup).value().amnesia.empty());
        REQUIRE((*engine)->log().write_durable_mark().ok());
    }
}
