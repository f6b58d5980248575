// What `quoratectl upgrade check` judges: the answers of a cluster of the previous release, against
// the defaults of this one. A new check is a function and one row of the table in the source file.
//
// Pure. Thread: any. Errors: none; a check passes over facts that are absent.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <quorate/v1/admin.pb.h>
#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/queues.pb.h>
#include <quorate/v1/upkeep.pb.h>

namespace quorate::ctl {

// Use only the methods and fields that the previous release has.
struct UpgradeFacts {
    v1::ClusterStatusReply status;
    v1::NodeListReply nodes;
    v1::OptionListReply options;
    v1::DeclaredQueueListReply queues;
    std::map<std::string, v1::SharedQueue> groups;  // with a backlog, by their filters
    std::vector<v1::ConnectorShowReply> connectors;
    std::map<std::string, std::string> acl_lists;  // the texts by their names
    v1::TokenListReply tokens;
    std::set<std::string> tenants;
    std::map<std::string, std::string> tenant_prefixes;  // also of those that are being removed
    std::vector<std::string> users_lacking_value;        // in a group; see lacks_value()
    std::map<std::string, std::string> tenant_users;     // their groups, with commas between
    v1::OverviewReply overview;
    std::map<std::string, std::string> protocols;  // of the overview's denied clients, if connected
    v1::MetricListReply denials;                   // quorate_acl_total
    v1::MetricListReply content_refusals;          // quorate_content_refused_total
    std::set<std::string> logins;  // the methods of connected clients, other than cluster_users
    std::string password_user;     // some cluster user who has a password; empty: none
    // By login method, the cluster users with a password whose clients are connected by it.
    std::map<std::string, std::set<std::string>> password_users_by_login;
};

struct UpgradeFinding {
    // A notice tells of a new behaviour that is right for most clusters, and needs no change.
    enum class Severity : uint8_t { Action, Notice };

    Severity severity = Severity::Action;
    std::string code;     // stable
    std::string subject;  // such as "queue jobs"
    std::string text;     // what will happen
    std::string advice;   // what to do
};

// Runs the checks of the feature levels above the cluster's. Actions come before notices.
[[nodiscard]] std::vector<UpgradeFinding> upgrade_findings(const UpgradeFacts& facts);

}  // namespace quorate::ctl
