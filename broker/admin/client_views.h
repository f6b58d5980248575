// What administrators see of clients, on whatever node they are, and how their connections are
// ended.
//
//   loops of a node --page--> node asked --with what their shards know--> administrator
//
// Thread: one of gRPC's. Owner: the administration service. Errors: gRPC's; a node that does not
// answer is named in the answer, which then is a part.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"
#include "broker/admin/shard_walk.h"

namespace grpc {
class Status;
}
namespace quorate::v1 {
class Client;
class ClientDisconnectReply;
class ClientDisconnectRequest;
class ClientListReply;
class ClientListRequest;
class ClientShowReply;
}  // namespace quorate::v1

namespace quorate::broker {

// Adds to a connected client what the shard knows of its session.
void add_session_fields(const v1::Client& session, v1::Client& out);

class ClientViews {
  public:
    static constexpr uint32_t kPage = 500;
    using Sink = std::function<bool(const v1::ClientListReply&)>;  // false: no more

    explicit ClientViews(const NodeAsker& nodes) : nodes_(nodes) {}

    // `node` 0: of all.
    [[nodiscard]] grpc::Status list(const v1::ClientListRequest& request, NodeId node,
                                    const Sink& sink) const;
    [[nodiscard]] grpc::Status show(const std::string& client_id, v1::ClientShowReply& reply) const;
    [[nodiscard]] grpc::Status disconnect(const v1::ClientDisconnectRequest& request,
                                          v1::ClientDisconnectReply& reply) const;

  private:
    // The next clients of a node; moves `walk` on.
    void add_page(const v1::ClientListRequest& request, ShardWalk& walk,
                  v1::ClientListReply& reply) const;
    // Of durable sessions the shards know the queue.
    void complete(v1::ClientListReply& reply) const;

    const NodeAsker& nodes_;
};

}  // namespace quorate::broker
