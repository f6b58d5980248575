// A line of a password file as people write it, for the broker and for `quoratectl user put`.
//
// Thread: any; pure functions. Errors: none; the hash and the groups are not checked here.
#pragma once

#include <optional>
#include <string>

#include "proto/base/text_file.h"

namespace quorate {

inline constexpr std::size_t kPasswordFileBytesMax = 256U << 20U;

struct UserLine {
    // As written. Spaces around it belong to it, since MQTT allows them; tabs, and the spaces next
    // to them, do not.
    std::string name;
    // "HASH" or "HASH:group,group", without blanks and without a trailing comment.
    std::string entry;
};

// Nothing when the line has no colon.
[[nodiscard]] std::optional<UserLine> split_user_line(const TextLine& line);

}  // namespace quorate
