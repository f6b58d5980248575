// Long, because it is the tree of all commands, but for the branches in operate/verbs.
#include "broker/ctl/command_line.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <functional>
#include <map>
#include <optional>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "broker/ctl/durations.h"
#include "broker/ctl/manual.h"
#include "broker/ctl/operate/verbs.h"

namespace quorate::ctl {
namespace {

constexpr double kSecondsMax = 24 * 3600.0;
constexpr double kBoundMax = 1e12;  // of a check
constexpr std::chrono::hours kWaitFor{1};
constexpr const char* kServer = "127.0.0.1:7401";
// With --dry-run, besides those whose rows say so.
constexpr std::array kRehearsed{Verb::NodeDrain,  Verb::NodeUndrain, Verb::NodeDecommission,
                                Verb::NodeForget, Verb::UserPut,     Verb::UserRemove,
                                Verb::AclPut,     Verb::AclRemove,   Verb::ClientDisconnect};
// They wait kWaitFor.
constexpr std::array kLasting{Verb::ClusterWait, Verb::BackupCreate, Verb::TraceTail,
                              Verb::Subscribe,   Verb::RaftTransfer, Verb::ClientWatch,
                              Verb::EventsWatch};
// In the order of OutputForm.
const std::vector<std::string> kForms{"table", "json",   "yaml",       "csv",      "name",
                                      "wide",  "nagios", "prometheus", "jsonpath="};

std::vector<std::string> split(const std::string& text) {
    std::vector<std::string> out;
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t end = std::min(text.find(',', at), text.size());
        if (end > at) out.push_back(text.substr(at, end - at));
        at = end + 1;
    }
    return out;
}

std::chrono::milliseconds milliseconds(double seconds) {
    return std::chrono::milliseconds(static_cast<int64_t>(seconds * 1000));
}

std::optional<Goal> goal_of(const std::string& text) {
    if (text == "healthy") return Goal{Goal::Kind::Healthy, 0};
    if (text == "settled") return Goal{Goal::Kind::Settled, 0};
    if (text == "leader") return Goal{Goal::Kind::Leader, 0};
    const std::string value = text.substr(text.find('=') + 1);
    if (text.starts_with("version=") && !value.empty()) return Goal{Goal::Kind::Version, 0, value};
    if (!text.starts_with("nodes=") && !text.starts_with("members=")) return std::nullopt;
    Goal goal{text.starts_with("nodes=") ? Goal::Kind::Nodes : Goal::Kind::Members, 0};
    const char* end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, goal.nodes);
    if (parsed.ec != std::errc() || parsed.ptr != end || goal.nodes == 0) return std::nullopt;
    return goal;
}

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
    return Output(static_cast<OutputForm>(found - kForms.begin()));
}

// For CLI11: rewrites `text`, or answers what is wrong with it.
std::string duration_to_seconds(std::string& text) {
    const auto seconds = parse_seconds(text);
    if (!seconds) return "expected a duration such as 90s, 15m, 12h or 30d, got " + text;
    text = std::to_string(*seconds);
    return "";
}

// What is typed, before it is a Request.
struct Typed {
    std::string context;
    std::string servers;
    std::string form = "table";
    std::string goal = "healthy";
    double timeout = 0;
    double watch = 0;
    std::string shell;
    bool manual = false;
    enum class Text : uint8_t { None, Completion, Reference } text = Text::None;
};

