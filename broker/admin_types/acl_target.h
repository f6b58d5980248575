// What the admin API asks of this node's access rules, and what they answer.
//
// Thread: any; plain values.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

// These two are kept beside the users, and are part of the stored format. The first says that the
// last list was removed and has left the topics open, and the second that the cluster has an ACL
// even without a list.
inline constexpr const char* kAclRemovedKey = "#acl removed";
inline constexpr const char* kAclClosedKey = "#acl closed";

struct TenantRules {
    bool apply = false;  // Some listener has an ACL.
    bool allow = false;  // A rule that allows something selects the tenant.
};

// The places of rules in force that cannot be meant; see rule_findings.h.
struct RuleFindings {
    std::vector<std::string> unknown_tenants;  // "NAME at FILE:LINE"
    std::vector<std::string> trusting;         // "FILE:LINE" of rules that trust a client ID
};

// The groups have commas between them.
struct GroupChange {
    std::string_view user;
    std::string_view before;
    std::string_view after;
};

}  // namespace quorate::broker
