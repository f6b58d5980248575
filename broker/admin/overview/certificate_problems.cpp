#include "broker/admin/overview/certificate_problems.h"

#include <algorithm>

#include <quorate/v1/inspect.pb.h>

#include <fmt/format.h>

#include "broker/admin/overview/problems.h"
#include "proto/pem/tls_probe.h"

namespace quorate::broker {

void add_certificate_problems(const NodeCondition& node, v1::OverviewPart& out) {
    for (const NodeCondition::Certificate& each : node.certificates) {
        if (each.problem.empty()) continue;
        v1::Problem& problem = *out.add_problems();
        describe_problem(
            ProblemKind::CertificateRefused,
            fmt::format("TLS files of {} for {}: {}.", node.name, each.use, each.problem),
            node.name, problem);
        problem.set_node(node.node);
    }
}

bool add_link_certificate_problem(const std::string& why, v1::OverviewReply& out) {
    if (!why.starts_with(pem::kLinkFaultPrefix)) return false;
    // The node's own certificate fails with every peer.
    const std::string text = why + ".";
    if (std::ranges::count(out.problems(), text, &v1::Problem::text) == 0)
        describe_problem(ProblemKind::CertificateBreaksLinks, text, "", *out.add_problems());
    return true;
}

}  // namespace quorate::broker
