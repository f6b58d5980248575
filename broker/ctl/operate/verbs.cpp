#include "broker/ctl/operate/verbs.h"

#include <algorithm>

#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

std::vector<VerbRow> session_rows(const Usual& as) {
    const ArgumentRow away{"--away", &as.to.clients.away, "", "Only those without a connection"};
    const ArgumentRow queued{"--queued", &as.to.clients.queued_min, "NUMBER",
                             "With so many messages at least [1]"};
    const ArgumentRow away_for{"--away-for", &as.to.clients.away_seconds, kDurationType,
                               "Only those away for at least this long: 90s, 15m, 12h, 30d"};
    const ArgumentRow all_away{"--away-for", &as.to.clients.away_seconds, kDurationType,
                               "Instead of CLIENT: every session that has been away for at least "
                               "this long, such as 30d. A client that returns meanwhile keeps its "
                               "session"};
    const ArgumentRow shared{"--shared", &as.to.clients.shared, "",
                             "List the backlog of shared subscriptions instead"};
    ArgumentRow one_client = as.client;
    one_client.optional = true;
    return {
        {Verb::SessionList,
         "session",
         "list",
         "All, or those that fit",
         {as.clients, as.user, away, away_for, as.limit, as.after},
         Watch::Yes},
        {Verb::SessionShow,
         "session",
         "show",
         "Its shard, expiry, queue and will",
         {as.client},
         Watch::Yes},
        {Verb::SessionDelete,
         "session",
         "delete",
         "With its queue and subscriptions; its connection ends and its will is published",
         {one_client, all_away, as.clients, as.user, as.dry_run}},
        {Verb::QueueList,
         "queue",
         "list",
         "Sessions for which messages wait, with their limits, drops and pacing",
         {as.clients, as.user, away, queued, shared, as.limit, as.after},
         Watch::Yes},
        {Verb::QueueShow,
         "queue",
         "show",
         "Its messages, oldest first, without payloads",
         {as.client, as.limit, as.after},
         Watch::Yes},
        {Verb::QueuePurge,
         "queue",
         "purge",
         "Drop what waits; what may be on its way stays, and QoS 2 that may ever have been sent",
         {as.client, as.dry_run}},
    };
}

std::vector<VerbRow> topic_rows(const Usual& as) {
    const ArgumentRow filter{"--topic", &as.to.name, "FILTER",
                             "Those that it matches [#, which leaves out what begins with $]"};
    const ArgumentRow raw{"--raw", &as.to.raw, "", "The payload alone, byte for byte"};
    return {
        {Verb::SubscriptionList,
         "subscription",
         "list",
         "Of all sessions, or those that fit",
         {as.clients, as.user, as.limit, as.after},
         Watch::Yes},
        {Verb::SubscriptionMatch,
         "subscription",
         "match",
         "Those that match a topic, shared ones included",
         {as.topic, as.clients, as.user, as.limit, as.after},
         Watch::Yes},
        {Verb::RetainedList,
         "retained",
         "list",
         "Topics and sizes",
         {filter, as.limit, as.after},
         Watch::Yes},
        {Verb::RetainedGet,
         "retained",
         "get",
         "One with its payload, which JSON and YAML have in base64",
         {as.topic, raw}},
        {Verb::RetainedDelete,
         "retained",
         "delete",
         "Of one topic; subscribers are not told",
         {as.topic, as.dry_run}},
    };
}

std::vector<VerbRow> node_rows(const Usual& as) {
    const ArgumentRow option{"OPTION", &as.to.name, "", "Such as log.level, or a section: log"};
    return {
        {Verb::ClusterHealth,
         "cluster",
         "health",
         "Asks every node and says what is wrong; ends with 1 when something is",
         {},
         Watch::Yes},
        {Verb::ClusterTopology,
         "cluster",
         "topology",
         "What each node is to each group",
         {},
         Watch::Yes},
        {Verb::ClusterVersion, "cluster", "version", "What each node runs"},
        {Verb::NodeShow,
         "node",
         "show",
         "Its state, version, readiness, memory and disk",
         {as.node},
         Watch::Yes},
        {Verb::ListenerList, "listener", "list", "With their connections", {as.one}, Watch::Yes},
        {Verb::TlsShow, "tls", "show", "Those in use, and when they end", {as.one}},
        {Verb::TlsReload,
         "tls",
         "reload",
         "Read the TLS files of listeners again; links and admin follow theirs unasked",
         {as.one}},
        {Verb::ConfigGet, "config", "get", "An option, and the nodes where it is so", {option}},
        {Verb::ConfigDiff, "config", "diff", "Options that are not the same on all nodes"},
        {Verb::ConfigReload,
         "config",
         "reload",
         "As SIGHUP; says what has changed, and what stays",
         {as.one}},
        {Verb::LimitsShow, "limits", "show", "The options of limits, and the bounds among mqtt"},
    };
}

