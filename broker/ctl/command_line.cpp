#include "broker/ctl/command_line.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cmath>
#include <concepts>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>
#include <span>
#include <utility>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/durations.h"
#include "broker/ctl/manual.h"
#include "broker/ctl/tenant_scope.h"
#include "broker/ctl/text.h"
#include "cluster/meta/features.h"
#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

using Words = std::vector<std::string>;

constexpr double kSecondsMax = 24 * 3600.0;
constexpr double kBoundMax = 1e12;  // of a check
constexpr std::chrono::hours kWaitFor{1};
constexpr std::chrono::milliseconds kRepeatMin{100};
constexpr const char* kServer = "127.0.0.1:7401";
// In the order of OutputForm, apart from tsv.
const Words kForms{"table", "json",   "yaml",       "csv", "name",
                   "wide",  "nagios", "prometheus", "tsv", "jsonpath="};

std::optional<Output> output_of(const std::string& text) {
    if (text.starts_with(kForms.back())) {
        const auto path = parse_json_path(text.substr(kForms.back().size()));
        if (!path) return std::nullopt;
        Output out(OutputForm::Path);
        out.path = *path;
        return out;
    }
    const auto found = std::ranges::find(kForms, text == "text" ? "table" : text);
    if (found == kForms.end()) return std::nullopt;
    Output out(text == "tsv" ? OutputForm::Csv : static_cast<OutputForm>(found - kForms.begin()));
    out.tabs = text == "tsv";
    return out;
}

const char* check_output(const std::string& text) {
    return output_of(text) ? nullptr
                           : "table, wide, json, yaml, csv, tsv, name, nagios, prometheus, or a "
                             "path such as jsonpath={.nodes[*].name}";
}

const char* check_servers(const std::string& text) {
    return split(text, ',').empty() && !text.empty() ? "HOST:PORT or unix:PATH" : nullptr;
}

const char* check_file(const std::string& text) {
    std::error_code ignored;
    const auto status = std::filesystem::status(text, ignored);
    return exists(status) && !is_directory(status) ? nullptr : "an existing file";
}

// What is typed, before it is a Request.
struct Typed {
    std::string servers;
    std::string form = "table";
    std::optional<std::chrono::milliseconds> timeout;
    std::string shell;
    bool no_headers = false;
    bool manual = false;
    bool help = false;
    bool version = false;
};

std::vector<Flag> global_flags(Request& to, Typed& typed) {
    Endpoint& at = to.endpoint;
    std::vector<Flag> flags{
        {"--server,--endpoint", &typed.servers, "ADDRESSES",
         fmt::format(
             "Admin addresses, HOST:PORT, unix:PATH or unix:@NODE, separated by commas; the "
             "first that answers is used (default: {}, then the admin socket)",
             kServer),
         check_servers},
        {"--context", &to.context, "NAME", "Use this context instead of the current one"},
        {"--tls-ca,--cacert", &at.tls_ca, "FILE", "CA certificate of the server (PEM); enables TLS",
         check_file},
        {"--tls-cert,--cert", &at.tls_cert, "FILE", "Client certificate (PEM)", check_file},
        {"--tls-key,--key", &at.tls_key, "FILE", "Private key of the client certificate (PEM)",
         check_file},
        {"--server-name", &at.server_name, "NAME", "Name to expect in the server's certificate"},
        {"--token-file", &at.token_file, "FILE", "File with an admin token", check_file},
        {"--token", &at.token, "TOKEN",
         "Admin token; other users of this machine can see command lines"},
        {"-o,--output", &typed.form, "FORMAT", "Output format (default: table)", check_output,
         nullptr, kForms},
        {"--timeout", &typed.timeout, "DURATION",
         "How long to wait, such as 30s or 5m (default: 10s; 1h for commands that wait, stream or "
         "copy a backup)"},
        {"--no-headers", &typed.no_headers, "", "Print tables without their header line"},
        {"-q,--quiet", &to.quiet, "", "Print no output and no progress, only errors"},
        {"--version", &typed.version, "",
         "Print the version of quoratectl, and its feature level on standard error"},
        {"-h,--help", &typed.help, "", "Print help"},
    };
    // --tls-ca defaults to QUORATECTL_TLS_CA, and so on for every flag that takes a text.
    for (Flag& flag : flags) {
        if (!std::holds_alternative<std::string*>(flag.to)) continue;
        flag.env = "QUORATECTL";
        for (const char c : flag.name().substr(1))
            flag.env += c == '-' ? '_' : static_cast<char>(std::toupper(c));
    }
    return flags;
}

