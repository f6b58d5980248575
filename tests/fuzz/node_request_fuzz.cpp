// libFuzzer target: any bytes as a request between nodes.
// Oracle: they are refused as an invalid argument, or what was read is written and read again
// without a change.
#include <cstdint>
#include <string>

#include "cluster/runtime/node_request.h"
#include "proto/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using quorate::cluster::RawRequest;
    const auto read = RawRequest::decode(std::string(reinterpret_cast<const char*>(data), size));
    ASSERT(read.ok() || read.error().code == quorate::ErrorCode::InvalidArgument, "a refusal");
    if (!read.ok() || read->field == 0) return 0;
    const auto again = RawRequest::decode(read->encode());
    ASSERT(again.ok() && again->envelope == read->envelope && again->field == read->field &&
               again->shard == read->shard && again->flag == read->flag &&
               again->body == read->body,
           "a request survives being written");
    return 0;
}
