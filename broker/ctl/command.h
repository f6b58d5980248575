// The definition of a command: its words, flags, help, examples and handler. The parser, --help,
// the reference and shell completion are all made from these.
//
// Plain values. Thread: main. Errors: none.
#pragma once

#include <concepts>
#include <string>
#include <variant>
#include <vector>

#include "broker/ctl/request.h"

namespace quorate::ctl {

// A flag or a positional argument.
struct Flag {
    // "-o,--output"; "NODE" for a required argument, "[NODE]" for an optional one.
    const char* names;
    // A list takes a flag repeatedly, or all remaining arguments.
    std::variant<bool*, std::string*, uint32_t*, uint64_t*, std::vector<std::string>*,
                 std::optional<uint64_t>*, std::optional<double>*,
                 std::optional<std::chrono::milliseconds>*>
        to;
    // Names the value in help. DURATION and DAYS take units; FILE and DATA need not be UTF-8.
    const char* type;
    std::string about;
    // Returns what was expected, or null for a good value.
    const char* (*check)(const std::string&) = nullptr;
    const char* replaces = nullptr;     // the `names` of an argument that this is an alternative to
    std::vector<std::string> values{};  // the choices; enforced unless there is a `check`
    std::string env{};                  // the variable that supplies a default

    [[nodiscard]] bool positional() const { return *names != '-'; }
    [[nodiscard]] bool repeats() const {
        return std::holds_alternative<std::vector<std::string>*>(to);
    }
    // The first long name, or that of the argument.
    [[nodiscard]] std::string name() const;
};

struct Command {
    std::string parent;              // "node" or "connector dead-letters"; empty at the top
    std::vector<std::string> names;  // "remove", then its aliases; none: quoratectl itself
    const char* about;               // its first sentence is the summary
    // One per line: the arguments, or a whole shell command if it mentions quoratectl. A command
    // that needs no argument also gets its bare form.
    const char* examples = "";
    Handler handler = nullptr;
    std::vector<Flag> flags{};
    bool group = false;                                  // it takes a further word
    bool lasting = false;                                // the default timeout is an hour
    std::optional<std::chrono::milliseconds> timeout{};  // another default
    bool asks_itself = false;  // its handler decides whether --yes is needed

    [[nodiscard]] std::string path() const {
        return names.empty() ? "" : parent + (parent.empty() ? "" : " ") + names.front();
    }
};

// Checks for Flag.
[[nodiscard]] const char* check_not_empty(const std::string& text);
[[nodiscard]] const char* check_directory(const std::string& text);
[[nodiscard]] const char* check_topic_name(const std::string& text);
[[nodiscard]] const char* check_setting(const std::string& text);
[[nodiscard]] const char* check_whole_number(const std::string& text);  // of 32 bits
[[nodiscard]] const char* check_above_zero(const std::string& text);

// Gives a request the flags --dry-run and --if-revision.
void set_write_flags(const Request& request, auto& asked) {
    asked.set_dry_run(request.dry_run);
    if (request.if_revision) asked.set_if_revision(*request.if_revision);
}

// All commands, with flags that point into one Request.
struct CommandTable {
    void add_group(const char* name, const char* about);
    // `path`: "node remove|decommission". The result is valid until the next call.
    Command& add(std::string_view path, Handler handler, const char* about, const char* examples,
                 std::vector<Flag> flags);
    Command& add(std::string_view path, const Handler& handler, const char* about,
                 const char* examples, const std::same_as<Flag> auto&... flags) {
        return add(path, handler, about, examples, std::vector<Flag>{flags...});
    }
    // For a command whose default timeout is an hour.
    void add_lasting(const auto&... definition) { add(definition...).lasting = true; }

    Request& to;
    std::vector<Command> commands{};  // the first is quoratectl itself, with the global flags

    // Flags that several nouns have.
    const Flag client{"CLIENT", &to.name, "", "Client ID", check_not_empty};
    const Flag topic{"TOPIC", &to.name, "", "Topic name, without wildcards", check_topic_name};
    const Flag node{"NODE", &to.node, "", "Node name or ID", check_not_empty};
    const Flag one_node{"--node", &to.node, "NODE", "Only this node, by name or ID (default: all)"};
    const Flag clients{"--client", &to.clients.client_id, "PATTERN",
                       "Only these client IDs; * matches any characters"};
    const Flag users{"--user", &to.clients.user, "PATTERN",
                     "Only clients authenticated as these users"};
    const Flag address{"--address", &to.clients.address, "PATTERN",
                       "Only clients from these IP addresses"};
    const Flag away{"--away", &to.clients.away, "", "Only sessions whose client is offline"};
    const Flag limit{"--limit", &to.clients.limit, "NUMBER",
                     "Maximum number of entries (default: all)"};
    const Flag after{"--after", &to.clients.after, "CURSOR",
                     "Continue a list that --limit has cut short"};
    const Flag raw{"--raw", &to.raw, "",
                   "Print only the payload; byte for byte unless to a terminal"};
    const Flag lines{"--lines", &to.lines, "NUMBER",
                     "Number of lines; 0 prints the last 256 KiB (default: 50)"};
    const Flag follow{"-f,--follow", &to.follow, "", "Keep printing new lines until --timeout"};
    const Flag file{"-f,--file",     &to.file, "FILE", "The same as the argument FILE",
                    check_not_empty, "FILE"};
    const Flag target{"FILE", &to.file, "FILE",
                      "A new file, an existing directory, or - for standard output",
                      check_not_empty};
    const Flag directory{"--to",          &to.file,
                         "FILE",          "An existing directory, or - for standard output",
                         check_directory, "FILE"};
    const Flag watch{"--watch", &to.watch, "DURATION", "Repeat at this interval, such as 2s"};
    const Flag dry_run{"--dry-run", &to.dry_run, "", "Show what would happen, and change nothing"};
    const Flag if_revision{"--if-revision", &to.if_revision, "NUMBER",
                           "Only if it has this revision; 0: only if it does not exist"};
    // A command that has it asks for confirmation.
    const Flag yes{"--yes", &to.yes, "", "Do not ask for confirmation"};
};

}  // namespace quorate::ctl
