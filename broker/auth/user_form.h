// A user given as separate fields, and the entry of a password file that is made from them.
//
// Thread: any. Errors: InvalidArgument; a message never repeats a field.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker {

// Checks the fields without hashing. Returns the groups as they are stored: "a,b" for "a, b".
[[nodiscard]] Result<std::string> check_user_form(std::string_view name, std::string_view password,
                                                  std::string_view groups);

// Whether new_hash() takes it.
[[nodiscard]] bool is_hash_form(std::string_view form);

// `form`: "argon2id", "scram-sha-256", "scram-sha-512", or empty to choose as user_entry() does.
[[nodiscard]] std::string new_hash(std::string_view form, std::string_view existing,
                                   std::string_view password);

// The entry `existing` with another hash, and with its groups byte for byte.
[[nodiscard]] std::string with_hash(std::string_view existing, std::string_view hash);

// "HASH" or "HASH:group,group". `existing` is the user's entry, or empty. An empty password keeps
// its hash. A new one is hashed with Argon2id, or for SCRAM if the existing one is, since SCRAM
// logins would fail otherwise. Requires: a password or an entry; `groups` are checked.
[[nodiscard]] std::string user_entry(std::string_view existing, std::string_view password,
                                     std::string_view groups);

}  // namespace quorate::broker
