// The limits of `sql`. docs/connectors/sql.md and the messages in this folder state them too.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace quorate::broker::connector::sqlite {

inline constexpr std::size_t kStatementBytesMax = std::size_t{16} << 10U;
inline constexpr int kColumnsMax = 256;
inline constexpr std::chrono::milliseconds kCompileTimeMax{200};

inline constexpr std::size_t kInputBytesMax = std::size_t{256} << 10U;
inline constexpr std::size_t kValueBytesMax = std::size_t{1} << 20U;
// Nothing interrupts a run of SQLite's own operators and functions, each of which may read a whole
// value. So a statement with many of them gets a lower limit for a value: this over their number.
inline constexpr std::size_t kUncheckedBytesMax = std::size_t{128} << 20U;

// These four are for each message.
inline constexpr uint64_t kStepsMax = 1'000'000;
inline constexpr std::chrono::milliseconds kRunTimeMax{100};
inline constexpr std::size_t kRowsMax = 1000;
inline constexpr std::size_t kOutputBytesMax = std::size_t{1} << 20U;

inline constexpr std::size_t kHeapBytesMax = std::size_t{16} << 20U;
inline constexpr std::size_t kNodeHeapBytesMax = std::size_t{128} << 20U;

}  // namespace quorate::broker::connector::sqlite
