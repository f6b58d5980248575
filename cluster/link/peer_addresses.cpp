#include "cluster/link/peer_addresses.h"

#include <algorithm>

namespace quorate::link {

bool PeerAddresses::add_hint(const std::string& address) {
    const std::vector<std::string> before = candidates();
    std::erase(hints_, address);
    hints_.insert(hints_.begin(), address);
    if (hints_.size() > kHintsMax) hints_.pop_back();
    return candidates() != before;
}

std::vector<std::string> PeerAddresses::candidates() const {
    std::vector<std::string> out = hints_;
    for (const std::string& address : resolved_) {
        if (std::ranges::find(out, address) == out.end()) out.push_back(address);
    }
    return out;
}

}  // namespace quorate::link
