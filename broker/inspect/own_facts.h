// This node's part of the service quorate.v1.Nodes: how it is, its listeners, certificates and
// replicas; reloads and hand-overs.
//
// Thread: the inspector's. Errors: those of `reload` and of NodeLook::hand_over.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/tried_rules.h"
#include "broker/admin/readable.h"
#include "broker/admin_types/acl_target.h"
#include "broker/admin_types/security.h"
#include "broker/config/held_options.h"
#include "broker/inspect/certificates.h"
#include "broker/net/listener.h"
#include "cluster/runtime/cluster.h"
#include "proto/base/result.h"

namespace quorate::v1 {
class Listener;
}

namespace quorate::broker {

enum class ReloadScope : uint8_t { Everything, Certificates };

struct ReloadOutcome {
    std::vector<std::string> changed;   // options
    std::vector<std::string> problems;  // what stays as it was, for people
    std::vector<std::string> opens{};   // see LiftedDenies
};

// The configuration in force.
struct ConfigSnapshot {
    Config config;
    HeldOptions held;
};

// What only the broker knows; any thread may use it.
struct OwnFacts {
    std::string version;
    std::string revision;
    std::string data_dir;
    std::chrono::nanoseconds started{0};  // by SystemClock
    std::vector<ListenerGroup*> listeners;
    std::function<std::string()> not_ready;  // empty: it is
    std::function<bool()> disk_full;
    std::function<uint64_t()> clients;
    std::function<std::vector<CertificateFacts>()> certificates;
    std::function<ConfigSnapshot()> config;
    std::function<Result<ReloadOutcome>(ReloadScope)> reload;  // waits some seconds at most
    std::function<Result<std::vector<OptionChange>>(const OptionOrder&)> set_options;  // the same
    // `open` is as in AclRemoveRequest. Waits like `reload`.
    std::function<Result<TriedRules>(const RulesChanges&, bool open)> rules_with;
    std::function<RuleFindings()> rule_findings = [] { return RuleFindings(); };
    std::function<Status()> snapshot;
    const Logger* logger = nullptr;
    std::string audit_file;  // empty: none is kept
    std::string clients_audit_file;
};

// All but its node.
void fill(const ListenerGroup& listener, v1::Listener& out);

}  // namespace quorate::broker
