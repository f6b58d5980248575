// The mutants of a backlog run: they change a reader's receipts to what a faulty server would have
// sent.
//
// *Thread*: functions of values.
#pragma once

#include <vector>

#include "tests/sim/whole/checkers/account.h"

namespace quorate::sim::whole {

void falsify_live(BacklogMistake mistake, const Journal& journal, const Account& account,
                  std::vector<Receipt>& receipts);
void falsify_replay(BacklogMistake mistake, std::vector<Receipt>& receipts);

}  // namespace quorate::sim::whole
