// What `connector put` and `apply` share: the text of a request's files, and the wait until a
// change of connectors is in force.
//
// Thread: gRPC's. Errors: statuses for operators.
#pragma once

#include <string>
#include <vector>

#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/inspect.pb.h>

#include "broker/admin/admin_target.h"
#include "broker/admin/node_asker.h"
#include "broker/admin/services/change_wait.h"

namespace quorate::broker {

[[nodiscard]] grpc::Status connector_refusal(Error error);
// `defined`: by the texts of the request.
[[nodiscard]] Result<IfRevisions> conditions_of(const v1::ConnectorPutRequest& request,
                                                const std::vector<ConnectorEntry>& defined);
[[nodiscard]] std::string source_name(const std::string& file);
[[nodiscard]] Result<std::string> joined_text(const ConnectorTarget& store,
                                              const v1::ConnectorPutRequest& request);

class ConnectorWait {
  public:
    struct Reports {
        v1::ConnectorStatusPart status;
        bool complete = false;  // every running node has answered
    };
    struct Awaited {
        ConnectorEntry entry;
        uint64_t revision = 0;
        bool must_run = true;  // false: it is also in force if no node may run it
    };

    explicit ConnectorWait(const AdminTarget& target) : target_(target), nodes_(target.nodes) {}

    // An empty name stands for all.
    [[nodiscard]] Reports gather(const std::string& name) const;
    // An error also carries the warnings of `reply`.
    [[nodiscard]] grpc::Status await_in_force(ChangeWait wait, std::vector<Awaited> open,
                                              const v1::ConnectorChangeReply& reply) const;

  private:
    // DEADLINE_EXCEEDED: not yet.
    [[nodiscard]] grpc::Status check_in_force(const Awaited& awaited,
                                              const v1::ConnectorStatusPart& status) const;

    const AdminTarget& target_;
    const NodeAsker nodes_;
};

}  // namespace quorate::broker
