// Lets writers outlast a read that fails and may pass.
//
// A flush reads the table that it has written, and its failure would end all writes of that
// database. So those reads wait and are tried again. All other reads fail at once: their callers
// can try again without holding a thread, and a compaction that waited inside the table cache would
// block workers that need the same table.
//
// Thread: any. Owner: the engine. Errors: see is_failed_read.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>

#include "proto/base/result.h"

namespace rocksdb {
class EventListener;
class FileSystem;
}  // namespace rocksdb

namespace quorate::storage {

// Whether the error comes from a read of a table on PatientReads::file_system(). If a write or a
// flush answers so, the patience has run out.
[[nodiscard]] bool is_failed_read(const Error& error);

class PatientReads {
  public:
    // Brief is about six seconds: a start or an offline command has to end.
    enum class Patience : uint8_t { Brief, Endless, None };

    // `on_retry` is told of each failed read that is tried again.
    explicit PatientReads(std::function<void(const Error&)> on_retry)
        : on_retry_(std::move(on_retry)) {}

    // Each database on it needs the listener. This object outlives both.
    [[nodiscard]] std::shared_ptr<rocksdb::FileSystem> file_system(
        const std::shared_ptr<rocksdb::FileSystem>& files);
    [[nodiscard]] static std::shared_ptr<rocksdb::EventListener> make_listener();

    void set_patience(Patience patience);
    [[nodiscard]] Patience patience() const;
    // Sleeps before the next attempt, longer with each failure. False: there is to be none.
    [[nodiscard]] bool pause(const Error& cause, uint32_t earlier_failures);

  private:
    const std::function<void(const Error&)> on_retry_;
    mutable std::mutex mutex_;  // guards patience_
    std::condition_variable changed_;
    Patience patience_ = Patience::Brief;
};

}  // namespace quorate::storage
