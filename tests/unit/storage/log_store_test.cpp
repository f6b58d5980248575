#include "storage/log_store.h"

#include <string>
#include <vector>

#include "tests/unit/storage/log_subject.h"

using namespace quorate;
using namespace quorate::storage;
using namespace quorate::storage::test;

namespace {

std::vector<uint64_t> indexes(const LogStore& store, uint64_t from, uint64_t to,
                              std::size_t bytes_max = SIZE_MAX) {
    std::vector<uint64_t> seen;
    REQUIRE(store
                .read(kGroup, LogIndex(from), LogIndex(to), bytes_max,
                      [&](const StoredEntry& entry) {
                          seen.push_back(entry.id.index.value());
                          return true;
                      })
                .ok());
    return seen;
}

}  // namespace

TEST_CASE("a group comes back with its entries, hard state and meta") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 5);
        create(subject.store(), 2, GroupId(17));
        LogStore& store = subject.reopen();
        CHECK(store.groups().value() == std::vector<GroupId>{kGroup, GroupId(17)});
        const GroupLog log = store.load(kGroup).value();
        CHECK(log.exists);
        CHECK(log.amnesia.empty());
        CHECK(log.last == id(5, 1));
        CHECK(log.hard_state.term == Term(1));
        CHECK(log.meta.configuration == "config");
        CHECK(log.term_starts == std::vector<EntryId>{id(1, 1)});
        CHECK(log.bytes == 5 * 7);
        CHECK(indexes(store, 2, 5) == std::vector<uint64_t>{2, 3, 4});
        CHECK(indexes(store, 1, 6, 8) == std::vector<uint64_t>{1});
        CHECK_FALSE(store.load(GroupId(18)).value().exists);
    });
}

TEST_CASE("a commit index that may lag is stored in steps, a term or a vote at once") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 40);
        const auto stored_after = [&](const HardState& first, const HardState& second) {
            for (const HardState& state : {first, second}) {
                LogBatch batch;
                batch.hard_state(kGroup, state, /*commit_may_lag=*/true);
                write(subject.store(), batch);
            }
            return subject.reopen().load(kGroup).value().hard_state;
        };
        const auto state = [](uint64_t term, uint32_t vote, uint64_t commit) {
            return HardState{Term(term), ReplicaId(vote), LogIndex(commit)};
        };
        CHECK(stored_after(state(2, 0, 1), state(2, 0, 16)).commit == LogIndex(1));
        CHECK(stored_after(state(3, 0, 1), state(3, 0, 17)).commit == LogIndex(17));
        CHECK(stored_after(state(4, 0, 20), state(4, 2, 20)).voted_for == ReplicaId(2));
        CHECK(stored_after(state(5, 2, 20), state(6, 2, 20)).term == Term(6));
    });
}

TEST_CASE("a gap, or reading beyond the end, is corrupt and not an empty answer") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 3);
        const auto ignore = [](const StoredEntry&) { return true; };
        CHECK(
            subject.store().read(kGroup, LogIndex(2), LogIndex(9), SIZE_MAX, ignore).error().code ==
            ErrorCode::Corrupt);
        CHECK(subject.store().read(GroupId(9), LogIndex(1), LogIndex(2), 1, ignore).error().code ==
              ErrorCode::Corrupt);
    });
}

TEST_CASE("a truncated end is gone, and the chain goes on from what is left") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 5);
        LogBatch batch;
        batch.hard_state(kGroup, HardState{Term(2), ReplicaId(0), LogIndex(2)});
        batch.truncate(kGroup, LogIndex(4));
        batch.append(kGroup, id(4, 2), 1, data("new 4"));
        batch.append(kGroup, id(5, 2), 1, data("new 5"));
        batch.truncate(kGroup, LogIndex(5));
        batch.append(kGroup, id(5, 2), 1, data("newer 5"));
        write(subject.store(), batch);
        LogStore& store = subject.reopen();
        const GroupLog log = store.load(kGroup).value();
        CHECK(log.last == id(5, 2));
        CHECK(log.term_starts == std::vector<EntryId>{id(1, 1), id(4, 2)});
        std::string last;
        REQUIRE(store
                    .read(kGroup, LogIndex(5), LogIndex(6), 1,
                          [&](const StoredEntry& entry) {
                              last = entry.data;
                              return true;
                          })
                    .ok());
        CHECK(last == "newer 5");
    });
}

TEST_CASE("entries are not lost among many removals of ranges beside them") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 2);
        for (uint64_t last = 2; last < 500; ++last) {
            LogBatch batch;
            batch.truncate(kGroup, LogIndex(last));
            batch.append(kGroup, id(last, 1), 1, data("stays"));
            batch.append(kGroup, id(last + 1, 1), 1, data("goes"));
            write(subject.store(), batch, Durability::Buffered);
        }
        CHECK(subject.reopen().load(kGroup).value().last == id(500, 1));
    });
}

TEST_CASE("a cut log begins after its base and still proves its chain") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 10);
        LogBatch batch;
        batch.cut(kGroup, id(4, 1));
        write(subject.store(), batch);
        batch.clear();
        batch.cut(kGroup, id(7, 1));
        batch.append(kGroup, id(11, 1), 1, data("11"));
        write(subject.store(), batch);
        LogStore& store = subject.reopen();
        const GroupLog log = store.load(kGroup).value();
        CHECK(log.meta.base == id(7, 1));
        CHECK(log.last == id(11, 1));
        CHECK(indexes(store, 8, 12).size() == 4);
    });
}

TEST_CASE("a new base drops the log as a whole: the state was replaced") {
    on_each_store([](Subject& subject) {
        create(subject.store(), 10);
        LogBatch batch;
        batch.hard_state(kGroup, HardState{Term(3), ReplicaId(0), LogIndex(50)});
        batch.meta(kGroup, GroupMeta{Generation(2), ReplicaId(1), id(50, 3), 123, "config"});
        batch.append(kGroup, id(51, 3), 1, data("51"));
        write(subject.store(), batch);
        const GroupLog log = subject.reopen().load(kGroup).value();
        CHECK(log.amnesia.empty());
        CHECK(log.meta.generation == Generation(2));
        CHECK(log.last == id(51, 3));
        CHECK(log.bytes == 2);
    });
}

TEST_CASE("a term or an index that nothing can follow is damage, not a place to go on from") {
    const HardState last_term{Term(UINT64_MAX), ReplicaId(1), LogIndex(0)};
    const GroupMeta last_index{Generation(1), ReplicaId(1), id(UINT64_MAX - 1, 1), 0, "config"};
    on_each_store([&](Subject& subject) {
        create(subject.store(), 1);
        LogBatch batch;
        batch.hard_state(kGroup, last_term);
        write(subject.store(), batch);
        CHECK(subject.reopen().load(kGroup).error().code == ErrorCode::Corrupt);
    });
    on_each_store([&](Subject& subject) {
        create(subject.store(), 1);
        LogBatch batch;
        batch.meta(kGroup, last_index);
        write(subject.store(), batch);
        CHECK(subject.reopen().load(kGroup).error().code == ErrorCode::Corrupt);
    });
}

TEST_CASE("every damaged record of a log is reported by its group and never read over") {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        MemoryLogStore store;
        create(store, 4);
        LogBatch batch;
        batch.truncate(kGroup, LogIndex(4));
        write(store, batch);
        Random random(seed);
        store.flip_bit(random);
        const auto log = store.load(kGroup);
        REQUIRE_FALSE(log.ok());
        CHECK(log.error().code == ErrorCode::Corrupt);
        CHECK(log.error().message.find("group 16") != std::string::npos);
    }
}
