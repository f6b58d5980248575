// The bodies of the calls of publish.proto: one length-prefixed Protobuf message each.
//
// Thread: any; pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/edge/publish/request.h"

namespace quorate::broker::publish {

inline constexpr std::size_t kGrpcPrefixBytes = 5;

// `batch`: of PublishBatch, else of Publish.
[[nodiscard]] Decoded read_grpc_body(std::string_view body, bool batch);
[[nodiscard]] std::string grpc_reply_body(const std::vector<Outcome>& outcomes, bool batch);

}  // namespace quorate::broker::publish
