// The methods of the service Admin that concern the cluster's users.
//
// Thread: gRPC's. Owner: the AdminServer. Errors: as in admin.proto.
#pragma once

#include "broker/admin/admin_call.h"
#include "broker/admin/admin_target.h"

namespace quorate::v1 {
class UserForgetReply;
class UserForgetRequest;
class UserImportReply;
class UserImportRequest;
class User;
class UserShowRequest;
class UserListReply;
class UserListRequest;
class UserPutRequest;
class UserRemoveRequest;
class UserReply;
class UserSetPasswordRequest;
}  // namespace quorate::v1

namespace quorate::broker {

// Adds the lines and removals of the request to `batch.orders`.
[[nodiscard]] grpc::Status read_orders(const v1::UserImportRequest& request, UserBatch& batch);

class UserCalls {
  public:
    explicit UserCalls(const AdminTarget& target) : target_(target) {}

    [[nodiscard]] grpc::Status list(const v1::UserListRequest& request,
                                    v1::UserListReply& reply) const;
    [[nodiscard]] grpc::Status show(const v1::UserShowRequest& request, v1::User& reply) const;
    [[nodiscard]] grpc::Status put(const v1::UserPutRequest& request, AdminChange& audited,
                                   v1::UserReply& reply) const;
    // Adds what a put that has succeeded opens. `before` are the records as they were.
    void name_opened(const v1::UserPutRequest& request,
                     const std::shared_ptr<const cluster::MetaUsers>& before,
                     v1::UserReply& reply) const;
    [[nodiscard]] grpc::Status set_password(const grpc::ServerContext& context,
                                            const v1::UserSetPasswordRequest& request,
                                            v1::UserReply& reply) const;
    [[nodiscard]] grpc::Status remove(const grpc::ServerContext& context,
                                      const v1::UserRemoveRequest& request,
                                      v1::UserReply& reply) const;
    [[nodiscard]] grpc::Status list_removed(const v1::UserListRequest& request,
                                            v1::UserListReply& reply) const;
    [[nodiscard]] grpc::Status forget(const grpc::ServerContext& context,
                                      const v1::UserForgetRequest& request,
                                      v1::UserForgetReply& reply) const;
    [[nodiscard]] grpc::Status import_users(const grpc::ServerContext& context,
                                            const v1::UserImportRequest& request,
                                            v1::UserImportReply& reply) const;

  private:
    [[nodiscard]] std::string user_now(const std::string& name) const;
    [[nodiscard]] grpc::Status change(UserBatch& batch) const;
    [[nodiscard]] grpc::Status put_user_form(const v1::UserPutRequest& request,
                                             AdminChange& audited, v1::UserReply& reply) const;

    const AdminTarget& target_;
};

}  // namespace quorate::broker
