// One call of ApplySwitch. It halts the connectors that must not meet the new rights, switches the
// stage, and starts the new connectors. Whatever it leaves undone ends by itself: a stage is
// dropped, a hold expires, and any node removes a pruned connector.
//
// Thread: the call's. It does not stop when the caller leaves, but only waits no longer.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <quorate/v1/apply.pb.h>

#include "broker/admin/admin_call.h"
#include "broker/admin/services/connector_wait.h"

namespace quorate::broker {

class SwitchCall {
  public:
    struct Parts {
        const AdminTarget& target;
        const Log& log;
        const grpc::ServerContext& context;
    };

    // An entry of the audit log.
    struct Act {
        std::string act;
        std::string on;
        std::string before;
        std::string after;
    };

    SwitchCall(const Parts& parts, const v1::ApplySwitchRequest& request, v1::ApplyReply& reply)
        : parts_(parts), request_(request), reply_(reply) {}

    [[nodiscard]] grpc::Status run(AdminChange& audited);

  private:
    [[nodiscard]] grpc::Status read_stage();
    [[nodiscard]] grpc::Status prepare_connectors();
    [[nodiscard]] grpc::Status rehearse(const std::vector<cluster::RecordChange>& of_connectors);
    [[nodiscard]] RulesChanges staged_lists() const;
    [[nodiscard]] grpc::Status check_pruned() const;
    [[nodiscard]] grpc::Status switch_all(AdminChange& audited);
    [[nodiscard]] grpc::Status start_connectors();
    [[nodiscard]] std::vector<Act> describe(AdminChange& sum) const;

    const Parts parts_;
    const v1::ApplySwitchRequest& request_;
    v1::ApplyReply& reply_;
    const ConnectorWait waits_{parts_.target};
    cluster::BrokerRecords before_;
    cluster::Staging staging_;  // that has the stage
    // Both are without the connectors, and point into staging_. The second has what changes a text.
    std::vector<cluster::RecordChange> staged_;
    std::vector<cluster::RecordChange> changes_;
    bool whole_ = true;       // false: another node has a part of this dry run
    IfRevisions conditions_;  // of connectors
    std::unique_ptr<ConnectorSwitch> connectors_;
    std::vector<ConnectorSwitch::Entry> planned_;
    std::vector<ConnectorEntry> definitions_;
};

}  // namespace quorate::broker
