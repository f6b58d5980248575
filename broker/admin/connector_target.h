// What the administration service needs of the cluster's connectors.
//
// Thread: gRPC's; a change blocks until every node follows it. Owner: the DefinitionTarget.
// Errors: texts for operators; Unavailable without a quorum.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

// What can be read without parsing the definition.
struct ConnectorVersion {
    uint64_t revision = 0;
    bool removing = false;
};

struct HistoryDefinition {
    std::vector<std::string> from;
    uint32_t age_s = 0;
    uint64_t bytes_max = 0;
};

struct ConnectorEntry {
    std::string name;
    ConnectorVersion version;
    uint32_t partitions = 1;
    bool paused = false;
    bool quarantined = false;
    bool withdrawn = false;
    std::string source;  // the node whose configuration file defines it
    std::string text;
    // The next four are empty if this node cannot read the text, and `error` says why.
    std::string kind;
    std::string target;
    std::string affinity;  // for its placement
    std::vector<std::string> allowed_nodes;
    std::string error;
    bool makes_records = false;  // it is a sink or a rule
    bool gateway = false;
    std::string why_not_browsable{};  // It is empty if the kind can be browsed, or is unknown.
    std::string dead_letter_topic{};
    std::string redacted_text{};  // without what may be a key
    std::optional<HistoryDefinition> history{};
};

struct ConnectorWrite {
    bool dry_run = false;
    std::map<std::string, uint64_t> if_revisions{};  // by name; see cluster::IfRevision
};

struct ConnectorsPut {
    struct Entry {
        std::string name;
        std::string change;  // created, updated or unchanged
        uint64_t revision = 0;
    };
    std::vector<Entry> entries;
    std::vector<std::string> warnings;
};

// What one apply does to the connectors. The steps are called in this order.
class ConnectorSwitch {
  public:
    struct Entry {
        std::string name;
        std::string stored_text;  // of the definition; empty: there is none
        std::string wanted_text;  // empty: it is pruned
        std::string record;       // to be stored; empty: it is unchanged
        uint64_t was = 0;         // hash64 of the stored record; 0: there is none
        uint64_t revision = 0;
        bool halts = false;  // halt() changes its record once
    };

    virtual ~ConnectorSwitch() = default;
    // Changes nothing. After halt() it is Unavailable if an outdated connector may run again.
    [[nodiscard]] virtual Result<std::vector<Entry>> plan() = 0;
    // Stops those that may publish what the new users and lists were not written for. They go on by
    // themselves after a minute.
    [[nodiscard]] virtual Status halt() = 0;
    // Starts them again, if the switch has not happened.
    virtual void give_up() = 0;
    // Starts the new ones and removes the pruned ones. Requires: every node follows the switch.
    [[nodiscard]] virtual Status finish(std::vector<std::string>& warnings) = 0;
};

struct ConnectorOrder {
    std::string_view text;  // empty: no definitions
    std::vector<std::string> pruned;
    bool delete_data = false;
    bool changes_rights = false;  // users or ACL lists change in the same step
};

// What a sink or a rule would make of a message. Its texts are UTF-8, but for the payloads.
struct ConnectorTrial {
    struct Output {
        std::string topic;
        std::string payload;
    };
    std::string outcome;  // output, filtered or dead_letter
    std::vector<Output> outputs;
    std::string error;
    std::vector<std::string> warnings;
};

// Browsing and testing help to find the points of a gateway, so they take one that has none.
enum class GatewayPoints : uint8_t { Required, Optional };

class ConnectorTarget {
  public:
    virtual ~ConnectorTarget() = default;

    // From this node's replica of `meta`, sorted by name.
    [[nodiscard]] virtual std::vector<ConnectorEntry> all() const = 0;
    [[nodiscard]] virtual std::optional<ConnectorEntry> find(const std::string& name) const = 0;
    [[nodiscard]] virtual std::optional<ConnectorVersion> version_of(
        const std::string& name) const = 0;
    // The name of the stored connector whose queue this session is; empty: none.
    [[nodiscard]] virtual std::string owner_of(std::string_view client_id) const = 0;
    // Whether only a connector may have this client ID.
    [[nodiscard]] virtual bool is_reserved(std::string_view client_id) const = 0;
    // The client ID of a partition's session.
    [[nodiscard]] virtual std::string queue_of(const std::string& name,
                                               uint32_t partition) const = 0;
    // The names of the nodes that should run its partitions; empty: no serving node may.
    [[nodiscard]] virtual std::vector<std::string> placement(const ConnectorEntry& entry) const = 0;
    // Stores nothing. `file` is for errors.
    [[nodiscard]] virtual Result<std::vector<ConnectorEntry>> parse(std::string_view text,
                                                                    std::string_view file,
                                                                    GatewayPoints points) const = 0;
    // With the connector `name` of the definitions in `text`. Publishes and stores nothing.
    [[nodiscard]] virtual Result<ConnectorTrial> try_message(std::string_view text,
                                                             const std::string& name,
                                                             const mqtt::Message& sample) const = 0;

    [[nodiscard]] virtual Result<ConnectorsPut> put(std::string_view text, std::string_view file,
                                                    const ConnectorWrite& write) = 0;
    [[nodiscard]] virtual Result<std::unique_ptr<ConnectorSwitch>> prepare(
        const ConnectorOrder& order) = 0;
    // Both return the revision that has the change.
    [[nodiscard]] virtual Result<uint64_t> set_paused(const std::string& name, bool paused,
                                                      const ConnectorWrite& write) = 0;
    [[nodiscard]] virtual Result<uint64_t> begin_removal(const std::string& name,
                                                         const ConnectorWrite& write) = 0;
};

}  // namespace quorate::broker
