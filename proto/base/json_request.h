// Checks the JSON form of an admin request for what Protobuf's reader would accept with a guess.
//
// Thread: any; a pure function. Errors: InvalidArgument, which names a field and never a value.
#pragma once

#include <string_view>

#include "proto/base/result.h"

namespace quorate {

// Refuses a field that is given twice, also as `dry_run` and `dryRun`, and `null` for a field that
// the request would erase. `type` is the full name of the message. Malformed JSON passes, because
// its reader reports that.
[[nodiscard]] Status check_json_request(std::string_view type, std::string_view text);

}  // namespace quorate
