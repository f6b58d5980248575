#include "broker/connector/runtime/record.h"

#include "broker/connector/definition/definition.h"
#include "proto/base/bytes.h"

namespace quorate::broker::connector {
namespace {

constexpr uint8_t kRecordVersion = 1;
constexpr uint8_t kHeldRecordVersion = 2;
constexpr uint8_t kCrashPrefix = 3;  // before one of those
constexpr uint8_t kPrunePrefix = 4;  // before any of those
constexpr uint8_t kSealed = 2;       // in place of `discards`, from level 18

}  // namespace

std::string encode_record(const Record& record) {
    std::string bytes;
    RecordWriter out(bytes);
    if (record.pruned_at_ms != 0) {
        out.u8(kPrunePrefix);
        out.u64(record.pruned_at_ms);
        out.u8(record.sealed ? kSealed : static_cast<uint8_t>(record.discards));
    }
    if (record.crashed_at_ms != 0) {
        out.u8(kCrashPrefix);
        out.u64(record.crashed_at_ms);
        out.text(record.crashed_node);
        out.u8(record.quarantined ? 1 : 0);
    }
    out.u8(record.held_until_ms != 0 ? kHeldRecordVersion : kRecordVersion);
    if (record.held_until_ms != 0) out.u64(record.held_until_ms);
    out.u8(static_cast<uint8_t>(record.state));
    out.u8(record.withdrawn ? 1 : 0);
    out.u64(record.revision);
    out.u32(record.partitions);
    out.text(record.source);
    out.text(record.text);
    for (const std::string& filter : record.retired_filters)
        out.text(filter);
    return bytes;
}

std::optional<Record> decode_record(std::string_view bytes) {
    RecordReader in(bytes);
    Record record;
    uint8_t version = in.u8();
    if (version == kPrunePrefix) {
        record.pruned_at_ms = in.u64();
        const uint8_t discards = in.u8();
        if (discards > kSealed || record.pruned_at_ms == 0) in.fail();
        record.discards = discards == 1;
        record.sealed = discards == kSealed;
        version = in.u8();
    }
    if (version == kCrashPrefix) {
        record.crashed_at_ms = in.u64();
        record.crashed_node = in.text();
        const uint8_t quarantined = in.u8();
        if (quarantined > 1 || record.crashed_at_ms == 0) in.fail();
        record.quarantined = quarantined == 1;
        version = in.u8();
    }
    if (version == kHeldRecordVersion) record.held_until_ms = in.u64();
    const uint8_t state = in.u8();
    const uint8_t withdrawn = in.u8();
    record.revision = in.u64();
    record.partitions = in.u32();
    record.source = in.text();
    record.text = in.text();
    while (!in.failed() && !in.finished())
        record.retired_filters.emplace_back(in.text());
    if (in.failed() || (version != kRecordVersion && record.held_until_ms == 0) || withdrawn > 1 ||
        state > static_cast<uint8_t>(Record::State::Removing) || record.partitions == 0 ||
        record.partitions > kPartitionsMax)
        return std::nullopt;
    record.state = static_cast<Record::State>(state);
    record.withdrawn = withdrawn == 1;
    return record;
}

}  // namespace quorate::broker::connector
