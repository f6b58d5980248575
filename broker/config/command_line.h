// `quorate`'s command line: decides whether the program starts a broker or prints and exits.
//
// Thread: main, once. Errors: a wrong command line or configuration gives exit code 2.
#pragma once

#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "broker/config/checks.h"
#include "broker/config/config.h"
#include "broker/config/file_watch.h"
#include "broker/config/yaml_loader.h"

namespace quorate::broker {

// Print and leave: --help, --version, --check-config, or a mistake.
struct ExitNow {
    int code = 0;
    std::string out;  // to standard output
    std::string err;  // to standard error
};

// Start a broker. `sources` stays valid for a reload on SIGHUP: load_config(sources) again.
struct StartBroker {
    Config config;
    ConfigSources sources;
    // Of --check-acl: answer this instead of starting.
    std::vector<std::string> access_question{};
    // Of --restore: begin the data directory with this backup instead of starting.
    std::string backup{};
    // Of --import-mosquitto: begin the data directory with this mosquitto.db instead of starting.
    std::string mosquitto_db{};
    // About the configuration, each with its place; not yet reported.
    std::vector<std::string> warnings{};
    // Of a mosquitto.conf; empty: none.
    std::string pid_file{};
    // Of --salvage: write a backup from the data directory, and from these, instead of starting.
    bool salvage = false;
    std::vector<std::string> salvage_also{};
    FileWatch watch{};
    // Of --resume-connectors: a restore pauses no connector.
    bool resume_connectors = false;
    // Of --keep-tokens: the admin tokens that were issued before a restore stay valid.
    bool keep_tokens = false;
    // With --check-restore, a restore only reports what it would refuse.
    bool check_restore = false;

    [[nodiscard]] bool serves() const {
        return access_question.empty() && backup.empty() && mosquitto_db.empty() && !salvage;
    }
};

// One "quorate: warning: ..." line for each, for standard error.
[[nodiscard]] std::string warning_lines(const std::vector<std::string>& warnings);

// Make a line for a password file and leave.
struct HashPassword {
    std::string user;
    std::string form = "argon2id";
};

// Make a line for a file of administrators' tokens and leave.
struct HashToken {
    std::string name;
    std::string role = "read";
};

// What a configuration asks of the machine it is for: empty when it can be had.
using ConfigCheck = std::function<std::vector<ConfigProblem>(const Config&)>;

// `arguments` without the program's name; `environment` as environ. `version` is printed by
// --version as `quorate VERSION`. `check` is asked about a configuration that is good in itself.
// Before that, a process of root switches to the user that a mosquitto.conf implies.
[[nodiscard]] std::variant<StartBroker, ExitNow, HashPassword, HashToken> parse_command_line(
    const std::vector<std::string>& arguments, const std::vector<std::string>& environment,
    const std::string& version, const ConfigCheck& check = {});

}  // namespace quorate::broker
