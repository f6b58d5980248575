// How the verbs of this folder print a reply.
//
// Thread: main. Errors: Partial for a reply that lacks nodes, which are named on standard error.
#pragma once

#include "broker/ctl/admin_client.h"
#include "broker/ctl/output.h"

namespace quorate::ctl {

// To standard output, at once. False: nobody reads it.
bool print(const std::string& text);
// To standard error.
void remark(const std::string& text);
[[nodiscard]] ExitCode tell_missing(const google::protobuf::Message& reply);
// With `rows` for people.
[[nodiscard]] ExitCode tell(const Request& request, const google::protobuf::Message& reply,
                            Rows rows);
// The entries of its first field, for people with these of their fields.
[[nodiscard]] ExitCode tell_list(const Request& request, const google::protobuf::Message& reply,
                                 const std::vector<std::string>& columns);

}  // namespace quorate::ctl
