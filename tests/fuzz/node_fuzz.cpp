// What a node keeps about its membership, and what nodes that start tell each other: the file
// `node`, the name of the cluster in FORMAT, requests and answers of the bootstrap.
//
// The first byte chooses. Oracles beyond "no crash": what is accepted encodes to the same bytes; a
// file with a wrong checksum is never read, and one that is refused says so as Corrupt.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>

#include <unistd.h>

#include "cluster/control/bootstrap_messages.h"
#include "cluster/node/address_cache.h"
#include "cluster/node/names.h"
#include "cluster/node/node_file.h"
#include "cluster/node/precedence.h"
#include "cluster/steward/disk_judge.h"
#include "proto/base/assert.h"
#include "proto/base/bytes.h"
#include "proto/base/hash.h"

namespace {

using namespace quorate;
using namespace quorate::cluster;

template <typename Value>
void check_round_trip(const Result<Value>& decoded, std::string_view bytes) {
    if (decoded.ok()) ASSERT(encode(*decoded) == bytes, "what was read encodes to the same bytes");
}

// A directory of this process, gone with it.
class Directory {
  public:
    Directory() { ASSERT(::mkdtemp(path_) != nullptr, "a directory for the node's file"); }
    Directory(const Directory&) = delete;
    Directory& operator=(const Directory&) = delete;
    ~Directory() {
        ::unlink(file().c_str());
        ::rmdir(path_);
    }
    [[nodiscard]] std::string path() const { return path_; }
    [[nodiscard]] std::string file() const { return path() + "/node"; }

  private:
    char path_[32] = "/tmp/quorate-node-fuzz-XXXXXX";
};

void read_file(std::string_view content, bool sound) {
    static const Directory kDirectory;
    std::ofstream(kDirectory.file(), std::ios::binary) << content;
    const auto read = NodeFile(kDirectory.path()).read();
    if (!read.ok()) {
        ASSERT(read.error().code == ErrorCode::Corrupt, "damage is called by its name");
        return;
    }
    ASSERT(read->has_value() && sound, "only what has the right checksum is read");
    constexpr std::size_t kHead = 1 + 4 + 1;  // version, checksum, founded
    ASSERT(encode((*read)->bootstrap) == content.substr(kHead), "what was read is what is there");
}

// With a right head, so that the checksum does not hide what lies behind it.
std::string sealed(std::string_view body) {
    std::string content;
    RecordWriter out(content);
    out.u8(1);
    out.u32(crc32c(body));
    out.raw(body);
    return content;
}

bool is_sealed(std::string_view content) {
    RecordReader in(content);
    (void)in.u8();
    const uint32_t checksum = in.u32();
    return !in.failed() && checksum == crc32c(in.rest());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    ASSERT(!DiskJudge().heard({}, quorate::NodeId(1), bytes) || bytes.size() == 5,
           "a disk report has one size");
    switch (data[0] % 7) {
        case 0:
            check_round_trip(decode_bootstrap_record(bytes), bytes);
            break;
        case 1:
            check_round_trip(decode_bootstrap_request(bytes), bytes);
            break;
        case 2:
            check_round_trip(decode_standing(bytes), bytes);
            if (const auto precedence = Precedence::decode(bytes, 1))
                ASSERT(precedence->encode() == bytes, "a precedence has one encoding");
            break;
        case 3:
            if (const auto name = decode_disk_name(bytes)) {
                ASSERT(decode_disk_name(encode(*name)).has_value(), "a name reads back");
            }
            break;
        case 4:
            read_file(bytes, is_sealed(bytes));
            break;
        case 6: {
            const CachedAddresses read = parse_address_cache(bytes);
            ASSERT(parse_address_cache(format_address_cache(read)) == read, "addresses read back");
            break;
        }
        default:
            read_file(sealed(bytes), true);
            break;
    }
    return 0;
}
