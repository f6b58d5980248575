// Many users at once, for `user put`, `user generate` and `apply`.
//
// Thread: main. Errors: a Refusal, with file and line if one is at fault.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/ctl/admin_client.h"
#include "proto/base/result.h"

namespace quorate::ctl {

struct ImportedUser {
    std::string name;
    std::optional<std::string> entry{};  // "HASH" or "HASH:group,group"; none: it is removed
    std::string_view file{};             // outlives it
    uint32_t line = 0;
    // What the server has answered: see UserImportReply.
    std::string change{};
    std::string groups_before{};
    bool new_password = false;
};

// Adds the lines of a password file. `file` outlives them.
[[nodiscard]] Status read_user_lines(std::string_view bytes, std::string_view file,
                                     std::vector<ImportedUser>& users);

enum class ImportStep : uint8_t { Check, Store, CheckAndStore, CheckForApply };
// In batches, each of which is stored whole or not at all.
[[nodiscard]] std::optional<Refusal> import_users(AdminClient& client, const Request& request,
                                                  std::vector<ImportedUser>& users,
                                                  ImportStep step);

inline constexpr uint32_t kUsersPerPage = 2000;  // so that the longest fit into a reply

struct GeneratedSecret {
    std::string secret;  // 128 random bits
    std::string hash;
};
[[nodiscard]] GeneratedSecret generate_secret();

}  // namespace quorate::ctl
