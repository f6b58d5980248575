#include "broker/server/link_diagnosis.h"

#include <algorithm>
#include <cstring>

#include <fmt/format.h>

#include "proto/pem/tls_probe.h"

namespace quorate::broker {

std::string LinkDiagnosis::explain(NodeId peer) {
    const std::lock_guard lock(mutex_);
    Finding& finding = findings_[peer];
    if (std::chrono::steady_clock::now() >= finding.until) {
        finding.text = probe(peer);
        finding.until = std::chrono::steady_clock::now() + kKeptFor;
    }
    return finding.text;
}

std::string LinkDiagnosis::probe(NodeId peer) const {
    const auto summary = cluster_.summary();
    if (!summary.ok()) return {};
    const auto& nodes = summary->nodes;
    const auto self = std::ranges::find(nodes, summary->self, &cluster::NodeSummary::node);
    const auto other = std::ranges::find(nodes, peer, &cluster::NodeSummary::node);
    if (self == nodes.end() || other == nodes.end() || self == other) return {};
    const auto text_of = [](const std::string& file) {
        Result<std::string> text = pem::read_text(file);
        return text ? std::move(*text) : std::string();
    };
    pem::TlsProbe asked{other->address, text_of(files_.ca), text_of(files_.cert),
                        text_of(files_.key)};
    const auto fault = pem::probe_tls(asked);
    for (std::string* secret : {&asked.chain, &asked.key})
        ::explicit_bzero(secret->data(), secret->size());
    if (!fault) return {};
    const std::string& holder = fault->own ? self->name : other->name;
    const std::string& judge = fault->own ? other->name : self->name;
    if (fault->period) {
        return fmt::format("{}the link certificate of {} {}", pem::kLinkFaultPrefix, holder,
                           fault->text);
    }
    return fmt::format("{}{} does not trust the link certificate of {}", pem::kLinkFaultPrefix,
                       judge, holder);
}

}  // namespace quorate::broker
