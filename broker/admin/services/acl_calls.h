// The methods of the service Admin that concern the cluster's ACL lists.
//
// Thread: gRPC's. Owner: the AdminServer. Errors: as in admin.proto.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class AclApplyRequest;
class AclContext;
class AclGetReply;
class AclGetRequest;
class AclListReply;
class AclListRequest;
class AclPutRequest;
class AclRemoveRequest;
class AclReply;
class AclTestReply;
class AclTestRequest;
class RulesTrialQuestion;
}  // namespace quorate::v1

namespace quorate::broker {

class AclCalls {
  public:
    AclCalls(const AdminTarget& target, const Log& log) : target_(target), log_(log) {}

    [[nodiscard]] grpc::Status list(const v1::AclListRequest& /*request*/,
                                    v1::AclListReply& reply) const;
    [[nodiscard]] grpc::Status get(const v1::AclGetRequest& request, v1::AclGetReply& reply) const;
    [[nodiscard]] grpc::Status put(const grpc::ServerContext& context,
                                   const v1::AclPutRequest& request, v1::AclReply& reply) const;
    [[nodiscard]] grpc::Status remove(const grpc::ServerContext& context,
                                      const v1::AclRemoveRequest& request,
                                      v1::AclReply& reply) const;
    [[nodiscard]] grpc::Status apply(const grpc::ServerContext& context,
                                     const v1::AclApplyRequest& request, v1::AclReply& reply) const;
    [[nodiscard]] grpc::Status test(const v1::AclTestRequest& request,
                                    v1::AclTestReply& reply) const;

  private:
    struct Wanted {
        IfRevisions if_revisions;
        RulesChanges lists{};
        std::map<std::string, std::string> tenants{};  // by list; see named_tenants()
    };

    [[nodiscard]] std::string rules_now(const std::string& name) const;
    // Adds the list as it is to be stored. `context` is null unless the request is an apply.
    [[nodiscard]] grpc::Status check(const std::string& name, const std::string& text,
                                     const v1::AclContext* context, Wanted& wanted,
                                     v1::AclReply& reply) const;
    // Adds the lists that the request changes.
    [[nodiscard]] grpc::Status check(const v1::AclApplyRequest& request, Wanted& wanted,
                                     v1::AclReply& reply) const;
    void check_joined(const RulesChanges& changes, v1::AclReply& reply) const;
    // In these two, `trial.rights()` says that it is a dry run. The first opens a cluster that has
    // stayed closed without a list.
    [[nodiscard]] grpc::Status reopen(const v1::RulesTrialQuestion& trial,
                                      v1::AclReply& reply) const;
    [[nodiscard]] grpc::Status change(const Wanted& wanted, const v1::RulesTrialQuestion& trial,
                                      v1::AclReply& reply) const;
    [[nodiscard]] grpc::Status write(const Wanted& wanted, const v1::RulesTrialQuestion& trial,
                                     v1::AclReply& reply) const;

    const AdminTarget& target_;
    const Log log_;
};

}  // namespace quorate::broker
