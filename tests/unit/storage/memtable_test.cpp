// What stands before RocksDB's memtables changes nothing of what is read: compared with plain
// memory.
#include <array>
#include <map>
#include <random>
#include <string>
#include <vector>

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

TEST_CASE("the memtable orders keys of any length by their bytes, and the newest value wins") {
    const quorate::test::TempDir dir;
    const auto engine = open_in(dir);
    StateStore& store = engine->state();
    std::map<std::string, std::string> model;
    std::mt19937 random(2);
    const std::string prefix = group_prefix(GroupId(1));
    for (int i = 0; i < 3000; ++i) {
        // Long common beginnings, ends inside and at the edge of a word, and a length of two bytes.
        std::string key =
            prefix + std::string(random() % 8 == 0 ? 110 + random() % 20 : random() % 20, '\0');
        for (std::size_t more = random() % 3; more > 0; --more)
            key += static_cast<char>(std::array{0x00, 0x01, 0x7F, 0x80, 0xFF}.at(random() % 5));
        StateBatch batch;
        batch.put(key, model[key] = std::to_string(i));
        REQUIRE(store.write(batch).ok());
        // A scan writes the buffer back.
        CHECK(store.cursor(key, prefix_end(prefix))->value() == model[key]);
    }
    std::vector<std::pair<std::string, std::string>> scanned;
    for (const auto at = store.cursor(prefix, prefix_end(prefix)); at->valid(); at->next())
        scanned.emplace_back(at->key(), at->value());
    CHECK((scanned == decltype(scanned)(model.begin(), model.end())));
    REQUIRE(store.flush().ok());
    CHECK((content(store, prefix) == model));
}

}  // namespace
}  // namespace quorate::storage
