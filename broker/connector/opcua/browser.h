// Walks a server's objects and variables for `connector browse`.
//
// Pure apart from its BrowseSource. Bounded: by the listing, and by the constants of browser.cpp.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/connector/api/listing.h"
#include "broker/connector/opcua/services.h"

namespace quorate::broker::connector::opcua {

class BrowseSource {
  public:
    virtual ~BrowseSource() = default;

    // Waits for the reply. A bad status of the whole request is an error.
    [[nodiscard]] virtual Result<Reply> call(Request request) = 0;
    // False: it has cut the listing short.
    [[nodiscard]] virtual bool can_go_on() = 0;
    [[nodiscard]] virtual const ServerFacts& facts() const = 0;
};

// Without `from` it starts at Objects, and does not enter the standard's own nodes there. `depth` 0
// means all levels.
[[nodiscard]] Status browse_server(BrowseSource& source, const std::optional<NodeAddress>& from,
                                   uint32_t depth, Listing& listing);

}  // namespace quorate::broker::connector::opcua
