// Declared queues between the admin API and their records, and what their shards say of them.
//
// Thread: one of gRPC's, which QueueSurvey makes wait. Errors: InvalidArgument names the setting.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

#include <quorate/v1/queues.pb.h>

#include "broker/admin/admin_target.h"
#include "broker/tenants/tenant_table.h"
#include "cluster/meta/queue_table.h"
#include "cluster/runtime/node_look.h"
#include "proto/mqtt/mount.h"
#include "proto/mqtt/tenant_record.h"

namespace grpc {
class Status;
}

namespace quorate::broker {

// The name of a delayed message or a command for administrators, and a place in their lists.
struct WaitingId {
    ShardId shard{};
    cluster::DelayedKey key{};

    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<WaitingId> parse(std::string_view text);
};

// Returns the settings as they are stored, but without the cluster and the origin of the policy.
[[nodiscard]] std::string comparable_settings(cluster::QueueSettings settings);
[[nodiscard]] std::string stored_queue_name(std::string_view name, std::string_view tenant);
[[nodiscard]] std::optional<cluster::QueueRecord> stored_queue(const cluster::UserTable& records,
                                                               std::string_view stored_name);
// Returns an empty mount for a queue outside tenants.
[[nodiscard]] mqtt::Mount mount_of_queue(const cluster::UserTable& records,
                                         const cluster::QueueRecord& queue);
// What the request leaves out comes from `base`, or else from the defaults. `tenant` is null if the
// request names none, or one that does not exist.
[[nodiscard]] Result<cluster::QueueRecord> wanted_queue(
    const AdminTarget& target, const v1::DeclaredQueuePutRequest& request,
    const mqtt::TenantRecord* tenant, const std::optional<cluster::QueueRecord>& base);
// Says that the queue passes over a tenant's topics that its filter matches, unless its definition
// asks for that. Empty: there is nothing to say.
[[nodiscard]] std::string reach_warning(const cluster::QueueRecord& record,
                                        const TenantTable* tenants);
// For the audit log.
[[nodiscard]] std::string audited_queue(const std::optional<cluster::QueueRecord>& record);

class QueueSurvey {
  public:
    enum class Shards : uint8_t { All, Homes };

    // It asks for the groups of `queues`, also ordinary ones; without any, for all declared ones.
    QueueSurvey(const AdminTarget& target, std::span<const cluster::QueueRecord> queues,
                Shards shards);

    void describe(const cluster::QueueRecord& record, v1::DeclaredQueue& out) const;
    [[nodiscard]] const v1::WaitingPart::Group& group(const std::string& name) const;
    [[nodiscard]] const google::protobuf::RepeatedPtrField<v1::MissingPart>& missing() const {
        return missing_;
    }
    [[nodiscard]] std::vector<ShardId> parts_with_messages(const std::string& group) const;
    // Returns the queue of that stored name which shards still hold, with its name and filter.
    [[nodiscard]] std::optional<cluster::QueueRecord> undefined(const std::string& name) const;
    // For each shard that holds a backlog of the group, the number of its next message.
    [[nodiscard]] std::map<ShardId, uint64_t> backlog_ends(const std::string& group) const;
    [[nodiscard]] grpc::Status check_complete() const;
    // These two refuse what would take an `$queue/` group's members from it, and what would delete
    // messages. Both refuse when a shard has not answered.
    [[nodiscard]] grpc::Status check_aliases(const cluster::QueueRecord& record) const;
    [[nodiscard]] grpc::Status check_empty(const cluster::QueueRecord& record) const;

  private:
    [[nodiscard]] std::vector<std::string> aliased_groups(const cluster::QueueRecord& record) const;
    void add(const v1::WaitingPart::Group& found);

    const AdminTarget& target_;
    std::map<std::string, v1::WaitingPart::Group> groups_;  // with the messages of their parts
    std::map<std::string, std::vector<ShardId>> filled_parts_;
    std::map<std::string, std::map<ShardId, uint64_t>> backlog_ends_;
    google::protobuf::RepeatedPtrField<v1::MissingPart> missing_;
};

}  // namespace quorate::broker
