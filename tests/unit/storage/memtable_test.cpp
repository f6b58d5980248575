// What stands before RocksDB's memtables changes nothing of what is read: compared with plain
// memory.
#include <map>
#include <random>
#include <string>

#include "storage/keys.h"
#include "storage/memory_stores.h"
#include "storage/rocks_engine.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

namespace quorate::storage {
namespace {

std::map<std::string, std::string> content(const StateStore& store, const std::string& prefix) {
    std::map<std::string, std::string> out;
    REQUIRE(store
                .scan(prefix, prefix_end(prefix),
                      [&](std::string_view key, std::string_view value) {
                          return out.emplace(key, value).second;
                      })
                .ok());
    return out;
}

std::unique_ptr<RocksEngine> open_in(const quorate::test::TempDir& dir) {
    StorageOptions options;
    options.data_dir = dir.path();
    auto engine = RocksEngine::open(options);
    REQUIRE(engine.ok());
    return std::move(*engine);
}

TEST_CASE("buffered changes read as if each had been written, also after a close") {
    const quorate::test::TempDir dir;
    auto engine = open_in(dir);
    MemoryStateStore model;
    std::mt19937 random(1);
    const auto key = [&] { return std::to_string(random() % 50); };
    const auto prefix = [&] {
        return state_prefix(GroupId(static_cast<uint32_t>(random() % 3 * 64)), Generation(1));
    };
    for (int step = 1; step <= 5000; ++step) {
        StateBatch batch;
        for (int change = 0; change < 6; ++change) {
            if (change % 3 == 0) batch.set_prefix(prefix());
            const auto kind = random() % 40;
            const std::string at = key();
            if (kind == 0) batch.remove_range(at, at + "5");
            if (kind > 0 && kind < 8) batch.remove(at);
            if (kind >= 8) batch.put(at, std::string(random() % 300, 'v'));
        }
        REQUIRE((engine->state().write(batch).ok() && model.write(batch).ok()));
        if (step % 1700 == 0) {
            const std::string group = group_prefix(GroupId(64));
            REQUIRE((engine->state().drop(group).ok() && model.drop(group).ok()));
            REQUIRE(engine->state().flush().ok());
        }
        if (random() % 50 != 0) continue;
        const std::string of = prefix();
        const std::string one = prefix() + key();
        std::string got, expected;
        REQUIRE(*engine->state().get(one, got) == *model.get(one, expected));
        REQUIRE(got == expected);
        REQUIRE(content(engine->state(), of) == content(model, of));
    }
    engine.reset();
    CHECK(content(open_in(dir)->state(), "") == content(model, ""));
}

}  // namespace
}  // namespace quorate::storage
