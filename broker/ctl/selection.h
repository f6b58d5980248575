// The flags --topic, --since and --until, which select jobs and dead letters.
//
// Thread: main. Errors: a Refusal.
#pragma once

#include "broker/ctl/admin_client.h"
#include "broker/ctl/command.h"

namespace quorate::v1 {
class MessageSelection;
}

namespace quorate::ctl {

// Puts the flags between `first` and `last`. `since` is the help of --since.
[[nodiscard]] std::vector<Flag> around_selection(Request& to, const char* since,
                                                 std::vector<Flag> first,
                                                 const std::vector<Flag>& last);
// Copies `request.only`. An older server would ignore a selection and take all messages, so it
// refuses one unless the cluster knows them.
[[nodiscard]] std::optional<Refusal> send_selection(AdminClient& client, const Request& request,
                                                    v1::MessageSelection& out);
[[nodiscard]] std::optional<Refusal> check_selecting_server(AdminClient& client);

}  // namespace quorate::ctl