std::vector<VerbRow> replica_rows(const Usual& as) {
    const ArgumentRow group{"GROUP", &as.to.name, "", "meta, wildcards or shard-N"};
    const ArgumentRow one{"--group", &as.to.name, "GROUP", "This one alone, by name [all]"};
    const ArgumentRow node{"NODE", &as.to.node, "", "That is to lead: its id or its name"};
    const ArgumentRow file{"FILE", &as.to.name, "", "The backup"};
    const ArgumentRow config{"--config", &as.to.config_file, "FILE", "As the node will be given"};
    const ArgumentRow sets{"--set", &as.to.words, "KEY=VALUE", "The same"};
    const ArgumentRow dry_run{"--dry-run", &as.to.dry_run, "",
                              "Check backup and configuration, each by itself, and write nothing"};
    return {
        {Verb::RaftStatus,
         "raft",
         "status",
         "Role, term and indexes of every replica",
         {one},
         Watch::Yes},
        {Verb::RaftTransfer,
         "raft",
         "transfer-leader",
         "Have another voter lead; it may give a shard in exchange, to keep leaders spread",
         {group, node, as.dry_run}},
        {Verb::RaftHash,
         "raft",
         "hash",
         "Whether replicas have written the same; ends with 1 when some differ",
         {one}},
        {Verb::BackupRestore,
         "backup",
         "restore",
         "Begin an empty data directory of this machine, by the `quorate` beside this program",
         {file, config, sets, dry_run}},
    };
}

std::vector<VerbRow> client_rows(const Usual& as) {
    MqttRequest& to = as.to.mqtt;
    const auto connecting = [&to](std::vector<ArgumentRow> own) {
        own.insert(
            own.end(),
            {{"--qos", &to.qos, "NUMBER", "0, 1 or 2 [1]"},
             {"--broker", &to.broker, "URL", "tcp:// or tls://HOST:PORT [tcp://127.0.0.1:1883]"},
             {"--broker-ca", &to.tls_ca, "FILE", "Authority of the broker, PEM [the system's]"},
             {"--client-cert", &to.tls_cert, "FILE", "Certificate to show it, PEM"},
             {"--client-key", &to.tls_key, "FILE", "Key of that certificate, PEM"},
             {"--client", &to.client_id, "ID", "Ends a session of that name [the broker's choice]"},
             {"--user", &to.user, "NAME", "User Name"},
             {"--password-file", &to.password_file, "FILE", "Its first line is the password"}});
        return own;
    };
    const ArgumentRow lasts{"--for", &as.to.seconds, "SECONDS", "So long [until unban]"};
    return {
        {Verb::ClientBan,
         "client",
         "ban",
         "End its connection and keep it out, on all nodes",
         {as.client, lasts, as.dry_run}},
        {Verb::ClientUnban, "client", "unban", "Take that back", {as.client, as.dry_run}},
        {Verb::ClientBans, "client", "bans", "Who is banned so, and until when"},
        {Verb::Publish, "", "publish", "One message, as a client of MQTT 5",
         connecting({as.topic,
                     {"PAYLOAD", &to.payload, "", "A text, or - for standard input"},
                     {"--retain", &to.retain, "", "For later subscribers, too"}})},
        {Verb::Subscribe, "", "subscribe",
         "A line for each message, as a client of MQTT 5, for --timeout",
         connecting({{"FILTER", &as.to.name, "", "Topic Filter"},
                     {"--count", &to.count, "NUMBER", "End after so many; with 5 if fewer come"},
                     {"--raw", &as.to.raw, "", "Payloads alone, byte for byte"}})},
        {Verb::CheckLatency, "check", "latency",
         "How long does a message take, from a client and back to it?",
         connecting({{"--topic", &as.to.name, "TOPIC",
                      "That it may publish and subscribe to [quoratectl/latency]"}})},
        {Verb::Version, "", "version", "Of this program; see `cluster version` for the nodes"},
    };
}

