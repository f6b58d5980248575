// The rows of the verbs that broker/ctl/upkeep answers.
#include "broker/ctl/operate/verbs.h"

namespace quorate::ctl {
namespace {

std::vector<VerbRow> node_rows(const Usual& as) {
    const ArgumentRow name{"NAME", &as.to.name, "", "That it is to have"};
    const ArgumentRow joined{"--wait", &as.to.wait, "", "Until it has joined"};
    const ArgumentRow safe{"--wait", &as.to.wait, "", "Until it is so"};
    const ArgumentRow lines{"--lines", &as.to.lines, "NUMBER",
                            "The last so many; 0: all of the last 256 KiB [50]"};
    const ArgumentRow follow{"--follow", &as.to.follow, "", "And those that come, for --timeout"};
    const ArgumentRow theirs{"--clients", &as.to.of_clients, "", "The log of what clients caused"};
    const ArgumentRow level{"LEVEL", &as.to.value, "", "error, warn, info or debug"};
    return {
        {Verb::ClusterMembers,
         "cluster",
         "members",
         "The nodes that have not left, and what each says of itself",
         {},
         Watch::Yes},
        {Verb::NodeAdd,
         "node",
         "add",
         "The options by which a new node joins; started with them, it gets its share unasked",
         {name, joined}},
        {Verb::NodeRestartSafe,
         "node",
         "restart-safe",
         "Whether every group keeps its quorum without it; ends with 6 when not",
         {as.node, safe}},
        {Verb::NodeLogs,
         "node",
         "logs",
         "The end of what its process has logged",
         {as.node, lines, follow}},
        {Verb::NodeLogLevel,
         "node",
         "loglevel",
         "As `config set log.level=LEVEL`: error, warn, info or debug",
         {as.node, level, as.dry_run}},
        {Verb::NodeConfig,
         "node",
         "config",
         "Its options, and which of them `config set` holds",
         {as.node}},
        {Verb::RaftSnapshot,
         "raft",
         "snapshot",
         "Write the state of all replicas to disk now, and cut their logs",
         {as.one}},
        {Verb::AuditTail,
         "audit",
         "tail",
         "The last lines of each node's",
         {as.one, lines, follow, theirs}},
    };
}

std::vector<VerbRow> option_rows(const Usual& as) {
    const ArgumentRow settings{"SETTING", &as.to.words, "", "OPTION=VALUE, one or more"};
    const ArgumentRow options{"OPTION", &as.to.words, "", "One or more"};
    const ArgumentRow file{"FILE", &as.to.config_file, "", "YAML, as a node reads it"};
    const ArgumentRow sets{"--set", &as.to.words, "KEY=VALUE", "As the node will be given"};
    const ArgumentRow listener{"LISTENER", &as.to.name, "", "Its URL, or a scheme such as ws"};
    return {
        {Verb::ConfigSet,
         "config",
         "set",
         "OPTION=VALUE, over what a node's file says, until its process ends",
         {settings, as.one, as.dry_run}},
        {Verb::ConfigUnset,
         "config",
         "unset",
         "As the node's file says again",
         {options, as.one, as.dry_run}},
        {Verb::ConfigApply,
         "config",
         "apply",
         "Set what this YAML says and unset all else; - is standard input",
         {file, as.one, as.dry_run}},
        {Verb::ConfigExport,
         "config",
         "export",
         "All that can be set, as YAML for `config apply` or a node's file",
         {as.one}},
        {Verb::ConfigValidate,
         "config",
         "validate",
         "Whether a node here would start with it, by the `quorate` beside this program",
         {file, sets}},
        {Verb::LimitsSet,
         "limits",
         "set",
         "As `config set`; an option without a dot is one of limits",
         {settings, as.one, as.dry_run}},
        {Verb::ListenerShow,
         "listener",
         "show",
         "Those of that URL or scheme",
         {listener, as.one},
         Watch::Yes},
        {Verb::ListenerDisable,
         "listener",
         "disable",
         "Close new connections, until the process ends; those it has stay",
         {listener, as.one, as.dry_run}},
        {Verb::ListenerEnable,
         "listener",
         "enable",
         "Take that back",
         {listener, as.one, as.dry_run}},
        {Verb::TlsExpiry, "tls", "expiry", "Those in use, the first to end first", {as.one}},
    };
}

std::vector<VerbRow> client_rows(const Usual& as) {
    const ArgumentRow address{"--address", &as.to.clients.address, "PATTERN",
                              "Of clients, without the port"};
    const ArgumentRow topic{"--topic", &as.to.value, "FILTER",
                            "Only what concerns topics that it matches"};
    const ArgumentRow trace{"NAME", &as.to.name, "", "Of the trace"};
    const ArgumentRow lasts{"--for", &as.to.seconds, "SECONDS", "So long, a day at most [600]"};
    const ArgumentRow prefix{"--prefix", &as.to.name, "TEXT", "Those that begin so"};
    const ArgumentRow number{"--number", &as.to.number, "NUMBER",
                             "As in `queue show` [the oldest]"};
    const ArgumentRow raw{"--raw", &as.to.raw, "", "The payload alone, byte for byte"};
    return {
        {Verb::ClientWatch,
         "client",
         "watch",
         "A line for each that comes or goes, on all nodes, for --timeout",
         {as.clients, address}},
        {Verb::TraceTail,
         "trace",
         "tail",
         "A line for each event on all nodes, from now on for --timeout",
         {as.clients, address, topic}},
        {Verb::TraceStart,
         "trace",
         "start",
         "Have each node keep the first 1,000 such lines, while nobody looks",
         {trace, as.clients, address, topic, lasts}},
        {Verb::TraceStop, "trace", "stop", "End it, and print what was kept", {trace}},
        {Verb::SubscriptionShow,
         "subscription",
         "show",
         "Those of one client",
         {as.client},
         Watch::Yes},
        {Verb::TopicList,
         "topic",
         "list",
         "Topics with a retained message, and filters with subscribers; of others nothing is kept",
         {prefix},
         Watch::Yes},
        {Verb::QueuePeek,
         "queue",
         "peek",
         "One message with its payload; it stays",
         {as.client, number, raw}},
    };
}

std::vector<VerbRow> service_rows(const Usual& as) {
    const ArgumentRow name{"NAME", &as.to.name, "", "Of who holds it"};
    const ArgumentRow role{"--role", &as.to.value, "ROLE", "read, operate or admin [read]"};
    const ArgumentRow lasts{"--for", &as.to.seconds, "SECONDS", "So long [until it is revoked]"};
    const ArgumentRow field{"FIELD", &as.to.name, "",
                            "Such as log.level, limits, quorate_raft_ or NodeShow"};
    const ArgumentRow method{"METHOD", &as.to.name, "", "As in `api list`"};
    const ArgumentRow data{"--data", &as.to.value, "JSON",
                           "The request; `explain METHOD` has its fields [{}]"};
    return {
        {Verb::RoleList, "role", "list", "What each may do"},
        {Verb::RoleShow, "role", "show", "Who the cluster takes you for"},
        {Verb::TokenIssue,
         "token",
         "issue",
         "Print a new one, which counts on all nodes; it is not told again",
         {name, role, lasts, as.dry_run}},
        {Verb::TokenRevoke, "token", "revoke", "It counts no more", {name, as.dry_run}},
        {Verb::TokenList, "token", "list",
         "Those that were issued; not those of admin.tokens_file"},
        {Verb::Explain,
         "",
         "explain",
         "What an option, a section or a metric means, or the fields of a method",
         {field}},
        {Verb::ApiList, "api", "list", "All methods"},
        {Verb::ApiCall,
         "api",
         "call",
         "One of them, without any question back; each reply is a line of JSON",
         {method, data}},
    };
}

std::vector<VerbRow> measuring_rows(const Usual& as) {
    const ArgumentRow part{"--name", &as.to.name, "TEXT",
                           "Those with this in their name or labels"};
    const ArgumentRow lasts{"--for", &as.to.seconds, "SECONDS", "So long [5]"};
    const std::vector<ArgumentRow> load{
        {"--broker", &as.to.mqtt.broker, "URL", "tcp://HOST:PORT [tcp://127.0.0.1:1883]"},
        {"--clients", &as.to.clients.limit, "NUMBER", "How many the many are"},
        {"--qos", &as.to.mqtt.qos, "NUMBER", "0, 1 or 2 [1]"},
        {"--for", &as.to.seconds, "SECONDS", "So long"},
        {"--with", &as.to.words, "NAME=VALUE",
         "Another option of quorate-bench, such as rate=1000"}};
    return {
        {Verb::EventsWatch, "events", "watch",
         "A line when a node, a leader or a copy has changed, for --timeout; looks five times a "
         "second"},
        {Verb::MetricsShow,
         "metrics",
         "show",
         "As Prometheus would get them",
         {part, as.one},
         Watch::Yes},
        {Verb::DebugProfile,
         "debug",
         "profile",
         "Which of its threads use the cores, and which wait for one",
         {as.node, lasts}},
        {Verb::DebugDump,
         "debug",
         "dump",
         "Its state, listeners, replicas, threads and options as one document",
         {as.node}},
        {Verb::BenchPublish, "bench", "pub", "Many publishers, one subscriber", load},
        {Verb::BenchSubscribe, "bench", "sub", "One publisher, many subscribers", load},
        {Verb::BenchConnect, "bench", "conn", "Many connections", load},
    };
}

}  // namespace

std::vector<VerbRow> upkeep_rows(const Usual& usual) {
    std::vector<VerbRow> out;
    for (const auto rows : {node_rows, option_rows, client_rows, service_rows, measuring_rows}) {
        for (VerbRow& row : rows(usual))
            out.push_back(std::move(row));
    }
    return out;
}

}  // namespace quorate::ctl
