// Looks up a host name with a time limit. libpq's own lookup blocks and cannot be interrupted.
//
// Thread: any but a loop. Errors: Unavailable; they do not name the host.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "broker/connector/api/interrupt.h"
#include "proto/base/result.h"

namespace quorate::broker::connector::postgres {

// Numeric addresses, at least one.
[[nodiscard]] Result<std::vector<std::string>> resolve_host(const std::string& host,
                                                            const Interrupt& interrupt,
                                                            std::chrono::milliseconds limit);

}  // namespace quorate::broker::connector::postgres
