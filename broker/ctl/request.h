// What quoratectl is asked to do: the verbs, and everything that an answer depends on.
//
// Plain values. Thread: main. Errors: none. Spec: interfaces (quoratectl); operations §2.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/ctl/upkeep/json_path.h"

namespace quorate::ctl {

// What scripts may rely on. `check` ends as Nagios expects instead: see CheckStatus.
enum class ExitCode : uint8_t {
    Ok = 0,
    Failure = 1,
    Usage = 2,
    NotFound = 3,
    Denied = 4,
    Unavailable = 5,
    Conflict = 6,
    Partial = 7,  // some node did not answer
};

enum class Verb : uint8_t {
    ClusterStatus,
    ClusterWait,
    NodeList,
    NodeDrain,
    NodeUndrain,
    NodeDecommission,
    NodeForget,
    RaftGroups,
    UserList,
    UserPut,
    UserRemove,
    AclList,
    AclGet,
    AclPut,
    AclRemove,
    AclTest,
    ClientList,
    ClientShow,
    ClientDisconnect,
    SessionList,
    SessionShow,
    SessionDelete,
    QueueList,
    QueueShow,
    QueuePurge,
    SubscriptionList,
    SubscriptionMatch,
    RetainedList,
    RetainedGet,
    RetainedDelete,
    TopicExplain,
    TraceTail,
    Top,
    DebugBundle,
    ConfigList,
    BackupCreate,
    BackupVerify,
    AuditVerify,
    CheckConnection,
    CheckLeader,
    CheckQuorum,
    CheckReplicas,
    CheckLag,
    CheckDisk,
    CheckCertificates,
    ClusterHealth,
    ClusterTopology,
    ClusterVersion,
    NodeShow,
    RaftStatus,
    RaftTransfer,
    RaftHash,
    ClientBan,
    ClientUnban,
    ClientBans,
    ListenerList,
    TlsShow,
    TlsReload,
    ConfigReload,
    ConfigGet,
    ConfigDiff,
    LimitsShow,
    BackupRestore,
    Publish,
    Subscribe,
    Version,
    ContextAdd,
    ContextUse,
    ContextList,
    ContextDelete,
    ContextShow,
    ContextTest,
    ClusterMembers,
    NodeAdd,
    NodeRestartSafe,
    NodeLogs,
    NodeLogLevel,
    NodeConfig,
    RaftSnapshot,
    ClientWatch,
    SubscriptionShow,
    TopicList,
    QueuePeek,
    ListenerShow,
    ListenerEnable,
    ListenerDisable,
    TlsExpiry,
    RoleList,
    RoleShow,
    TokenIssue,
    TokenRevoke,
    TokenList,
    ConfigSet,
    ConfigUnset,
    ConfigApply,
    ConfigExport,
    ConfigValidate,
    LimitsSet,
    TraceStart,
    TraceStop,
    EventsWatch,
    MetricsShow,
    AuditTail,
    CheckLatency,
    DebugProfile,
    DebugDump,
    BenchPublish,
    BenchSubscribe,
    BenchConnect,
    Explain,
    ApiList,
    ApiCall,
};

enum class OutputForm : uint8_t { Table, Json, Yaml, Csv, Name, Wide, Nagios, Prometheus, Path };

// How an answer is shown.
struct Output {
    Output(OutputForm as = OutputForm::Table) : form(as) {}  // NOLINT: implicit

    bool operator==(OutputForm other) const { return form == other; }
    // It is made of the whole answer as JSON, not of rows as they come.
    [[nodiscard]] bool whole() const {
        return form == OutputForm::Json || form == OutputForm::Yaml || form == OutputForm::Path;
    }

    OutputForm form;
    JsonPath path;
    std::string check;  // its name, for Nagios and Prometheus
};

struct Endpoint {
    std::vector<std::string> servers;  // HOST:PORT or unix:PATH, tried in order
    std::string tls_cert;              // PEM files
    std::string tls_key;
    std::string tls_ca;       // empty: no TLS
    std::string server_name;  // that the certificate is checked for; empty: the host
    std::string token_file;   // with the administrator's token
    std::string token;        // in its place; no context remembers it

    bool operator==(const Endpoint&) const = default;
};

// What `cluster wait` waits for.
struct Goal {
    enum class Kind : uint8_t { Healthy, Settled, Nodes, Leader, Members, Version };

    Kind kind = Kind::Healthy;
    uint32_t nodes = 0;
    std::string version{};
};

// Which clients are listed; texts may hold * for any characters.
struct ClientQuery {
    std::string client_id;
    std::string user;
    std::string address;
    std::string protocol;
    std::string node;
    std::string after;  // where an earlier list ended
    uint64_t queued_min = 0;
    uint32_t limit = 0;         // 0: all
    bool away = false;          // of sessions: only those without a connection
    uint32_t away_seconds = 0;  // and for at least this long
    bool shared = false;        // of queues: those of shared subscriptions
};

// Of `publish` and `subscribe`, which are clients like any other.
struct MqttRequest {
    std::string broker = "tcp://127.0.0.1:1883";
    std::string tls_ca;  // PEM files; empty: the system's authorities
    std::string tls_cert;
    std::string tls_key;
    std::string client_id;  // empty: the broker's choice
    std::string user;
    std::string password_file;
    std::string payload;  // "-": standard input
    uint32_t qos = 1;
    bool retain = false;
    uint64_t count = 0;  // messages to wait for; 0: all that come in time
};

struct Request {
    Verb verb = Verb::ClusterStatus;
    Endpoint endpoint;
    Output output;
    std::chrono::milliseconds timeout{10'000};  // of one question, or of all that waits
    std::string name;  // of a node, or its id; of a user, a context, a list, a file
    std::string note;
    std::string node;         // that alone is asked, or that is to lead
    std::string config_file;  // of a server
    std::string version;      // of this program
    uint32_t seconds = 0;     // of a ban, a token, a trace or a measurement; 0: not said
    std::string value;        // that is given to it: a role, a level, a Topic Filter, JSON
    uint64_t number = 0;      // of a message in its queue
    uint32_t lines = 50;      // of a log
    MqttRequest mqtt;
    std::vector<std::string> words;  // of a question; names of files
    Goal goal;
    ClientQuery clients;
    bool force = false;
    bool wait = false;        // until the order is carried out
    bool yes = false;         // what cannot be taken back is not asked about
    bool dry_run = false;     // say what would be done
    bool raw = false;         // of a message: its payload alone
    bool follow = false;      // a log
    bool of_clients = false;  // of the audit logs: theirs
    bool quiet = false;
    bool headers = true;
    bool differing = false;                          // of options: not the same on all nodes
    bool once = false;                               // of a live view: one look
    std::optional<std::chrono::milliseconds> watch;  // ask again and again, so far apart
    std::optional<double> warn;                      // bounds of a check; none: its own
    std::optional<double> critical;
};

}  // namespace quorate::ctl
