// The method Connectors.ConnectorBrowse, after its role is checked. It asks the node that would run
// the connector, again and again until that has the listing.
//
// Thread: gRPC's, which waits. Owner: the connector service. Errors: gRPC's, with the node's name.
// Bounded: kCallsMax at a time, each for kWithin.
#pragma once

#include <atomic>
#include <chrono>

#include "broker/admin/admin_target.h"
#include "broker/admin/services/call_queue.h"

namespace grpc {
class ServerContext;
class Status;
}  // namespace grpc
namespace quorate::v1 {
class ConnectorBrowseQuestion;
class ConnectorBrowseReply;
class ConnectorBrowseRequest;
}  // namespace quorate::v1

namespace quorate::broker {

class BrowseCalls {
  public:
    // As many as one node browses.
    static constexpr int kCallsMax = 4;
    // The node that browses gives up earlier.
    static constexpr std::chrono::seconds kWithin{40};

    // `target` outlives it.
    explicit BrowseCalls(const AdminTarget& target) : target_(target), nodes_(target.nodes) {}

    [[nodiscard]] grpc::Status browse(const grpc::ServerContext& context,
                                      const ConnectorEntry& entry,
                                      const v1::ConnectorBrowseRequest& request,
                                      v1::ConnectorBrowseReply& reply);

  private:
    [[nodiscard]] grpc::Status await_listing(const grpc::ServerContext& context,
                                             const cluster::NodeSummary& node,
                                             v1::ConnectorBrowseQuestion& question,
                                             v1::ConnectorBrowseReply& reply) const;

    const AdminTarget& target_;
    const NodeAsker nodes_;
    CallQueue calls_{kCallsMax};
};

}  // namespace quorate::broker
