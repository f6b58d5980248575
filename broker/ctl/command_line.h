// quoratectl's command line: what is asked, of whom, and how the answer is shown.
//
// Thread: main, once. Errors: a wrong command line exits with 2 and says why.
// Spec: interfaces (quoratectl); operations §2.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "broker/ctl/contexts.h"
#include "broker/ctl/request.h"

namespace quorate::ctl {

struct ExitNow {
    ExitCode code = ExitCode::Ok;
    std::string out;
    std::string err;
};

// `arguments` without the program's name. What they leave open comes from QUORATECTL_SERVER and the
// like, then from the context that is chosen or current.
[[nodiscard]] std::variant<Request, ExitNow> parse_command_line(
    const std::vector<std::string>& arguments, const std::string& version,
    const Contexts& contexts = {});

}  // namespace quorate::ctl
