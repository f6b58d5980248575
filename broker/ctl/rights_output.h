// How commands tell what a change does to rights. They write to standard error, so that it suits
// every form of output.
//
// Thread: main. Errors: none.
#pragma once

#include <string>

#include "broker/ctl/output.h"
#include "broker/ctl/request.h"

namespace quorate::v1 {
class AclReply;
}

namespace quorate::ctl {

// Each line begins with "opens: ", which scripts may rely on. --quiet does not hide them.
void tell_opened(const std::string& what);
void tell_opens(const auto& opens) {
    for (const std::string& each : opens)
        tell_opened(each);
}
// What the mark `open` opens.
[[nodiscard]] std::string opened_tenant(const std::string& name);
// The connected clients that would gain or lose rights, from the reply to a dry run. `in_output`:
// the command's JSON or YAML has them, so they are only counted here in those forms.
void tell_changed_rights(const Request& request, const v1::AclReply& reply, bool in_output = true);
// The same as a list for -o json.
[[nodiscard]] Json changed_rights_json(const v1::AclReply& reply);

}  // namespace quorate::ctl
