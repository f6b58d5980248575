#include "broker/config/command_line.h"

#include <algorithm>
#include <filesystem>
#include <optional>

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/convert.h"
#include "broker/config/option_list.h"
#include "broker/config/paths.h"
#include "cluster/meta/features.h"

namespace quorate::broker {
namespace {

constexpr int kBadConfiguration = 2;
constexpr const char* kImageConfig = "/etc/quorate/quorate.yaml";
constexpr const char* kExamples = R"(Examples:
  quorate                                       Run a standalone node with the defaults
  quorate --set node.data_dir=/var/lib/quorate  Override one option
  quorate -c mosquitto.conf                     Run with the configuration of mosquitto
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
                   "Role for --hash-token: read (default), inspect (payloads), operate (reversible "
                   "actions) or admin")
        ->option_text("ROLE")
        ->needs("--hash-token")
        ->check(CLI::IsMember({"read", "inspect", "operate", "admin"}));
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
    app.add_flag("--resume-connectors", start.resume_connectors,
                 "With --restore, do not pause the connectors that reach a remote system")
        ->needs("--restore");
    app.add_flag("--keep-tokens", start.keep_tokens,
                 "With --restore, keep the issued admin tokens, even those revoked since")
        ->needs("--restore");
    app.add_option("--import-mosquitto", start.mosquitto_db,
                   "Import the retained messages, sessions and queues of a mosquitto.db into an "
                   "empty data directory and exit")
        ->option_text("FILE")
        ->excludes("--restore")
        ->check(CLI::ExistingFile);
    // The interface of `quoratectl backup restore --dry-run` and `backup salvage`.
    app.add_flag("--check-restore", start.check_restore)->group("")->needs("--restore");
    app.add_flag("--salvage", start.salvage)->group("");
    app.add_option("--salvage-also", start.salvage_also)->group("")->allow_extra_args(false);
}

// The flags that mosquitto has too, and the one that leaves its format behind.
struct MosquittoFlags {
    std::vector<uint16_t> ports;
    bool verbose = false;
    bool quiet = false;
    bool daemon = false;
    bool convert = false;
};

