#include "proto/mqtt/origin.h"

#include "proto/base/bytes.h"

namespace quorate::mqtt {
namespace {

constexpr uint8_t kOriginVersion = 1;

}  // namespace

void encode_origin(std::string& out, const Origin& origin) {
    RecordWriter writer(out);
    writer.u8(kOriginVersion);
    writer.u64(origin.received_us);
    writer.text(origin.client_id);
    writer.raw(origin.user);
}

std::optional<Origin> decode_origin(std::string_view in) {
    RecordReader reader(in);
    if (reader.u8() != kOriginVersion) return std::nullopt;
    Origin origin;
    origin.received_us = reader.u64();
    origin.client_id = reader.text();
    if (reader.failed()) return std::nullopt;
    origin.user = reader.rest();
    return origin;
}

}  // namespace quorate::mqtt
