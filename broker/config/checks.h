// The rules between options, which no row of its own can state.
//
// Thread: any; a pure function.
#pragma once

#include <string>
#include <vector>

#include "broker/config/config.h"

namespace quorate::broker {

struct ConfigProblem {
    std::string option;  // empty: `expected` names its own place
    std::string expected;
    std::string because{};  // the option it conflicts with, when that may be the one that was set
    bool warning = false;   // it is reported, and the configuration is used all the same
};

// The methods whose options are set, in `auth` or on the listener, in their default order.
[[nodiscard]] std::vector<AuthMethodOption> configured_methods(const AuthConfig& auth,
                                                               const ListenerAuth& own);

// Only warnings, if anything, when the configuration can be used.
[[nodiscard]] std::vector<ConfigProblem> check_rules(const Config& config);

}  // namespace quorate::broker
