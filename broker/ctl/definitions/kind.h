// The kinds of stored definitions. Each is described once, in a file of its own, and
// desired_state.h and plan.h read, compare, print and stage them all alike.
//
// Thread: main. Errors: a Status with file and line while reading, and a Refusal afterwards.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include <quorate/v1/apply.pb.h>

#include "broker/ctl/admin_client.h"
#include "proto/base/text_file.h"

namespace YAML {
class Node;
}

namespace quorate::ctl {

struct Definition {
    std::string name;         // unique in its kind
    std::string text{};       // what is sent: a user's entry, YAML, or an encoded request
    std::string_view file{};  // outlives it
    uint32_t line = 0;
    // The rest is the result of a comparison with the cluster.
    bool new_password = false;
    std::string change{};  // created, updated, removed or unchanged
    std::string before{};  // as a diff shows it, or a user's groups
    std::string after{};

    [[nodiscard]] bool removed() const { return change == "removed"; }
    [[nodiscard]] Error error(std::string_view cause) const {
        return TextLine{file, line, {}}.error(cause);
    }
};
using Definitions = std::vector<Definition>;

// What the cluster has of one kind.
struct Listing {
    struct Record {
        std::string shown;  // as Definition::before
        std::string owner;
        bool replaced = false;  // it goes even without --prune
    };
    std::map<std::string, Record> records;
    std::size_t unlisted = 0;  // others that count for the limit
};

struct Plan;
using Outcome = std::optional<Refusal>;

struct DefinitionKind {
    const char* name;     // in the output, and in `prunes`
    const char* plural;   // in errors
    const char* section;  // the top-level key of its YAML files, if it has any
    std::size_t count_max;
    std::size_t file_bytes_max;
    bool by_file = false;  // a request has definitions of one file, which it names in errors

    // Adds the definitions of a document that has `section`. `file` has its name and text.
    Status (*read)(const YAML::Node& document, const Definition& file, Definitions& out) = nullptr;
    // Refuses what is wrong only among several definitions.
    Status (*check)(const Definitions& all) = nullptr;
    Outcome (*list)(Plan& plan, Listing& out);
    // Sets `after` of the wanted ones, and `change` if `before` and `after` do not tell it.
    Outcome (*compare)(Plan& plan, std::span<Definition> wanted,
                       std::span<Definition> removed) = nullptr;
    // The lines under a change in a dry run, if they are not those of `before` and `after`.
    std::string (*diff)(const Definition& changed) = nullptr;
    // Adds wanted and removed ones to a request. Null: compare() has put them into the switch.
    void (*stage)(const Plan& plan, std::span<const Definition> batch,
                  v1::ApplyStageRequest& to) = nullptr;
    // What is left to do after the switch.
    Outcome (*settle)(Plan& plan) = nullptr;
};

extern const DefinitionKind kTenants;
extern const DefinitionKind kQueues;
extern const DefinitionKind kUsers;
extern const DefinitionKind kAclLists;
extern const DefinitionKind kConnectors;
// A kind comes after those that it refers to.
inline constexpr std::array kKinds{&kTenants, &kQueues, &kUsers, &kAclLists, &kConnectors};

// "limit of 50,000 tenants"
[[nodiscard]] std::string count_limit(const DefinitionKind& kind);
// Refuses one more than a cluster may have.
[[nodiscard]] Status add_definition(const DefinitionKind& kind, Definition added, Definitions& out);

// What the files of `apply` say.
struct DesiredState {
    std::set<std::string> files;  // that were read
    std::map<const DefinitionKind*, Definitions>
        definitions;                      // a plan appends those that it removes
    std::set<std::string> surplus_lists;  // that a larger file of dynamic security has filled
    std::set<std::string> former_lists;   // other names that these files may have given their lists
    std::vector<std::string> unread;      // files and links that were skipped, as "PATH: why"

    [[nodiscard]] Definitions& of(const DefinitionKind& kind) { return definitions[&kind]; }
};

struct ApplyFlags {
    bool prune = false;
    bool delete_data = false;
    bool sessions = false;
    bool force = false;
    bool reuse = false;
    bool exit_code = false;
    std::string owner;
    std::vector<std::string> ignored;
};

// One attempt of `apply`.
struct Plan {
    AdminClient& client;
    const Request& request;
    const ApplyFlags& flags;
    DesiredState& state;
    std::map<const DefinitionKind*, Listing> stored{};  // of the kinds that were listed so far
    v1::AclReply trial{};                               // what the change does to connected clients
    std::vector<std::string> opens{};                   // what it opens by taking a deny away
    v1::ApplySwitchRequest last{};
    v1::Stage stage{};
    std::vector<std::string> conflicts{};  // a line for each of the first ones
};

// The server's limit, less room for the stage.
inline constexpr std::size_t kChangeBytesMax = (2U << 20U) - 1024;

}  // namespace quorate::ctl
