#include "storage/memtable/append_hints.h"

#include <memory>

#include <rocksdb/options.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/write_batch.h>

#include "proto/base/assert.h"
#include "storage/keys.h"

namespace quorate::storage {
namespace {

class GroupAndRecord final : public rocksdb::SliceTransform {
  public:
    const char* Name() const override { return "quorate.GroupAndRecord"; }
    rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
        return {key.data(), sizeof(uint32_t) + sizeof(LogRecord)};
    }
    bool InDomain(const rocksdb::Slice& key) const override {
        return parse_log_key(key.ToStringView()).has_value();
    }
};

}  // namespace

void use_append_hints(rocksdb::Options& options) {
    // style-exempt(shared_ptr): what RocksDB's options take.
    options.memtable_insert_with_hint_prefix_extractor = std::make_shared<GroupAndRecord>();
}

void remove_log_range(rocksdb::WriteBatch& out, const std::string& from, const std::string& to) {
    if (from >= to) return;
    const std::string next = from + '\0';
    ASSERT(!parse_log_key(next), "a range would share a hint");
    out.Delete(from).PermitUncheckedError();
    out.DeleteRange(next, to).PermitUncheckedError();
}

}  // namespace quorate::storage
