// The thread of one partition on this node: attaches its session, runs the driver, and repeats.
//
// Thread: any. Owner: the manager.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "broker/connector/runtime/loop_client.h"
#include "broker/connector/runtime/status_reporter.h"
#include "broker/connector/runtime/store.h"

namespace quorate::broker::connector {

class PartitionRunner {
  public:
    struct Job {
        std::string name;
        uint32_t partition = 0;
        StoredConnector connector;  // has a definition, unless it is being removed
        std::string cluster;
        FrontEnd* loop = nullptr;
        const Secrets* secrets = nullptr;
        const cluster::Cluster* records = nullptr;
        std::shared_ptr<StatusReporter> reporter;
    };

    explicit PartitionRunner(Job job);
    // Waits for the thread.
    ~PartitionRunner();
    PartitionRunner(const PartitionRunner&) = delete;
    PartitionRunner& operator=(const PartitionRunner&) = delete;

    // A node that is not preferred goes on until the preferred one takes the session, which may
    // still be starting. Then it finishes.
    void set_preferred(bool preferred) { preferred_.store(preferred); }
    void stop();
    [[nodiscard]] bool stopping() const { return stop_.requested(); }
    [[nodiscard]] bool finished() const { return finished_.load(); }
    // It has ended the session of a connector that is being removed.
    [[nodiscard]] bool removed() const { return removed_.load(); }
    [[nodiscard]] bool subscribed() const;
    [[nodiscard]] const Record& record() const { return job_.connector.record; }

  private:
    void run();
    // Whether the session was attached.
    bool attach_and_run(const std::shared_ptr<SessionPipe>& pipe);
    void idle(SessionPipe& pipe);
    [[nodiscard]] AttachPlan attach_plan() const;
    [[nodiscard]] bool paused() const;
    // The manager may be late, and an attachment by an old record could recreate a removed queue.
    [[nodiscard]] bool record_is_current() const;

    const Job job_;
    Interrupt stop_;
    std::atomic<bool> preferred_{true};
    std::atomic<bool> finished_{false};
    std::atomic<bool> removed_{false};
    mutable std::mutex mutex_;
    std::shared_ptr<SessionPipe> pipe_;
    std::thread thread_;  // last: it uses the rest
};

}  // namespace quorate::broker::connector
