// What the answer of an HTTP server says about who may be at fault.
//
// Pure.
#pragma once

#include "broker/connector/http/http_sender.h"
#include "broker/connector/http/http_settings.h"
#include "broker/connector/sink/write_result.h"

namespace quorate::broker::connector {

// Requires: `status` is not 2xx. No status is surely a message's fault, since a wrong set-up can
// give each of them to every request.
[[nodiscard]] WriteResult::Kind kind_of_status(const HttpSinkSettings& settings, long status);
// The same for a complete response, whose headers and body may tell of a passing state.
[[nodiscard]] WriteResult::Kind kind_of_response(const HttpSinkSettings& settings,
                                                 const HttpResponse& response);

}  // namespace quorate::broker::connector
