// What the admin API and broker/security pass to each other.
//
// Thread: any; plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::broker {

// The revisions that definitions must have, by name; see cluster::IfRevision.
using IfRevisions = std::map<std::string, uint64_t>;

// A user of the cluster as he is to be; no `text`: he is to go.
struct UserOrder {
    std::string name;
    std::optional<std::string> text;  // "HASH" or "HASH:group,group"
    uint32_t line = 1;                // in its file
    std::optional<std::string> before{};
    bool replaces_tombstone = false;
    uint64_t revision = 0;  // after the change
};

struct UserBatch {
    std::vector<UserOrder> orders;
    std::string file;  // for messages
    bool dry_run = false;
    uint32_t created_before = 0;  // by earlier dry runs of the same import
    bool whole = false;           // see UserImportRequest
    IfRevisions if_revisions{};
    bool removes_one = false;  // so it is an error if that user does not exist
};

// A user given as fields. The views live as long as the call.
struct UserForm {
    std::string name;
    std::string_view password;  // empty: keep the existing one
    std::string_view groups;    // with commas between
    bool dry_run = false;
    bool no_password = false;  // the user is to have none
    IfRevisions if_revisions{};
};

// A new password for a user who keeps their groups. The views live as long as the call.
struct PasswordChange {
    std::string name;
    std::string_view password;
    std::string_view hash_as;  // see new_hash()
    bool dry_run = false;
    IfRevisions if_revisions{};
};

// Lists of access rules by name, as YAML; empty: the list is to go.
using RulesChanges = std::map<std::string, std::string>;
struct CheckedRules {
    std::string text;  // as it is to be stored
    std::vector<std::string> warnings;
    std::map<std::string, uint32_t> tenants{};  // that it names, each with its first line
    std::string refusal{};  // why it may stay as it is stored, but not be written; empty: it may
};
struct RulesVerdict {
    bool allowed = false;
    std::string text;  // with the reason, for people
    std::vector<std::string> groups{};
};

struct Banned {
    bool user = false;  // else a Client Identifier
    std::string name;

    auto operator<=>(const Banned&) const = default;
};

// Until when, since the Unix epoch; max(): until it is taken back.
using ClusterBans = std::map<Banned, std::chrono::milliseconds>;

// What an administrator asked for, and what came of it: for the audit log. Views live as long as
// the call.
struct AdminAct {
    std::string_view who;  // empty: nobody in particular
    std::string_view peer;
    std::string_view act;
    std::string_view on;
    std::string_view answer;
    std::string_view before{};  // of what was changed; never a secret
    std::string_view after{};
    bool admitted = true;  // he may ask for it
};

// A token that the cluster keeps.
struct IssuedToken {
    std::string name;
    std::string role;
    std::string hash;  // SHA-256, in hexadecimal digits
    std::chrono::milliseconds until = std::chrono::milliseconds::max();  // since the Unix epoch
};

}  // namespace quorate::broker
