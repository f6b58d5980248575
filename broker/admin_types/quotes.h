// A connector's error without what it may quote of a message: for the log, the overview, and the
// roles that may not see payloads. It works on the text, since dead letters have nothing else.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>
#include <string_view>

namespace quorate::broker {

// Of the cause for which a message was rejected, only the far side's code.
[[nodiscard]] std::string cause_without_quotes(std::string_view cause);
// Of a connector's last error. Failures of the connection stay, but for the paths of URLs.
[[nodiscard]] std::string error_without_quotes(std::string_view whole);

}  // namespace quorate::broker
