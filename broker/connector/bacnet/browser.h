// `connector browse`: the devices of a definition, and their objects.
//
// Thread: any but a loop. It blocks until the listing is whole or full, or its time is up.
#pragma once

#include "broker/connector/bacnet/site.h"

namespace quorate::broker::connector::bacnet {

// See Driver::browse. An address is DEVICE or DEVICE/OBJECT.
[[nodiscard]] Status browse_site(const Site& site, const BrowseContext& context, Listing& listing);

}  // namespace quorate::broker::connector::bacnet
