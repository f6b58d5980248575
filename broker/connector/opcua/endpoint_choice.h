// Picks the endpoint and the login that a definition asks for. Anyone on the path can forge the
// list, so nothing in it may lower the security.
//
// Pure. Errors: say what the server offers.
#pragma once

#include <string>
#include <vector>

#include "broker/connector/opcua/server_settings.h"

namespace quorate::broker::connector::opcua {

struct EndpointChoice {
    std::string certificate{};  // of the server, as in Endpoint
    std::string token_id{};
    Policy token_policy = Policy::None;  // which encrypts the password
};

[[nodiscard]] std::string policy_uri(Policy policy);
[[nodiscard]] Result<EndpointChoice> choose_endpoint(const ServerSettings& settings,
                                                     const std::vector<Endpoint>& endpoints);

}  // namespace quorate::broker::connector::opcua
