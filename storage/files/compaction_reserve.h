// Keeps compactions from taking the last bytes of a volume.
//
// A compaction that finds no room is tried again and harms nobody. But each try would fill the
// volume before it fails, and a flush or a write of the log that fails in that moment ends the
// node. So a compaction is told that there is no room while there still is some.
//
// A compaction's files are known by the event that announces them. Their I/O priority does not
// tell: while writes are delayed, RocksDB gives flushes and compactions the same one.
//
// RocksDB stalls writes when too many files wait for compaction. That would block the workers for
// as long as the volume is full, so write stalls are off from a compaction that fails for lack of
// space until the next one that succeeds. The disk marks bound the writes meanwhile.
//
// Thread: any. Owner: the engine. Errors: NoSpace, to RocksDB.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

namespace rocksdb {
class EventListener;
class FileSystem;
struct Options;
}  // namespace rocksdb

namespace quorate::storage {

class CompactionReserve {
  public:
    CompactionReserve(const std::shared_ptr<rocksdb::FileSystem>& files,
                      const std::atomic<uint64_t>& reserve_bytes);

    // `files`, except that compactions leave `reserve_bytes` free, which outlives it.
    [[nodiscard]] std::shared_ptr<rocksdb::FileSystem> file_system() const;
    // Each database on that file system needs a listener of its own, made from its options.
    [[nodiscard]] std::shared_ptr<rocksdb::EventListener> make_listener(
        const rocksdb::Options& options) const;
    // Write stalls are switched only between these two, while all databases have to be open.
    void start();
    void stop();

  private:
    class Files;
    class Events;
    class StallSwitch;

    std::shared_ptr<Files> files_;
    std::shared_ptr<StallSwitch> switch_;
};

}  // namespace quorate::storage
