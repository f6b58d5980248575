// One page of a search of all clients. Each node ranks its connections and the sessions of the
// shards that it leads, and sends only the positions of its first page. Details are fetched for the
// merged page alone.
//
// Thread: one of gRPC's, which waits. Errors: InvalidArgument; nodes and shards that did not answer
// are named in the reply.
#pragma once

#include "broker/admin/node_asker.h"

namespace quorate::v1 {
class ClientSearchReply;
class ClientSearchRequest;
}  // namespace quorate::v1

namespace quorate::broker {

[[nodiscard]] Status search_clients(const NodeDoor& door, const cluster::ClusterSummary& summary,
                                    const v1::ClientSearchRequest& request,
                                    v1::ClientSearchReply& reply);

}  // namespace quorate::broker
