// Users as a kind of definition, and their import for `user put` and `user generate`. The text of a
// user is "HASH" or "HASH:group,group".
//
// Thread: main. Errors: a Refusal, with file and line if one is at fault.
#pragma once

#include "broker/ctl/definitions/kind.h"

namespace quorate::ctl {

// Adds the lines of a password file. `file` outlives them.
[[nodiscard]] Status read_user_lines(std::string_view bytes, std::string_view file,
                                     Definitions& users);

enum class ImportStep : uint8_t { Check, Store, CheckAndStore, CheckForApply };
// In batches, each of which is stored whole or not at all. The server's answer becomes their
// `change`, `before` and `new_password`.
[[nodiscard]] Outcome import_users(AdminClient& client, const Request& request,
                                   std::span<Definition> users, ImportStep step);

inline constexpr uint32_t kUsersPerPage = 2000;  // so that the longest fit into a reply

struct GeneratedSecret {
    std::string secret;  // 128 random bits
    std::string hash;
};
[[nodiscard]] GeneratedSecret generate_secret();

}  // namespace quorate::ctl
