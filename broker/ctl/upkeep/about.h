// Verbs about the service itself: its methods, names and roles, and whether it lets this user in.
//
// Thread: main. Errors: a Refusal.
#pragma once

#include "broker/ctl/admin_client.h"

namespace quorate::ctl {

// `api call`
[[nodiscard]] Answer<ExitCode> call_method(AdminClient& client, const Request& request);
// `explain`; a server is asked for options alone.
[[nodiscard]] Answer<ExitCode> explain(AdminClient& client, const Request& request);
// `role show`
[[nodiscard]] Answer<ExitCode> show_role(AdminClient& client, const Request& request);
// `api list`
[[nodiscard]] ExitCode list_methods(const Request& request);
// `role list`
[[nodiscard]] ExitCode list_roles(const Request& request);
// `context test`: asks each of the servers.
[[nodiscard]] ExitCode test_servers(const Request& request);

}  // namespace quorate::ctl
