// Range deletions slow RocksDB's reads until the next flush, so a short visit must leave none.
#include <span>
#include <string>

#include "storage/memtable/write_back_buffer.h"
#include "tests/unit/catch.h"
#include "tests/unit/shard/script.h"

namespace quorate::cluster::testing {
namespace {

TEST_CASE("Devices that connect, acknowledge messages and leave cause no range deletion") {
    uint64_t in_batches = 0;
    uint64_t in_database = 0;
    storage::WriteBackBuffer buffer(1U << 20U, [&](std::span<const storage::StateChange> changes) {
        for (const storage::StateChange& change : changes)
            in_database += change.op == storage::StateOp::RemoveRange ? 1U : 0U;
        return Status();
    });
    Harness harness;
    harness.on_batch = [&](const storage::StateBatch& batch) {
        batch.for_each([&](const storage::StateChange& change) {
            in_batches += change.op == storage::StateOp::RemoveRange ? 1U : 0U;
        });
        REQUIRE(buffer.add(batch).ok());
    };
    constexpr uint64_t kVisits = 100;
    for (uint64_t visit = 1; visit <= kVisits; ++visit) {
        run_line(harness, "attach c expiry=100");
        run_line(harness, "subscribe c t,1");
        run_line(harness, "enqueue t hello qos=1");
        run_line(harness, "enqueue t again qos=1");
        if (visit % 3 == 0) REQUIRE(buffer.write_back_all().ok());
        run_line(harness, "ack c puback," + std::to_string(2 * visit - 1));
        run_line(harness, "ack c puback," + std::to_string(2 * visit));
        run_line(harness, "detached c normal");
    }
    run_line(harness, "end-session c");
    REQUIRE(buffer.write_back_all().ok());
    CHECK(in_batches == kVisits + 1);
    CHECK(in_database == 0);
}

}  // namespace
}  // namespace quorate::cluster::testing
