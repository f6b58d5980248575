// A data directory as it is, for reading: what RocksEngine would find, without a byte changed.
//
// RocksEngine::open creates what is missing, shortens a torn log and has RocksDB rewrite its files.
// So a start judges the directory with this first, and a salvage reads nothing else.
//
// *Thread*: `open` and `take_lock` from one; the stores say their own, and refuse every write.
// *Errors* of `open`: NotFound when the directory holds no data; otherwise as RocksEngine::open.
// *Bounded*: the log's write-ahead files are held in memory, as in a running node.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "proto/base/result.h"
#include "proto/base/unique_fd.h"
#include "storage/rocks_engine.h"

namespace quorate::storage {

enum class OnDamage : uint8_t {
    Refuse,
    Skip,  // a store that cannot be opened is empty, and the log ends at its first damage
};

// Corrupt when the directory has lost its whole log: RocksDB would begin an empty one in its place.
// Takes no lock. `named`: FORMAT has a cluster ID.
[[nodiscard]] Status check_stores_present(const std::string& data_dir, bool named);

class ReadOnlyEngine {
  public:
    [[nodiscard]] static Result<std::unique_ptr<ReadOnlyEngine>> open(const StorageOptions& options,
                                                                      OnDamage on_damage);
    class Impl;
    explicit ReadOnlyEngine(std::unique_ptr<Impl> impl);  // for `open`
    ~ReadOnlyEngine();
    ReadOnlyEngine(const ReadOnlyEngine&) = delete;
    ReadOnlyEngine& operator=(const ReadOnlyEngine&) = delete;

    [[nodiscard]] LogStore& log();
    // Empty if there is none: the log may still have all entries.
    [[nodiscard]] StateStore& state();
    // As RocksStateStore's.
    void scan_unverified(std::string_view from, std::string_view to,
                         const StateStore::ScanCallback& callback) const;
    // Empty until it was set.
    [[nodiscard]] const std::string& cluster_id() const;
    // What OnDamage::Skip has skipped, a sentence each.
    [[nodiscard]] const std::vector<std::string>& damage() const;
    // The stored log was read to its end, so a group that it lacks was not on this node.
    [[nodiscard]] bool log_whole() const;
    // Whether OnDamage::Skip has left out a table that may have had keys with this prefix. They are
    // then missing or out of date, and no read fails for it.
    [[nodiscard]] bool log_lacks_table(const std::string& prefix) const;
    [[nodiscard]] bool state_lacks_table(const std::string& prefix) const;
    // Keeps other processes out of the directory, also after this is destroyed.
    [[nodiscard]] UniqueFd take_lock();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::storage
