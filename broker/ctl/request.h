// What quoratectl is asked to do: the command, and everything that an answer depends on.
//
// Plain values. Thread: main. Errors: none. Spec: interfaces (quoratectl); operations §2.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/ctl/json_path.h"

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
    Drift = 8,    // `apply --dry-run --exit-code` or `upgrade check` has found something
};

struct Refusal {
    ExitCode code = ExitCode::Failure;
    std::string text;
    bool aborted = false;  // another change has come between, and nothing was done
};

template <typename T>
using Answer = std::variant<T, Refusal>;

enum class OutputForm : uint8_t { Table, Json, Yaml, Csv, Name, Wide, Nagios, Prometheus, Path };

// How an answer is shown.
struct Output {
    Output(OutputForm as = OutputForm::Table) : form(as) {}  // NOLINT: implicit

    bool operator==(OutputForm other) const { return form == other; }
    // It is made of the whole answer as JSON, not of rows as they come.
    [[nodiscard]] bool whole() const {
        return form == OutputForm::Json || form == OutputForm::Yaml || form == OutputForm::Path;
    }
    // These formats have node names, units and sorted rows; the others have raw values.
    [[nodiscard]] bool for_people() const {
        return form == OutputForm::Table || form == OutputForm::Wide;
    }
    // Standard error is for people, whatever the format of standard output.
    [[nodiscard]] Output for_errors() const {
        Output out;
        out.node_name = node_name;
        return out;
    }
    [[nodiscard]] std::string node(uint32_t id) const {
        if (!for_people()) return std::to_string(id);
        return id == 0 ? "-" : node_name(id);
    }

    OutputForm form;
    JsonPath path;
    std::string check;      // its name, for Nagios and Prometheus
    bool terminal = false;  // standard output is one
    bool tabs = false;      // -o tsv: the rows of Csv, as a shell reads them
    std::function<std::string(uint32_t)> node_name = [](uint32_t id) { return std::to_string(id); };
};

struct Endpoint {
    std::vector<std::string> servers;  // HOST:PORT or unix:PATH, tried in order
    std::string tls_cert;              // PEM files
    std::string tls_key;
    std::string tls_ca;       // empty: no TLS
    std::string server_name;  // that the certificate is checked for; empty: the host
    std::string token_file;   // with the administrator's token
    std::string token;        // in its place; no context remembers it
    // Nobody has chosen `servers`, so the admin socket of a node on this machine may stand in.
    bool by_default = false;

    bool operator==(const Endpoint&) const = default;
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
    std::string owner;          // of sessions: exactly this user's
    bool no_owner = false;      // or those that anonymous clients created
    bool shared = false;        // of queues: those of shared subscriptions
    bool declared = false;      // of a purge: the name is that of a declared queue
    bool newest_first = false;  // of the messages of a queue
    std::string part;           // of a shared subscription's queue
    std::string state;          // of a search: online or offline
    std::string sort;
    bool descending = false;
    bool ascending = false;  // for a key whose default is descending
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
    // These make a message a command or delay it; see mqtt::Envelope.
    std::string target;
    std::string receipt_topic;
    std::string command_id;
    std::optional<std::chrono::milliseconds> wait;
    std::optional<std::chrono::milliseconds> delay;
};

// Which messages of a history are read or replayed. Empty fields select all.
struct HistorySelection {
    std::string name;
    std::string topic;    // a filter
    std::string since;    // RFC 3339, or a duration before now
    std::string until;    // exclusive
    std::string after;    // a position
    std::string through;  // inclusive
    uint64_t last = 0;    // only the newest so many
    std::string limit;    // as a number; empty: the command's default
};

struct ReplayTarget {
    std::string client;
    std::string connector;
    bool dead_letters = false;
    std::string queue{};   // a declared one
    std::string tenant{};  // of that
};

// Which jobs or dead letters a command is about. Empty fields select all.
struct MessageSelection {
    std::string topic;  // a filter
    std::string since;  // RFC 3339, or a duration before now
    std::string until;  // exclusive

    [[nodiscard]] bool empty() const { return topic.empty() && since.empty() && until.empty(); }
};

// The message of `connector try`, beside what it has in MqttRequest.
struct SampleMessage {
    std::string topic;
    std::string payload_file;
    std::vector<std::string> user_properties;  // NAME=VALUE
};

// What `connector browse` lists.
struct BrowseSelection {
    std::string from;
    uint32_t depth = 0;  // 0: all
    bool points = false;
};

// With --tenant, the names of a command are the tenant's own. See tenant_scope.h.
struct TenantScope {
    enum class Role : uint8_t { None, ClientId, ClientPattern, Topic };

    std::string name;             // empty: none
    std::array<Role, 4> roles{};  // of the fields of a Request that can hold such a name
};

class AdminClient;
struct RebalanceOptions {
    uint32_t rate = 0;  // 0: not said
    bool status = false;
    bool stop = false;
};

struct Request;
// Runs a command and prints its result. The caller prints a Refusal.
using Handler = std::function<Answer<ExitCode>(AdminClient&, const Request&)>;

struct Request {
    std::string command;  // "node drain"
    Handler handler = nullptr;
    bool destroys = false;  // it cannot be taken back
    std::string context;
    Endpoint endpoint;
    Output output;
    std::chrono::milliseconds timeout{10'000};  // of one question, or of all that waits
    std::string name;  // of a node, or its id; of a user, a context, a list
    std::string note;
    std::string node;          // that alone is asked, or that is to lead
    std::string file;          // to read or write; "-": standard input or output
    std::string config_file;   // of a server
    std::string version;       // of this program
    uint32_t seconds = 0;      // of a ban, a token, a trace or a measurement; 0: not said
    std::string value;         // that is given to it: a role, a level, a Topic Filter, JSON
    uint64_t number = 0;       // of a message in its queue
    uint32_t lines = 50;       // of a log
    uint32_t count = 1;        // of messages to skip
    std::string partition;     // of a connector, as a number; empty: not said
    uint32_t depth = 1;        // levels of topics; 0: all
    bool no_payloads = false;  // of those
    MqttRequest mqtt;
    std::vector<std::string> words;      // of a question; names of files
    std::vector<std::string> data_dirs;  // of further nodes, for a salvage
    ClientQuery clients;
    HistorySelection history;
    ReplayTarget replay;
    MessageSelection only;
    SampleMessage sample;
    BrowseSelection browse;
    RebalanceOptions rebalance;
    TenantScope tenant;
    bool force = false;
    bool wait = false;        // until the order is carried out
    bool yes = false;         // what cannot be taken back is not asked about
    bool dry_run = false;     // say what would be done
    bool raw = false;         // of a message: its payload alone; of a connector: its definition
    bool follow = false;      // a log
    bool of_clients = false;  // of the audit logs: theirs
    bool resume_connectors = false;  // of a restore
    bool keep_tokens = false;        // likewise
    bool quiet = false;
    bool headers = true;
    bool differing = false;  // of options: not the same on all nodes
    bool all = false;        // of options: also those specific to a node; of tests: all nodes
    bool once = false;       // of a live view: one look
    std::optional<std::chrono::milliseconds> watch;    // ask again and again, so far apart
    std::optional<std::chrono::milliseconds> refresh;  // the same for `top`, which repeats itself
    std::optional<double> warn;                        // bounds of a check; none: its own
    std::optional<double> critical;
    std::optional<uint64_t> if_revision;  // the condition of a write; 0: it must not exist
};

}  // namespace quorate::ctl
