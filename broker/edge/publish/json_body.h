// The JSON bodies of POST /v1/publish.
//
// Thread: any; pure functions. Memory: no tree is built, so about the size of the text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/edge/publish/request.h"

namespace quorate::broker::publish {

struct JsonBody {
    Decoded decoded;
    bool list = false;
};

[[nodiscard]] JsonBody read_json_body(std::string_view text);

[[nodiscard]] std::string outcome_json(const Outcome& outcome);
[[nodiscard]] std::string outcomes_json(const std::vector<Outcome>& outcomes);

}  // namespace quorate::broker::publish