// The tree of nouns and verbs; what was chosen is in `request` and `typed` after the parse.
class Commands {
  public:
    Commands(CLI::App& app, Request& request, Typed& typed) : request_(request), typed_(typed) {
        add_options(app);
        add_cluster(group(app, "cluster", "The cluster as a whole"));
        add_node(group(app, "node", "The nodes of the cluster"));
        CLI::App& raft = group(app, "raft", "The groups that replicate");
        watched(verb(raft, Verb::RaftGroups, "groups", "Who leads each group, and who has copies"));
        add_client(group(app, "client", "Who is connected, to whatever node"));
        group(app, "session", "What the cluster keeps of a client, connected or not");
        group(app, "queue", "Messages that wait for durable sessions");
        group(app, "subscription", "Who has asked for which topics");
        group(app, "retained", "The last message of each topic");
        add_topic(group(app, "topic", "Where messages go"));
        group(app, "trace", "What clients do, while they do it");
        group(app, "events", "What happens to the cluster");
        add_top(group(app, "metrics", "What the nodes count"));
        add_top(app);
        add_debug(group(app, "debug", "For whoever looks for a fault"));
        add_config(group(app, "config", "Options in force on the nodes"));
        group(app, "limits", "What clients may ask of the nodes");
        group(app, "listener", "Where the nodes take clients");
        group(app, "tls", "The certificates that the nodes show");
        add_user(group(app, "user", "Users of the cluster: see auth.cluster_users"));
        add_acl(group(app, "acl", "Access rules of the cluster: who may do what, on every node"));
        add_backup(group(app, "backup", "All that a cluster holds, as a file"));
        add_audit(group(app, "audit", "The audit log of a node: who did what from where"));
        add_check(group(app, "check",
                        "One line for Nagios and the like; ends with 0 ok, 1 warning, 2 critical, "
                        "3 unknown"));
        add_context(group(app, "context", "Named clusters, so that --server need not be said"));
        group(app, "role", "How much an administrator may");
        group(app, "token", "What administrators prove themselves by");
        group(app, "bench", "Load for a broker, by the `quorate-bench` beside this program");
        group(app, "api", "The gRPC services as they are");
        for (const VerbRow& row : verb_rows(request))
            add_row(app, row);
        bounded(*app.get_subcommand("check")->get_subcommand("latency"), "from so many seconds on",
                0.25, 1);
        add_texts(app);
    }

