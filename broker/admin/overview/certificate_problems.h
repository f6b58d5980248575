// The problems of the overview that certificates cause.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <string>

#include "broker/admin/overview/node_problems.h"

namespace quorate::v1 {
class OverviewReply;
}

namespace quorate::broker {

// Refused renewals, and certificates in use that are invalid for another reason than their expiry.
void add_certificate_problems(const NodeCondition& node, v1::OverviewPart& out);

// False unless `why`, the reason for a node's missing answer, blames a link certificate.
bool add_link_certificate_problem(const std::string& why, v1::OverviewReply& out);

}  // namespace quorate::broker
