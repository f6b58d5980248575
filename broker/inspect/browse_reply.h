// What a driver has browsed, as the reply of Connectors.ConnectorBrowse.
//
// Pure. Errors: none; a text of the far side may be any bytes. Bounded: kBrowseReplyBytesMax.
#pragma once

#include <cstddef>

#include "broker/connector/api/listing.h"

namespace quorate::v1 {
class ConnectorBrowseReply;
}

namespace quorate::broker {

// Escapes can make a reply larger than its listing. Links and gRPC clients take 4 MiB.
inline constexpr std::size_t kBrowseReplyBytesMax = std::size_t{3584} << 10U;

// Sets `entries` and `incomplete`.
void fill_browse_reply(const connector::Listing& listing, v1::ConnectorBrowseReply& reply);

}  // namespace quorate::broker
