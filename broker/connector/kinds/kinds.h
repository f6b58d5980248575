// The kinds of connector, including those that this build lacks.
#pragma once

#include <span>

#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector {

[[nodiscard]] std::span<const Kind> all_kinds();

}  // namespace quorate::broker::connector
