#include "broker/history/history_directory.h"

#include <algorithm>

namespace quorate::broker {

bool HistoryReaders::include(std::string_view user, std::span<const std::string> of_groups) const {
    if (anyone) return true;
    if (user.empty()) return false;
    return std::ranges::find(users, user) != users.end() ||
           std::ranges::find_first_of(groups, of_groups) != groups.end();
}

}  // namespace quorate::broker