  private:
    void add_options(CLI::App& app) {
        Endpoint& endpoint = request_.endpoint;
        app.add_option("--context", typed_.context, "Of the named clusters: this one")
            ->type_name("NAME")
            ->envname("QUORATECTL_CONTEXT");
        app.add_option(
               "--server,--endpoint", typed_.servers,
               fmt::format("Nodes to ask, HOST:PORT or unix:PATH by commas; the first that answers "
                           "[{}]",
                           kServer))
            ->type_name("ADDRESSES")
            ->envname("QUORATECTL_SERVER");
        const auto file = [&app](const char* name, std::string& to, const char* env,
                                 const char* what) {
            app.add_option(name, to, what)
                ->type_name("FILE")
                ->envname(env)
                ->check(CLI::ExistingFile);
        };
        file("--tls-cert,--cert", endpoint.tls_cert, "QUORATECTL_TLS_CERT",
             "Certificate to show, PEM");
        file("--tls-key,--key", endpoint.tls_key, "QUORATECTL_TLS_KEY",
             "Key of that certificate, PEM");
        file("--tls-ca,--cacert", endpoint.tls_ca, "QUORATECTL_TLS_CA",
             "Authority of the servers, PEM; with it TLS is used");
        file("--token-file", endpoint.token_file, "QUORATECTL_TOKEN_FILE",
             "With the token to show: see admin.tokens_file");
        app.add_option("--token", endpoint.token,
                       "The token itself; other users of the machine can read what is typed here")
            ->type_name("TOKEN")
            ->envname("QUORATECTL_TOKEN");
        app.add_option("--server-name", endpoint.server_name, "Name in the server's certificate")
            ->type_name("NAME")
            ->envname("QUORATECTL_SERVER_NAME");
        app.add_option("-o,--output", typed_.form, "How answers are shown [table]")
            ->type_name(fmt::format("FORM:{{{}}}", fmt::join(kForms, ",")))
            ->envname("QUORATECTL_OUTPUT");
        app.add_option("--timeout", typed_.timeout,
                       "How long to wait [10; 3600 with --wait, for a backup, a trace, a "
                       "transfer, and what follows or watches]")
            ->type_name("SECONDS")
            ->check(CLI::Range(0.001, kSecondsMax));
        app.add_flag("!--no-headers", request_.headers, "Tables without their first line");
        app.add_flag("-q,--quiet", request_.quiet,
                     "Nothing on standard output: the exit code says it");
    }
    void add_cluster(CLI::App& cluster) {
        watched(verb(cluster, Verb::ClusterStatus, "status", "Who answers, and what is missing"));
        CLI::App& wait = verb(cluster, Verb::ClusterWait, "wait", "Until the cluster is as asked");
        wait.add_option(
                "--for", typed_.goal,
                "healthy: all nodes run and every group is led; settled: nor do copies "
                "move; leader: every group is led; nodes=N: at least so many run; members=N: it "
                "has just so many, and they run; version=X: healthy, and all run it [healthy]")
            ->type_name("GOAL");
    }
    void add_node(CLI::App& node) {
        watched(verb(node, Verb::NodeList, "list",
                     "All nodes; -o wide adds those that left and whose name is in use again"));
        CLI::App& drain = on_node(node, Verb::NodeDrain, "drain",
                                  "Hand over leaders, send clients away, keep the replicas");
        noted(drain);
        waits(drain, "Until it leads nothing, refuses clients and has none left");
        on_node(node, Verb::NodeUndrain, "undrain",
                "Take back a drain, or a removal that is not finished");
        CLI::App& remove = on_node(node, Verb::NodeDecommission, "remove",
                                   "Move its replicas away, then end its membership and process");
        remove.alias("decommission");
        noted(remove);
        waits(remove, "Until it is gone");
        remove.add_flag("--force", request_.force, "Also when fewer copies would be left");
        remove.add_flag("--yes", request_.yes, "Do not ask");
        on_node(node, Verb::NodeForget, "forget",
                "Delete the record of a node that is down and holds nothing")
            .add_flag("--yes", request_.yes, "Do not ask");
    }
    void add_client(CLI::App& client) {
        CLI::App& list = verb(client, Verb::ClientList, "list", "All, or those that fit");
        watched(list);
        ClientQuery& query = request_.clients;
        const auto pattern = [&list](const char* name, std::string& to, const char* what) {
            list.add_option(name, to, what)->type_name("PATTERN");
        };
        pattern("--client", query.client_id, "Client Identifier; * stands for any characters");
        pattern("--user", query.user, "As proved");
        pattern("--address", query.address, "Without the port");
        list.add_option("--protocol", query.protocol, "Version of MQTT")
            ->type_name("VERSION")
            ->check(CLI::IsMember(std::vector<std::string>{"3.1", "3.1.1", "5.0"}));
        list.add_option("--node", query.node, "Connected to this one, by id or name")
            ->type_name("NODE");
        list.add_option("--queued", query.queued_min, "For whom so many messages wait at least")
            ->type_name("NUMBER");
        list.add_option("--limit", query.limit, "So many at most [all]")->type_name("NUMBER");
        list.add_option("--after", query.after, "Go on where a list with --limit ended")
            ->type_name("PLACE");
        const auto named = [this, &client](Verb which, const char* name,
                                           const char* what) -> CLI::App& {
            CLI::App& made = verb(client, which, name, what);
            made.add_option("CLIENT", request_.name, "Its Client Identifier")->required();
            return made;
        };
        watched(named(Verb::ClientShow, "show",
                      "One that is connected or has a durable session, with its subscriptions"));
        named(Verb::ClientDisconnect, "kick",
              "End its connection; it may come back (also: disconnect)")
            .alias("disconnect");
    }
    void add_topic(CLI::App& topic) {
        CLI::App& explain =
            verb(topic, Verb::TopicExplain, "explain",
                 "Who owns it, what is retained, and every route and subscriber of a message");
        explain.add_option("TOPIC", request_.name, "Its name, without wildcards")->required();
        explain.add_option("PUBLISHER", request_.words,
                           "NAME=VALUE as in `acl test`: may they publish it?");
    }
    void add_top(CLI::App& app) {
        CLI::App& top = verb(app, Verb::Top, "top", "All nodes live: rates, queues, load");
        top.add_flag("--once", request_.once, "One look, not again and again");
        watched(top);
    }
    void add_debug(CLI::App& debug) {
        verb(debug, Verb::DebugBundle, "bundle",
             "Status, configuration without secrets, metrics and logs of all nodes as one archive")
            .add_option("--to", request_.name,
                        "An existing folder, which gets a new file, or - for standard output")
            ->type_name("FOLDER")
            ->required();
    }
    void add_config(CLI::App& config) {
        verb(config, Verb::ConfigList, "list",
             "Each option with its value, and the nodes where it is so")
            .add_flag("--differing", request_.differing,
                      "Only those that are not the same everywhere");
    }
    void add_user(CLI::App& user) {
        verb(user, Verb::UserList, "list", "Their names and groups");
        verb(user, Verb::UserPut, "put",
             "Add or change those whose lines come on standard input, as `quorate --hash-password` "
             "and mosquitto_passwd make them");
        verb(user, Verb::UserRemove, "remove", "They are disconnected and stay out")
            .add_option("NAME", request_.name, "Of the user")
            ->required();
    }
    void add_acl(CLI::App& acl) {
        const auto named = [this, &acl](Verb which, const char* name, const char* what) {
            verb(acl, which, name, what)
                .add_option("NAME", request_.name, "Of the list")
                ->required();
        };
        verb(acl, Verb::AclList, "list",
             "The lists of rules; nodes ask them in this order, after the file of their own");
        named(Verb::AclGet, "get", "A list as it was put");
        named(
            Verb::AclPut, "put",
            "Make or replace a list by the YAML on standard input: rules as in a file of auth.acl");
        named(Verb::AclRemove, "remove", "Its rules count no more");
        verb(acl, Verb::AclTest, "test",
             "May they? Says which rule in force decides; ends with 1 when it is denied")
            .add_option(
                "QUESTION", request_.words,
                "publish TOPIC or subscribe FILTER, then NAME=VALUE of user, group, client_id, "
                "cn, address, listener, qos, retain")
            ->required()
            ->expected(2, 16);
    }
    void add_backup(CLI::App& backup) {
        verb(
            backup, Verb::BackupCreate, "create",
            "Of the running cluster, which goes on; holds everybody's messages and password hashes")
            .add_option("--to", request_.name,
                        "An existing folder, which gets a new file, or - for standard output")
            ->type_name("FOLDER")
            ->required();
        verb(backup, Verb::BackupVerify, "verify", "Whether it is whole and undamaged")
            .add_option("FILE", request_.name, "The backup, or - for standard input")
            ->required();
    }
    void add_audit(CLI::App& audit) {
        verb(audit, Verb::AuditVerify, "verify",
             "Whether no line was changed, taken out or put in; prints the hash of the last one")
            .add_option("FILE", request_.words,
                        "All files of one log, the oldest first, or - for standard input")
            ->required();
    }
    void add_check(CLI::App& check) {
        bounded(verb(check, Verb::CheckConnection, "connection", "Does a node answer?"),
                "when it takes so many seconds", 1, 5);
        bounded(verb(check, Verb::CheckLeader, "leader", "Is every group led?"),
                "from so many groups without a leader on", 1, 1);
        bounded(verb(check, Verb::CheckQuorum, "quorum", "How many more nodes may fail?"),
                "when fewer nodes than that may fail", 1, 0);
        CLI::App& replicas = verb(check, Verb::CheckReplicas, "replicas",
                                  "Is every member running, and has every group all its replicas?");
        bounded(replicas, "from so many groups that lack replicas on", 1, 1);
        waits(replicas, "Repeat until the result is OK or --timeout has passed");
        bounded(verb(check, Verb::CheckLag, "lag", "Do all replicas keep up?"),
                "when one lacks so many committed entries", 1000, 50'000);
        bounded(verb(check, Verb::CheckDisk, "disk", "How full is the fullest disk?"),
                "from so many percent on", 80, 90);
        bounded(
            verb(check, Verb::CheckCertificates, "cert", "When does the first certificate end?"),
            "when fewer days are left", 14, 3);
    }
    void add_context(CLI::App& context) {
        const auto named = [this, &context](Verb which, const char* name, const char* what) {
            verb(context, which, name, what)
                .add_option("NAME", request_.name, "Of the context")
                ->required();
        };
        named(Verb::ContextAdd, "add",
              "Remember --server, --tls-..., --server-name and --token-file as NAME");
        named(Verb::ContextUse, "use", "Ask this one where none is said");
        named(Verb::ContextDelete, "delete", "Forget it");
        for (CLI::App* each :
             {&verb(context, Verb::ContextShow, "show",
                    "Whom a command would ask, and with which files"),
              &verb(context, Verb::ContextTest, "test",
                    "Whether each of its servers answers, and with which role it lets you in")}) {
            each->add_option("NAME", typed_.context, "Of the context [the current one]");
        }
        verb(context, Verb::ContextList, "list", "All of them; a star marks the current one");
    }
    void add_texts(CLI::App& app) {
        CLI::App& completion =
            *app.add_subcommand("completion", "A script that completes commands");
        completion.add_option("SHELL", typed_.shell, "Whose script")
            ->required()
            ->check(CLI::IsMember(std::vector<std::string>{"bash", "zsh", "fish"}));
        completion.callback([this] { typed_.text = Typed::Text::Completion; });
        CLI::App& manual =
            *app.add_subcommand("reference", "All commands and options, as Markdown");
        manual.add_flag("--man", typed_.manual, "As a page for man(1)");
        manual.callback([this] { typed_.text = Typed::Text::Reference; });
    }

    void add_row(CLI::App& app, const VerbRow& row) {
        CLI::App& above = row.noun.empty() ? app : *app.get_subcommand(row.noun);
        CLI::App& made = verb(above, row.verb, row.name, row.about);
        for (const ArgumentRow& each : row.arguments) {
            CLI::Option& option =
                *std::visit([&](auto* to) { return argument(made, each, *to); }, each.to);
            if (*each.type != '\0') option.type_name(each.type);
            if (option.get_positional() && !each.optional) option.required();
            if (std::string_view(each.type) == kDurationType)
                option.transform(CLI::Validator(duration_to_seconds, ""));
            // An empty pattern matches everything, and is most often an unset shell variable.
            if (row.verb == Verb::SessionDelete && std::string_view(each.type) == "PATTERN") {
                option.check([](const std::string& text) {
                    return std::string(text.empty() ? "the pattern is empty; * matches all" : "");
                });
            }
            // 0 stands for "not said", which for a token or a ban is for ever.
            if (std::string_view(each.name) == "--for")
                option.check(CLI::Range(1U, UINT32_MAX).description(""));
        }
        if (row.watch == Watch::Yes) watched(made);
        if (destroys(row.verb)) made.add_flag("--yes", request_.yes, "Do not ask");
    }
    static CLI::Option* argument(CLI::App& app, const ArgumentRow& row, bool& to) {
        return app.add_flag(row.name, to, row.about);
    }
    static CLI::Option* argument(CLI::App& app, const ArgumentRow& row,
                                 std::vector<std::string>& to) {
        // One text each time, which may itself hold commas and brackets.
        return app.add_option(row.name, to, row.about)->allow_extra_args(*row.name != '-');
    }
    template <typename T>
    static CLI::Option* argument(CLI::App& app, const ArgumentRow& row, T& to) {
        return app.add_option(row.name, to, row.about);
    }

    static CLI::App& group(CLI::App& app, const char* name, const char* what) {
        CLI::App& made = *app.add_subcommand(name, what);
        made.require_subcommand(1);
        made.fallthrough();
        return made;
    }
    CLI::App& verb(CLI::App& group, Verb verb, const char* name, const char* what) {
        CLI::App& made = *group.add_subcommand(name, what);
        made.fallthrough();
        made.callback([this, verb] { request_.verb = verb; });
        if (std::ranges::count(kRehearsed, verb) > 0)
            argument(made, Usual{request_}.dry_run, request_.dry_run);
        return made;
    }
    CLI::App& on_node(CLI::App& group, Verb which, const char* name, const char* what) {
        CLI::App& made = verb(group, which, name, what);
        made.add_option("NODE", request_.name, "Its id or its name")->required();
        return made;
    }
    void noted(CLI::App& app) {
        app.add_option("--note", request_.note, "Why, for whoever looks at the node later")
            ->type_name("TEXT");
    }
    void waits(CLI::App& app, const char* what) { app.add_flag("--wait", request_.wait, what); }
    void watched(CLI::App& app) {
        app.add_option("--watch", typed_.watch, "Again and again, so far apart")
            ->type_name("SECONDS")
            ->check(CLI::Range(0.1, kSecondsMax));
    }
    void bounded(CLI::App& app, const char* when, double warn, double critical) {
        const auto bound = [&](const char* name, std::optional<double>& to, const char* result,
                               double normal) {
            app.add_option(name, to, fmt::format("{} {} [{}]", result, when, normal))
                ->type_name("NUMBER")
                ->check(CLI::Range(0.0, kBoundMax));
        };
        bound("--warn", request_.warn, "Warning", warn);
        bound("--crit", request_.critical, "Critical", critical);
    }

    Request& request_;
    Typed& typed_;
};

OptionHelp help_of(const CLI::Option& option) {
    OptionHelp out;
    for (const std::string& name : option.get_snames())
        out.names.push_back("-" + name);
    // The usual name last: that one is completed.
    for (auto name = option.get_lnames().rbegin(); name != option.get_lnames().rend(); ++name)
        out.names.push_back("--" + *name);
    if (option.get_positional()) out.names.push_back(option.get_name(true));
    if (option.get_items_expected_max() > 0) out.type = option.get_type_name();
    const std::size_t choice = out.type.find(":{");
    if (choice != std::string::npos) {
        out.values = split(out.type.substr(choice + 2, out.type.size() - choice - 3));
        out.type.resize(choice);
    }
    out.type = out.type.substr(0, out.type.find(':'));
    out.about = option.get_description();
    return out;
}

void add_help(const CLI::App& app, const std::string& path, std::vector<CommandHelp>& out) {
    CommandHelp help{path, app.get_description(), false, {}};
    for (const CLI::Option* option : app.get_options()) {
        if (option->get_lnames() != std::vector<std::string>{"help"}) {
            help.options.push_back(help_of(*option));
        }
    }
    const auto below = app.get_subcommands([](const CLI::App*) { return true; });
    help.group = !below.empty();
    out.push_back(std::move(help));
    for (const CLI::App* each : below)
        add_help(*each, path.empty() ? each->get_name() : path + " " + each->get_name(), out);
}

ExitNow text_of(const CLI::App& app, const Typed& typed, const std::string& version) {
    std::vector<CommandHelp> commands;
    add_help(app, "", commands);
    if (typed.text == Typed::Text::Reference) {
        return {ExitCode::Ok, typed.manual ? manual_page(commands, version) : reference(commands),
                ""};
    }
    const Shell shell = typed.shell == "bash"  ? Shell::Bash
                        : typed.shell == "zsh" ? Shell::Zsh
                                               : Shell::Fish;
    return {ExitCode::Ok, completion(commands, shell), ""};
}

// With the usage of the command, as far as its words were understood.
ExitNow misused(const CLI::App& app, const std::string& what) {
    const CLI::App* last = &app;
    std::string words = app.get_name();
    while (!last->get_subcommands().empty()) {
        last = last->get_subcommands().front();
        words += " " + last->get_name();
    }
    return {ExitCode::Usage, "",
            fmt::format("quoratectl: {}\n{}Try {} --help.\n", what,
                        CLI::Formatter().make_usage(last, words), words)};
}

// What the command line and the environment leave open. False: there is no such context.
bool complete(Endpoint& endpoint, const Typed& typed, const Contexts& contexts) {
    const std::string& name = typed.context.empty() ? contexts.current : typed.context;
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
    } else if (!typed.context.empty()) {
        return false;
    }
    if (endpoint.servers.empty()) endpoint.servers = {kServer};
    return true;
}

}  // namespace

