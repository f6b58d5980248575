#include "broker/admin/admin_call.h"

#include <grpcpp/server_context.h>

#include "broker/admin/admin_gate.h"
#include "proto/base/assert.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

// A synchronous gRPC method keeps its thread from its start until its status is sent.
thread_local AdminCall* current_admin_call = nullptr;

// Nobody may take a dry run for the deed.
std::string logged_act(std::string_view act, bool dry_run) {
    return std::string(act) + (dry_run ? " (dry run)" : "");
}

}  // namespace

AdminCall::AdminCall(const AdminGate& gate, const grpc::ServerContext& context,
                     const AdminMethod& method)
    : role(method.role),
      noted(!method.act.empty()),
      gate_(gate),
      context_(context),
      method_(method) {
    current_admin_call = this;
}

AdminCall::~AdminCall() {
    current_admin_call = nullptr;
}

AdminCall& AdminCall::of(const grpc::ServerContext& context) {
    if (current_admin_call == nullptr || &current_admin_call->context_ != &context)
        QUORATE_FATAL("an admin method runs without the gate");
    return *current_admin_call;
}

AdminCall* AdminCall::current() {
    return current_admin_call;
}

bool AdminCall::from_console() const {
    return gate_.access().browser_of(context_).has_value();
}

grpc::Status AdminCall::admit() {
    const bool again = caller_.accepted();
    const AdminLogin login = gate_.access().log_in(context_);
    if (!again) caller_ = login;
    grpc::Status status = check_role(login, role);
    if (status.ok()) return status;
    if (noted && !again) {
        note(status, false);
    } else {
        gate_.audit({login.who, peer(), "look", "", status.error_message(), "", "", false});
    }
    return status;
}

void AdminCall::note(const grpc::Status& answer) {
    if (noted) note(answer, true);
}

void AdminCall::note(const grpc::Status& answer, bool admitted) {
    noted = false;
    gate_.note({caller_.who, peer(), logged_act(std::string(method_.act) + detail, dry_run), on,
                answer.ok() ? "done" : without_url_paths(answer.error_message()), change.before,
                change.after, admitted});
}

void AdminCall::note_part(std::string_view act, std::string_view subject,
                          const AdminChange& part) const {
    gate_.note(
        {caller_.who, peer(), logged_act(act, dry_run), subject, "done", part.before, part.after});
}

std::string AdminCall::peer() const {
    return gate_.access().browser_of(context_).value_or(context_.peer());
}

}  // namespace quorate::broker
