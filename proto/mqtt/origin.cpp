#include "proto/mqtt/origin.h"

#include "proto/base/bytes.h"

namespace quorate::mqtt {
namespace {

constexpr uint8_t kOriginVersion = 1;
constexpr uint8_t kExtendedOriginVersion = 2;

}  // namespace

void encode_origin(std::string& out, const Origin& origin) {
    const bool extended = origin.writer || !origin.birth.empty();
    RecordWriter writer(out);
    writer.u8(extended ? kExtendedOriginVersion : kOriginVersion);
    writer.u64(origin.received_us);
    writer.text(origin.client_id);
    if (!extended) {
        writer.raw(origin.user);
        return;
    }
    writer.text(origin.user);
    writer.u8(origin.writer ? 1 : 0);
    if (origin.writer) {
        writer.u64(origin.writer->session);
        writer.u64(origin.writer->epoch);
        writer.u64(origin.writer->connected_us);
    }
    writer.raw(origin.birth);
}

std::optional<Origin> decode_origin(std::string_view in) {
    RecordReader reader(in);
    const uint8_t version = reader.u8();
    if (version != kOriginVersion && version != kExtendedOriginVersion) return std::nullopt;
    Origin origin;
    origin.received_us = reader.u64();
    origin.client_id = reader.text();
    if (reader.failed()) return std::nullopt;
    if (version == kOriginVersion) {
        origin.user = reader.rest();
        return origin;
    }
    origin.user = reader.text();
    const uint8_t has_writer = reader.u8();
    if (has_writer == 1) origin.writer = WriterConnection{reader.u64(), reader.u64(), reader.u64()};
    if (reader.failed() || has_writer > 1) return std::nullopt;
    origin.birth = reader.rest();
    if (!origin.writer && origin.birth.empty()) return std::nullopt;
    return origin;
}

}  // namespace quorate::mqtt
