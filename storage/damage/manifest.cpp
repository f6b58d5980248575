#include "storage/damage/manifest.h"

#include <algorithm>
#include <filesystem>

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "storage/damage/judge.h"
#include "storage/files/durable_file.h"
#include "storage/wal_tail.h"

namespace quorate::storage {
namespace {

bool is_manifest(std::string_view name) {
    constexpr std::string_view kPrefix = "MANIFEST-";
    return name.starts_with(kPrefix) &&
           name.find_first_not_of("0123456789", kPrefix.size()) == std::string_view::npos;
}

void append_varint(std::string& out, uint64_t value) {
    for (; value >= 0x80; value >>= 7U)
        out.push_back(static_cast<char>(value | 0x80U));
    out.push_back(static_cast<char>(value));
}

std::string stop_text(const Manifest& manifest) {
    return fmt::format("{} {:08x}", manifest.name, crc32c(manifest.bytes));
}

}  // namespace

Result<std::vector<std::string>> files_in(const std::string& directory) {
    std::vector<std::string> names;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure))
        names.push_back(at->path().filename());
    if (failure && failure != std::errc::no_such_file_or_directory)
        return Error{ErrorCode::Io, directory + ": " + failure.message()};
    return names;
}

// RocksDB writes the first manifest before CURRENT, and these after it.
bool has_store(const std::string& directory) {
    const auto names = files_in(directory);
    return !names || std::ranges::any_of(*names, [](const std::string& name) {
        return name == "CURRENT" || name.ends_with(".sst") || name.ends_with(".log");
    });
}

Result<Manifest> find_manifest(const std::string& store) {
    const Result<std::string> current = whole_file(store + "/CURRENT");
    if (!current && !is_damage(current.error())) return current.error();
    Result<std::vector<std::string>> names = files_in(store);
    if (!names) return names.error();
    std::erase_if(*names, [](const std::string& name) { return !is_manifest(name); });
    if (names->empty()) return Error{ErrorCode::Corrupt, store + "/MANIFEST-* is missing"};
    const auto named = std::ranges::find_if(
        *names, [&current](const std::string& name) { return current && *current == name + "\n"; });
    Manifest manifest{named != names->end() ? *named : names->front(), {}, {}};
    if (named == names->end()) {
        manifest.mended.push_back(store + "/CURRENT is " + (current ? "damaged" : "missing"));
        if (names->size() > 1) {
            return Error{ErrorCode::Corrupt,
                         fmt::format("{}, and it could have named any of {} manifests",
                                     manifest.mended.front(), names->size())};
        }
    }
    const std::string path = store + "/" + manifest.name;
    Result<std::string> bytes = whole_file(path);
    if (!bytes) return bytes.error();
    manifest.bytes = std::move(*bytes);
    // All groups need the manifest, so a flipped bit in it would cost every replica of the node.
    if (correct_flipped_bit(manifest.bytes)) manifest.mended.push_back(path + " had a flipped bit");
    return manifest;
}

// RocksDB has no call for this, and would have to read a table to compact it away.
void remove_tables(Manifest& manifest, std::span<const TableFile> tables) {
    constexpr uint64_t kDeletedFile = 6;  // the tag of a VersionEdit: level and file number follow
    if (tables.empty()) return;
    std::string edit;
    for (const TableFile& table : tables) {
        append_varint(edit, kDeletedFile);
        append_varint(edit, static_cast<uint64_t>(table.level));
        append_varint(edit, table.number);
    }
    manifest.bytes.resize(inspect_wal(manifest.bytes, {}).whole_bytes);
    append_write(manifest.bytes, edit);
}

Status write_manifest(const std::string& store, const Manifest& manifest) {
    const Status written = replace_file(store, manifest.name, manifest.bytes);
    return written ? replace_file(store, "CURRENT", manifest.name + "\n") : written;
}

Status record_stop(const std::string& store) {
    const Result<Manifest> manifest = find_manifest(store);
    if (!manifest) return manifest.error();
    std::string framed;
    append_write(framed, stop_text(*manifest));
    return replace_file(store, "STOPPED", framed);
}

Result<LastStop> last_stop(const std::string& store) {
    const Result<std::string> framed = whole_file(store + "/STOPPED");
    const Result<Manifest> now = framed ? find_manifest(store) : framed.error();
    if (!now && !is_damage(now.error())) return now.error();
    if (!now) return LastStop::Unknown;
    const std::vector<std::string> then = readable_writes(*framed, {}).writes;
    if (then.size() != 1 || !then.front().starts_with(now->name + " ")) return LastStop::Unknown;
    return then.front() == stop_text(*now) ? LastStop::Flushed : LastStop::ManifestCut;
}

}  // namespace quorate::storage
