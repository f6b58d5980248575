// Golden files: the bytes that a release wrote, one `name hex` pair a line. See docs/formats.md.
//
// A file is named "RELEASE/subject.txt", relative to this folder. Errors fail the running test.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "storage/state_store.h"

namespace quorate::cluster::formats {

struct GoldenLine {
    std::string name;
    std::string bytes;
};
using GoldenLines = std::vector<GoldenLine>;

[[nodiscard]] std::string to_hex(std::string_view bytes);
[[nodiscard]] std::string from_hex(std::string_view hex);

[[nodiscard]] GoldenLines read_golden(const std::string& file);
// Requires: the file has a line with this name.
[[nodiscard]] std::string golden_bytes(const std::string& file, std::string_view name);
// Checks that the file holds exactly these lines. With QUORATE_WRITE_GOLDEN set, a missing file is
// created first; an existing file is never replaced.
void check_golden(const std::string& file, const GoldenLines& written);

// All records of a store, each named by its key in hex.
[[nodiscard]] GoldenLines dump_records(const storage::StateStore& store);
void fill_store(storage::StateStore& store, const GoldenLines& records);

}  // namespace quorate::cluster::formats
