#include "tests/sim/whole/backlog/mistakes.h"

#include <algorithm>

namespace quorate::sim::whole {

void falsify_live(BacklogMistake mistake, const Journal& journal, const Account& account,
                  std::vector<Receipt>& receipts) {
    using enum BacklogMistake;
    if (mistake == None || receipts.empty()) return;
    if (mistake == GroupLosesOne && account.shared()) receipts.erase(receipts.begin());
    if (mistake == GroupRepeatsOne && account.shared()) receipts.push_back(receipts.front());
    if (mistake == StuckReaderStopsAll && account.stuck_slots() > 0) receipts.clear();
    if (mistake == Reordered) std::reverse(receipts.begin(), receipts.end());
    if (mistake == WillsLost)
        std::erase_if(receipts, [&](const Receipt& each) { return journal[each.message].will; });
}

void falsify_replay(BacklogMistake mistake, std::vector<Receipt>& receipts) {
    using enum BacklogMistake;
    if (receipts.empty()) return;
    if (mistake == LiveBeforeReplay) std::swap(receipts.front(), receipts.back());
    if (mistake == ReplaySkipsOne) receipts.erase(receipts.begin());
    if (mistake == ReplayedAndLive) {
        receipts.push_back(receipts.front());
        receipts.back().retained = false;
    }
}

}  // namespace quorate::sim::whole
