// A data directory that begins with a backup, through a power loss at any moment.
#include "cluster/backup/restore.h"

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "cluster/backup/import.h"
#include "cluster/group/group_ids.h"
#include "cluster/group/snapshot_stream.h"
#include "proto/backup/backup_file.h"
#include "storage/memory_stores.h"
#include "tests/sim/faulty_file_system.h"
#include "tests/unit/catch.h"
#include "tests/unit/storage/temp_dir.h"

using namespace quorate;
using namespace quorate::cluster;

namespace {

// Of a cluster that holds nothing yet, but for `meta`.
std::string a_backup(const storage::MemoryStateStore& meta = {}) {
    const storage::MemoryStateStore nothing;
    const SharedBytes state = *SnapshotReader(nothing).next(1'000);
    BackupWriter writer;
    std::string out = writer.begin({77, 1, 0, 1'700'000'000, "0.1.0"});
    for (SnapshotReader reader(meta); !reader.done();) {
        const SharedBytes bytes = *reader.next(7);
        out += writer.part({kMetaGroup, reader.done(), bytes.text()});
    }
    for (const GroupId group : {kWildcardsGroup, group_of(ShardId(0))})
        out += writer.part({group, true, state.text()});
    return out + writer.end();
}

}  // namespace

TEST_CASE("a backup above the node's feature level is refused before anything is written") {
    const auto [level, offered, remedy] = GENERATE(table<uint32_t, uint32_t, std::string>(
        {{kFeatureLevel + 1, kFeatureLevel, "that release or a later one"},
         {kFeatureLevel, kFeatureFloor, "cluster.feature_level"},
         {kFeatureFloor, kFeatureFloor, ""}}));
    storage::MemoryStateStore meta;
    REQUIRE(form_meta({meta, ""}, 77, {1, 0}, level).ok());
    const quorate::test::TempDir folder;
    const std::string backup = folder.path() + "/backup";
    std::ofstream(backup, std::ios::binary) << a_backup(meta);
    const quorate::test::TempDir dir;
    RestoreOptions options;
    options.cluster_id = 5;
    options.node_name = "n1";
    options.storage.data_dir = dir.path();
    options.feature_level = offered;
    const Status restored = restore(options, backup);
    REQUIRE(restored.ok() == remedy.empty());
    CHECK(std::filesystem::is_empty(dir.path()) != restored.ok());
    if (!restored.ok()) CHECK(restored.error().message.ends_with(remedy));
}

TEST_CASE("an interrupted restore leaves everything, nothing, or what no start opens") {
    const quorate::test::TempDir folder;
    const std::string backup = folder.path() + "/backup";
    std::ofstream(backup, std::ios::binary) << a_backup();
    int refused = 0;
    bool done = false;
    for (uint64_t step = 1; !done; step += 2) {
        INFO("power loss at step " << step);
        const quorate::test::TempDir dir;
        const auto files = std::make_shared<sim::FaultyFileSystem>();
        RestoreOptions options;
        options.cluster_id = 5;
        options.node_name = "n1";
        options.storage.data_dir = dir.path();
        options.storage.file_system = files;
        options.storage.on_background_error = [](const Error& /*error*/) {};
        files->crash_at_step(step);
        done = restore(options, backup).ok();
        Random random(step);
        files->power_loss(random);
        if (const auto plain = storage::RocksEngine::open(options.storage); plain.ok()) {
            const bool named = !(*plain)->cluster_id().empty();
            REQUIRE((*plain)->log().groups()->size() == (named ? 3 : 0));
            if (named) continue;
        } else {
            REQUIRE(plain.error().message.find("quorate --restore") != std::string::npos);
            ++refused;
        }
        REQUIRE_FALSE(done);
        REQUIRE(restore(options, backup).ok());
    }
    CHECK(refused > 0);
}
