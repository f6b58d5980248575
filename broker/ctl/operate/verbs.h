// The words and arguments of the verbs of this folder, a row each; command_line hangs them into its
// tree.
//
// Pure. Thread: any. Errors: none.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "broker/ctl/request.h"

namespace quorate::ctl {

struct ArgumentRow {
    const char* name;  // without dashes: by its position, and required
    std::variant<bool*, std::string*, uint32_t*, uint64_t*, std::vector<std::string>*> to;
    const char* type;  // of an option's value, for people
    const char* about;
    bool optional = false;  // although it goes by its position
};

// The type of an argument in seconds that is typed with a unit, such as 30d.
inline constexpr const char* kDurationType = "DURATION";

enum class Watch : uint8_t { No, Yes };

struct VerbRow {
    Verb verb;
    std::string noun;  // empty: it stands alone
    const char* name;
    const char* about;
    std::vector<ArgumentRow> arguments{};
    Watch watch = Watch::No;
};

// Arguments that several verbs have.
struct Usual {
    Request& to;
    ArgumentRow client{"CLIENT", &to.name, "", "Its Client Identifier"};
    ArgumentRow topic{"TOPIC", &to.name, "", "Its name, without wildcards"};
    ArgumentRow clients{"--client", &to.clients.client_id, "PATTERN",
                        "Client Identifier; * stands for any characters"};
    ArgumentRow user{"--user", &to.clients.user, "PATTERN", "As proved"};
    ArgumentRow limit{"--limit", &to.clients.limit, "NUMBER", "So many at most [all]"};
    ArgumentRow after{"--after", &to.clients.after, "PLACE",
                      "Go on where a list with --limit ended"};
    ArgumentRow dry_run{"--dry-run", &to.dry_run, "", "Say what would be done, and do nothing"};
    ArgumentRow node{"NODE", &to.node, "", "Its id or its name"};
    ArgumentRow one{"--node", &to.node, "NODE", "This one alone, by id or name [all]"};
};

// Those of broker/ctl/upkeep; verb_rows() has them too.
[[nodiscard]] std::vector<VerbRow> upkeep_rows(const Usual& usual);
// They point into `request`.
[[nodiscard]] std::vector<VerbRow> verb_rows(Request& request);
// What was expected of arguments that no server need be asked about. Null: they may be right.
[[nodiscard]] const char* fault_of(const Request& request);

}  // namespace quorate::ctl
