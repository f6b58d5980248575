#include "tests/unit/formats/golden.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "tests/unit/catch.h"

namespace quorate::cluster::formats {
namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";

std::filesystem::path golden_path(const std::string& file) {
    return std::filesystem::path(GOLDEN_ROOT) / file;
}

}  // namespace

std::string to_hex(std::string_view bytes) {
    std::string hex;
    for (const char each : bytes) {
        const auto value = static_cast<unsigned char>(each);
        hex += kHexDigits[value / 16U];
        hex += kHexDigits[value % 16U];
    }
    return hex;
}

std::string from_hex(std::string_view hex) {
    REQUIRE(hex.size() % 2 == 0);
    REQUIRE(hex.find_first_not_of(kHexDigits) == std::string_view::npos);
    std::string bytes;
    for (std::size_t at = 0; at < hex.size(); at += 2)
        bytes += static_cast<char>(kHexDigits.find(hex[at]) * 16 + kHexDigits.find(hex[at + 1]));
    return bytes;
}

GoldenLines read_golden(const std::string& file) {
    INFO(file);
    std::ifstream in(golden_path(file));
    GoldenLines lines;
    for (std::string line; std::getline(in, line);) {
        const std::size_t space = line.find(' ');
        REQUIRE(space != std::string::npos);
        lines.push_back({line.substr(0, space), from_hex(line.substr(space + 1))});
    }
    REQUIRE_FALSE(lines.empty());
    return lines;
}

std::string golden_bytes(const std::string& file, std::string_view name) {
    INFO(file << ": " << name);
    const GoldenLines lines = read_golden(file);
    const auto found = std::ranges::find(lines, name, &GoldenLine::name);
    REQUIRE((found != lines.end()));
    return found->bytes;
}

void check_golden(const std::string& file, const GoldenLines& written) {
    // NOLINTNEXTLINE(concurrency-mt-unsafe): the test program has one thread.
    const bool may_create = std::getenv("QUORATE_WRITE_GOLDEN") != nullptr;
    if (may_create && !std::filesystem::exists(golden_path(file))) {
        std::ofstream out(golden_path(file));
        for (const GoldenLine& line : written)
            out << line.name << ' ' << to_hex(line.bytes) << '\n';
    }
    const GoldenLines expected = read_golden(file);
    for (std::size_t at = 0; at < std::min(written.size(), expected.size()); ++at) {
        INFO(file << ":" << at + 1 << ": " << expected[at].name);
        REQUIRE(written[at].name == expected[at].name);
        CHECK(to_hex(written[at].bytes) == to_hex(expected[at].bytes));
    }
    INFO(file);
    CHECK(written.size() == expected.size());
}

GoldenLines dump_records(const storage::StateStore& store) {
    GoldenLines records;
    const Status status = store.scan("", "", [&](std::string_view key, std::string_view value) {
        records.push_back({to_hex(key), std::string(value)});
        return true;
    });
    REQUIRE(status.ok());
    return records;
}

void fill_store(storage::StateStore& store, const GoldenLines& records) {
    storage::StateBatch batch;
    for (const GoldenLine& record : records)
        batch.put(from_hex(record.name), record.bytes);
    REQUIRE(store.write(batch).ok());
}

}  // namespace quorate::cluster::formats
