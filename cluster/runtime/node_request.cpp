#include "cluster/runtime/node_request.h"

#include <google/protobuf/unknown_field_set.h>

namespace quorate::cluster {
namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

constexpr int kShardField = 1;  // of the two envelopes that name a shard

bool names_shard(Envelope envelope) {
    return envelope == Envelope::Shard || envelope == Envelope::FirstPages;
}

// As in a oneof, the last field counts.
bool read_request_fields(const std::string& bytes, RawRequest& raw) {
    UnknownFieldSet fields;
    if (!fields.ParseFromString(bytes)) return false;
    for (int at = 0; at < fields.field_count(); ++at) {
        const UnknownField& field = fields.field(at);
        const bool number = field.type() == UnknownField::TYPE_VARINT;
        if (!number && field.type() != UnknownField::TYPE_LENGTH_DELIMITED) return false;
        if (names_shard(raw.envelope) && field.number() == kShardField) {
            if (!number || field.varint() > UINT32_MAX) return false;
            raw.shard = ShardId(static_cast<uint32_t>(field.varint()));
            continue;
        }
        raw.field = static_cast<uint32_t>(field.number());
        raw.flag = number ? std::optional(field.varint() != 0) : std::nullopt;
        raw.body = number ? std::string() : std::string(field.length_delimited());
    }
    return true;
}

}  // namespace

Error malformed_request() {
    return {ErrorCode::InvalidArgument, "malformed admin request"};
}

Error invalid_reply() {
    return {ErrorCode::Unavailable, "the node sent an invalid response"};
}

std::string RawRequest::encode() const {
    UnknownFieldSet fields;
    if (names_shard(envelope) && shard.value() != 0) fields.AddVarint(kShardField, shard.value());
    if (flag) {
        fields.AddVarint(static_cast<int>(field), *flag ? 1 : 0);
    } else {
        fields.AddLengthDelimited(static_cast<int>(field), body);
    }
    std::string bytes;
    fields.SerializeToString(&bytes);
    if (envelope == Envelope::None) return bytes;
    return RawRequest{.field = std::to_underlying(envelope), .body = std::move(bytes)}.encode();
}

Result<RawRequest> RawRequest::decode(const std::string& bytes) {
    RawRequest outer;
    if (!read_request_fields(bytes, outer)) return malformed_request();
    for (const Envelope each :
         {Envelope::Shard, Envelope::Own, Envelope::FirstPages, Envelope::Upkeep}) {
        if (outer.field != std::to_underlying(each)) continue;
        RawRequest inner{each};
        if (outer.flag || !read_request_fields(outer.body, inner)) return malformed_request();
        return inner;
    }
    return outer;
}

}  // namespace quorate::cluster