void add_commands(CommandTable& table, Typed& typed) {
    table.commands.push_back(
        {"",
         {},
         "Administer a Quorate node or cluster.",
         "--server 10.0.0.1:7401 cluster status\nclient list --user alice -o json\nhelp node drain",
         nullptr,
         global_flags(table.to, typed),
         true});
    // In the order of --help.
    for (const auto add : {add_cluster_commands,   add_node_commands,    add_raft_commands,
                           add_client_commands,    add_session_commands, add_queue_commands,
                           add_waiting_commands,   add_topic_commands,   add_retained_commands,
                           add_connector_commands, add_history_commands, add_trace_commands,
                           add_metrics_commands,   add_debug_commands,   add_config_commands,
                           add_listener_commands,  add_cert_commands,    add_tenant_commands,
                           add_user_commands,      add_acl_commands,     add_apply_command,
                           add_backup_commands,    add_audit_commands,   add_check_commands,
                           add_upgrade_commands,   add_context_commands, add_token_commands,
                           add_api_commands,       add_publish_commands})
        add(table);
    add_tenant_flags(table);
    table.add(
        "completion", nullptr, "Print a shell completion script.",
        "source <(quoratectl completion bash)",
        Flag{"SHELL", &typed.shell, "", "The shell", nullptr, nullptr, {"bash", "zsh", "fish"}});
    table.add("reference", nullptr, "Print the reference of all commands, as Markdown.",
              "--man | man -l -", Flag{"--man", &typed.manual, "", "Print a manual page instead"});
    table.add("help", nullptr, "Print the help of a command.", "node drain");
}

// Each store() returns what was expected, or null.
const char* store(bool& to, const std::string& text, std::string_view /*type*/) {
    return CLI::detail::lexical_cast(text, to) ? nullptr : "true or false";
}

const char* store(std::string& to, const std::string& text, std::string_view type) {
    to = text;
    // The service takes nothing else; files may be called as they like.
    return type == "FILE" || type == "DATA" || mqtt::valid_utf8(text) ? nullptr : "UTF-8 text";
}

const char* store(Words& to, const std::string& text, std::string_view type) {
    return store(to.emplace_back(), text, type);
}

const char* store(std::optional<std::chrono::milliseconds>& to, const std::string& text,
                  std::string_view /*type*/) {
    const double seconds = parse_duration(text).value_or(0);
    if (seconds < 0.001 || seconds > kSecondsMax)
        return "a duration of up to 24h, such as 500ms, 30s or 1h30m";
    to = std::chrono::milliseconds(std::llround(seconds * 1000));
    return nullptr;
}

const char* store(std::optional<double>& to, const std::string& text, std::string_view type) {
    const bool has_unit = has_time_unit(text);
    to = parse_duration(text);
    if (!to || *to > kBoundMax || (has_unit && type == "NUMBER"))
        return type == "NUMBER" ? "a number" : "a duration, such as 500ms, 5s or 14d";
    if (has_unit && type == "DAYS") *to /= kSecondsMax;
    return nullptr;
}

template <std::unsigned_integral Number>
const char* store(Number& to, const std::string& text, std::string_view type) {
    if (type == "DURATION") {
        // 0 stands for "not said", which for a token or a ban is for ever.
        to = parse_seconds(text).value_or(0);
        return to != 0 ? nullptr : "a duration of at least 1s, such as 90s, 1h30m or 30d";
    }
    return quorate::read_number(text, to) ? nullptr : "a whole number";
}

const char* store(std::optional<uint64_t>& to, const std::string& text, std::string_view type) {
    return store(to.emplace(), text, type);
}

std::string did_you_mean(const Words& choices) {
    return choices.empty() ? ""
                           : fmt::format("; did you mean \"{}\"?", fmt::join(choices, "\" or \""));
}

// CLI11 splits the words into commands, flags and arguments. This class converts the values and
// explains what is left over. Methods return an error, or nothing.
class Parser {
  public:
    Parser(const std::vector<Command>& commands, Typed& typed)
        : commands_(commands), typed_(typed), command_(&commands.front()) {
        root_.set_help_flag();
        root_.allow_extras()->fallthrough();  // subcommands inherit all three
        for (const Command& command : commands) {
            if (command.path() != "help") declare(command);
        }
    }

    [[nodiscard]] const Command& command() const { return *command_; }

    std::string parse(const Words& arguments) {
        std::string error;
        try {
            root_.parse(Words(arguments.rbegin(), arguments.rend()));
        } catch (const CLI::ArgumentMismatch&) {
            error = arguments.back() + " needs a value";
        } catch (const CLI::ParseError& failure) {
            error = failure.what();
        }
        for (const Command& each : commands_) {
            const auto app = apps_.find(each.path());
            if (app != apps_.end() && app->second->parsed()) command_ = &each;
        }
        for (const auto& [flag, option] : options_) {
            for (const std::string& text : option->results())
                error = error.empty() ? assign(*flag, text) : error;
        }
        for (const std::string& word : root_.remaining(true))
            error = error.empty() ? explain(word, arguments) : error;
        return !error.empty() || typed_.help || typed_.version || command_->group ? error
                                                                                  : finish();
    }

