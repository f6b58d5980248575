#include "broker/config/command_line.h"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "broker/config/option_list.h"

namespace quorate::broker {
namespace {

constexpr int kBadConfiguration = 2;
constexpr const char* kExamples = R"(Examples:
  quorate                                       Run a standalone node with the defaults
  quorate --set node.data_dir=/var/lib/quorate  Override one option
  quorate --config quorate.yaml --check-config  Check a configuration without starting
  quorate --config quorate.yaml --check-acl publish devices/d1/up user=ann
  quorate --hash-password ann >> passwords      Add a user to a password file

)";

std::string options_text() {
    const Config defaults;
    std::string out = kExamples;
    out += "Options for --config and --set (see --print-config-reference):\n";
    for (const OptionRow& row : option_rows()) {
        out += fmt::format("  {} ({}) = {}\n", row.path, type_text(row), value_text(row, defaults));
    }
    return out;
}

// What makes lines for files of secrets.
void add_secrets(CLI::App& app, HashPassword& password, HashToken& token) {
    app.add_option("--hash-password", password.user,
                   "Prompt for a password, print a line for auth.password_file and exit")
        ->type_name("USER");
    app.add_option("--hash-as", password.form,
                   "Hash format for --hash-password: argon2id (default), or scram-sha-256 or "
                   "scram-sha-512 for clients that use SCRAM")
        ->option_text("FORM")
        ->needs("--hash-password")
        ->check(CLI::IsMember({"argon2id", "scram-sha-256", "scram-sha-512"}));
    app.add_option("--hash-token", token.name,
                   "Read a random token from standard input, print a line for admin.tokens_file "
                   "and exit")
        ->type_name("NAME");
    app.add_option("--role", token.role,
                   "Role for --hash-token: read (default), operate (reversible actions) or admin")
        ->option_text("ROLE")
        ->needs("--hash-token")
        ->check(CLI::IsMember({"read", "operate", "admin"}));
}

// What is done with the configuration in place of a start.
void add_tasks(CLI::App& app, StartBroker& start) {
    app.add_option("--check-acl", start.access_question,
                   "Test publish TOPIC or subscribe FILTER against the ACL, print the deciding "
                   "rule and exit; describe the client with user=, client_id= and so on")
        ->option_text("ACTION TOPIC [NAME=VALUE ...]")
        ->expected(2, 32);
    app.add_option("--restore", start.backup,
                   "Restore a backup into an empty data directory and exit; see quoratectl backup")
        ->option_text("FILE")
        ->check(CLI::ExistingFile);
    app.add_option("--import-mosquitto", start.mosquitto_db,
                   "Import the retained messages, sessions and queues of a mosquitto.db into an "
                   "empty data directory and exit")
        ->option_text("FILE")
        ->excludes("--restore")
        ->check(CLI::ExistingFile);
}

// Fills in the configuration and its warnings. Returns what refuses it, a line for each problem.
std::string load_and_check(StartBroker& start, const ConfigCheck& check) {
    ConfigPlaces places;
    Result<Config> config = load_config(start.sources, &places);
    if (!config) return config.error().message + "\n";
    start.config = std::move(*config);
    std::string problems;
    for (const ConfigProblem& each : check ? check(start.config) : std::vector<ConfigProblem>()) {
        if (each.warning) {
            start.warnings.push_back(problem_text(each, places));
        } else {
            problems += problem_text(each, places) + "\n";
        }
    }
    return problems;
}

}  // namespace

std::string warning_lines(const std::vector<std::string>& warnings) {
    std::string lines;
    for (const std::string& each : warnings)
        lines += "quorate: warning: " + each + "\n";
    return lines;
}

std::variant<StartBroker, ExitNow, HashPassword, HashToken> parse_command_line(
    const std::vector<std::string>& arguments, const std::vector<std::string>& environment,
    const std::string& version, const ConfigCheck& check) {
    CLI::App app("Quorate: an MQTT broker that acknowledges only what a quorum holds.", "quorate");
    app.footer(options_text);
    StartBroker start;
    ConfigSources& sources = start.sources;
    sources.environment = environment;
    bool check_only = false;
    bool print_reference = false;
    HashPassword hash;
    HashToken token;
    app.add_option("--config", sources.file, "Configuration file (YAML)")->type_name("FILE");
    // Each --set takes one text, which may itself hold commas and brackets.
    app.add_option("--set", sources.sets, "Override one option; the value is YAML")
        ->type_name("PATH=VALUE")
        ->expected(1)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
        ->allow_extra_args(false);
    app.add_flag("--check-config", check_only, "Check the configuration and exit");
    add_tasks(app, start);
    app.add_flag("--print-config-reference", print_reference,
                 "Print the option reference and exit");
    add_secrets(app, hash, token);
    app.set_version_flag("--version", "quorate " + version);
    try {
        std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
        app.parse(reversed);
    } catch (const CLI::CallForHelp&) {
        return ExitNow{0, app.help(), ""};
    } catch (const CLI::CallForVersion&) {
        return ExitNow{0, "quorate " + version + "\n", ""};
    } catch (const CLI::ParseError& failure) {
        return ExitNow{kBadConfiguration, "",
                       fmt::format("quorate: {}\nTry quorate --help.\n", failure.what())};
    }
    if (app.count("--hash-password") > 0) return hash;
    if (app.count("--hash-token") > 0) return token;
    if (print_reference) return ExitNow{0, reference_page(), ""};
    if (const std::string problems = load_and_check(start, check); !problems.empty()) {
        return ExitNow{kBadConfiguration, "", warning_lines(start.warnings) + problems};
    }
    if (check_only) return ExitNow{0, "configuration ok\n", warning_lines(start.warnings)};
    return start;
}

}  // namespace quorate::broker
