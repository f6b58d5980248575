// How a request to the broker of a node and its reply become bytes of the link, and back. The
// requests themselves are listed in broker/inspect/requests.h.
//
// Pure. Errors: InvalidArgument for a request and Unavailable for a reply that cannot be read.
// Spec: docs/formats.md (requests between nodes).
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class ReplicaListReply;
}

namespace quorate::cluster {

// The protobuf field that encloses the field of a request.
enum class Envelope : uint8_t {
    None = 0,
    Shard = 8,
    Own = 11,
    FirstPages = 12,  // a request of Shard, for all shards from the named one on that are led there
    Upkeep = 13,
};

// A question without arguments, or a reply without content.
struct Nothing {};

// A question is a message, a string, a bool or Nothing; a reply is a message, a string or Nothing.
template <Envelope Outer, uint32_t Field, typename Asked, typename Answered>
struct NodeRequest {
    static constexpr Envelope kEnvelope = Outer;
    static constexpr uint32_t kField = Field;
    using Question = Asked;
    using Reply = Answered;
};

// The cluster layer asks these two itself.
using ReplicasRequest = NodeRequest<Envelope::Own, 6, Nothing, v1::ReplicaListReply>;
// Why the node could not take over from another one at once; empty: it could.
using ImpairmentRequest = NodeRequest<Envelope::Own, 8, Nothing, std::string>;

template <typename Reply>
using ReplyTo = std::function<void(Result<Reply>)>;

// A request whose type is not known yet, or not needed any more.
struct RawRequest {
    Envelope envelope = Envelope::None;
    uint32_t field = 0;
    ShardId shard{};
    std::optional<bool> flag{};  // in place of `body`
    std::string body{};

    [[nodiscard]] std::string encode() const;
    [[nodiscard]] static Result<RawRequest> decode(const std::string& bytes);
};

[[nodiscard]] Error malformed_request();
[[nodiscard]] Error invalid_reply();

template <typename Body>
[[nodiscard]] std::string encode_body(const Body& body) {
    if constexpr (std::same_as<Body, Nothing>) {
        return {};
    } else if constexpr (std::same_as<Body, std::string>) {
        return body;
    } else {
        return body.SerializeAsString();
    }
}

template <typename Body>
[[nodiscard]] bool decode_body(const std::string& bytes, Body& body) {
    if constexpr (std::same_as<Body, std::string>) {
        body = bytes;
    } else if constexpr (!std::same_as<Body, Nothing>) {
        return body.ParseFromString(bytes);
    }
    return true;
}

template <typename Request>
[[nodiscard]] RawRequest raw_request(const typename Request::Question& question,
                                     ShardId shard = {}) {
    RawRequest raw{Request::kEnvelope, Request::kField, shard};
    if constexpr (std::same_as<typename Request::Question, Nothing>) {
        raw.flag = true;
    } else if constexpr (std::same_as<typename Request::Question, bool>) {
        raw.flag = question;
    } else {
        raw.body = encode_body(question);
    }
    return raw;
}

template <typename Request>
[[nodiscard]] std::string encode_request(const typename Request::Question& question) {
    static_assert(Request::kEnvelope != Envelope::Shard, "ask the shard's leader instead");
    return raw_request<Request>(question).encode();
}

template <typename Question>
[[nodiscard]] bool decode_question(const RawRequest& raw, Question& question) {
    if constexpr (std::same_as<Question, bool>) {
        question = raw.flag.value_or(false);
        return raw.flag.has_value();
    } else {
        return raw.flag.has_value() == std::same_as<Question, Nothing> &&
               decode_body(raw.body, question);
    }
}

template <typename Reply>
[[nodiscard]] Result<std::string> encode_reply(const Result<Reply>& reply) {
    if (!reply.ok()) return reply.error();
    return encode_body(*reply);
}

template <typename Reply>
[[nodiscard]] Result<Reply> decode_reply(const Result<std::string>& bytes) {
    if (!bytes.ok()) return bytes.error();
    Reply reply;
    if (!decode_body(*bytes, reply)) return invalid_reply();
    return reply;
}

// Does not wait. `nodes` is a Cluster or a Membership, whose ask_broker() says when `done` runs.
template <typename Request>
void send_request(auto& nodes, NodeId node, const typename Request::Question& question,
                  ReplyTo<typename Request::Reply> done) {
    nodes.ask_broker(node, encode_request<Request>(question),
                     [done = std::move(done)](const Result<std::string>& bytes) {
                         done(decode_reply<typename Request::Reply>(bytes));
                     });
}

}  // namespace quorate::cluster