  private:
    static std::string key_of(const Flag& flag) {
        return flag.replaces != nullptr ? flag.replaces : flag.names;
    }

    void declare(const Command& command) {
        CLI::App* app = &root_;
        if (!command.names.empty()) {
            app = apps_.at(command.parent)->add_subcommand(command.names.front());
            for (const std::string& alias : std::span(command.names).subspan(1))
                app->alias(alias);
        }
        apps_[command.path()] = app->require_subcommand(0, 1);
        for (const Flag& flag : command.flags) {
            const std::string name =
                flag.positional() ? fmt::format("argument{}", options_.size()) : flag.names;
            const bool takes_value = !std::holds_alternative<bool*>(flag.to);
            CLI::Option* option = takes_value ? app->add_option(name) : app->add_flag(name);
            if (flag.positional() && flag.repeats()) option->allow_extra_args();
            options_.emplace_back(&flag, option->take_all());
        }
    }

    std::string explain(const std::string& word, const Words& arguments) {
        if (word == "--") return "";
        if (word.size() > 1 && word.starts_with('-')) return unknown_flag(word);
        if (word == "help" && (command_->group || word == arguments.front())) typed_.help = true;
        if (typed_.help && (word == "help" || !command_->group)) return "";
        if (word == arguments.front()) command_ = &commands_.front();
        return command_->group ? unknown_command(word)
                               : fmt::format("unexpected argument \"{}\"", word);
    }

    [[nodiscard]] std::string unknown_command(const std::string& word) const {
        const std::string path = command_->path();
        Words known;
        Words elsewhere;  // "node drain" for "drain"
        for (const Command& each : commands_) {
            if (each.parent == path && !each.names.empty()) known.push_back(each.names.front());
            if (std::ranges::count(each.names, word) > 0 && elsewhere.size() < 3)
                elsewhere.push_back(each.path());
        }
        Words choices = suggestions(word, known);
        const std::string prefix = path.empty() ? "" : path + " ";
        for (std::string& choice : choices)
            choice.insert(0, prefix);
        const bool is_verb = path.empty() && !elsewhere.empty();
        return fmt::format("unknown command \"{}{}\"{}", prefix, word,
                           did_you_mean(is_verb || choices.empty() ? elsewhere : choices));
    }

    [[nodiscard]] std::string unknown_flag(const std::string& word) const {
        const std::string name = word.substr(0, word.find('='));
        std::set<std::string> known;
        for (const Command* owner : {command_, &commands_.front()}) {
            for (const Flag& flag : owner->flags) {
                if (!flag.positional()) known.insert(flag.name().substr(2));
            }
        }
        Words choices = suggestions(name.substr(name.starts_with("--") ? 2 : 1),
                                    Words(known.begin(), known.end()));
        for (std::string& choice : choices)
            choice.insert(0, "--");
        return fmt::format("unknown flag {}{}", name, did_you_mean(choices));
    }

    std::string assign(const Flag& flag, const std::string& text) {
        const auto [given, first] = given_.try_emplace(key_of(flag), &flag);
        if (!first && !flag.repeats() && !std::holds_alternative<bool*>(flag.to)) {
            return given->second == &flag ? flag.name() + " is given twice"
                                          : fmt::format("give either {} or {}, not both",
                                                        given->second->name(), flag.name());
        }
        if (flag.check == nullptr && !flag.values.empty() &&
            std::ranges::count(flag.values, text) == 0)
            return fmt::format("{}: expected one of {}, got \"{}\"", flag.name(),
                               fmt::join(flag.values, ", "), text);
        const char* expected = flag.check != nullptr ? flag.check(text) : nullptr;
        if (expected == nullptr)
            expected = std::visit([&](auto* to) { return store(*to, text, flag.type); }, flag.to);
        return expected == nullptr
                   ? ""
                   : fmt::format("{}: expected {}, got \"{}\"", flag.name(), expected, text);
    }

    std::string finish() {
        for (const Flag& flag : command_->flags) {
            if (flag.positional() && *flag.names != '[' && !given_.contains(flag.names))
                return fmt::format("missing argument {}: {}", flag.names, flag.about);
        }
        for (const Flag& flag : commands_.front().flags) {
            const char* value = flag.env.empty() ? nullptr : std::getenv(flag.env.c_str());
            if (value == nullptr || *value == '\0' || given_.contains(flag.names)) continue;
            if (const std::string error = assign(flag, value); !error.empty())
                return fmt::format("{} (from {})", error, flag.env);
        }
        return "";
    }

