#include "storage/memtable/bytewise_memtable.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>

#include <endian.h>

#include <rocksdb/memtablerep.h>
#include <rocksdb/options.h>

namespace quorate::storage {
namespace {

uint64_t word_at(const char* bytes) {
    uint64_t word = 0;
    std::memcpy(&word, bytes, sizeof(word));
    return word;
}

// A memtable's key is the caller's key and a trailer: the sequence number above a byte for the
// type.
class BytewiseOrder final : public rocksdb::MemTableRep::KeyComparator {
  public:
    [[nodiscard]] rocksdb::Slice decode_key(const char* key) const override {
        // A varint gives its length.
        std::size_t length = 0;
        for (unsigned shift = 0;; shift += 7) {
            const auto byte = static_cast<unsigned char>(*key++);
            length |= std::size_t{byte & 0x7FU} << shift;
            if (byte < 0x80) return {key, length};
        }
    }
    int operator()(const char* a, const char* b) const override {
        return compare(decode_key(a), decode_key(b));
    }
    int operator()(const char* a, const rocksdb::Slice& b) const override {
        return compare(decode_key(a), b);
    }

  private:
    static constexpr std::size_t kWord = sizeof(uint64_t);

    static int compare(const rocksdb::Slice& a, const rocksdb::Slice& b) {
        const std::size_t a_size = a.size() - kWord;
        const std::size_t b_size = b.size() - kWord;
        // Reading a whole word at the end of a key is safe, because the trailer follows.
        for (std::size_t at = 0, common = std::min(a_size, b_size); at < common; at += kWord) {
            const std::size_t excess_bits = 8 * (kWord - std::min(kWord, common - at));
            const uint64_t left = be64toh(word_at(a.data() + at)) >> excess_bits;
            const uint64_t right = be64toh(word_at(b.data() + at)) >> excess_bits;
            if (left != right) return left < right ? -1 : 1;
        }
        if (a_size != b_size) return a_size < b_size ? -1 : 1;
        // The newest first. The type does not count.
        const uint64_t a_sequence = le64toh(word_at(a.data() + a_size)) >> 8U;
        const uint64_t b_sequence = le64toh(word_at(b.data() + b_size)) >> 8U;
        return static_cast<int>(a_sequence < b_sequence) -
               static_cast<int>(a_sequence > b_sequence);
    }
};

// It keeps the name of its base, so that any release can read the database's OPTIONS file.
class BytewiseSkipLists final : public rocksdb::SkipListFactory {
  public:
    using SkipListFactory::CreateMemTableRep;
    rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& /*own*/,
                                            rocksdb::Allocator* allocator,
                                            const rocksdb::SliceTransform* transform,
                                            rocksdb::Logger* logger) override {
        return SkipListFactory::CreateMemTableRep(order_, allocator, transform, logger);
    }

  private:
    BytewiseOrder order_;
};

}  // namespace

void use_bytewise_memtable(rocksdb::Options& options) {
    // style-exempt(shared_ptr): what RocksDB's options take.
    options.memtable_factory = std::make_shared<BytewiseSkipLists>();
}

}  // namespace quorate::storage
