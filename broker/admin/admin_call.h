// An admin call as its method sees it: who has made it, and what the logs will say about it.
//
// The gate has checked the caller's role before the method runs. It writes the log and the audit
// log when the method has returned, before the caller gets the answer.
//
// Thread: the one of gRPC's that runs the method. Owner: the AdminGate, for the length of the call.
#pragma once

#include <concepts>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/admin/admin_access.h"
#include "broker/admin/method_table.h"

namespace grpc {
class Service;
}

namespace quorate::broker {

class AdminGate;

// What an act changes, for the audit log.
struct AdminChange {
    std::string before{};
    std::string after{};
};

class AdminCall {
  public:
    AdminCall(const AdminGate& gate, const grpc::ServerContext& context, const AdminMethod& method);
    ~AdminCall();
    AdminCall(const AdminCall&) = delete;
    AdminCall& operator=(const AdminCall&) = delete;

    // Requires: this thread runs the method of that call.
    [[nodiscard]] static AdminCall& of(const grpc::ServerContext& context);
    // Null: this thread runs no method.
    [[nodiscard]] static AdminCall* current();

    [[nodiscard]] const AdminMethod& method() const { return method_; }
    [[nodiscard]] const AdminLogin& caller() const { return caller_; }
    [[nodiscard]] bool from_console() const;

    // Checks the caller's role, and notes a refusal. A long stream repeats it, because a token may
    // expire or be revoked.
    [[nodiscard]] grpc::Status admit();
    // Notes the call now, if it is `noted`, and not again when the method returns.
    void note(const grpc::Status& answer);
    // Notes one of several things that the call has done. `act` is the whole name.
    void note_part(std::string_view act, std::string_view subject, const AdminChange& part) const;

    // The row and describe_request() set these. The method may change all but the role.
    AdminRole role;
    bool noted;          // in the log and the audit log
    std::string detail;  // follows the name of the act
    bool dry_run = false;
    std::string on;
    AdminChange change;

  private:
    [[nodiscard]] std::string peer() const;
    void note(const grpc::Status& answer, bool admitted);

    const AdminGate& gate_;
    const grpc::ServerContext& context_;
    const AdminMethod& method_;
    AdminLogin caller_;
};

// The methods of a service, which only AdminGate::offer() makes callable.
struct AdminService {
    std::string name;  // with its package
    std::unique_ptr<grpc::Service> methods;
};

// `Api` is the generated class, such as v1::Nodes.
template <typename Api, std::derived_from<typename Api::Service> Methods, typename... Args>
[[nodiscard]] AdminService make_admin_service(Args&&... args) {
    return {Api::service_full_name(), std::make_unique<Methods>(std::forward<Args>(args)...)};
}

}  // namespace quorate::broker
