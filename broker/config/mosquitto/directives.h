// Every directive of mosquitto 1.6, 2.0 and 2.1, and what becomes of it. The table of
// docs/mosquitto-conf.md is this one; a test compares them.
//
// Thread: any; constants.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace quorate::broker::mosquitto_conf {

enum class Scope : uint8_t {
    Global,
    Listener,
    Security,  // of the listener with per_listener_settings, else global
    Bridge,
};

enum class Syntax : uint8_t {
    Flag,
    Number,
    Word,
    Text,    // the rest of the line
    Raw,     // the same, with its quotes and #
    Unread,  // may be a secret, and is never kept; but see is_go_auth_option()
};

enum class Support : uint8_t {
    Honoured,
    NotNeeded,
    Ignored,  // with a warning
    Refused,  // it affects access, so the broker does not start
};

struct Directive {
    std::string_view name;  // a final * matches any ending
    Scope scope;
    Syntax syntax;
    Support support;
    std::string_view note;        // of Ignored and Refused: also the message
    std::string_view harmless{};  // of Ignored and Refused: the value that asks for nothing
};

[[nodiscard]] std::span<const Directive> directives();

// Null if no version of mosquitto knows the name. An old name gives the current directive.
[[nodiscard]] const Directive* find_directive(std::string_view name);

}  // namespace quorate::broker::mosquitto_conf
