// The thread of one partition on this node: attaches its session, runs the driver, and repeats.
//
// Thread: any. Owner: the manager.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "broker/connector/runtime/head_skipper.h"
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
        std::string cycle{};  // not empty: it is a rule on this loop, and only queues
        std::string hold{};   // not empty: why it is held and only queues
        std::shared_ptr<MemoryPool> memory{};
        bool keeps = false;  // see partition_limits()
    };

    // Throws std::system_error if the process may have no more threads.
    explicit PartitionRunner(Job job);
    // Waits for the thread.
    ~PartitionRunner();
    PartitionRunner(const PartitionRunner&) = delete;
    PartitionRunner& operator=(const PartitionRunner&) = delete;

    // A node that is not preferred goes on until the preferred one takes the session, which may
    // still be starting. Then it finishes.
    void set_preferred(bool preferred) { preferred_.store(preferred); }
    void stop();
    // Ends the attachment, and skips in the next one. It does not wait, and may be repeated.
    void skip(const SkipRequest& request);
    [[nodiscard]] bool stopping() const { return stop_.requested(); }
    [[nodiscard]] bool finished() const { return finished_.load(); }
    // It has ended the session of a connector that is being removed.
    [[nodiscard]] bool removed() const { return removed_.load(); }
    [[nodiscard]] bool subscribed() const;
    [[nodiscard]] const Record& record() const { return job_.connector.record; }
    [[nodiscard]] const std::string& cycle() const { return job_.cycle; }
    [[nodiscard]] const std::string& hold() const { return job_.hold; }
    [[nodiscard]] bool keeps() const { return job_.keeps; }

  private:
    void run();
    // Whether the session was attached.
    bool attach_and_run(const std::shared_ptr<SessionPipe>& pipe,
                        const std::optional<SkipRequest>& skip);
    void run_driver(const Definition& definition, SessionPipe& pipe);
    void idle(SessionPipe& pipe);
    void run_skip(SessionPipe& pipe, const Settings& settings, uint64_t through);
    // For an attachment without a driver, where QoS 0 is lost. `marked`: see Session::mark().
    [[nodiscard]] std::vector<SessionEvent> take_events(SessionPipe& pipe, bool& marked) const;
    [[nodiscard]] AttachPlan attach_plan() const;
    [[nodiscard]] bool paused() const;
    // The manager may be late, and an attachment by an old record could recreate a removed queue.
    [[nodiscard]] bool record_is_current() const;
    [[nodiscard]] std::optional<Record> stored_record() const;
    // See Record::held_until_ms. False: the attachment has ended.
    [[nodiscard]] bool await_release(SessionPipe& pipe) const;

    const Job job_;
    Interrupt stop_;
    std::atomic<bool> preferred_{true};
    std::atomic<bool> finished_{false};
    std::atomic<bool> removed_{false};
    mutable std::mutex mutex_;
    std::shared_ptr<SessionPipe> pipe_;
    std::optional<SkipRequest> skip_;  // for the next attachment
    uint64_t skipping_ = 0;            // the request that is under way or was the last to succeed
    uint16_t window_ = UINT16_MAX;     // the thread's alone; see FlightLimit
    std::thread thread_;               // last: it uses the rest
};

}  // namespace quorate::broker::connector
