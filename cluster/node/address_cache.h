// The file `peers` of the data directory holds the numeric address at which each member was last
// reached. A node that restarts tries that address first, because DNS may still give those from
// before a rolling restart. A node that has lost `meta` uses the file to find its cluster.
//
// One line per member: `NODE HOST:PORT`. The file is a hint only: it is not synced, and lines that
// cannot be read are skipped.
//
// Thread: one at a time. Owner: NodeControl.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/link/link.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

using CachedAddresses = std::map<NodeId, std::string>;

[[nodiscard]] CachedAddresses parse_address_cache(std::string_view text);
[[nodiscard]] std::string format_address_cache(const CachedAddresses& addresses);

class AddressCache {
  public:
    // Reads the file, if there is one.
    explicit AddressCache(const std::string& data_dir);

    [[nodiscard]] const CachedAddresses& addresses() const { return addresses_; }
    // Sets Member::last_address.
    void fill_in(std::vector<link::Member>& members) const;
    // Writes the file if an address has changed. A member whose link is down keeps its old address.
    [[nodiscard]] Status update(const std::vector<link::LinkState>& links);

  private:
    std::string path_;
    CachedAddresses addresses_;  // the contents of the file
};

}  // namespace quorate::cluster
