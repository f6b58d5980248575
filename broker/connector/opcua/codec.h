// Between the values of services.h and the structures of open62541.
//
// Thread: any. Bounded: a value has at most kValueBytesMax as JSON.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "broker/connector/opcua/services.h"

struct UA_DataType;

namespace quorate::broker::connector::opcua {

inline constexpr std::size_t kValueBytesMax = std::size_t{64} << 10U;

[[nodiscard]] StatusCode status_code(uint32_t bits);

// `request` borrows from the Request, and lasts for the call.
using Submit =
    std::function<void(void* request, const UA_DataType& type, const UA_DataType& response_type)>;
void encode_request(const Request& request, const Submit& submit);
// `response` has the type that encode_request() has named. A wrong number of results gives a bad
// status.
[[nodiscard]] Reply decode_response(const Request& request, const void* response);

}  // namespace quorate::broker::connector::opcua
