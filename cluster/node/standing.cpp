#include "cluster/node/standing.h"

#include <utility>

#include "proto/base/bytes.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

}  // namespace

bool has_left(const MetaState& meta, const StandingRequest& request) {
    if (meta.cluster_id() == 0 || meta.cluster_id() != request.cluster_id) return false;
    const MetaNode* node = meta.node(request.node);
    if (node != nullptr) return node->state == NodeState::Gone;
    // It was given out, and is no longer there.
    return request.node.value() != 0 && request.node < meta.cluster().next_node;
}

bool is_unknown(const MetaState& meta, const StandingRequest& request) {
    return meta.cluster_id() != 0 && meta.cluster_id() == request.cluster_id &&
           request.node >= meta.cluster().next_node;
}

std::string encode(const StandingRequest& request) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.u64(request.cluster_id);
    out.id(request.node);
    return bytes;
}

Result<StandingRequest> decode_standing_request(std::string_view bytes) {
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    StandingRequest request;
    request.cluster_id = in.u64();
    request.node = in.id<NodeId>();
    if (version == kVersion && in.finished()) return request;
    return Error{ErrorCode::Corrupt, "malformed membership status request"};
}

std::string encode(const StandingReply& reply) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.u8(reply.left ? 1 : 0);
    if (reply.as_of == LogIndex()) return bytes;
    out.id(reply.as_of);
    out.text(encode(reply.members));
    return bytes;
}

Result<StandingReply> decode_standing_reply(std::string_view bytes) {
    const Error damaged{ErrorCode::Corrupt, "malformed membership status response"};
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    const uint8_t left = in.u8();
    if (version != kVersion || left > 1 || in.failed()) return damaged;
    StandingReply reply;
    reply.left = left == 1;
    if (in.finished()) return reply;
    reply.as_of = in.id<LogIndex>();
    auto members = decode_admission(in.text());
    if (!members.ok() || !in.finished() || reply.as_of == LogIndex()) return damaged;
    reply.members = std::move(*members);
    return reply;
}

}  // namespace quorate::cluster
