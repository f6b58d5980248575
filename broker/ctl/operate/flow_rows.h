// Queue limits, drops, pacing and time away as rows and columns for people (G11).
//
// Pure. Thread: any. Errors: none.
#pragma once

#include "broker/ctl/output.h"

namespace quorate::v1 {
class Client;
}

namespace quorate::ctl {

// Of `client show`. What an older node does not report is left out.
void add_flow_rows(const v1::Client& client, Rows& out);
// Gives the flow control columns of a table short titles, and units in their cells.
void make_readable(Rows& table);

}  // namespace quorate::ctl
