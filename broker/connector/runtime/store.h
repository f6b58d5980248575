// The cluster's connectors: reads and changes their records in `meta`.
//
// Thread: any but a loop or a thread of the cluster; a change blocks until every node follows it,
// and the main thread is what follows it here, so that thread only reads.
// Errors: InvalidArgument, NotFound and LimitExceeded for operators; Stale for a condition;
// Unavailable without a quorum.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/connector/definition/definition.h"
#include "broker/connector/runtime/record.h"
#include "broker/connector/runtime/start_barrier.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker::connector {

struct StoredConnector {
    Record record;  // without its hold, whose end restarts nothing
    // Null if this node cannot read it, as when its build lacks the library. All readings of one
    // text share it, so a change of another connector does not copy it.
    std::shared_ptr<const Definition> definition;
    std::string error;  // why not
};
using StoredConnectors = std::map<std::string, StoredConnector, std::less<>>;

// The rules that are on a loop, by name, each with that loop. See LoopGraph for the cost.
[[nodiscard]] std::map<std::string, std::string> looping_rules(const StoredConnectors& all);

// Refuses a text whose keys were redacted.
[[nodiscard]] Result<std::vector<Definition>> read_storable(const DefinitionSource& source);

struct PutResult {
    enum class Change : uint8_t { Created, Updated, Unchanged };
    struct Entry {
        std::string name;
        Change change = Change::Unchanged;
        uint64_t revision = 0;
    };
    std::vector<Entry> entries;
    std::vector<std::string> warnings;
};

// What one apply asks of the connectors.
struct SwitchOrder {
    std::vector<Definition> definitions;
    std::vector<std::string> pruned;
    bool discards = false;        // see Record
    bool changes_rights = false;  // users or ACL lists change in the same step
};

struct PlannedConnector {
    std::string name;
    std::optional<Record> before;
    Record after;
    bool must_halt = false;  // it may publish what the new rights were not written for
};

class Store {
  public:
    using Conditions = std::map<std::string, uint64_t>;  // by name; see cluster::IfRevision

    Store(cluster::Cluster& cluster, StartBarrier::Probe probe)
        : cluster_(cluster), barrier_(std::move(probe)) {}

    void stop_waiting() { barrier_.stop(); }

    // A large definition takes a second to parse, so those that are unchanged are kept.
    [[nodiscard]] StoredConnectors read() const { return read(*cluster_.connectors()); }
    [[nodiscard]] StoredConnectors read(const cluster::MetaTexts& records) const;
    [[nodiscard]] std::optional<StoredConnector> find(const std::string& name) const;

    // Checks all definitions before it stores the first. It waits for their subscriptions only
    // if one may publish to another.
    [[nodiscard]] Result<PutResult> put(const DefinitionSource& source, bool dry_run,
                                        const Conditions& conditions);
    // Whether storing them would make a loop with a rule, or too long a chain of rules.
    [[nodiscard]] Status check_loops(const std::vector<Definition>& definitions) const;
    // Both return the revision that has the change.
    [[nodiscard]] Result<uint64_t> set_paused(const std::string& name, bool paused, bool dry_run,
                                              const Conditions& conditions);
    // It may be repeated.
    [[nodiscard]] Status note_crash(const std::string& name, const std::string& node,
                                    uint64_t at_ms, bool quarantine);
    // A manager then ends the sessions and calls finish_removal().
    [[nodiscard]] Result<uint64_t> begin_removal(const std::string& name, bool dry_run,
                                                 const Conditions& conditions);
    [[nodiscard]] Status finish_removal(const std::string& name, uint64_t revision);

    // The records that the switch of an apply is to store. It checks them as put() does.
    [[nodiscard]] Result<std::vector<PlannedConnector>> plan(const SwitchOrder& order) const;
    // Stops their drivers on all nodes, until release() or for Record::kHoldMaxMs. `held` gets each
    // that is held, also after an error.
    [[nodiscard]] Status hold(const std::vector<std::string>& names, PutResult& held);
    // Ends the holds of `result.entries` when they have subscribed. `awaits`: also without holds.
    [[nodiscard]] Status release(PutResult& result, bool awaits = false);
    // Begins the removal of a connector that an apply has pruned. LimitExceeded: it holds messages,
    // and stays.
    [[nodiscard]] Status finish_prune(const std::string& name);

    // Stores what the configuration file of `node` defines, and withdraws what it has dropped.
    [[nodiscard]] Result<PutResult> put_from_file(const std::vector<Definition>& definitions,
                                                  const std::string& node);

  private:
    // Changes the record, or resets it to remove it. It is called again after a concurrent change.
    using Edit = std::function<Status(std::optional<Record>& record)>;

    // Requires: the lock.
    [[nodiscard]] StoredConnector parse(std::string_view name, const std::string& bytes) const;
    [[nodiscard]] Result<PutResult> put_all(const std::vector<Definition>& definitions,
                                            const std::string& source, bool dry_run,
                                            const Conditions& conditions);
    [[nodiscard]] Result<bool> empties_for_good(const std::string& name,
                                                const StoredConnector& pruned);
    [[nodiscard]] Status check_levels(const std::vector<Definition>& definitions, bool waits) const;
    [[nodiscard]] Result<PutResult::Entry> update(const std::string& name, const Edit& edit,
                                                  bool dry_run = false,
                                                  const Conditions& conditions = {});
    [[nodiscard]] std::vector<std::string> warnings_of(const std::vector<Definition>& definitions,
                                                       const StoredConnectors& stored) const;

    cluster::Cluster& cluster_;
    StartBarrier barrier_;
    mutable std::mutex mutex_;
    mutable StoredConnectors last_read_;
};

}  // namespace quorate::broker::connector
