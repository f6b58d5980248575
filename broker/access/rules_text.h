// Access rules from the text of a file: Quorate's own YAML, or an ACL file of mosquitto.
//
//   rules:
//     - {deny: subscribe, topic: "#", anonymous: true}
//     - {allow: all, topic: "devices/${username}/#"}
//
// A file of mosquitto is known by its first word, which is no YAML key, and keeps its meaning:
// what is denied to a user comes before what is allowed, `topic` lines before `pattern` lines, and
// every subscription is made, but only what the client may read is delivered.
//
// Thread: any; pure functions. Errors: InvalidArgument with file, line and what was expected. One
// mistake refuses the whole file. A file that is empty but for comments denies everything, with a
// warning. Bounded: bytes and rules.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct AccessText {
    std::string_view text;
    std::string_view file;                   // for messages
    std::span<const std::string> listeners;  // their URLs
    // A list that the cluster holds: it is one UTF-8 document without merge keys, and may name
    // listeners of other nodes.
    bool stored = false;
    // Those of `listeners` that use these rules; empty: all.
    std::span<const std::string> used_by{};
};

inline constexpr std::size_t kAccessTextBytesMax = 16U << 20;
inline constexpr std::size_t kAccessRulesMax = 100'000;

[[nodiscard]] Result<AccessRules> parse_access_rules(const AccessText& from);

// The two kinds; lists of the cluster are YAML.
[[nodiscard]] Result<AccessRules> parse_yaml_rules(const AccessText& from);
[[nodiscard]] Result<AccessRules> parse_mosquitto_rules(const AccessText& from);

struct StorableRules {
    std::string text;   // in the form of AccessText::stored; the given text, if that is such
    AccessRules rules;  // with their warnings
    uint32_t cross_tenant_true_at = 0;  // a rule with `cross_tenant: true`; 0: none
};
// Checks a list that the cluster is to store.
[[nodiscard]] Result<StorableRules> storable_rules(const AccessText& from);

// Whether decoded text begins like a file of mosquitto, also with a misspelt word.
[[nodiscard]] bool is_mosquitto_acl(std::string_view text);

// "acl.yaml:12: expected ..."
[[nodiscard]] Error access_text_error(const AccessText& from, std::size_t line,
                                      std::string_view what);

}  // namespace quorate::broker