bool destroys(Verb verb) {
    return verb == Verb::NodeDecommission || verb == Verb::NodeForget ||
           verb == Verb::SessionDelete || verb == Verb::QueuePurge || verb == Verb::RetainedDelete;
}

std::variant<Request, ExitNow> parse_command_line(const std::vector<std::string>& arguments,
                                                  const std::string& version,
                                                  const Contexts& contexts) {
    Request request;
    request.version = version;
    Typed typed;
    CLI::App app("Administration of a Quorate cluster.", "quoratectl");
    app.require_subcommand(1);
    app.set_version_flag("--version", "quoratectl " + version, "The version of this program");
    const Commands commands(app, request, typed);
    try {
        std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
        app.parse(reversed);
    } catch (const CLI::CallForHelp&) {
        return ExitNow{ExitCode::Ok, app.help(), ""};
    } catch (const CLI::CallForVersion&) {
        return ExitNow{ExitCode::Ok, "quoratectl " + version + "\n", ""};
    } catch (const CLI::ParseError& failure) {
        return misused(app, failure.what());
    }
    if (typed.text != Typed::Text::None) return text_of(app, typed, version);

    if (const char* wrong = fault_of(request)) return misused(app, wrong);
    request.endpoint.servers = split(typed.servers);
    if (request.endpoint.servers.empty() && !typed.servers.empty()) {
        return misused(app, "--server: expected HOST:PORT");
    }
    if (request.endpoint.tls_cert.empty() != request.endpoint.tls_key.empty()) {
        return misused(app, "--tls-cert and --tls-key go together");
    }
    if (!complete(request.endpoint, typed, contexts))
        return misused(app, "--context: no cluster is known as " + typed.context);
    const auto goal = goal_of(typed.goal);
    if (!goal)
        return misused(
            app, "--for: expected healthy, settled, leader, nodes=N, members=N or version=X, got " +
                     typed.goal);
    request.goal = *goal;
    const auto output = output_of(typed.form);
    if (!output)
        return misused(
            app, fmt::format("--output: expected {}{{.nodes[*].name}}", fmt::join(kForms, ", ")));
    request.output = *output;
    if (app.got_subcommand("check")) {
        request.output.check = app.get_subcommand("check")->get_subcommands().front()->get_name();
    } else if (*output == OutputForm::Nagios || *output == OutputForm::Prometheus) {
        return misused(app, "--output: " + typed.form + " is for check");
    }
    if (request.wait || request.follow || std::ranges::count(kLasting, request.verb) > 0)
        request.timeout = kWaitFor;
    if (typed.timeout > 0) request.timeout = milliseconds(typed.timeout);
    if (typed.watch > 0) request.watch = milliseconds(typed.watch);
    return request;
}

}  // namespace quorate::ctl
