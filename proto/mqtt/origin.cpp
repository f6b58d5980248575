#include "proto/mqtt/origin.h"

#include <algorithm>

#include "proto/base/bytes.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/publisher.h"

namespace quorate::mqtt {
namespace {

constexpr uint8_t kOriginVersion = 1;
constexpr uint8_t kExtendedOriginVersion = 2;
constexpr uint8_t kBriefOriginVersion = 3;
constexpr char kOutputOriginVersion = 4;
constexpr std::size_t kOutputHeadBytes = 5;
constexpr std::string_view kCutMark = "...";
constexpr std::size_t kBriefHeadBytes = 13;
constexpr std::size_t kOriginLengthBytes = 4;  // which the flat message adds

// Off the front of `origin`.
std::optional<uint32_t> take_rule_shard(std::string_view& origin) {
    if (origin.size() <= kOutputHeadBytes || origin.front() != kOutputOriginVersion)
        return std::nullopt;
    const uint32_t shard = RecordReader(origin.substr(1)).u32();
    origin.remove_prefix(kOutputHeadBytes);
    return shard;
}

// Of a name that is too long, the whole characters that leave room for kCutMark.
std::string cut_name(std::string_view name) {
    if (name.size() <= kBriefNameBytesMax) return std::string(name);
    std::size_t size = kBriefNameBytesMax - kCutMark.size();
    while (size > 0 && (static_cast<uint8_t>(name[size]) & 0xC0U) == 0x80U)
        --size;
    return std::string(name.substr(0, size)).append(kCutMark);
}

void encode_brief_origin(std::string& out, uint64_t received_us, std::string_view client_id,
                         std::string_view user) {
    const std::size_t start = out.size();
    out.resize(start + kBriefHeadBytes + client_id.size() + user.size());
    char* at = out.data() + start;
    *at++ = static_cast<char>(kBriefOriginVersion);
    for (unsigned shift = 0; shift < 64; shift += 8)
        *at++ = static_cast<char>(received_us >> shift);
    for (unsigned shift = 0; shift < 32; shift += 8)
        *at++ = static_cast<char>(client_id.size() >> shift);
    at += client_id.copy(at, client_id.size());
    user.copy(at, user.size());
}

}  // namespace

void encode_origin(std::string& out, const Origin& origin) {
    if (origin.rule_shard) {
        out += kOutputOriginVersion;
        RecordWriter(out).u32(*origin.rule_shard);
    }
    if (origin.brief) {
        if (std::max(origin.client_id.size(), origin.user.size()) <= kBriefNameBytesMax)
            return encode_brief_origin(out, origin.received_us, origin.client_id, origin.user);
        return encode_brief_origin(out, origin.received_us, cut_name(origin.client_id),
                                   cut_name(origin.user));
    }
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
    Origin origin;
    origin.rule_shard = take_rule_shard(in);
    RecordReader reader(in);
    const uint8_t version = reader.u8();
    if (version < kOriginVersion || version > kBriefOriginVersion) return std::nullopt;
    origin.received_us = reader.u64();
    origin.client_id = reader.text();
    if (reader.failed()) return std::nullopt;
    if (version != kExtendedOriginVersion) {
        origin.user = reader.rest();
        origin.brief = version == kBriefOriginVersion;
        const std::size_t longest = std::max(origin.client_id.size(), origin.user.size());
        if (origin.brief && longest > kBriefNameBytesMax) return std::nullopt;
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

std::optional<uint32_t> rule_shard_of(const MessageView& message) {
    std::string_view origin = message.origin;
    return take_rule_shard(origin);
}

uint32_t charged_user(const MessageView& message) {
    const auto input = rule_shard_of(message) ? decode_origin(message.origin) : std::nullopt;
    return publishing_user(input ? publisher_of({}, input->user) : message.publisher);
}

std::size_t uncounted_size(const MessageView& message) {
    std::string_view origin = message.origin;
    (void)take_rule_shard(origin);
    const bool brief = origin.starts_with(static_cast<char>(kBriefOriginVersion)) &&
                       origin.size() <= kBriefHeadBytes + 2 * kBriefNameBytesMax;
    return brief ? message.origin.size() + kOriginLengthBytes : 0;
}

uint32_t counted_size(std::string_view flat) {
    const auto message = decode_message(flat);
    return static_cast<uint32_t>(flat.size() - (message ? uncounted_size(*message) : 0));
}

}  // namespace quorate::mqtt
