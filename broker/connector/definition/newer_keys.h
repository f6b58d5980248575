// The keys and values that a node below feature level 11 cannot read. Such a node would not run the
// connector although placement chooses it. Private to this folder.
//
// Pure. Thread: any.
#pragma once

#include <string>

#include "broker/connector/definition/element.h"

namespace quorate::broker::connector {

// The first one of the definition, for a message; empty: it has none.
[[nodiscard]] std::string level11_key(const Element& connector);

}  // namespace quorate::broker::connector
