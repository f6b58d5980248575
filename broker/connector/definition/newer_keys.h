// The keys and values that a node of an earlier feature level cannot read. Such a node would not
// run the connector although placement chooses it. Private to this folder.
//
// Pure. Thread: any.
#pragma once

#include "broker/connector/definition/element.h"

namespace quorate::broker::connector {

// The first one of the highest level. Requires: the definition has been read.
[[nodiscard]] NewerKey newest_key(const Element& connector);

}  // namespace quorate::broker::connector
