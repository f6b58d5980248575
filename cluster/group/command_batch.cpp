#include "cluster/group/command_batch.h"

#include <algorithm>

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kStateCheck = 2;
constexpr uint8_t kWithWallTime = 3;
// Room for the longer head: [kind u8][time u64][wall time u64][count u32]
constexpr std::size_t kHeadBytes = 21;

}  // namespace

CommandBatch::CommandBatch() : buffer_(kHeadBytes, '\0') {}

void CommandBatch::add(std::string_view command) {
    if (count_ == 0) buffer_.reserve(expected_bytes_);
    RecordWriter(buffer_).text(command);
    ++count_;
    command_bytes_ += command.size();
}

SharedBytes CommandBatch::seal(ClusterTime time, std::optional<uint64_t> wall_ms) {
    constexpr std::size_t kExpectedBytesMax = std::size_t{1} << 20;
    std::string head;
    RecordWriter writer(head);
    writer.u8(wall_ms ? kWithWallTime : kVersion);
    writer.id(time);
    if (wall_ms) writer.u64(*wall_ms);
    writer.u32(count_);
    const std::size_t unused = kHeadBytes - head.size();
    buffer_.replace(unused, head.size(), head);
    SharedBytes data(as_bytes(std::string_view(buffer_).substr(unused)));
    expected_bytes_ = std::min(2 * buffer_.size(), kExpectedBytesMax);
    buffer_.resize(kHeadBytes);
    buffer_.shrink_to_fit();
    count_ = 0;
    command_bytes_ = 0;
    return data;
}

SharedBytes encode_state_check(const StateDigest& digest) {
    std::string data;
    RecordWriter writer(data);
    writer.u8(kStateCheck);
    writer.id(digest.index);
    writer.u64(digest.digest);
    return SharedBytes(as_bytes(data));
}

std::optional<StateDigest> decode_state_check(std::string_view data) {
    RecordReader reader(data);
    if (reader.u8() != kStateCheck) return std::nullopt;
    StateDigest digest;
    digest.index = reader.id<LogIndex>();
    digest.digest = reader.u64();
    if (!reader.finished()) return std::nullopt;
    return digest;
}

CommandReader::CommandReader(std::string_view data) : reader_(data) {
    const uint8_t kind = reader_.u8();
    if (kind != kVersion && kind != kWithWallTime) reader_.fail();
    time_ = reader_.id<ClusterTime>();
    if (kind == kWithWallTime) wall_ms_ = reader_.u64();
    count_ = reader_.u32();
    left_ = count_;
}

std::optional<std::string_view> CommandReader::next() {
    if (left_ == 0) return std::nullopt;
    const std::string_view command = reader_.text();
    if (reader_.failed()) return std::nullopt;
    --left_;
    return command;
}

}  // namespace quorate::cluster
