#include "broker/admin/admin_gate.h"

#include <grpcpp/server_context.h>

#include "broker/admin/method_table.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kLoggedBytesMax = 512;

}  // namespace

grpc::Status AdminGate::may_look(const grpc::ServerContext& context) const {
    std::string who;
    grpc::Status status = access_.admit(context, calls_.method_of(context).role, who);
    if (!status.ok() && audit_) {
        audit_({who, peer_of(context), "look", "", status.error_message(), "", "", false});
    }
    return status;
}

AdminTokens::Holder AdminGate::caller(const grpc::ServerContext& context) const {
    const AdminLogin login = access_.log_in(context);
    return {login.who, login.role};
}

grpc::Status AdminGate::perform(const AdminCall& call, const std::string& on,
                                const std::function<grpc::Status()>& act,
                                const AdminChange& change) const {
    const grpc::ServerContext& context = call.context;
    const AdminMethod& method = calls_.method_of(context);
    // Nobody may take a dry run for the deed.
    const std::string what =
        std::string(method.act) + call.detail + (call.dry_run ? " (dry run)" : "");
    std::string who;
    grpc::Status status = access_.admit(context, call.role.value_or(method.role), who);
    const bool admitted = status.ok();
    if (admitted) status = act();
    const std::string answer = status.ok() ? "done" : without_url_paths(status.error_message());
    note({who, peer_of(context), what, on, answer, change.before, change.after, admitted});
    return status;
}

void AdminGate::note(const AdminAct& act) const {
    log_.info({"admin_request", "admin request handled"},
              {{"who", act.who},
               {"peer", act.peer},
               {"act", act.act},
               {"on", act.on.substr(0, kLoggedBytesMax)},
               {"answer", act.answer}});
    if (audit_) audit_(act);
}

std::string AdminGate::peer_of(const grpc::ServerContext& context) const {
    return access_.browser_of(context).value_or(context.peer());
}

}  // namespace quorate::broker
