// From the server's values to samples, and from commands to the server's types.
//
// Pure. Errors: a cause for operators.
#pragma once

#include <string>

#include "broker/connector/gateway/payloads.h"
#include "broker/connector/opcua/services.h"

namespace quorate::broker::connector::opcua {

[[nodiscard]] gateway::Sample sample_of(DataValue data, Milliseconds wall);
[[nodiscard]] gateway::Sample bad_sample(std::string cause, Milliseconds wall);
// No monitored item can report on such a node.
[[nodiscard]] bool is_gone(const StatusCode& status);

// Other, unless it is the node ID of a type that can be written.
[[nodiscard]] Builtin builtin_of(const NodeId& data_type);

// What does not depend on the node's type: a point with a limit takes only numbers.
[[nodiscard]] Status check_command(const gateway::WriteLimits& limits, const PointValue& value);
struct Converted {
    PointValue sent;   // see Write
    PointValue shown;  // as a reading would have it
};
[[nodiscard]] Result<Converted> convert(const PointValue& value, Builtin type,
                                        const gateway::WriteLimits& limits);
// Failed only if the status says that the value has not changed, since such a command can be
// redriven.
[[nodiscard]] gateway::Outcome outcome_of(const StatusCode& status);

}  // namespace quorate::broker::connector::opcua
