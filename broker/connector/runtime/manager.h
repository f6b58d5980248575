// Runs the connector partitions that belong on this node. It has no thread until the cluster has a
// connector.
//
// Thread: the main thread, unless a method says otherwise. Owner: the broker.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/runtime/head_skipper.h"
#include "broker/connector/runtime/quarantine.h"
#include "broker/connector/runtime/saturation_watch.h"
#include "broker/connector/runtime/status.h"
#include "broker/connector/runtime/store_writer.h"
#include "proto/base/memory_pool.h"
#include "proto/base/periodic_thread.h"
#include "proto/mqtt/filter_tree.h"

namespace quorate::broker {
class FrontEnd;
}

namespace quorate::broker::connector {

class PartitionRunner;
class StatusReporter;

class Manager {
  public:
    struct Parts {
        cluster::Cluster& cluster;
        const std::vector<FrontEnd*>& loops;  // filled before follow() is first called
        std::string node;
        std::string secrets_directory;
        Log log;
        StartBarrier::Probe probe;
        std::string data_dir;
        uint64_t memory_bytes = 0;           // see MemoryPlan
        std::function<bool()> memory_short;  // the process is above its limit
    };

    explicit Manager(Parts parts);
    ~Manager();
    Manager(const Manager&) = delete;
    Manager& operator=(const Manager&) = delete;

    // Takes the cluster's records. True: origin_filters(), dead_letter_topics(), histories() or
    // queues_qos0() has changed. Call run_them() once the loops have those.
    [[nodiscard]] bool follow(const std::shared_ptr<const cluster::MetaTexts>& records);
    void run_them();
    // node.hold_connectors
    void hold_all(bool held) { held_.store(held); }
    [[nodiscard]] const std::shared_ptr<const mqtt::FilterTree<bool>>& origin_filters() const {
        return origin_filters_;
    }
    // Sorted.
    [[nodiscard]] const std::vector<std::string>& dead_letter_topics() const {
        return dead_letter_topics_;
    }
    // Null: there is none. Another object after each change, for which follow() returns true.
    [[nodiscard]] const std::shared_ptr<const HistoryDirectory>& histories() const {
        return histories_;
    }
    // Returns the connectors that follow() has taken last; null before that.
    [[nodiscard]] const StoredConnectors* followed() const { return followed_.get(); }
    // Whether some connector may. It changes only with origin_filters().
    [[nodiscard]] bool decodes_sparkplug() const { return decodes_sparkplug_; }
    // Whether some connector may.
    [[nodiscard]] bool queues_qos0() const { return queues_qos0_; }
    // At the start and after a reload. They are stored in the background.
    [[nodiscard]] Status load_file(const DefinitionSource& source);
    // The file's definitions are stored, and what runs here has its subscriptions.
    [[nodiscard]] bool settled() const;
    // Before the loops stop.
    void stop();

    // Thread: any, for all that follow.
    [[nodiscard]] Store& store() { return store_; }
    [[nodiscard]] const Secrets& secrets() const { return secrets_; }
    struct Members {
        std::string cluster;
        std::vector<std::string> serving;  // the nodes among which partitions are placed
    };
    [[nodiscard]] Members members() const;
    // Does nothing unless this node runs the partition, and does not wait.
    void skip(const std::string& name, uint32_t partition, const SkipRequest& request) const;
    // Waits for the workers.
    [[nodiscard]] LocalStatus status() const;
    // Does not wait; the queues are as of the last second.
    [[nodiscard]] std::string metrics_page() const;

  private:
    using Key = std::pair<std::string, uint32_t>;  // name and partition
    struct Slot {
        std::shared_ptr<StatusReporter> reporter;
        std::unique_ptr<PartitionRunner> runner;
        std::chrono::steady_clock::time_point stop_deadline{};
        std::chrono::steady_clock::time_point retry_at{};  // set while it cannot be started
    };

    // Of this node on a partition. One that it may run stays here until another node takes it.
    enum class Claim : uint8_t { None, MayRun, Preferred };

    [[nodiscard]] bool follow_histories();
    void start_thread();
    [[nodiscard]] PeriodicThread::Pause run_round();
    // Requires: the lock, which it gives up while it searches.
    void find_cycles(std::unique_lock<std::mutex>& lock);
    // These require the lock.
    void reconcile(const Members& members);
    void place(const std::string& name, const StoredConnector& stored, const Members& members);
    void run_or_stop(const Key& key, const StoredConnector& stored, const Members& members,
                     Claim claim);
    void watch_queues(std::vector<QueueStatus> queues);
    void watch_crashes();
    [[nodiscard]] std::string hold_of(const std::string& name, const StoredConnector& stored) const;
    void retire(Slot& slot);
    void finish_removal(const std::string& name, const Record& record);
    void finish_prunes();
    [[nodiscard]] std::vector<RunStatus> runs() const;
    [[nodiscard]] std::vector<QueueStatus> read_queues() const;

    const Parts parts_;
    const Secrets secrets_;
    Store store_;
    std::unique_ptr<Quarantine> quarantine_;  // from the first connector on
    StoreWriter writer_;
    const std::shared_ptr<MemoryPool> memory_ = std::make_shared<MemoryPool>(parts_.memory_bytes);
    std::atomic<bool> held_{false};
    std::shared_ptr<const cluster::MetaTexts> records_;
    std::shared_ptr<const StoredConnectors> followed_;  // of records_
    std::shared_ptr<const mqtt::FilterTree<bool>> origin_filters_;
    std::vector<std::string> dead_letter_topics_;
    bool decodes_sparkplug_ = false;
    bool queues_qos0_ = false;
    std::shared_ptr<const HistoryDirectory> histories_;

    mutable std::mutex mutex_;
    std::shared_ptr<const StoredConnectors> connectors_;  // to be run; never null
    std::shared_ptr<const StoredConnectors> searched_;    // for cycles_
    std::map<std::string, std::string> cycles_;           // see looping_rules()
    bool reconciled_ = true;
    bool stopping_ = false;
    bool keeps_ = false;  // see partition_limits(); a replay of `meta` does not take it back
    std::map<Key, Slot> slots_;
    std::set<std::pair<std::string, uint64_t>> prunes_;      // that the writer was given
    std::vector<std::unique_ptr<PartitionRunner>> retired_;  // until their threads have ended
    std::vector<QueueStatus> queues_;
    std::map<Key, SaturationWatch> watches_;  // of queues_
    std::chrono::steady_clock::time_point queues_due_;
    PeriodicThread thread_{"connectors"};
};

}  // namespace quorate::broker::connector
