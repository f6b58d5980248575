// What this node knows about a client and a topic: its connection, its session if the shard is led
// here, and what the ACL says. broker/admin/clients/delivery_verdict.h draws the conclusion.
//
// Thread: the inspector's. Loops and workers only copy a client's filters; they are compared here.
// Errors: InvalidArgument; Unavailable when a loop does not answer.
#pragma once

#include <string>

#include "broker/inspect/inspector.h"

namespace quorate::v1 {
class DeliveryExplainRequest;
}

namespace quorate::broker {

// A serialized DeliveryPart.
[[nodiscard]] Result<std::string> delivery_facts(const Inspector::Parts& parts,
                                                 const v1::DeliveryExplainRequest& request);

}  // namespace quorate::broker