    const std::vector<Command>& commands_;
    Typed& typed_;
    const Command* command_;
    std::map<std::string, const Flag*> given_;  // by key_of()
    CLI::App root_;
    std::map<std::string, CLI::App*> apps_;  // by path
    std::vector<std::pair<const Flag*, const CLI::Option*>> options_;
};

// What the command line and the environment leave open. False: there is no such context.
bool complete_endpoint(Endpoint& endpoint, const std::string& chosen, const Contexts& contexts) {
    // An admin socket has no TLS, whatever the current context needs.
    const auto is_socket = [](const std::string& server) { return server.starts_with("unix:"); };
    if (chosen.empty() && !endpoint.servers.empty() &&
        std::ranges::all_of(endpoint.servers, is_socket))
        return true;
    const std::string& name = chosen.empty() ? contexts.current : chosen;
    const auto context = contexts.by_name.find(name);
    if (context != contexts.by_name.end()) {
        const Endpoint& known = context->second;
        const auto fill = [](std::string& to, const std::string& from) {
            if (to.empty()) to = from;
        };
        if (endpoint.tls_cert.empty() && endpoint.tls_key.empty()) {
            endpoint.tls_cert = known.tls_cert;
            endpoint.tls_key = known.tls_key;
        }
        fill(endpoint.tls_ca, known.tls_ca);
        fill(endpoint.server_name, known.server_name);
        // Another server than the one it is for would learn it.
        const bool there = endpoint.servers.empty();
        if (there && endpoint.token.empty()) fill(endpoint.token_file, known.token_file);
        if (endpoint.servers.empty()) endpoint.servers = known.servers;
    } else if (!chosen.empty()) {
        return false;
    }
    endpoint.by_default = endpoint.servers.empty();
    if (endpoint.by_default) endpoint.servers = {kServer};
    return true;
}

// Returns an error, or nothing.
std::string finish_request(Request& request, const Command& command, const Typed& typed,
                           const Contexts& contexts) {
    request.command = command.path();
    request.handler = command.handler;
    note_tenant_roles(command, request);
    request.destroys =
        !command.asks_itself &&
        std::ranges::any_of(command.flags, [](const Flag& flag) { return flag.name() == "--yes"; });
    request.output = *output_of(typed.form);
    request.headers = !typed.no_headers && !request.output.tabs;
    if (request.wait || request.follow || command.lasting) request.timeout = kWaitFor;
    request.timeout = typed.timeout.value_or(command.timeout.value_or(request.timeout));
    request.endpoint.servers = split(typed.servers, ',');
    if (command.parent == "check") {
        request.output.check = command.names.front();
    } else if (request.output == OutputForm::Nagios || request.output == OutputForm::Prometheus) {
        return "--output " + typed.form + " works only with the commands of `quoratectl check`";
    }
    if (request.dry_run && request.wait) return "--wait cannot be used with --dry-run";
    if (request.watch.value_or(request.refresh.value_or(kRepeatMin)) < kRepeatMin)
        return "--watch: expected at least 100ms";
    if (request.endpoint.tls_cert.empty() != request.endpoint.tls_key.empty())
        return "--tls-cert and --tls-key must be given together";
    if (!complete_endpoint(request.endpoint, request.context, contexts))
        return "context \"" + request.context + "\" does not exist; see `quoratectl context list`";
    return "";
}

}  // namespace

std::variant<Request, ExitNow> parse_command_line(const std::vector<std::string>& arguments,
                                                  const std::string& version,
                                                  const Contexts& contexts) {
    Request request;
    request.version = version;
    Typed typed;
    CommandTable table{request};
    add_commands(table, typed);
    const std::vector<Command>& commands = table.commands;
    Parser parser(commands, typed);
    std::string error = parser.parse(arguments);
    const Command& command = parser.command();
    if (error.empty()) {
        const auto printed = [](std::string text) {
            return ExitNow{ExitCode::Ok, std::move(text), ""};
        };
        if (typed.help) return printed(help_text(commands, command));
        if (typed.version) {
            // Scripts take the last word of standard output for the version.
            return ExitNow{ExitCode::Ok, "quoratectl " + version + "\n",
                           fmt::format("feature level {}\n", cluster::kFeatureLevel)};
        }
        if (command.group) return ExitNow{ExitCode::Usage, "", help_text(commands, command)};
        if (command.path() == "completion") return printed(completion(commands, typed.shell));
        if (command.path() == "reference")
            return printed(typed.manual ? manual_page(commands, version) : reference(commands));
        error = finish_request(request, command, typed, contexts);
    }
    if (error.empty()) return request;
    return ExitNow{
        ExitCode::Usage, "",
        fmt::format(
            "quoratectl: {}\nUsage: {}\nRun `quoratectl {}{}--help` for more information.\n",
            escaped(error), usage(command), command.path(), command.names.empty() ? "" : " ")};
}

}  // namespace quorate::ctl
