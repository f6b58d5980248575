// Lists and reads the messages of one queue, for one request: that of a session, wherever it is
// kept, or those of a shared group's home and parts.
//
// Thread: one of gRPC's, which waits. Errors: as values; a part that does not answer is named in
// the reply. Bounded: with a selection, a request ends after kScannedMax messages or kStepsMax
// steps, and its reply says where to go on.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/shard_walk.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::broker {

class QueueBrowser {
  public:
    static constexpr uint64_t kScannedMax = 100'000;
    static constexpr uint32_t kStepsMax = 256;

    // From the loop of that node, or from the leader of that shard.
    using Ask = std::function<Result<v1::QueuePart>(const ListPart&, const v1::QueueQuestion&)>;
    // False: the caller has left.
    using Write = std::function<bool(const v1::QueueShowReply&)>;

    QueueBrowser(const cluster::ShardLayout& layout, Ask ask)
        : layout_(layout), ask_(std::move(ask)) {}

    [[nodiscard]] Status list(const v1::ListRequest& request, const Write& write);
    [[nodiscard]] Status peek(const v1::PeekRequest& request, v1::PeekReply& out);

  private:
    [[nodiscard]] Status select(const std::string& client_id, const std::string& group);
    [[nodiscard]] Result<ShardId> part_named(std::string_view name) const;
    [[nodiscard]] Status resume(const std::string& cursor);
    [[nodiscard]] Result<v1::QueuePart> step();
    // One step, after which the place has moved on.
    [[nodiscard]] Status next_page(v1::QueueShowReply& out);

    const cluster::ShardLayout layout_;
    const Ask ask_;
    ShardId home_;
    ShardId at_;
    std::vector<uint32_t> parts_;  // rising, as the home has last answered
    NodeId holder_;                // of the queue of a session that is not durable
    v1::QueueQuestion question_;
};

}  // namespace quorate::broker
