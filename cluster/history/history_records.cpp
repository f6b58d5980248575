#include "cluster/history/history_records.h"

#include <algorithm>

namespace quorate::cluster {
namespace {

constexpr uint8_t kHistoryVersion = 1;
constexpr uint64_t kHistoryValueMax = uint64_t{1} << 60U;  // sums cannot overflow

}  // namespace

void HistoryHead::write(RecordWriter& out) const {
    out.u8(kHistoryVersion);
    out.u32(limits.age_s);
    out.u64(limits.bytes_max);
    out.u64(first);
    out.u64(dropped_age);
    out.u64(dropped_bytes);
    out.u64(dropped_budget);
    out.u64(dropped_purged);
}

std::optional<HistoryHead> HistoryHead::read(std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const HistoryHead head{{in.u32(), in.u64()}, in.u64(), in.u64(), in.u64(), in.u64(), in.u64()};
    const bool sound = version == kHistoryVersion && head.limits.age_s != 0 && head.first != 0 &&
                       head.first < kHistoryValueMax;
    return sound && in.finished() ? std::optional(head) : std::nullopt;
}

void HistorySegment::write(RecordWriter& out) const {
    out.u8(kHistoryVersion);
    out.u32(count);
    out.u64(bytes);
    out.u64(lowest_ms);
    out.u64(highest_ms);
    out.id(first_at);
    out.id(last_at);
}

std::optional<HistorySegment> HistorySegment::read(uint64_t first, std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const HistorySegment segment{
        first, in.u32(), in.u64(), in.u64(), in.u64(), in.id<ClusterTime>(), in.id<ClusterTime>()};
    const bool sound = version == kHistoryVersion && segment.count != 0 &&
                       segment.count <= kMessagesMax && segment.first_at <= segment.last_at &&
                       std::max({first, segment.bytes, segment.last_at.value()}) < kHistoryValueMax;
    return sound && in.finished() ? std::optional(segment) : std::nullopt;
}

void HistoryRecord::write(RecordWriter& out) const {
    out.u8(kHistoryVersion);
    out.u64(wall_ms);
    out.id(at);
    out.id(expires_at);
    out.raw(flat);
}

std::optional<HistoryRecord> HistoryRecord::read(std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const HistoryRecord record{in.u64(), in.id<ClusterTime>(), in.id<ClusterTime>(), in.rest()};
    return version == kHistoryVersion && !in.failed() ? std::optional(record) : std::nullopt;
}

void write_history_index(RecordWriter& out, uint64_t wall_ms) {
    out.u8(kHistoryVersion);
    out.u64(wall_ms);
}

std::optional<uint64_t> read_history_index(std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const uint64_t wall_ms = in.u64();
    return version == kHistoryVersion && in.finished() ? std::optional(wall_ms) : std::nullopt;
}

}  // namespace quorate::cluster
