// What the administration service says: values of the cluster as messages, and refusals with what
// to do about them.
//
// Thread: any; functions. Errors: none.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/admin/node_asker.h"
#include "cluster/runtime/cluster.h"

namespace grpc {
class Status;
}
namespace quorate::v1 {
class ClusterStatusReply;
class Group;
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

// The one of that name or id, or without a name all that have not left.
[[nodiscard]] std::vector<cluster::NodeSummary> chosen(const cluster::ClusterSummary& summary,
                                                       const std::string& name);
// Null: the summary does not list it.
[[nodiscard]] const cluster::GroupSummary* group_of_shard(const cluster::ClusterSummary& summary,
                                                          ShardId shard);
// A time since the Unix epoch as RFC 3339; max() is empty.
[[nodiscard]] std::string until_text(std::chrono::milliseconds until);

// By id, or by name: of those that bear it, the one that is still there. Null: none.
[[nodiscard]] const cluster::NodeSummary* find_node(const cluster::ClusterSummary& summary,
                                                    const std::string& text);

// Returns the status for a change of a definition; see cluster::refusal_in().
[[nodiscard]] grpc::Status change_status(const Status& made);
// Returns the status for a change of a ban or a token.
[[nodiscard]] grpc::Status change_status(const char* kind, const std::string& name,
                                         const Result<cluster::MetaCode>& code);

}  // namespace quorate::broker
