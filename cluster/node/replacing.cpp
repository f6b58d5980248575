#include "cluster/node/replacing.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "cluster/node/names.h"

namespace quorate::cluster {

std::string replacing_text(const MetaState& meta, NodeId self,
                           const LeaderlessFor& leaderless_for) {
    constexpr std::size_t kNamedMax = 8;
    const std::vector<GroupId> groups = awaited_groups(meta, self, leaderless_for);
    if (groups.empty()) return "";
    std::string out = "replacing a lost node: still copying ";
    for (std::size_t i = 0; i < std::min(groups.size(), kNamedMax); ++i)
        out += (i == 0 ? "" : ", ") + group_display_name(groups[i]);
    if (groups.size() > kNamedMax) out += fmt::format(" and {} more", groups.size() - kNamedMax);
    return out;
}

}  // namespace quorate::cluster
