// What the administration service says: values of the cluster as messages, and refusals with what
// to do about them.
//
// Thread: any; functions. Errors: none.
#pragma once

#include <string>

#include "broker/admin/node_asker.h"
#include "cluster/runtime/cluster.h"

namespace grpc {
class Status;
}
namespace quorate::v1 {
class ClusterStatusReply;
class Group;
class MissingNode;
class Node;
}  // namespace quorate::v1

namespace quorate::broker {

[[nodiscard]] grpc::Status status_of(const Error& error);
[[nodiscard]] grpc::Status status_of(const Status& status);
// What `meta` has said to an order.
[[nodiscard]] grpc::Status status_of(cluster::MetaCode code, const cluster::NodeOrder& order);
[[nodiscard]] grpc::Status not_found(const char* kind, const std::string& name);
[[nodiscard]] grpc::Status cancelled();

void fill(const cluster::ClusterSummary& from, v1::ClusterStatusReply& to);
// `stale`: of the summary that it is part of.
void fill(const cluster::NodeSummary& from, bool stale, v1::Node& to);
void fill(const cluster::GroupSummary& from, bool stale, v1::Group& to);
// Requires: `from` has failed or cannot be parsed.
void fill(const NodeAnswer& from, v1::MissingNode& to);

// By id, or by name: of those that bear it, the one that is still there. Null: none.
[[nodiscard]] const cluster::NodeSummary* find_node(const cluster::ClusterSummary& summary,
                                                    const std::string& text);

// Of a change of a definition: see cluster::refusal_in().
[[nodiscard]] grpc::Status change_status(const Status& made);
// Of a change of a ban or a token.
[[nodiscard]] grpc::Status change_status(const char* kind, const std::string& name,
                                         const Result<cluster::MetaCode>& code);

}  // namespace quorate::broker
