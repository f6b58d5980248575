// Tells a torn end of RocksDB's write-ahead log from damage in its middle, before RocksDB opens it.
//
// With a sync per write, a write begins only after the one before it is on the disk. So whatever is
// unreadable and has nothing behind it is a write that never completed: nobody was promised
// anything, it may go. What is unreadable and has a readable later write behind it was durable
// once: that is damage, and must never be cut away in silence (RocksDB's default would).
// The zeros that files/wal_prefill.h writes ahead are unreadable bytes like any others, and the
// size of the file decides nothing: any sectors of a torn write may have reached the disk.
//
// Entries hold what clients publish, perhaps bytes that look like a write. So each write begins
// with a secret of this data directory (WriteBatch::PutLogData, which RocksDB skips), and what has
// none is no later write.
//
// *Thread*: the opener's. *Errors*: Corrupt for damage, Io. *Spec*: RocksDB's log format: blocks of
// 32 KiB, records of [CRC-32C u32, masked][size u16][type u8][bytes], a write in one FULL record or
// FIRST, MIDDLE..., LAST. Log files are not recycled, or a later write might be one of long ago.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace rocksdb {
class FileSystem;
}

namespace quorate::storage {

inline constexpr std::size_t kWalSecretBytes = 16;

enum class WalEnd : uint8_t { Whole, Torn, Damaged };

struct WalTail {
    WalEnd end = WalEnd::Whole;
    uint64_t whole_bytes = 0;  // up to here every write is complete
};

// Judges the bytes of one log file. Takes a time linear in their number, whatever they are. An
// empty secret is that of a directory whose writes have none yet: anything may be a later write.
[[nodiscard]] WalTail inspect_wal(std::string_view bytes, std::string_view secret);

// Where its records stop being sound, also in the middle of a write.
[[nodiscard]] uint64_t sound_bytes(std::string_view bytes);

// The complete writes of a log file, also those behind damage.
struct WalWrites {
    std::vector<std::string> writes;
    std::size_t before_damage = 0;  // so many of them precede the last damage
};
[[nodiscard]] WalWrites readable_writes(std::string_view bytes, std::string_view secret);
// If one flipped bit is all that is wrong with the first unreadable record, flips it back.
[[nodiscard]] bool correct_flipped_bit(std::string& bytes);
// Adds a write to the bytes of a whole log file. A MANIFEST has this format too.
void append_write(std::string& file, std::string_view write);

// Inspects the newest log file in the directory of a RocksDB instance and shortens it to its last
// complete write when its end is torn. With `forgive_damage` (writes are not synced one by one)
// everything from the first unreadable record on goes; the durable mark then tells whether
// something promised went with it. A missing directory is fine. True if more than zeros went.
[[nodiscard]] Result<bool> repair_wal_tail(rocksdb::FileSystem& files, const std::string& directory,
                                           std::string_view secret, bool forgive_damage);

}  // namespace quorate::storage
