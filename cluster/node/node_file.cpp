#include "cluster/node/node_file.h"

#include <cerrno>
#include <charconv>
#include <string_view>
#include <utility>

#include <unistd.h>

#include "cluster/meta/meta_command.h"
#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "proto/base/text_file.h"
#include "storage/files/durable_file.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;
constexpr std::size_t kBytesMax = std::size_t{1} << 20U;
constexpr const char* kName = "node";
constexpr const char* kLevelName = "LEVEL";

Error damaged(const std::string& path, const char* what) {
    return Error{
        ErrorCode::Corrupt,
        path + " " + what +
            "; this file holds the node and cluster IDs. Start with an empty data directory to "
            "join as a new node, or restore the file from a backup of this directory"};
}

}  // namespace

Result<std::optional<NodeRecord>> NodeFile::read() const {
    const std::string path = directory_ + "/" + kName;
    if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT) return std::optional<NodeRecord>();
    const Result<std::string> content = read_file_bytes(path, kBytesMax);
    if (!content.ok() && content.error().code != ErrorCode::Io)
        return damaged(path, "is too large");
    if (!content.ok()) return content.error();
    RecordReader in(*content);
    const uint8_t version = in.u8();
    const uint32_t checksum = in.u32();
    const std::string_view body = in.rest();
    if (in.failed() || version > kVersion || version == 0) {
        return damaged(path, version > kVersion ? "was written by a newer version" : "is damaged");
    }
    if (checksum != crc32c(body)) return damaged(path, "is damaged");
    NodeRecord record;
    record.founded = in.u8() == 1;
    Result<BootstrapRecord> bootstrap = decode_bootstrap_record(in.rest());
    if (!bootstrap.ok()) return damaged(path, "is damaged");
    record.bootstrap = std::move(*bootstrap);
    return std::optional(std::move(record));
}

Status NodeFile::write(const NodeRecord& record) const {
    std::string body;
    RecordWriter(body).u8(record.founded ? 1 : 0);
    body += encode(record.bootstrap);
    std::string content;
    RecordWriter out(content);
    out.u8(kVersion);
    out.u32(crc32c(body));
    out.raw(body);
    return storage::replace_file(directory_, kName, content);
}

uint32_t NodeFile::level() const {
    constexpr std::size_t kLevelBytesMax = 16;
    const Result<std::string> text = read_file_bytes(directory_ + "/" + kLevelName, kLevelBytesMax);
    uint32_t level = 0;
    if (text.ok()) std::from_chars(text->data(), text->data() + text->size(), level);
    return level;
}

Status NodeFile::keep_level(uint32_t level) const {
    if (level == this->level()) return {};
    return storage::replace_file(directory_, kLevelName, std::to_string(level) + "\n");
}

Status check_runs_alone(const std::string& data_dir) {
    const auto record = NodeFile(data_dir).read();
    if (!record.ok()) return record.error();
    if (!*record || (*record)->bootstrap.cluster_id == 0) return {};
    return Error{
        ErrorCode::InvalidArgument,
        "the data directory belongs to node " + std::to_string((*record)->bootstrap.node.value()) +
            " of a cluster; set cluster.listen and cluster.seeds as before, or start with "
            "an empty data directory. If its cluster has lost a majority of the disks, see "
            "docs/disaster-recovery.md"};
}

Error node_was_removed(NodeId node) {
    return Error{ErrorCode::Corrupt, "node " + std::to_string(node.value()) +
                                         " was decommissioned or replaced; start with an empty "
                                         "data directory to join as a new node"};
}

Error node_is_too_old(uint32_t feature_level) {
    return Error{ErrorCode::Unavailable,
                 std::string("the meta group refused to start this node: ") +
                     to_string(MetaCode::TooOld) + "; this node supports level " +
                     std::to_string(feature_level) + " and remains a member; upgrade or remove it"};
}

}  // namespace quorate::cluster
