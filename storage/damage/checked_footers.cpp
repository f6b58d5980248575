#include "storage/damage/checked_footers.h"

#include <array>
#include <string>
#include <string_view>

#include <rocksdb/file_system.h>

#include "proto/base/bytes.h"
#include "storage/rocks_open.h"

namespace quorate::storage {
namespace {

// [checksum type u8][offset and size of two blocks, varints][padding][version u32][magic u64]
constexpr std::size_t kFooterBytes = 53;
constexpr std::size_t kVersionAt = 41;

bool is_plausible(std::string_view footer, uint64_t file_bytes) {
    const uint32_t version = RecordReader(footer.substr(kVersionAt)).u32();
    if (version != kTableFormat) return version > kTableFormat;  // later ones have a checksum
    RecordReader in(footer.substr(1, kVersionAt - 1));
    for (int field = 0; field < 4; ++field) {
        uint64_t value = 0;
        for (unsigned shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
            if (shift > 56) return false;
            byte = in.u8();
            value |= uint64_t{byte & 0x7FU} << shift;
        }
        if (value > file_bytes) return false;
    }
    return !in.failed();
}

class CheckedFooters final : public rocksdb::FileSystemWrapper {
  public:
    using FileSystemWrapper::FileSystemWrapper;

    [[nodiscard]] const char* Name() const override { return "CheckedFooters"; }
    rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                          const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                          rocksdb::IODebugContext* debug) override {
        rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, debug);
        if (!status.ok() || !path.ends_with(".sst")) return status;
        uint64_t bytes = 0;
        std::array<char, kFooterBytes> space{};
        rocksdb::Slice footer;
        // RocksDB reads it too, and reports a failure.
        const bool read =
            target()->GetFileSize(path, {}, &bytes, debug).ok() && bytes >= kFooterBytes &&
            (*file)
                ->Read(bytes - kFooterBytes, kFooterBytes, {}, &footer, space.data(), debug)
                .ok();
        if (!read || footer.size() != kFooterBytes || is_plausible(footer.ToStringView(), bytes))
            return status;
        file->reset();
        return rocksdb::IOStatus::Corruption("damaged footer in " + path);
    }
};

}  // namespace

SharedFiles with_checked_footers(const SharedFiles& files) {
    // style-exempt(shared_ptr): RocksDB takes it so.
    return std::make_shared<CheckedFooters>(files);
}

}  // namespace quorate::storage