void add_mosquitto_flags(CLI::App& app, MosquittoFlags& flags) {
    app.add_option("-p,--port", flags.ports,
                   "Listen on this loopback port, unless listeners are configured; repeatable")
        ->option_text("PORT")
        ->check(CLI::Range(1, 65'535))
        ->allow_extra_args(false);
    app.add_flag("-v,--verbose", flags.verbose, "Set log.level to debug");
    app.add_flag("-q,--quiet", flags.quiet, "Set log.level to error");
    app.add_flag("-d,--daemon", flags.daemon)->group("");
    app.add_flag("--convert-config", flags.convert, "Print a mosquitto.conf as YAML and exit");
}

using MaybeConversion = std::optional<mosquitto_conf::Conversion>;

// For ConfigSources::convert. `kept`, if not null, gets the whole result of each call.
auto mosquitto_converter(const MosquittoFlags& flags, MaybeConversion* kept) {
    return [options = mosquitto_conf::ConvertOptions{flags.ports, flags.convert}, kept](
               std::string_view text,
               const std::string& file) -> Result<std::optional<ConvertedConfig>> {
        if (!mosquitto_conf::is_mosquitto_conf(text, file)) return std::optional<ConvertedConfig>();
        auto made = mosquitto_conf::convert(text, file, options, mosquitto_conf::this_machine());
        if (!made) return made.error();
        if (kept != nullptr) *kept = *made;
        return std::optional(std::move(made->config));
    };
}

// For the reloads of a node that started with `first`. Its listeners stay open, so they must not
// get access rules that were derived for other listeners.
auto reload_converter(const MosquittoFlags& flags, const mosquitto_conf::Conversion& first) {
    return [flags, local_only = first.local_only, per_listener = first.per_listener](
               std::string_view text,
               const std::string& file) -> Result<std::optional<ConvertedConfig>> {
        MaybeConversion fresh;
        auto made = mosquitto_converter(flags, &fresh)(text, file);
        if (!made) return made;
        std::string_view change;
        if (!fresh) {
            change = "changing to YAML or to an empty file";
        } else if (fresh->local_only && !local_only) {
            change = "removing the last listener";
        } else if (fresh->per_listener != per_listener) {
            change = "changing per_listener_settings";
        }
        if (change.empty()) return made;
        return Error{
            ErrorCode::InvalidArgument,
            fmt::format("{}: {} needs a restart", mosquitto_conf::displayed(file), change)};
    };
}

ExitNow convert_config(const StartBroker& start, const MosquittoFlags& flags) {
    ConfigSources sources = start.sources;
    if (sources.file.empty() || !sources.sets.empty() || flags.verbose || flags.quiet ||
        !start.serves()) {
        return {kBadConfiguration, "",
                "quorate: --convert-config needs -c FILE, and takes no other flag but -p\n"};
    }
    MaybeConversion conversion;
    sources.convert = mosquitto_converter(flags, &conversion);
    sources.environment.clear();
    std::vector<std::string> warnings;
    const Result<Config> config = load_config(sources, nullptr, &warnings);
    if (!config) return {kBadConfiguration, "", config.error().message + "\n"};
    if (conversion) return {0, conversion->config.yaml, warning_lines(warnings)};
    return {kBadConfiguration, "",
            fmt::format("quorate: --convert-config: expected a mosquitto.conf, but {} is YAML\n",
                        mosquitto_conf::displayed(sources.file))};
}

std::string loopback_listeners(const std::vector<uint16_t>& ports) {
    std::vector<std::string> entries;
    for (const uint16_t port : ports) {
        for (const std::string& host : mosquitto_conf::this_machine().loopback())
            entries.push_back(fmt::format("{{url: 'tcp://{}'}}", HostPort{host, port}.text()));
    }
    return fmt::format("listeners=[{}]", fmt::join(entries, ", "));
}

// Turns -p, -v and -q into settings, which a reload reads again and --set overrides.
void apply_flags(const MosquittoFlags& flags, StartBroker& start) {
    std::vector<std::string>& sets = start.sources.sets;
    if (flags.verbose || flags.quiet) {
        sets.insert(sets.begin(), flags.quiet ? "log.level=error" : "log.level=debug");
    }
    if (flags.ports.empty()) return;
    MaybeConversion conversion;
    ConfigPlaces places;
    start.sources.convert = mosquitto_converter(flags, &conversion);
    load_config(start.sources, &places).ignore_because("it is loaded again");
    const auto listeners = places.find("listeners");
    if (listeners == places.end()) {
        sets.insert(sets.begin(), loopback_listeners(flags.ports));
    } else if (!conversion) {  // the converter has seen the ports
        start.warnings.push_back(listeners->second + ": listeners: -p is ignored because of it");
    }
    start.sources.convert = nullptr;
}

// Does what mosquitto does before it opens any file. Returns what went wrong.
std::string take_over(const mosquitto_conf::Conversion& conversion, StartBroker& start) {
    start.pid_file = conversion.pid_file;
    std::string user = conversion.user;
    std::string place = conversion.user_place;
    // Unlike mosquitto, Quorate cannot run without a directory to write to.
    if (user.empty() && mosquitto_conf::belongs_to(start.config.node.data_dir, "mosquitto")) {
        user = "mosquitto";
        place = mosquitto_conf::displayed(start.sources.file);
    }
    if (!user.empty()) {
        if (const Status switched = mosquitto_conf::switch_user(user); !switched) {
            return fmt::format("{}: user: cannot switch to \"{}\": {}\n", place, user,
                               switched.error().message);
        }
    } else if (::geteuid() == 0) {
        start.warnings.push_back(
            mosquitto_conf::displayed(start.sources.file) +
            ": Quorate runs as root because the data directory does not belong to the user "
            "mosquitto; change its owner, add a user line or start Quorate as another user");
    }
    std::error_code ignored;
    if (start.serves() && std::filesystem::exists(conversion.database, ignored) &&
        !std::filesystem::exists(start.config.node.data_dir, ignored)) {
        start.warnings.push_back(fmt::format(
            "{0} is not read; to keep its retained messages and sessions, run once with "
            "--import-mosquitto {0} before the first start, or stop Quorate and delete {1} first",
            conversion.database, mosquitto_conf::displayed(start.config.node.data_dir)));
    }
    return {};
}

void warn_if_unreachable(StartBroker& start) {
    const std::vector<ListenerConfig>& listeners = start.config.listeners;
    if (!std::ranges::all_of(listeners, &ListenerUrl::local, &ListenerConfig::url)) return;
    start.warnings.emplace_back(
        "this container listens only on loopback, which published ports do not reach; set "
        "QUORATE_LISTENERS=tcp://0.0.0.0:1883, with QUORATE_AUTH__PASSWORD_FILE or "
        "QUORATE_AUTH__ALLOW_ANONYMOUS=true");
}

// Fills in the configuration and its warnings. Returns what refuses it, a line for each problem.
std::string load_and_check(StartBroker& start, const MosquittoFlags& flags,
                           const ConfigCheck& check) {
    const bool in_image = !image_data_dir(start.sources.environment).empty();
    if (in_image && start.sources.file.empty() && ::access(kImageConfig, F_OK) == 0)
        start.sources.file = kImageConfig;
    start.watch.begin_load(start.sources.file);
    apply_flags(flags, start);
    MaybeConversion conversion;
    ConfigPlaces places;
    std::vector<std::string> warnings;
    start.sources.convert = mosquitto_converter(flags, &conversion);
    Result<Config> config = load_config(start.sources, &places, &warnings);
    start.sources.convert = mosquitto_converter(flags, nullptr);
    if (conversion) start.sources.convert = reload_converter(flags, *conversion);
    start.warnings.insert(start.warnings.end(), warnings.begin(), warnings.end());
    if (!config) return config.error().message + "\n";
    start.config = std::move(*config);
    start.watch.follow(start.config);
    if (in_image && start.serves()) warn_if_unreachable(start);
    std::string problems = conversion ? take_over(*conversion, start) : "";
    // A salvage needs no certificate or other file, and they may be lost too.
    if (!problems.empty() || !check || start.salvage) return problems;
    for (const ConfigProblem& each : check(start.config)) {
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
    app.add_option("-c,--config,--config-file", sources.file,
                   "Configuration file: YAML or a mosquitto.conf")
        ->type_name("FILE");
    // Each --set takes one text, which may itself hold commas and brackets.
    app.add_option("--set", sources.sets, "Override one option; the value is YAML")
        ->type_name("PATH=VALUE")
        ->expected(1)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
        ->allow_extra_args(false);
    app.add_flag("--check-config,--test-config", check_only, "Check the configuration and exit");
    add_tasks(app, start);
    MosquittoFlags flags;
    add_mosquitto_flags(app, flags);
    app.add_flag("--print-config-reference", print_reference,
                 "Print the option reference and exit");
    add_secrets(app, hash, token);
    app.set_version_flag("--version", "quorate " + version,
                         "Print the version, and the feature level on standard error");
    try {
        std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
        app.parse(reversed);
    } catch (const CLI::CallForHelp&) {
        return ExitNow{0, app.help(), ""};
    } catch (const CLI::CallForVersion&) {
        // Scripts take the last word of standard output for the version.
        return ExitNow{0, "quorate " + version + "\n",
                       fmt::format("feature level {}\n", cluster::kFeatureLevel)};
    } catch (const CLI::ParseError& failure) {
        return ExitNow{kBadConfiguration, "",
                       fmt::format("quorate: {}\nTry quorate --help.\n", failure.what())};
    }
    if (app.count("--hash-password") > 0) return hash;
    if (app.count("--hash-token") > 0) return token;
    if (print_reference) return ExitNow{0, reference_page(), ""};
    if (flags.daemon) {
        return ExitNow{kBadConfiguration, "",
                       "quorate: -d is not supported: Quorate stays in the foreground; remove -d "
                       "and run it from a service manager such as systemd\n"};
    }
    if (flags.convert) return convert_config(start, flags);
    if (const std::string problems = load_and_check(start, flags, check); !problems.empty()) {
        return ExitNow{kBadConfiguration, "", warning_lines(start.warnings) + problems};
    }
    if (check_only) return ExitNow{0, "configuration ok\n", warning_lines(start.warnings)};
    return start;
}

}  // namespace quorate::broker