// The service takes nothing else; files may be called as they like.
bool is_text(const Request& request) {
    const Verb verb = request.verb;
    if (verb == Verb::BackupCreate || verb == Verb::BackupVerify || verb == Verb::BackupRestore ||
        verb == Verb::DebugBundle || verb == Verb::AuditVerify)
        return true;
    const ClientQuery& query = request.clients;
    std::vector<std::string> all = request.words;
    all.insert(all.end(), {request.name, request.note, request.node, request.value, query.client_id,
                           query.user, query.address, query.node, query.after});
    return std::ranges::all_of(all, [](const std::string& each) { return mqtt::valid_utf8(each); });
}

const char* fault_of_session_delete(const Request& request) {
    const ClientQuery& query = request.clients;
    if (query.away_seconds != 0)
        return request.name.empty() ? nullptr : "expected either CLIENT or --away-for, not both";
    if (!query.client_id.empty() || !query.user.empty())
        return "--client and --user need --away-for";
    return request.name.empty() ? "CLIENT: expected a Client Identifier, or --away-for" : nullptr;
}

}  // namespace

std::vector<VerbRow> verb_rows(Request& request) {
    const Usual usual{request};
    std::vector<VerbRow> out;
    for (const auto rows :
         {session_rows, topic_rows, node_rows, replica_rows, client_rows, upkeep_rows}) {
        for (VerbRow& row : rows(usual))
            out.push_back(std::move(row));
    }
    return out;
}

const char* fault_of(const Request& request) {
    const std::string& name = request.name;
    if (request.mqtt.qos > 2) return "--qos: expected 0, 1 or 2";
    if (request.dry_run && request.wait) return "--wait: a dry run has nothing to wait for";
    if (!is_text(request)) return "expected arguments in UTF-8";
    switch (request.verb) {
        case Verb::NodeShow:
        case Verb::NodeLogs:
        case Verb::NodeLogLevel:
        case Verb::NodeConfig:
        case Verb::NodeRestartSafe:
        case Verb::DebugProfile:
        case Verb::DebugDump:
            return request.node.empty() ? "NODE: expected an id or a name" : nullptr;
        case Verb::BackupRestore:
            return name == "-" ? "FILE: expected a file, because it is read more than once"
                               : nullptr;
        case Verb::NodeAdd:
            if (!name.empty() && name.find_first_of("\"\\") == std::string::npos) return nullptr;
            return "NAME: expected a name without quotes";
        case Verb::ConfigSet:
        case Verb::LimitsSet:
            for (const std::string& word : request.words) {
                const std::size_t sign = word.find('=');
                if (sign == 0 || sign >= word.size() - 1) return "SETTING: expected OPTION=VALUE";
            }
            return nullptr;
        case Verb::ConfigValidate:
            return request.config_file.empty() ? "FILE: expected a file" : nullptr;
        case Verb::TokenIssue:
            return request.quiet ? "--quiet: the token is told only once" : nullptr;
        case Verb::BackupCreate:
        case Verb::DebugBundle:
            return request.quiet && name == "-" ? "--quiet: it would be thrown away" : nullptr;
        case Verb::CheckLatency:
            return name.empty() || mqtt::valid_topic_name(name) ? nullptr
                                                                : "--topic: expected a Topic Name";
        case Verb::Subscribe:
            return mqtt::parse_filter(name) ? nullptr : "FILTER: expected a Topic Filter";
        case Verb::SessionDelete:
            return fault_of_session_delete(request);
        case Verb::QueueList: {
            const ClientQuery& query = request.clients;
            const bool of_sessions = !query.client_id.empty() || !query.user.empty() || query.away;
            return query.shared && of_sessions
                       ? "--shared cannot be used with --client, --user or --away"
                       : nullptr;
        }
        case Verb::ClientBan:
        case Verb::ClientUnban:
        case Verb::ClientShow:
        case Verb::ClientDisconnect:
        case Verb::SubscriptionShow:
        case Verb::QueuePeek:
        case Verb::SessionShow:
        case Verb::QueueShow:
        case Verb::QueuePurge:
            if (!name.empty() && mqtt::valid_utf8(name)) return nullptr;
            return "CLIENT: expected a Client Identifier";
        case Verb::Publish:
        case Verb::SubscriptionMatch:
        case Verb::RetainedGet:
        case Verb::RetainedDelete:
            if (mqtt::valid_topic_name(name)) return nullptr;
            return "TOPIC: expected a Topic Name, without wildcards";
        default:
            return nullptr;
    }
}

}  // namespace quorate::ctl
