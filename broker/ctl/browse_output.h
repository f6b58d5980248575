// How `connector browse` shows a listing: as a table, or as the YAML of its points.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>

#include "broker/ctl/output.h"

namespace quorate::v1 {
class ConnectorBrowseReply;
}

namespace quorate::ctl {

// For people with indented names and shortened texts; otherwise exact, with a column `depth`.
[[nodiscard]] Rows browse_rows(const v1::ConnectorBrowseReply& reply, const Output& form);
// The entries of `points`, indented as in the manual's definitions. Empty: there are none.
[[nodiscard]] std::string points_yaml(const v1::ConnectorBrowseReply& reply);

}  // namespace quorate::ctl
